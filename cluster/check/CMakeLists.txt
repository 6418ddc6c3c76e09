room(cluster_check
    SOURCES differences.c findings.c findings_print.c inspection.c node_checks.c shard_checks.c standby_checks.c upkeep_checks.c
    USES base base_net cluster cluster_admin)

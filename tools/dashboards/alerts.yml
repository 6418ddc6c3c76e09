# Alert rules for Cairn. docs/monitoring.md says what to do about each alert.
#
# The job is called cairn, as in prometheus.yml. Check changes with: promtool check rules alerts.yml
groups:
  - name: cairn
    rules:
      - alert: CairnNodeDown
        expr: up{job="cairn"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          runbook: docs/monitoring.md#cairnnodedown

      - alert: CairnNodeSick
        # A full disk and damage have alerts of their own.
        expr: cairn_health_cause{cause!~"disk_full|damaged"} == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is sick: {{ $labels.cause }}"
          runbook: docs/monitoring.md#cairnnodesick

      - alert: CairnStallsRecur
        expr: increase(cairn_health_stalls_total[1h]) >= 2
        labels: {severity: warning}
        annotations:
          summary: "The disk or the workers of {{ $labels.instance }} keep stalling"
          runbook: docs/monitoring.md#cairnstallsrecur

      - alert: CairnClusterDown
        expr: >
          cairn_cluster_state == 0 unless on (cluster, instance) redis_up == 0
          unless on (cluster, instance) cairn_region_info{role="standby"}
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "For {{ $labels.instance }} the cluster is down: clients get CLUSTERDOWN"
          runbook: docs/monitoring.md#cairnclusterdown

      - alert: CairnSlotsNotServed
        expr: >
          cairn_cluster_slots_ok < 16384 unless on (cluster, instance) redis_up == 0
          unless on (cluster, instance) cairn_region_info{role="standby"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Only {{ $value }} slots are served, says {{ $labels.instance }}"
          runbook: docs/monitoring.md#cairnslotsnotserved

      - alert: CairnShardStalled
        expr: cairn_sync_state{state="stalled"} == 1 and on (cluster, instance) cairn_node_info{role="master"}
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The shard of {{ $labels.instance }} cannot commit, and refuses reads and writes"
          runbook: docs/monitoring.md#cairnshardstalled

      - alert: CairnShardHasOneCopy
        expr: >
          cairn_sync_members == 1
          and on (cluster, instance) cairn_node_info{role="master"}
          and on (cluster, instance) cairn_sync_state{state="off"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has the only in-sync copy of its shard, so no replica can take over"
          runbook: docs/monitoring.md#cairnshardhasonecopy

      - alert: CairnSinglePointOfFailure
        expr: cairn_single_point_of_failure == 1 and on (cluster, instance) cairn_node_info{role="master"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The loss of one node, machine or zone would stop the shard of {{ $labels.instance }}. INFO cluster there names it"
          runbook: docs/monitoring.md#cairnsinglepointoffailure

      - alert: CairnSyncStillStarting
        expr: cairn_sync_state{state="starting"} == 1 and on (cluster, instance) cairn_node_info{role="master"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Synchronous replication is not in effect yet on {{ $labels.instance }}, so a failover can lose writes"
          runbook: docs/monitoring.md#cairnsyncstillstarting

      - alert: CairnDiskSpaceLow
        expr: cairn_disk_space_low == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes: its disk is nearly full"
          runbook: docs/monitoring.md#cairndiskspacelow

      - alert: CairnDiskFills
        expr: >
          predict_linear(cairn_disk_free_bytes[3h], 24 * 3600) < 0
          and cairn_disk_free_bytes / cairn_disk_bytes < 0.25
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full within a day if this goes on"
          runbook: docs/monitoring.md#cairndiskfills

      - alert: CairnStoreFailed
        expr: cairn_store_background_errors > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write its database"
          runbook: docs/monitoring.md#cairnstorefailed

      - alert: CairnDamaged
        expr: cairn_damaged > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has a damaged file"
          runbook: docs/monitoring.md#cairndamaged

      - alert: CairnDamageFound
        # A node that finds damage while it starts has counted it before the first scrape, so the counter never increases.
        expr: >
          increase(cairn_damaged_files_found_total[1h]) > 0
          or (cairn_damaged_files_found_total > 0 and cairn_uptime_seconds < 3600)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found a damaged file within the last hour; its disk may be failing"
          runbook: docs/monitoring.md#cairndamagefound

      - alert: CairnMasterLostData
        expr: cairn_data_loss_detected > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A master came back without its data; {{ $labels.instance }} waits for a decision"
          runbook: docs/monitoring.md#cairnmasterlostdata

      # Fires only if a backup has ever been verified. Versions up to 0.7 forget that at a restart, so the rule looks back 14 days.
      - alert: CairnBackupOld
        expr: time() - max by (cluster) (max_over_time(cairn_backup_verified_timestamp_seconds[14d]) > 0) > 2 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The last backup of {{ $labels.cluster }} that is known to be whole is {{ $value | humanizeDuration }} old"
          runbook: docs/monitoring.md#cairnbackupold

      # Covers the clusters that CairnBackupOld does not. A new cluster has a day for its first backup.
      - alert: CairnBackupMissing
        expr: >-
          time() - max by (cluster) (max_over_time(cairn_backup_saved_timestamp_seconds[2d])) > 2 * 86400
          and on (cluster) cairn_backup_saved_timestamp_seconds
          and on (cluster) last_over_time(cairn_backup_saved_timestamp_seconds[1d] offset 1d)
          unless on (cluster) max_over_time(cairn_backup_verified_timestamp_seconds[14d]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} has never been backed up, or not within two days"
          runbook: docs/monitoring.md#cairnbackupmissing

      - alert: CairnCertificateExpires
        expr: cairn_certificate_expires_in_seconds < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} has {{ $value | humanizeDuration }} left"
          runbook: docs/monitoring.md#cairncertificateexpires

      - alert: CairnArchiveLate
        expr: cairn_archive_lag_seconds > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The log of {{ $labels.instance }} has not been archived for {{ $value | humanizeDuration }}"
          runbook: docs/monitoring.md#cairnarchivelate

      # Replicas count too, because they may become masters. The rule looks back a day, so that it also fires when a restart of all
      # nodes has undone a CONFIG SET.
      - alert: CairnArchiveMissing
        expr: cairn_archive_enabled == 0 and on (cluster) max_over_time(cairn_archive_enabled[1d]) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no archive-repository: as a master it ends point-in-time recovery for {{ $labels.cluster }}"
          runbook: docs/monitoring.md#cairnarchivemissing

      - alert: CairnArchiveGap
        expr: increase(cairn_archive_gaps_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The archive of {{ $labels.instance }} has a gap: later moments cannot be restored until the next backup"
          runbook: docs/monitoring.md#cairnarchivegap

      - alert: CairnArchiveNotRestorable
        expr: cairn_archive_restorable == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The latest writes cannot be restored from the repository of {{ $labels.instance }}"
          runbook: docs/monitoring.md#cairnarchivenotrestorable

      - alert: CairnMasterWithoutReplica
        expr: >
          cairn_replicas_connected == 0
          and on (cluster, instance) cairn_node_info{role="master"}
          and on (cluster) (cairn_node_info{role="slave"} unless on (cluster, instance) cairn_region_info{role="standby"})
          unless on (cluster, instance) cairn_region_info{role="standby"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no replica: nobody takes over if it fails"
          runbook: docs/monitoring.md#cairnmasterwithoutreplica

      # CairnStandbyLate covers standby nodes.
      - alert: CairnReplicaLinkDown
        expr: cairn_master_link_up == 0 and cairn_master_sync_running == 0 unless on (cluster, instance) cairn_region_info{role="standby"}
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The replica {{ $labels.instance }} does not get its master's changes"
          runbook: docs/monitoring.md#cairnreplicalinkdown

      - alert: CairnReplicaDiffers
        expr: cairn_commands_not_applied_total > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} could not execute {{ $value }} commands of its Redis master"
          runbook: docs/monitoring.md#cairnreplicadiffers

      - alert: CairnReplicaLate
        expr: cairn_replica_lag_bytes > 64e6
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The replica {{ $labels.replica }} is {{ $value | humanize1024 }}B behind {{ $labels.instance }}"
          runbook: docs/monitoring.md#cairnreplicalate

      - alert: CairnWritesStall
        expr: rate(cairn_write_stalls_seconds_total[5m]) > 0.05 or cairn_write_delay_seconds > 0.01
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Writes to {{ $labels.instance }} wait for the disk"
          runbook: docs/monitoring.md#cairnwritesstall

      - alert: CairnLogSyncSlow
        expr: rate(cairn_log_sync_duration_seconds_sum[5m]) / rate(cairn_log_sync_duration_seconds_count[5m]) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A sync of the log takes {{ $value | humanizeDuration }} on {{ $labels.instance }}"
          runbook: docs/monitoring.md#cairnlogsyncslow

      - alert: CairnMemoryHigh
        expr: cairn_memory_resident_bytes / cairn_memory_system_bytes > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} takes {{ $value | humanizePercentage }} of the memory"
          runbook: docs/monitoring.md#cairnmemoryhigh

      - alert: CairnClientsNearLimit
        expr: cairn_clients_connected / cairn_clients_max > 0.9
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of maxclients"
          runbook: docs/monitoring.md#cairnclientsnearlimit

      - alert: CairnRestarts
        expr: resets(cairn_uptime_seconds[15m]) > 2
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has started {{ $value }} times in 15 minutes"
          runbook: docs/monitoring.md#cairnrestarts

      - alert: CairnSlotsStayOpen
        expr: cairn_cluster_slots_migrating + cairn_cluster_slots_importing > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Slots of {{ $labels.instance }} are half moved"
          runbook: docs/monitoring.md#cairnslotsstayopen

      - alert: CairnLostWrites
        # A node that was down for long has saved the writes before its first scrape, so the rule also looks at what it had before.
        # With synchronous replication the saved writes were never acknowledged.
        expr: >
          (delta(cairn_lost_writes[15m]) > 0
          or cairn_lost_writes > (last_over_time(cairn_lost_writes[1d] offset 15m) or 0 * cairn_lost_writes))
          unless on (cluster, instance) cairn_sync_state{state=~"on|stalled"} == 1
        labels: {severity: warning}
        annotations:
          summary: "A failover lost writes of {{ $labels.instance }}; they are in files"
          runbook: docs/monitoring.md#cairnlostwrites

      - alert: CairnFailover
        expr: increase(cairn_cluster_failovers_total[15m]) > 0
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} has taken its master's place"
          runbook: docs/monitoring.md#cairnfailover

      - alert: CairnGroupDown
        expr: max by (cluster) (cairn_group_state unless on (cluster, instance) cairn_region_info{role="standby"}) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The replica group {{ $labels.cluster }} has no serving master"
          runbook: docs/monitoring.md#cairngroupdown

      - alert: CairnGroupIncomplete
        expr: >
          min by (cluster) (cairn_group_complete unless on (cluster, instance) cairn_region_info{role="standby"}) == 0
          and max by (cluster) (cairn_group_state) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The replica group {{ $labels.cluster }} serves, but waits for a node"
          runbook: docs/monitoring.md#cairngroupincomplete

      - alert: CairnGroupSettingsDiffer
        expr: max by (cluster) (cairn_group_differing_settings) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The nodes of the replica group {{ $labels.cluster }} have different settings"
          runbook: docs/monitoring.md#cairngroupsettingsdiffer

      - alert: CairnGroupFailover
        expr: max by (cluster) (increase(cairn_group_failovers_total[15m])) > 0
        labels: {severity: info}
        annotations:
          summary: "The replica group {{ $labels.cluster }} has a new master"
          runbook: docs/monitoring.md#cairngroupfailover

      # The state changes for a moment with each new attempt, and its reason is a label.
      - alert: CairnSelfRepairBlocked
        expr: max by (cluster, instance) (max_over_time(cairn_self_repair_info{state="blocked"}[2m]))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Self-repair of {{ $labels.cluster }} needs an operator. INFO repair on {{ $labels.instance }} says why"
          runbook: docs/monitoring.md#cairnselfrepairblocked

      # Masters and standby nodes both report the lag, so a Prometheus that reaches only one region sees it too.
      - alert: CairnStandbyLate
        expr: cairn_region_lag_seconds > 60
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The standby of the shard of {{ $labels.instance }} is {{ $value | humanizeDuration }} behind"
          runbook: docs/monitoring.md#cairnstandbylate

      - alert: CairnBothRegionsActive
        expr: count by (cluster) (count by (cluster, name) (cairn_region_info{role="active"})) > 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Both regions of {{ $labels.cluster }} are active, and the writes to one of them will be lost"
          runbook: docs/monitoring.md#cairnbothregionsactive

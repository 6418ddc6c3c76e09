room(cluster_admin
    SOURCES
        admin.c
        census.c
        census_inventory.c
        directive.c
        info_text.c
        members.c
        node_table.c
        operation.c
        perform.c
        provision.c
        pursue.c
        regroup.c
        repair_hold.c
        slots.c
        waiter.c
    USES base base_net cluster)

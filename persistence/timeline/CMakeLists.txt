room(persistence_timeline
    SOURCES manifest.c settings.c stored.c catalog.c catalog_read.c owners.c peers.c generations.c
        standby_contact.c standby_nodes.c standby_record.c unarchived.c until.c claims.c way.c sources.c
        inherited.c discarded.c copies.c copy_backups.c copy_promoted.c copy_sides.c takeover.c lack.c verdict.c ranges.c removed.c
        outbid.c owner_ids.c rivals.c stale.c stale_find.c salvage.c
    USES base persistence persistence_encrypted)

room(engine_set
    SOURCES obj.c table.c load.c sweep.c counts.c txn.c locks.c long_hold.c settle.c change.c commit.c events.c wave.c rows.c walks.c elements.c elements_flight.c elements_trim.c order.c ordered.c ordered_walk.c ranks.c flight.c writer.c keeper.c pressure.c expiry.c hints.c reaper.c repair.c incomplete.c thinner.c scan.c random.c draw.c flush.c txn_databases.c watches.c script.c range_drop.c range_land.c prefetch.c preload.c view.c loose.c stage.c checkpoint.c image.c databases.c databases_old.c slot_figures.c weight.c maxdata.c evictor.c set.c
            flight_land.c parcel.c rename.c rank_tree.c rank_find.c rank_build.c score_window.c windows.c graft.c
    USES base engine_key engine_store)
target_sources(cairn_engine_set PRIVATE fingerprints.c key_index.c key_index_fill.c hint_filter.c hint_pruner.c sample.c lru.c reclaim.c reclaim_due.c reclaim_saved.c)
target_sources(cairn_engine_set PRIVATE bounds.c drain.c early.c frame_limit.c permit.c sorted_files.c)
target_sources(cairn_engine_set PRIVATE move.c recall.c repair_revived.c residence.c sequence.c sorted_walk.c transfer.c transfer_copy.c write_delay.c)

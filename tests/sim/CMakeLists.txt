# The simulator: many cluster cores, one seed.
add_executable(sim main.c run.c creating.c operator.c failover.c fleet.c large.c outage.c data.c moving.c layout.c jobs.c jobs_fault.c stock.c checker.c world.c world_heap.c world_links.c network.c)
target_sources(sim PRIVATE sync/admin.c sync/faults.c sync/history.c sync/journal.c sync/ledger.c sync/master.c sync/oracle.c sync/plants.c
               sync/replica.c sync/scene.c sync/server.c sync/wire.c ${CMAKE_SOURCE_DIR}/server/replication/sync/sync_peers.c
               ${CMAKE_SOURCE_DIR}/server/replication/sync/sync_backoff.c)
target_sources(sim PRIVATE last_claim.c lost_election.c staging.c two_clusters.c sync/cargo.c sync/mover.c)
target_sources(sim PRIVATE last_copy.c ${CMAKE_SOURCE_DIR}/server/replication/state/copy_rules.c)
target_sources(sim PRIVATE sync/clones.c sync/zones.c)
target_sources(sim PRIVATE sync/outbreak.c sync/sickness.c)
target_sources(sim PRIVATE sync/grouping.c)
target_sources(sim PRIVATE regions/async_mover.c regions/audit.c regions/conditions.c regions/episodes.c regions/regions.c
               regions/standby.c regions/standby_clones.c regions/traffic.c regions/turmoil.c)
target_sources(sim PRIVATE plan/model.c plan/planning.c plan/promises.c)
target_link_libraries(sim PRIVATE cairn_cluster cairn_flags allocator)
set_target_properties(sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/sim)
# The runs of tests/run are listed in tests/driver/simulations.py. This one is a longer search, for changes to slot migration.
add_test(NAME sim_moving COMMAND sim --moving --seeds 1..1500 --all-cells)

room(cluster
    SOURCES cluster.c action.c announce.c
            arrival.c ballot.c claim.c codec.c command.c command_reply.c command_slots.c cron.c dial.c election.c epoch.c failure.c
            gossip.c handover.c handshake.c inherit.c ledger.c ledger_map.c ledger_rules.c
            link.c manual.c message.c missed_claim.c migration.c node.c nodes_conf.c pace.c ranges.c receive.c report.c role.c
            roster.c round.c routing.c slots.c state.c stepdown.c sync_driver.c sync_role.c sync_shard.c syncset.c term.c turn.c update.c
            vote.c witness.c witness_choice.c
    USES base)

room(engine_key SOURCES row.c record.c rank_node.c USES base)

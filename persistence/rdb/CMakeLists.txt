room(persistence_rdb
    SOURCES rdb_input.c rdb_blob.c rdb_decode.c rdb_output.c rdb_encode.c rdb_format.c rdb_hash_timed.c rdb_skip.c rdb_stream_decode.c
        rdb_stream_encode.c rdb_reader.c rdb_writer.c rdb_object.c rdb_save.c rdb_load.c rdb_left_out.c rdb_quote.c
        rdb_module.c rdb_json.c rdb_filter.c rdb_lzf.c rdb_hash_template.c
    USES base engine_key engine_store engine_set engine_type
    LIBRARIES lzf)

room(engine_json
    SOURCES cbor.c edit.c members.c merge.c parse.c path_find.c path_parse.c print.c text.c value.c
            btree.c excerpt_read.c excerpt_write.c needs.c page_map.c pattern.c
            valkey_condition.c valkey_path.c valkey_write.c
    USES base
    LIBRARIES PkgConfig::PCRE2 m)

room(engine_json
    SOURCES cbor.c edit.c members.c merge.c parse.c path_find.c path_parse.c print.c text.c value.c
    USES base
    LIBRARIES PkgConfig::PCRE2 m)

room(persistence_s3
    SOURCES s3.c s3_xml.c s3_vfs.c
    USES base persistence
    LIBRARIES PkgConfig::OPENSSL PkgConfig::CURL)

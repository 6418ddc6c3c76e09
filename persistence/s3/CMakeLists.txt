room(persistence_s3
    SOURCES s3.c s3_address.c s3_credentials.c s3_list.c s3_multipart.c s3_process.c s3_profile.c s3_request.c
            s3_role.c s3_signature.c s3_vfs.c s3_xml.c
    USES base persistence
    LIBRARIES PkgConfig::OPENSSL PkgConfig::CURL PkgConfig::EXPAT PkgConfig::JANSSON)

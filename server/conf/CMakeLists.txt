room(server_conf
    SOURCES directives.c shape.c config.c help.c text.c redis_conf.c command_line.c
            toml_syntax.c toml.c rewrite.c user_file.c report.c modules.c secret.c group_directives.c seed_list.c bus_directives.c
    USES base base_net persistence cluster
    LIBRARIES Threads::Threads)

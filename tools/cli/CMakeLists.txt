room(tools_cli
    SOURCES link_options.c link_url.c option.c
    USES base base_net)

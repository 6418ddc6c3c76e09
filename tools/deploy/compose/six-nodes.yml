# Three masters and their replicas on the host's ports 7000 to 7005:
#
#     docker compose -f tools/deploy/compose/six-nodes.yml up -d
#     redis-cli -c -p 7000 SET greeting hello
#
# The nodes have no password, so only this machine reaches them. Clients are told 127.0.0.1:7000 and so on; nodes reach each other by their
# addresses below. `create` makes the cluster once.
# Only node0 builds the image, if it is not there yet; the other services use it, and none looks for it in a registry.
x-node: &node
  image: &image cairn:0.9.0
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 60s
  mem_limit: 1g   # maxmemory defaults to half of this; without a limit, each node would take half of the host's memory

services:
  node0:
    <<: *node
    build: ../../..
    command: [/etc/cairn/cluster.conf, --port, "7000"]
    environment: {CAIRN_PORT: "7000"}
    ports: ["127.0.0.1:7000:7000"]
    volumes: ["./cluster.conf:/etc/cairn/cluster.conf:ro", "node0:/data"]
    networks: {cairn: {ipv4_address: 172.28.7.10}}

  node1:
    <<: *node
    command: [/etc/cairn/cluster.conf, --port, "7001"]
    environment: {CAIRN_PORT: "7001"}
    ports: ["127.0.0.1:7001:7001"]
    volumes: ["./cluster.conf:/etc/cairn/cluster.conf:ro", "node1:/data"]
    networks: {cairn: {ipv4_address: 172.28.7.11}}

  node2:
    <<: *node
    command: [/etc/cairn/cluster.conf, --port, "7002"]
    environment: {CAIRN_PORT: "7002"}
    ports: ["127.0.0.1:7002:7002"]
    volumes: ["./cluster.conf:/etc/cairn/cluster.conf:ro", "node2:/data"]
    networks: {cairn: {ipv4_address: 172.28.7.12}}

  node3:
    <<: *node
    command: [/etc/cairn/cluster.conf, --port, "7003"]
    environment: {CAIRN_PORT: "7003"}
    ports: ["127.0.0.1:7003:7003"]
    volumes: ["./cluster.conf:/etc/cairn/cluster.conf:ro", "node3:/data"]
    networks: {cairn: {ipv4_address: 172.28.7.13}}

  node4:
    <<: *node
    command: [/etc/cairn/cluster.conf, --port, "7004"]
    environment: {CAIRN_PORT: "7004"}
    ports: ["127.0.0.1:7004:7004"]
    volumes: ["./cluster.conf:/etc/cairn/cluster.conf:ro", "node4:/data"]
    networks: {cairn: {ipv4_address: 172.28.7.14}}

  node5:
    <<: *node
    command: [/etc/cairn/cluster.conf, --port, "7005"]
    environment: {CAIRN_PORT: "7005"}
    ports: ["127.0.0.1:7005:7005"]
    volumes: ["./cluster.conf:/etc/cairn/cluster.conf:ro", "node5:/data"]
    networks: {cairn: {ipv4_address: 172.28.7.15}}

  create:
    image: *image
    pull_policy: never
    restart: on-failure
    command: [create-cluster, "1", "172.28.7.10:7000", "172.28.7.11:7001", "172.28.7.12:7002", "172.28.7.13:7003", "172.28.7.14:7004", "172.28.7.15:7005"]
    networks: [cairn]

networks:
  cairn:
    ipam: {config: [{subnet: 172.28.7.0/24}]}

volumes:
  node0:
  node1:
  node2:
  node3:
  node4:
  node5:

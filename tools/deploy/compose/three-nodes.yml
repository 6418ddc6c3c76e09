# Three masters with TLS on 6380 beside plain text on 6379, for applications in containers of the same network:
#
#     docker compose -f tools/deploy/compose/three-nodes.yml up -d
#
# The folder ./tls holds ca.crt, node.crt and node.key, readable by user 999. `create` makes the cluster once.
# Only node0 builds the image, if it is not there yet; the other services use it, and none looks for it in a registry.
x-node: &node
  image: &image cairn:0.9.0
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 60s
  mem_limit: 1g   # maxmemory defaults to half of this; without a limit, each node would take half of the host's memory
  command: [/etc/cairn/tls.conf]

services:
  node0:
    <<: *node
    build: ../../..
    volumes: ["./tls.conf:/etc/cairn/tls.conf:ro", "./tls:/etc/cairn/tls:ro", "node0:/data"]
    networks: {cairn: {ipv4_address: 172.28.8.10}}

  node1:
    <<: *node
    volumes: ["./tls.conf:/etc/cairn/tls.conf:ro", "./tls:/etc/cairn/tls:ro", "node1:/data"]
    networks: {cairn: {ipv4_address: 172.28.8.11}}

  node2:
    <<: *node
    volumes: ["./tls.conf:/etc/cairn/tls.conf:ro", "./tls:/etc/cairn/tls:ro", "node2:/data"]
    networks: {cairn: {ipv4_address: 172.28.8.12}}

  create:
    image: *image
    pull_policy: never
    restart: on-failure
    command: [create-cluster, "0", "172.28.8.10:6379", "172.28.8.11:6379", "172.28.8.12:6379"]
    networks: [cairn]

networks:
  cairn:
    ipam: {config: [{subnet: 172.28.8.0/24}]}

volumes:
  node0:
  node1:
  node2:

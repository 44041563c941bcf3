# A cluster of three nodes on one machine, to try EggsFS:
#
#     make image
#     podman-compose -f packaging/compose.yaml up       # or: docker compose -f packaging/compose.yaml up
#     podman-compose -f packaging/compose.yaml exec node1 eggs status
#
# For more than a trial give each machine one node, with disks of its own (EGGS_DISK).

x-node: &node
  image: localhost/eggsfs
  pull_policy: never # `make image` builds it, and no registry has it
  # The others end, and start again, until the first has made the key.
  restart: unless-stopped
  stop_grace_period: 30s
  # Healthy while this node accepts the key and the cluster answers. Don't make one node's start depend on another's
  # health: after a restart none is healthy until a majority runs.
  healthcheck:
    test: [CMD, eggs, --cluster, "127.0.0.1:3447", --timeout, 5s, stat, /]
    interval: 15s
    timeout: 10s
    retries: 3
    start_period: 1m

x-environment: &environment
  EGGS_KEY_FILE: /key/cluster.key
  EGGS_HTTP: 0.0.0.0:5000

services:
  node1:
    <<: *node
    environment: *environment
    volumes: [node1:/data, key:/key]
    ports: ["127.0.0.1:5000:5000"] # the status page has no password
  node2:
    <<: *node
    environment: {<<: *environment, EGGS_JOIN: node1}
    volumes: [node2:/data, key:/key]
  node3:
    <<: *node
    environment: {<<: *environment, EGGS_JOIN: node1}
    volumes: [node3:/data, key:/key]

volumes:
  key:
  node1:
  node2:
  node3:

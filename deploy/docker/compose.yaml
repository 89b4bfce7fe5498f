# A three-node cluster on one machine. Clients on that machine reach it at http://127.0.0.1, ports 9324, 9334 and 9344.
#   docker compose --file deploy/docker/compose.yaml up --build
name: kqueuey

x-node: &node
  image: kqueuey
  # node1 builds the image. By default, the other nodes would first look for it in a registry and print an error.
  pull_policy: never
  restart: unless-stopped
  # As PID 1, a node would ignore a SIGTERM that arrives before Node.js has been loaded.
  init: true
  # Must exceed drainTimeoutMs, so that a graceful shutdown can finish.
  stop_grace_period: 15s
  mem_limit: 1g

services:
  node1:
    <<: *node
    build: { context: ../.., dockerfile: deploy/docker/Dockerfile }
    ports: ["127.0.0.1:9324:9324"]
    volumes: ["node1:/data"]
    # The ports are published only on loopback. Require access keys before you publish them elsewhere.
    environment: &environment
      KQUEUEY_AUTH: "off"
      # The peer ports are not published, but every container in this project's network can use them without a key.
      # Before you add other containers, follow "Close the peer port" in docs/operate/security.md.
      KQUEUEY_PEER_AUTH: "off"
      KQUEUEY_CLUSTER_ID: kqueuey
      KQUEUEY_NODE_ID: 1
      KQUEUEY_CLIENT_URL: http://127.0.0.1:9324
      KQUEUEY_PEERS: 1@node1:9325,2@node2:9325,3@node3:9325
  node2:
    <<: *node
    ports: ["127.0.0.1:9334:9324"]
    volumes: ["node2:/data"]
    environment:
      <<: *environment
      KQUEUEY_NODE_ID: 2
      KQUEUEY_CLIENT_URL: http://127.0.0.1:9334
  node3:
    <<: *node
    ports: ["127.0.0.1:9344:9324"]
    volumes: ["node3:/data"]
    environment:
      <<: *environment
      KQUEUEY_NODE_ID: 3
      KQUEUEY_CLIENT_URL: http://127.0.0.1:9344

volumes:
  node1:
  node2:
  node3:

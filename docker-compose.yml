# Three nodes behind HAProxy, on one machine:
#
#   make up        # generates secrets once (.env), builds, starts, waits until ready
#   curl -s http://127.0.0.1:8690/readyz
#   make down      # stops the containers and keeps the volumes
#
# In production, run each node on its own machine. Three replicas on one disk do not survive a disk failure.

# Any client can cause log lines. Docker's default driver keeps them all, on the disk that also holds the volumes.
x-logging: &logging
  driver: local
  options: {max-size: 20m, max-file: "5"}

x-node: &node
  image: hydrastore
  pull_policy: never
  restart: unless-stopped
  # covers drain_delay, in-flight requests and the leadership transfer
  stop_grace_period: 25s
  read_only: true # a node writes to its volume only
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  logging: *logging

x-environment: &environment
  HYDRASTORE_ADMIN_PASSWORD: ${HYDRASTORE_ADMIN_PASSWORD:?start it with "make up"}
  HYDRASTORE_GOSSIP_KEYS: ${HYDRASTORE_GOSSIP_KEYS:?start it with "make up"}
  HYDRASTORE_ENCRYPTION_KEYS: ${HYDRASTORE_ENCRYPTION_KEYS:?start it with "make up"}
  HYDRASTORE_CLUSTER_JOIN: hydrastore1:8701,hydrastore2:8701,hydrastore3:8701
  HYDRASTORE_CLUSTER_BOOTSTRAP_EXPECT: "3"
  HYDRASTORE_API_LISTEN: :8700
  HYDRASTORE_PEER_LISTEN: :8701
  HYDRASTORE_GOSSIP_LISTEN: :8702
  # for the session libraries of applications
  HYDRASTORE_PROTOCOLS_REDIS_LISTEN: :8703
  # To see a user's history: docker compose exec hydrastore1 hydrastore audit --of-user NAME
  HYDRASTORE_AUDIT_FILE: /var/lib/hydrastore/audit.log
  HYDRASTORE_AUDIT_MAX_SIZE: 1GiB
  # the Compose network, from which HAProxy connects
  HYDRASTORE_API_TRUSTED_PROXIES: 172.30.86.0/24

services:
  hydrastore1:
    <<: *node
    build:
      context: .
      # Passed to the build if set in the environment of `make up`.
      args: [VERSION, COMMIT, GOPROXY, HTTP_PROXY, HTTPS_PROXY, NO_PROXY]
      secrets: [build_ca]
    environment: {<<: *environment, HYDRASTORE_NODE_NAME: hydrastore1, HYDRASTORE_PEER_ADVERTISE: "hydrastore1:8701"}
    volumes: [data1:/var/lib/hydrastore]

  hydrastore2:
    <<: *node
    environment: {<<: *environment, HYDRASTORE_NODE_NAME: hydrastore2, HYDRASTORE_PEER_ADVERTISE: "hydrastore2:8701"}
    volumes: [data2:/var/lib/hydrastore]

  hydrastore3:
    <<: *node
    environment: {<<: *environment, HYDRASTORE_NODE_NAME: hydrastore3, HYDRASTORE_PEER_ADVERTISE: "hydrastore3:8701"}
    volumes: [data3:/var/lib/hydrastore]

  haproxy:
    image: haproxy:2.6
    restart: unless-stopped
    logging: *logging
    stop_signal: SIGUSR1 # HAProxy finishes in-flight requests
    sysctls: {net.ipv4.tcp_tw_reuse: 1} # see deploy/haproxy.cfg
    environment:
      {LB_LISTEN: ":8690", NODE1: "hydrastore1:8700", NODE2: "hydrastore2:8700", NODE3: "hydrastore3:8700",
       REDIS_LISTEN: ":8703", REDIS1: "hydrastore1:8703", REDIS2: "hydrastore2:8703", REDIS3: "hydrastore3:8703"}
    volumes: ["./deploy/haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]
    ports: ["127.0.0.1:8690:8690", "127.0.0.1:8703:8703"]
    depends_on:
      hydrastore1: {condition: service_healthy}
      hydrastore2: {condition: service_healthy}
      hydrastore3: {condition: service_healthy}

networks:
  default:
    ipam: {config: [{subnet: 172.30.86.0/24}]}

volumes:
  data1:
  data2:
  data3:

secrets:
  # CA certificates (PEM) of a proxy that intercepts TLS during Go module downloads.
  build_ca:
    file: ${BUILD_CA:-/dev/null}

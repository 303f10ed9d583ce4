# Three nodes and HAProxy in front, on one machine:
#
#   make up        # makes secrets once (.env), builds, starts, waits until ready
#   curl -s http://127.0.0.1:8690/readyz
#   make down      # stops; the data stay in volumes
#
# For production give each node a machine of its own: three copies on one disk survive no disk.

x-node: &node
  image: hydrastore
  pull_policy: never
  restart: unless-stopped
  # drain_delay, running requests and the transfer of leadership fit in here
  stop_grace_period: 25s
  read_only: true # a node writes to its volume only
  cap_drop: [ALL]
  security_opt: [no-new-privileges]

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
  # Why was somebody logged out? docker compose exec hydrastore1 hydrastore audit --of-user NAME
  HYDRASTORE_AUDIT_FILE: /var/lib/hydrastore/audit.log
  HYDRASTORE_AUDIT_MAX_MIB: "1024"
  # this network: what comes from there came through HAProxy
  HYDRASTORE_API_TRUSTED_PROXIES: 172.30.86.0/24

services:
  hydrastore1:
    <<: *node
    build:
      context: .
      # Those that are set in the environment of `make up` reach the build.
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
    stop_signal: SIGUSR1 # HAProxy finishes the requests that it has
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
  # CA certificates (PEM) of a proxy that opens TLS between the build and the Go modules.
  build_ca:
    file: ${BUILD_CA:-/dev/null}

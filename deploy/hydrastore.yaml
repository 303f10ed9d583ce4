# A single node for applications on this machine.
# docs/install.md shows how to form a cluster. docs/configuration.md lists all settings.
# To check this file: hydrastore config check hydrastore.yaml

node:
  data_dir: /var/lib/hydrastore

# The Debian package generates this file; elsewhere run `hydrastore encryption init FILE`.
# Keep a copy in a safe place: data and backups are lost without it.
# Second factors also need encryption.passphrase, the same on all nodes.
encryption: {keys_file: /etc/hydrastore/encryption.keys}

audit: {file: /var/lib/hydrastore/audit.log, max_size: 1GiB}

# To serve other machines. Without api.tls, put a load balancer with TLS in front.
# api:
#   listen: :8700
#   tls: {cert_file: /etc/hydrastore/node1.example.pem, key_file: /etc/hydrastore/node1.example.key}
#   trusted_proxies: [10.0.0.10]

# For applications whose session libraries keep sessions in Redis.
# protocols: {redis: {listen: "127.0.0.1:8703"}}

# Scrapes each node and evaluates alerts.yml. See docs/monitoring.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: hydrastore # the alerts and the dashboard depend on this name
    # scheme: https      # if the nodes have a certificate (api.tls)
    static_configs:
      # The API of each node, or its api.admin_listen if it has one.
      - targets: ["127.0.0.1:8700", "127.0.0.1:8710", "127.0.0.1:8720"]

# Without an Alertmanager, alerts are only shown at http://localhost:9090/alerts.
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: ["127.0.0.1:9093"]

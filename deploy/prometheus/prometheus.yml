# Prometheus asks each node for its metrics, and judges the alerts in alerts.yml. docs/monitoring.md says how to start it.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: hydrastore # the alerts and the dashboard look for this name
    # scheme: https      # if the nodes have a certificate (api.tls)
    static_configs:
      - targets: ["127.0.0.1:8700", "127.0.0.1:8710", "127.0.0.1:8720"] # the API of each node

# Where alerts are sent. Without an Alertmanager they are only shown at http://localhost:9090/alerts.
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: ["127.0.0.1:9093"]

# One job for each cluster. Its name must begin with "vivarium": the alert rules rely on that.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

# Without an Alertmanager, alerts reach nobody.
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: ["127.0.0.1:9093"]

scrape_configs:
  - job_name: vivarium
    # With TLS, add `scheme: https`.
    authorization:
      # vivarium key create prometheus --role monitor > monitor.key
      credentials_file: monitor.key
    static_configs:
      # Every node, not a load balancer.
      - targets: ["127.0.0.1:4000", "127.0.0.1:4001", "127.0.0.1:4002"]

# Scrapes the nodes in docker-compose.yaml. For other deployments, list each node's GP_METRICSADDR or GP_APIADDR
# under targets. /metrics contains no secrets, but it is unauthenticated, so keep it on a private network.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

alerting:
  alertmanagers:
    - static_configs: [{targets: ["alertmanager:9093"]}]

# Job names must start with gossip-price. To monitor several networks, add `labels: {network: NAME}` to each
# list of targets.
scrape_configs:
  - job_name: gossip-price
    static_configs:
      - targets: ["node1:9000", "node2:9000", "node3:9000", "node4:9000"]
  - job_name: gossip-price-bootstrap
    static_configs:
      - targets: ["bootstrap:9000"]
  - job_name: gossip-price-relay
    static_configs:
      - targets: []
  - job_name: gossip-price-mirror
    static_configs:
      - targets: []
  - job_name: gossip-price-watch
    static_configs:
      - targets: []

apiVersion: 1
providers:
  - name: gossip-price
    folder: gossip-price
    type: file
    disableDeletion: true
    allowUiUpdates: false # edit the JSON file instead
    options: {path: /etc/grafana/dashboards}

# A Prometheus configuration for one Cairn cluster. Fill in the Alertmanager, the nodes and, in both jobs, the token.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

alerting:
  alertmanagers:
    - static_configs: [{targets: ["127.0.0.1:9093"]}]

scrape_configs:
  - job_name: cairn
    # authorization: {credentials: TOKEN}      # the nodes' metrics-token
    static_configs:
      - targets: &nodes ["127.0.0.1:9121"]     # the address and metrics-port of every node; the next job uses the same list
        labels: {cluster: main}

  - job_name: cairn-slots                      # about 50,000 samples for each cluster, so it is scraped less often
    metrics_path: /metrics/slots
    scrape_interval: 1m
    # authorization: {credentials: TOKEN}
    static_configs:
      - targets: *nodes
        labels: {cluster: main}

# An example. Set `metrics` on each host to an address that Prometheus can reach.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # One job for each cluster, with all of its hosts. The name must start with "holdfast".
  - job_name: holdfast
    static_configs:
      - targets: ["h1.internal:9001", "h2.internal:9001", "h3.internal:9001"]

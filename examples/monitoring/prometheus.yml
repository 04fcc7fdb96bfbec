# prometheus --config.file examples/monitoring/prometheus.yml
# Scrapes a broker started with --http 127.0.0.1:7780. Prometheus must be able to read
# credentials_file, which is page.token in the broker's --dir, or a copy of it.
global: {scrape_interval: 15s, evaluation_interval: 15s}
rule_files: [rules.yml]
scrape_configs:
  - job_name: gradmill
    authorization: {credentials_file: /srv/market/broker/page.token}
    static_configs: [{targets: ["127.0.0.1:7780"]}]
# alertmanager --config.file examples/monitoring/alertmanager.yml
alerting: {alertmanagers: [{static_configs: [{targets: ["127.0.0.1:9093"]}]}]}

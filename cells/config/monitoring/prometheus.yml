# Prometheus for one Waggle cluster. Keep rules.yml and waggle-nodes.yml in the same folder.
#
# Do not add the target labels node, cell or region: the nodes export them. The availability figure needs 30 days of
# data, so start Prometheus with --storage.tsdb.retention.time=31d or more.

global:
  scrape_interval: 15s
  evaluation_interval: 15s
  external_labels:
    # Where your copy of Waggle's repository can be browsed. The links to the runbook start with this.
    source_url: https://git.example.com/waggle/blob/main/

rule_files: [rules.yml]

alerting:
  alertmanagers:
    - static_configs:
        - targets: ["127.0.0.1:9093"]

scrape_configs:
  - job_name: waggle
    file_sd_configs:
      - files: [waggle-nodes.yml]

# Each node's gateway.metrics_listen. Prometheus reloads this file when it changes.
- targets: ["10.0.1.11:9165", "10.0.1.12:9165"]
- targets: ["10.0.2.11:9165", "10.0.2.12:9165"]
- targets: ["10.0.3.11:9165", "10.0.3.12:9165"]

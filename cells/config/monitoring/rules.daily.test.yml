# Tests of rules.yml that last a day. They evaluate the rules less often than rules.test.yml, which would take minutes.

rule_files: [rules.yml]
evaluation_interval: 5m

tests:
  - name: The warning about a restored backup lasts a day.
    interval: 1m
    input_series:
      - { series: 'waggle_store_rollback_timestamp_seconds{instance="a:1"}', values: _x60 3600x1500 }
    alert_rule_test:
      - eval_time: 24h50m
        alertname: WaggleStoreWentBack
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: The store went back in time, so revoked tokens may work again.
              runbook_url: docs/operating/alerts.md#wagglestorewentback
      - { eval_time: 25h10m, alertname: WaggleStoreWentBack, exp_alerts: [] }

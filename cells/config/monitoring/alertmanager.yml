# Alertmanager posts alerts into a Waggle channel, through an incoming webhook.
#
# A cluster that is down or full cannot accept its own alerts. Create the webhook on another installation, and add
# your pager as a receiver for severity="page".

route:
  receiver: waggle
  group_by: [alertname]
  group_wait: 30s
  repeat_interval: 4h

receivers:
  - name: waggle
    slack_configs:
      # This file holds the URL that `waggle admin webhook create` prints.
      - api_url_file: /etc/prometheus/waggle-webhook-url
        send_resolved: true
        title: "{{ .GroupLabels.alertname }} is {{ .Status }}"
        text: |-
          {{ range .Alerts }}{{ .Annotations.summary }}
          {{ end }}Runbook: {{ .CommonAnnotations.runbook_url }}

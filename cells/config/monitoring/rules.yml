# Prometheus rules for one Waggle cluster. docs/operating/alerts.md has a runbook entry for each alert.
# Test them with `promtool test rules rules.test.yml`.
#
# Histograms have the labels cell and region. Other series get them from waggle:node_info.

groups:
  - name: waggle
    rules:
      - record: waggle:node_info
        expr: max by (instance, node, cell, region) (waggle_node_info)
      - record: waggle:connections_active
        expr: |
          sum by (instance, gateway_id) (ws_connections_active)
          * on (instance) group_left (node, cell, region) waggle:node_info
      - record: waggle:message_delivery_seconds:p99
        expr: |
          histogram_quantile(0.99, sum by (region, le) (rate(waggle_message_delivery_duration_seconds_bucket[2m])))
      - record: waggle:message_persist_seconds:p99
        expr: |
          histogram_quantile(0.99,
            sum by (region, cell, le) (rate(waggle_message_persist_duration_seconds_bucket[2m])))
      - record: waggle:channels_active
        expr: |
          sum by (instance) (channel_server_channels_per_host)
          * on (instance) group_left (node, cell, region) waggle:node_info
      - record: waggle:channels_of_capacity:ratio
        expr: waggle:channels_active / on (instance) group_left () (waggle_channels_capacity > 0)
      - record: waggle:edge_cache_lookups:rate5m
        expr: |
          sum by (region, result) (rate(waggle_edge_cache_lookups_total[5m])
            * on (instance) group_left (node, cell, region) waggle:node_info)
      - record: waggle:edge_cache_hit:ratio5m
        expr: |
          sum by (region) (waggle:edge_cache_lookups:rate5m{result="hit"} or waggle:edge_cache_lookups:rate5m * 0)
          / sum by (region) (waggle:edge_cache_lookups:rate5m)
      - record: waggle:store_calls:rate5m
        expr: sum by (shard, operation) (rate(waggle_store_calls_total[5m]))
      - record: waggle:fan_out:mean5m
        expr: |
          sum by (channel_size_bucket) (rate(waggle_event_fanout_nodes_sum[5m]))
          / sum by (channel_size_bucket) (rate(waggle_event_fanout_nodes_count[5m]))
      - record: waggle:reconnections:rate5m
        expr: |
          sum by (region) (rate(reconnection_rate[5m])
            * on (instance) group_left (node, cell, region) waggle:node_info)
      - record: waggle:unplanned_disconnects:increase1m
        expr: |
          sum by (instance) (increase(waggle_disconnects_total{cause="unplanned"}[1m]))
          * on (instance) group_left (node, cell, region) waggle:node_info
      # A shard is the set of slots that one node owns.
      - record: waggle:shard_events:rate5m
        expr: |
          (sum by (instance) (rate(waggle_events_total[5m])) and on (instance) waggle_slots_owned > 0)
          * on (instance) group_left (node, cell, region) waggle:node_info
      - record: waggle:shard_events_to_others:ratio5m
        expr: |
          waggle:shard_events:rate5m * (scalar(count(waggle:shard_events:rate5m)) - 1)
          / (scalar(sum(waggle:shard_events:rate5m)) - waggle:shard_events:rate5m)
      # The median of all observers, because a node that is cut off sees every other cell as unhealthy.
      - record: waggle:cell_unhealthy:ratio
        expr: quantile by (cell) (0.5, waggle_cell_nodes_unhealthy / waggle_cell_nodes)
      # Availability. A dropped call is one that a gateway refused or timed out before its method could answer.
      - record: waggle:requests_dropped:rate1m
        expr: |
          (sum(rate(waggle_http_requests_total{route="api", status="503"}[1m])) or vector(0))
          + (sum(rate(waggle_gateway_refusals_total{limit=~"calls_max|call_timeout_ms"}[1m])) or vector(0))
      - record: waggle:requests_failed:rate1m
        expr: |
          waggle:requests_dropped:rate1m
          + (sum(rate(waggle_api_failures_total[1m])) or vector(0))
          + (sum(rate(waggle_session_commands_total{outcome="failed"}[1m])) or vector(0))
      - record: waggle:requests:rate1m
        expr: |
          waggle:requests_dropped:rate1m
          + (sum(rate(waggle_api_calls_total[1m])) or vector(0))
          + (sum(rate(waggle_session_commands_total[1m])) or vector(0))
      - record: waggle:request_success:ratio5m
        expr: |
          1 - sum_over_time(waggle:requests_failed:rate1m[5m]) / (sum_over_time(waggle:requests:rate1m[5m]) > 0)
      - record: waggle:request_success:ratio1h
        expr: |
          1 - sum_over_time(waggle:requests_failed:rate1m[1h]) / (sum_over_time(waggle:requests:rate1m[1h]) > 0)
      - record: waggle:request_success:ratio30d
        expr: |
          1 - sum_over_time(waggle:requests_failed:rate1m[30d]) / (sum_over_time(waggle:requests:rate1m[30d]) > 0)
      # 1 while a gateway accepts clients and at most 5 % of the requests fail.
      - record: waggle:available
        expr: |
          (max(waggle_gateway_ready) or vector(0))
          * (waggle:requests_failed:rate1m <= bool 0.05 * waggle:requests:rate1m)
          and on () count(up{job="waggle"})
      - record: waggle:availability:ratio30d
        expr: avg_over_time(waggle:available[30d])

      - alert: WaggleDeliverySlow
        expr: waggle:message_delivery_seconds:p99 > 0.5
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "Delivery p99 in {{ $labels.region }} is above 500 ms."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#waggledeliveryslow"

      - alert: WagglePersistSlow
        expr: waggle:message_persist_seconds:p99 > 0.05
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "Persist p99 in {{ $labels.cell }} is above 50 ms."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglepersistslow"

      - alert: WaggleMassDisconnects
        expr: waggle:unplanned_disconnects:increase1m > 10000
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.node }} lost more than 10,000 clients within a minute."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglemassdisconnects"

      - alert: WaggleCellDegraded
        expr: |
          max by (cell) (waggle_cell_gray) == 1
          or (waggle:cell_unhealthy:ratio >= 0.5 unless max by (cell) (waggle_cell_drained_ratio) == 1)
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.cell }} is gray, or at least half of its nodes are unhealthy."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglecelldegraded"

      - alert: WaggleHotShard
        expr: waggle:shard_events_to_others:ratio5m > 2 and waggle:shard_events:rate5m > 100
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.node }} writes more than twice the average of the other nodes."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglehotshard"

      - alert: WaggleEdgeCacheMisses
        expr: waggle:edge_cache_hit:ratio5m < 0.8 and sum by (region) (waggle:edge_cache_lookups:rate5m) > 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "More than 20 % of the edge cache's look-ups in {{ $labels.region }} miss."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#waggleedgecachemisses"

      - alert: WaggleEdgeCacheHitRateLow
        expr: waggle:edge_cache_hit:ratio5m < 0.9 and sum by (region) (waggle:edge_cache_lookups:rate5m) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The edge cache's hit rate in {{ $labels.region }} is below 90 %."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#waggleedgecachehitratelow"

      - alert: WaggleSearchLag
        expr: max(waggle_consumer_lag_seconds{consumer="search"}) > 30
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The search index is more than 30 s behind."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglesearchlag"

      - alert: WaggleWriteBehindFilling
        expr: |
          (waggle_write_behind_fill_ratio >= 0.7)
          * on (instance) group_left (node, cell, region) waggle:node_info
        labels: { severity: page }
        annotations:
          summary: "The write-behind journal of {{ $labels.node }} is at least 70 % full."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglewritebehindfilling"

      # A gateway runs at most 1,000 file jobs and leaves the rest in the store, so its own queue may never reach 1,000.
      - alert: WaggleThumbnailBacklog
        expr: sum(waggle_thumbnail_queue_depth) >= 1000 or max(waggle_thumbnail_queue_depth) >= 900
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: "1,000 images wait for thumbnails, or 900 at one gateway."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglethumbnailbacklog"

      - alert: WaggleConsumerLag
        expr: |
          max by (consumer) (waggle_consumer_lag_seconds) > 60
          or sum by (consumer) (waggle_consumer_logs_behind) > 100000
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The consumer {{ $labels.consumer }} is more than a minute or 100,000 logs behind."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#waggleconsumerlag"

      - alert: WaggleHandshakesPending
        expr: |
          (waggle_handshakes_pending_ratio > 2)
          * on (instance) group_left (node, cell, region) waggle:node_info
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.node }} has more than two pending handshakes per connection."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglehandshakespending"

      - alert: WaggleChannelsNearCapacity
        expr: waggle:channels_of_capacity:ratio > 0.8
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.node }} has more than 80 % of the active channels that it is sized for."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglechannelsnearcapacity"

      - alert: WaggleMemoryNearBudget
        expr: |
          (waggle_memory_resident_bytes / waggle_memory_budget_bytes > 0.88)
          * on (instance) group_left (node, cell, region) waggle:node_info
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.node }} uses more than 88 % of its memory budget."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglememorynearbudget"

      - alert: WaggleClockJumped
        expr: |
          (waggle_clock_jump_seconds != 0)
          * on (instance) group_left (node, cell, region) waggle:node_info
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "The clock of {{ $labels.node }} has jumped. If it is ahead, its retention and scheduled messages wait."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#waggleclockjumped"

      - alert: WaggleCertificateExpiring
        expr: |
          (waggle_certificate_expiry_timestamp_seconds - time() < 21 * 86400)
          * on (instance) group_left (node, cell, region) waggle:node_info
        labels: { severity: ticket }
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.node }} expires within 21 days, or has expired."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglecertificateexpiring"

      - alert: WagglePostgresUnreachable
        expr: |
          (waggle_postgres_primary_reachable == 0)
          * on (instance) group_left (node, cell, region) waggle:node_info
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.node }} has no PostgreSQL primary."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglepostgresunreachable"

      - alert: WagglePostgresWritesFail
        expr: |
          (sum by (instance) (increase(waggle_postgres_statement_failures_total{kind="write"}[1m])) > 0)
          * on (instance) group_left (node, cell, region) waggle:node_info
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "Writes of {{ $labels.node }} to PostgreSQL keep failing."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglepostgreswritesfail"

      - alert: WaggleShardUnreachable
        expr: |
          (waggle_mysql_shard_unreachable == 1)
          * on (instance) group_left (node, cell, region) waggle:node_info
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.node }} cannot use MySQL{{ with $labels.shard }} on shard {{ . }}{{ end }}."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#waggleshardunreachable"

      # The right side is the average of the other shards that take changes. With one shard, it is not a number.
      - alert: WaggleShardHot
        expr: |
          (sum by (shard) (rate(waggle_mysql_changes_total[5m])) > 100)
          > 2 * (scalar(sum(rate(waggle_mysql_changes_total[5m]))) - sum by (shard) (rate(waggle_mysql_changes_total[5m])))
          / (scalar(count(sum by (shard) (rate(waggle_mysql_changes_total[5m])) > 0)) - 1)
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "Shard {{ $labels.shard }} takes more than twice the changes of the others."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#waggleshardhot"

      - alert: WaggleStoreUnsafe
        expr: max(waggle_store_unsafe_settings) > 0
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: "The database's settings can lose acknowledged messages."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglestoreunsafe"

      - alert: WaggleStoreWentBack
        expr: time() - max(waggle_store_rollback_timestamp_seconds) < 24 * 3600
        labels: { severity: ticket }
        annotations:
          summary: The store went back in time, so revoked tokens may work again.
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglestorewentback"

      - alert: WaggleDiskFull
        expr: |
          (waggle_store_full == 1)
          * on (instance) group_left (node, cell, region) waggle:node_info
        labels: { severity: page }
        annotations:
          summary: "The disk of {{ $labels.node }} is full, so posts are refused."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglediskfull"

      - alert: WaggleFileStorageFailing
        expr: |
          (waggle_job_failing{name="file storage"} == 1)
          * on (instance) group_left (node, cell, region) waggle:node_info
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.node }} cannot use its file storage, so uploads fail."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglefilestoragefailing"

      - alert: WaggleJobsSetAside
        expr: max(waggle_jobs_set_aside) > 0
        labels: { severity: ticket }
        annotations:
          summary: Jobs on files are set aside, because their node died twice while they ran.
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglejobssetaside"

      - alert: WaggleAppendsUnwritable
        expr: sum(increase(waggle_cassandra_unwritable_appends_total[10m])) > 0
        labels: { severity: page }
        annotations:
          summary: "Cassandra refuses the writes of some channels."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#waggleappendsunwritable"

      - alert: WaggleOverloaded
        expr: |
          (waggle_overload_level >= 3)
          * on (instance) group_left (node, cell, region) waggle:node_info
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.node }} is overloaded, and sheds unread updates or sends."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#waggleoverloaded"

      - alert: WaggleConnectionStorm
        expr: |
          (increase(waggle_admission_breaker_trips_total[5m]) > 0 or waggle_admission_breaker_open == 1)
          * on (instance) group_left (node, cell, region) waggle:node_info
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.node }} refused new connections during a storm."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#waggleconnectionstorm"

      - alert: WaggleStandbyLagging
        expr: |
          (max by (instance) (waggle_replication_lag_seconds) > 30)
          * on (instance) group_left (node, cell, region) waggle:node_info
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "A standby is more than 30 s behind {{ $labels.node }}."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglestandbylagging"

      - alert: WaggleStandbyNotReady
        expr: |
          (max by (instance) (waggle_regions_unfinished_workspaces) > 0)
          * on (instance) group_left (node, cell, region) waggle:node_info
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.node }} has had unfinished copies, moves or returns for an hour."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglestandbynotready"

      - alert: WaggleWitnessDecided
        expr: |
          (sum by (instance, decision) (increase(waggle_witness_decisions_total[15m])) > 0)
          * on (instance) group_left (node, cell, region) waggle:node_info
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.region }} has made an automatic decision: {{ $labels.decision }}."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglewitnessdecided"

      - alert: WaggleWorkspacesUnprotected
        expr: |
          (max by (instance) (waggle_witness_unprotected_workspaces) > 0)
          * on (instance) group_left (node, cell, region) waggle:node_info
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "Workspaces in {{ $labels.region }} have had no automatic failover for 15 minutes."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#waggleworkspacesunprotected"

      - alert: WaggleMailFailing
        # A message is retried at least once an hour.
        expr: >-
          sum(increase(waggle_notifications_failed_total{medium="mail"}[70m])) > 0
          unless sum(increase(waggle_notifications_sent_total{medium="mail"}[70m])) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "Email is failing, and none has been sent for over an hour."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglemailfailing"

      - alert: WaggleLdapSyncFailing
        # A failed sync is retried every 5 minutes.
        expr: sum(waggle_ldap_syncs_failing) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "A sync with an LDAP directory is failing, so leavers stay active."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#waggleldapsyncfailing"

      - alert: WaggleNodeDown
        expr: up{job="waggle"} == 0
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} does not answer scrapes."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#wagglenodedown"

      - alert: WaggleUnavailable
        expr: waggle:available == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "No gateway accepts clients, or more than 5 % of the requests fail."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#waggleunavailable"

      - alert: WaggleErrorBudgetBurning
        expr: waggle:request_success:ratio1h < 0.998 and waggle:request_success:ratio5m < 0.998
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "Requests fail at 20 times the rate that 99.99 % allows."
          runbook_url: "{{ $externalLabels.source_url }}docs/operating/alerts.md#waggleerrorbudgetburning"

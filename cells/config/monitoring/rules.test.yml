# Tests of rules.yml, for `promtool test rules`. The samples are 15 s apart.

rule_files: [rules.yml]
evaluation_interval: 15s

tests:
  - name: Delivery is judged per region, over the sum of its nodes.
    interval: 15s
    input_series:
      - series: 'waggle_message_delivery_duration_seconds_bucket{instance="a", region="eu", le="0.5"}'
        values: 0+95x100
      - series: 'waggle_message_delivery_duration_seconds_bucket{instance="a", region="eu", le="1"}'
        values: 0+100x100
      - series: 'waggle_message_delivery_duration_seconds_bucket{instance="a", region="eu", le="+Inf"}'
        values: 0+100x100
      - series: 'waggle_message_delivery_duration_seconds_bucket{instance="b", region="eu", le="0.5"}'
        values: 0+100x100
      - series: 'waggle_message_delivery_duration_seconds_bucket{instance="b", region="eu", le="1"}'
        values: 0+100x100
      - series: 'waggle_message_delivery_duration_seconds_bucket{instance="b", region="eu", le="+Inf"}'
        values: 0+100x100
      - series: 'waggle_message_delivery_duration_seconds_bucket{instance="c", region="us", le="0.5"}'
        values: 0+100x100
      - series: 'waggle_message_delivery_duration_seconds_bucket{instance="c", region="us", le="1"}'
        values: 0+100x100
      - series: 'waggle_message_delivery_duration_seconds_bucket{instance="c", region="us", le="+Inf"}'
        values: 0+100x100
    alert_rule_test:
      - { eval_time: 4m, alertname: WaggleDeliverySlow, exp_alerts: [] }
      - eval_time: 7m
        alertname: WaggleDeliverySlow
        exp_alerts:
          - exp_labels: { severity: page, region: eu }
            exp_annotations:
              summary: Delivery p99 in eu is above 500 ms.
              runbook_url: docs/operating/alerts.md#waggledeliveryslow

  - name: Only the cell with slow appends fires.
    interval: 15s
    input_series:
      - series: 'waggle_message_persist_duration_seconds_bucket{region="eu", cell="c1", le="0.05"}'
        values: 0+95x100
      - series: 'waggle_message_persist_duration_seconds_bucket{region="eu", cell="c1", le="0.1"}'
        values: 0+100x100
      - series: 'waggle_message_persist_duration_seconds_bucket{region="eu", cell="c1", le="+Inf"}'
        values: 0+100x100
      - series: 'waggle_message_persist_duration_seconds_bucket{region="eu", cell="c2", le="0.05"}'
        values: 0+100x100
      - series: 'waggle_message_persist_duration_seconds_bucket{region="eu", cell="c2", le="0.1"}'
        values: 0+100x100
      - series: 'waggle_message_persist_duration_seconds_bucket{region="eu", cell="c2", le="+Inf"}'
        values: 0+100x100
    alert_rule_test:
      - { eval_time: 4m, alertname: WagglePersistSlow, exp_alerts: [] }
      - eval_time: 7m
        alertname: WagglePersistSlow
        exp_alerts:
          - exp_labels: { severity: page, region: eu, cell: c1 }
            exp_annotations:
              summary: Persist p99 in c1 is above 50 ms.
              runbook_url: docs/operating/alerts.md#wagglepersistslow

  - name: A drain is not a mass disconnect.
    interval: 15s
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_node_info{instance="b:1", node="b", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_disconnects_total{instance="a:1", cause="unplanned"}', values: 0x8 12000x20 }
      - { series: 'waggle_disconnects_total{instance="b:1", cause="unplanned"}', values: 0+2000x30 }
      - { series: 'waggle_disconnects_total{instance="b:1", cause="planned"}', values: 0x8 50000x20 }
    alert_rule_test:
      - { eval_time: 2m, alertname: WaggleMassDisconnects, exp_alerts: [] }
      - eval_time: 2m30s
        alertname: WaggleMassDisconnects
        exp_alerts:
          - exp_labels: { severity: page, instance: "a:1", node: a, cell: c1, region: eu }
            exp_annotations:
              summary: a lost more than 10,000 clients within a minute.
              runbook_url: docs/operating/alerts.md#wagglemassdisconnects
      - { eval_time: 5m, alertname: WaggleMassDisconnects, exp_alerts: [] }

  - name: A gray cell and a lost cell fire. A drained cell does not, nor one that only a single observer misses.
    interval: 15s
    input_series:
      - { series: 'waggle_cell_gray{instance="a", cell="gray"}', values: 1x100 }
      - { series: 'waggle_cell_gray{instance="b", cell="gray"}', values: 0x100 }
      - { series: 'waggle_cell_nodes{instance="a", cell="lost"}', values: 2x100 }
      - { series: 'waggle_cell_nodes_unhealthy{instance="a", cell="lost"}', values: 2x100 }
      - { series: 'waggle_cell_nodes{instance="a", cell="drained"}', values: 2x100 }
      - { series: 'waggle_cell_nodes_unhealthy{instance="a", cell="drained"}', values: 2x100 }
      - { series: 'waggle_cell_drained_ratio{instance="a", cell="drained"}', values: 1x100 }
      - { series: 'waggle_cell_nodes{instance="a", cell="good"}', values: 2x100 }
      - { series: 'waggle_cell_nodes_unhealthy{instance="a", cell="good"}', values: 0x100 }
      - { series: 'waggle_cell_nodes{instance="b", cell="good"}', values: 2x100 }
      - { series: 'waggle_cell_nodes_unhealthy{instance="b", cell="good"}', values: 0x100 }
      - { series: 'waggle_cell_nodes{instance="c", cell="good"}', values: 2x100 }
      - { series: 'waggle_cell_nodes_unhealthy{instance="c", cell="good"}', values: 2x100 }
    alert_rule_test:
      - { eval_time: 30s, alertname: WaggleCellDegraded, exp_alerts: [] }
      - eval_time: 2m
        alertname: WaggleCellDegraded
        exp_alerts:
          - exp_labels: { severity: page, cell: gray }
            exp_annotations:
              summary: gray is gray, or at least half of its nodes are unhealthy.
              runbook_url: docs/operating/alerts.md#wagglecelldegraded
          - exp_labels: { severity: page, cell: lost }
            exp_annotations:
              summary: lost is gray, or at least half of its nodes are unhealthy.
              runbook_url: docs/operating/alerts.md#wagglecelldegraded

  - name: Nodes without slots do not lower the average.
    interval: 15s
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_events_total{instance="a:1"}', values: 0+10500x100 }
      - { series: 'waggle_slots_owned{instance="a:1"}', values: 1000x100 }
      - { series: 'waggle_node_info{instance="b:1", node="b", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_events_total{instance="b:1"}', values: 0+6750x100 }
      - { series: 'waggle_slots_owned{instance="b:1"}', values: 1000x100 }
      - { series: 'waggle_node_info{instance="c:1", node="c", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_events_total{instance="c:1"}', values: 0+2250x100 }
      - { series: 'waggle_slots_owned{instance="c:1"}', values: 1000x100 }
      - { series: 'waggle_node_info{instance="d:1", node="d", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_events_total{instance="d:1"}', values: 0+0x100 }
      - { series: 'waggle_slots_owned{instance="d:1"}', values: 0x100 }
    alert_rule_test:
      - { eval_time: 9m, alertname: WaggleHotShard, exp_alerts: [] }
      - eval_time: 16m
        alertname: WaggleHotShard
        exp_alerts:
          - exp_labels: { severity: ticket, instance: "a:1", node: a, cell: c1, region: eu }
            exp_annotations:
              summary: a writes more than twice the average of the other nodes.
              runbook_url: docs/operating/alerts.md#wagglehotshard

  - name: A quiet cluster has no hot shard.
    interval: 15s
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_events_total{instance="a:1"}', values: 0+750x100 }
      - { series: 'waggle_slots_owned{instance="a:1"}', values: 1000x100 }
      - { series: 'waggle_node_info{instance="b:1", node="b", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_events_total{instance="b:1"}', values: 0+0x100 }
      - { series: 'waggle_slots_owned{instance="b:1"}', values: 1000x100 }
    alert_rule_test:
      - { eval_time: 16m, alertname: WaggleHotShard, exp_alerts: [] }

  - name: A single node is not a hot shard.
    interval: 15s
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_events_total{instance="a:1"}', values: 0+75000x100 }
      - { series: 'waggle_slots_owned{instance="a:1"}', values: 1000x100 }
    alert_rule_test:
      - { eval_time: 16m, alertname: WaggleHotShard, exp_alerts: [] }

  - name: Misses count only with enough traffic, and also if there is no hit at all.
    interval: 15s
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_node_info{instance="b:1", node="b", cell="c1", region="us"}', values: 1x100 }
      - { series: 'waggle_node_info{instance="c:1", node="c", cell="c1", region="asia"}', values: 1x100 }
      - { series: 'waggle_node_info{instance="d:1", node="d", cell="c1", region="africa"}', values: 1x100 }
      - { series: 'waggle_edge_cache_lookups_total{instance="a:1", result="hit"}', values: 0+70x100 }
      - { series: 'waggle_edge_cache_lookups_total{instance="a:1", result="miss"}', values: 0+30x100 }
      - { series: 'waggle_edge_cache_lookups_total{instance="b:1", result="hit"}', values: 0+90x100 }
      - { series: 'waggle_edge_cache_lookups_total{instance="b:1", result="miss"}', values: 0+10x100 }
      - { series: 'waggle_edge_cache_lookups_total{instance="c:1", result="miss"}', values: 0+1x100 }
      - { series: 'waggle_edge_cache_lookups_total{instance="d:1", result="miss"}', values: 0+100x100 }
    alert_rule_test:
      - { eval_time: 4m, alertname: WaggleEdgeCacheMisses, exp_alerts: [] }
      - eval_time: 11m
        alertname: WaggleEdgeCacheMisses
        exp_alerts:
          - exp_labels: { severity: ticket, region: eu }
            exp_annotations:
              summary: More than 20 % of the edge cache's look-ups in eu miss.
              runbook_url: docs/operating/alerts.md#waggleedgecachemisses
          - exp_labels: { severity: ticket, region: africa }
            exp_annotations:
              summary: More than 20 % of the edge cache's look-ups in africa miss.
              runbook_url: docs/operating/alerts.md#waggleedgecachemisses

  - name: The hit rate is 85 %, and then 91 %.
    interval: 15s
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_edge_cache_lookups_total{instance="a:1", result="hit"}', values: 0+85x40 3491+91x59 }
      - { series: 'waggle_edge_cache_lookups_total{instance="a:1", result="miss"}', values: 0+15x40 609+9x59 }
    alert_rule_test:
      - { eval_time: 4m, alertname: WaggleEdgeCacheHitRateLow, exp_alerts: [] }
      - { eval_time: 20m, alertname: WaggleEdgeCacheHitRateLow, exp_alerts: [] }
      - eval_time: 9m
        alertname: WaggleEdgeCacheHitRateLow
        exp_alerts:
          - exp_labels: { severity: warning, region: eu }
            exp_annotations:
              summary: The edge cache's hit rate in eu is below 90 %.
              runbook_url: docs/operating/alerts.md#waggleedgecachehitratelow

  - name: Search has a lower limit than other consumers.
    interval: 15s
    input_series:
      - { series: 'waggle_consumer_lag_seconds{consumer="search"}', values: 30x20 31x20 }
      - { series: 'waggle_consumer_lag_seconds{consumer="notifications"}', values: 50x40 }
    alert_rule_test:
      - { eval_time: 6m, alertname: WaggleSearchLag, exp_alerts: [] }
      - eval_time: 8m
        alertname: WaggleSearchLag
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: The search index is more than 30 s behind.
              runbook_url: docs/operating/alerts.md#wagglesearchlag

  - name: A journal reaches 70 % and empties.
    interval: 15s
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_write_behind_fill_ratio{instance="a:1"}', values: 0.69x10 0.7x10 0x10 }
    alert_rule_test:
      - { eval_time: 2m, alertname: WaggleWriteBehindFilling, exp_alerts: [] }
      - { eval_time: 7m, alertname: WaggleWriteBehindFilling, exp_alerts: [] }
      - eval_time: 3m
        alertname: WaggleWriteBehindFilling
        exp_alerts:
          - exp_labels: { severity: page, instance: "a:1", node: a, cell: c1, region: eu }
            exp_annotations:
              summary: The write-behind journal of a is at least 70 % full.
              runbook_url: docs/operating/alerts.md#wagglewritebehindfilling

  - name: Images wait at two gateways, and then at one.
    interval: 15s
    input_series:
      - { series: 'waggle_thumbnail_queue_depth{instance="a"}', values: 500x41 998x20 }
      - { series: 'waggle_thumbnail_queue_depth{instance="b"}', values: 499x20 500x20 0x20 }
    alert_rule_test:
      - { eval_time: 6m, alertname: WaggleThumbnailBacklog, exp_alerts: [] }
      - eval_time: 9m
        alertname: WaggleThumbnailBacklog
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: 1,000 images wait for thumbnails, or 900 at one gateway.
              runbook_url: docs/operating/alerts.md#wagglethumbnailbacklog
      - eval_time: 14m
        alertname: WaggleThumbnailBacklog
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: 1,000 images wait for thumbnails, or 900 at one gateway.
              runbook_url: docs/operating/alerts.md#wagglethumbnailbacklog

  - name: A consumer is behind by time or by logs.
    interval: 15s
    input_series:
      - { series: 'waggle_consumer_lag_seconds{instance="a", consumer="search"}', values: 90x100 }
      - { series: 'waggle_consumer_lag_seconds{instance="a", consumer="files"}', values: 30x100 }
      - { series: 'waggle_consumer_logs_behind{instance="a", consumer="kafka"}', values: 60000x100 }
      - { series: 'waggle_consumer_logs_behind{instance="b", consumer="kafka"}', values: 60000x100 }
    alert_rule_test:
      - { eval_time: 9m, alertname: WaggleConsumerLag, exp_alerts: [] }
      - eval_time: 11m
        alertname: WaggleConsumerLag
        exp_alerts:
          - exp_labels: { severity: ticket, consumer: search }
            exp_annotations:
              summary: The consumer search is more than a minute or 100,000 logs behind.
              runbook_url: docs/operating/alerts.md#waggleconsumerlag
          - exp_labels: { severity: ticket, consumer: kafka }
            exp_annotations:
              summary: The consumer kafka is more than a minute or 100,000 logs behind.
              runbook_url: docs/operating/alerts.md#waggleconsumerlag

  - name: A ratio of exactly 2 is tolerated.
    interval: 15s
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_node_info{instance="b:1", node="b", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_handshakes_pending_ratio{instance="a:1"}', values: 2.5x100 }
      - { series: 'waggle_handshakes_pending_ratio{instance="b:1"}', values: 2x100 }
    alert_rule_test:
      - { eval_time: 30s, alertname: WaggleHandshakesPending, exp_alerts: [] }
      - eval_time: 2m
        alertname: WaggleHandshakesPending
        exp_alerts:
          - exp_labels: { severity: page, instance: "a:1", node: a, cell: c1, region: eu }
            exp_annotations:
              summary: a has more than two pending handshakes per connection.
              runbook_url: docs/operating/alerts.md#wagglehandshakespending

  - name: Each node is compared with its own capacity.
    interval: 15s
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_node_info{instance="b:1", node="b", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'channel_server_channels_per_host{instance="a:1"}', values: 850x100 }
      - { series: 'channel_server_channels_per_host{instance="b:1"}', values: 850x100 }
      - { series: 'waggle_channels_capacity{instance="a:1"}', values: 1000x100 }
      - { series: 'waggle_channels_capacity{instance="b:1"}', values: 2000x100 }
    alert_rule_test:
      - { eval_time: 9m, alertname: WaggleChannelsNearCapacity, exp_alerts: [] }
      - eval_time: 11m
        alertname: WaggleChannelsNearCapacity
        exp_alerts:
          - exp_labels: { severity: ticket, instance: "a:1", node: a, cell: c1, region: eu }
            exp_annotations:
              summary: a has more than 80 % of the active channels that it is sized for.
              runbook_url: docs/operating/alerts.md#wagglechannelsnearcapacity

  - name: One node is near its memory budget, and another has the same use and a larger one.
    interval: 15s
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_node_info{instance="b:1", node="b", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_memory_resident_bytes{instance="a:1"}', values: 900x100 }
      - { series: 'waggle_memory_resident_bytes{instance="b:1"}', values: 900x100 }
      - { series: 'waggle_memory_budget_bytes{instance="a:1"}', values: 1000x100 }
      - { series: 'waggle_memory_budget_bytes{instance="b:1"}', values: 1100x100 }
    alert_rule_test:
      - { eval_time: 9m, alertname: WaggleMemoryNearBudget, exp_alerts: [] }
      - eval_time: 11m
        alertname: WaggleMemoryNearBudget
        exp_alerts:
          - exp_labels: { severity: ticket, instance: "a:1", node: a, cell: c1, region: eu }
            exp_annotations:
              summary: a uses more than 88 % of its memory budget.
              runbook_url: docs/operating/alerts.md#wagglememorynearbudget

  - name: A clock is two years ahead for three minutes.
    interval: 15s
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_clock_jump_seconds{instance="a:1"}', values: 0x4 63072000x12 0x20 }
    alert_rule_test:
      - { eval_time: 1m, alertname: WaggleClockJumped, exp_alerts: [] }
      - eval_time: 4m
        alertname: WaggleClockJumped
        exp_alerts:
          - exp_labels: { severity: page, instance: "a:1", node: a, cell: c1, region: eu }
            exp_annotations:
              summary: The clock of a has jumped. If it is ahead, its retention and scheduled messages wait.
              runbook_url: docs/operating/alerts.md#waggleclockjumped
      - { eval_time: 6m, alertname: WaggleClockJumped, exp_alerts: [] }

  - name: A certificate has 20 days left, and is then renewed.
    interval: 15s
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - series: 'waggle_certificate_expiry_timestamp_seconds{instance="a:1", certificate="node"}'
        values: 1728000x8 31536000x20
      - series: 'waggle_certificate_expiry_timestamp_seconds{instance="a:1", certificate="gateway"}'
        values: 2592000x30
    alert_rule_test:
      - eval_time: 1m
        alertname: WaggleCertificateExpiring
        exp_alerts:
          - exp_labels: { severity: ticket, instance: "a:1", node: a, cell: c1, region: eu, certificate: node }
            exp_annotations:
              summary: The node certificate of a expires within 21 days, or has expired.
              runbook_url: docs/operating/alerts.md#wagglecertificateexpiring
      - { eval_time: 4m, alertname: WaggleCertificateExpiring, exp_alerts: [] }

  - name: A shard fails over quickly, and later stays down.
    interval: 15s
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_mysql_shard_unreachable{instance="a:1", shard="80-"}', values: 0x3 1x1 0x13 1x19 0x20 }
    alert_rule_test:
      - { eval_time: 1m15s, alertname: WaggleShardUnreachable, exp_alerts: [] }
      - eval_time: 9m
        alertname: WaggleShardUnreachable
        exp_alerts:
          - exp_labels: { severity: page, instance: "a:1", node: a, cell: c1, region: eu, shard: 80- }
            exp_annotations:
              summary: a cannot use MySQL on shard 80-.
              runbook_url: docs/operating/alerts.md#waggleshardunreachable
      - { eval_time: 12m, alertname: WaggleShardUnreachable, exp_alerts: [] }

  - name: One busy shard is split into two that share the load, until one of them takes most of it.
    interval: 1m
    input_series:
      - { series: 'waggle_mysql_changes_total{instance="a:1", shard="-"}', values: 0+24000x40 960000x100 }
      - { series: 'waggle_mysql_changes_total{instance="a:1", shard="-80"}', values: _x40 0+12000x100 }
      - { series: 'waggle_mysql_changes_total{instance="a:1", shard="80-"}', values: _x40 0+12000x49 600000+36000x50 }
    alert_rule_test:
      - { eval_time: 39m, alertname: WaggleShardHot, exp_alerts: [] }
      - { eval_time: 89m, alertname: WaggleShardHot, exp_alerts: [] }
      - eval_time: 130m
        alertname: WaggleShardHot
        exp_alerts:
          - exp_labels: { severity: ticket, shard: 80- }
            exp_annotations:
              summary: Shard 80- takes more than twice the changes of the others.
              runbook_url: docs/operating/alerts.md#waggleshardhot

  - name: PostgreSQL fails over quickly, and later has faults that last.
    interval: 15s
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_postgres_primary_reachable{instance="a:1"}', values: 1x3 0x1 1x13 0x19 1x20 }
      - { series: 'waggle_postgres_statement_failures_total{instance="a:1", kind="write"}', values: 0x3 2x15 3+1x19 22x20 }
      - { series: 'waggle_store_unsafe_settings{instance="a:1"}', values: 0x3 1x1 0x13 1x19 0x20 }
    alert_rule_test:
      - { eval_time: 1m15s, alertname: WagglePostgresUnreachable, exp_alerts: [] }
      - eval_time: 9m
        alertname: WagglePostgresUnreachable
        exp_alerts:
          - exp_labels: { severity: page, instance: "a:1", node: a, cell: c1, region: eu }
            exp_annotations:
              summary: a has no PostgreSQL primary.
              runbook_url: docs/operating/alerts.md#wagglepostgresunreachable
      - { eval_time: 12m, alertname: WagglePostgresUnreachable, exp_alerts: [] }
      - { eval_time: 1m15s, alertname: WagglePostgresWritesFail, exp_alerts: [] }
      - eval_time: 9m
        alertname: WagglePostgresWritesFail
        exp_alerts:
          - exp_labels: { severity: page, instance: "a:1", node: a, cell: c1, region: eu }
            exp_annotations:
              summary: Writes of a to PostgreSQL keep failing.
              runbook_url: docs/operating/alerts.md#wagglepostgreswritesfail
      - { eval_time: 12m, alertname: WagglePostgresWritesFail, exp_alerts: [] }
      - { eval_time: 1m15s, alertname: WaggleStoreUnsafe, exp_alerts: [] }
      - eval_time: 9m
        alertname: WaggleStoreUnsafe
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: The database's settings can lose acknowledged messages.
              runbook_url: docs/operating/alerts.md#wagglestoreunsafe
      - { eval_time: 12m, alertname: WaggleStoreUnsafe, exp_alerts: [] }

  - name: A backup is restored in the second hour.
    interval: 1m
    input_series:
      - { series: 'waggle_store_rollback_timestamp_seconds{instance="a:1"}', values: _x60 3600x70 }
    alert_rule_test:
      - { eval_time: 30m, alertname: WaggleStoreWentBack, exp_alerts: [] }
      - eval_time: 2h
        alertname: WaggleStoreWentBack
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: The store went back in time, so revoked tokens may work again.
              runbook_url: docs/operating/alerts.md#wagglestorewentback

  - name: A disk becomes full, and then has space again.
    interval: 15s
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_store_full{instance="a:1"}', values: 0x4 1x4 0x10 }
    alert_rule_test:
      - { eval_time: 1m, alertname: WaggleDiskFull, exp_alerts: [] }
      - eval_time: 1m30s
        alertname: WaggleDiskFull
        exp_alerts:
          - exp_labels: { severity: page, instance: "a:1", node: a, cell: c1, region: eu }
            exp_annotations:
              summary: The disk of a is full, so posts are refused.
              runbook_url: docs/operating/alerts.md#wagglediskfull
      - { eval_time: 3m, alertname: WaggleDiskFull, exp_alerts: [] }

  - name: A volume is missing for ten minutes, and a job is set aside until it is retried.
    interval: 1m
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x30 }
      - { series: 'waggle_job_failing{instance="a:1", name="file storage"}', values: 1x10 0x10 }
      - { series: 'waggle_job_failing{instance="a:1", name="retention"}', values: 1x20 }
      - { series: 'waggle_jobs_set_aside{instance="a:1"}', values: 0x4 1x4 0x10 }
    alert_rule_test:
      - { eval_time: 3m, alertname: WaggleFileStorageFailing, exp_alerts: [] }
      - eval_time: 7m
        alertname: WaggleFileStorageFailing
        exp_alerts:
          - exp_labels: { severity: page, instance: "a:1", name: file storage, node: a, cell: c1, region: eu }
            exp_annotations:
              summary: a cannot use its file storage, so uploads fail.
              runbook_url: docs/operating/alerts.md#wagglefilestoragefailing
      - { eval_time: 13m, alertname: WaggleFileStorageFailing, exp_alerts: [] }
      - { eval_time: 3m, alertname: WaggleJobsSetAside, exp_alerts: [] }
      - eval_time: 7m
        alertname: WaggleJobsSetAside
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: Jobs on files are set aside, because their node died twice while they ran.
              runbook_url: docs/operating/alerts.md#wagglejobssetaside
      - { eval_time: 13m, alertname: WaggleJobsSetAside, exp_alerts: [] }

  - name: A standby falls behind, and catches up.
    interval: 1m
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_replication_lag_seconds{instance="a:1"}', values: 1x4 45x70 0x9 }
    alert_rule_test:
      - { eval_time: 6m, alertname: WaggleStandbyLagging, exp_alerts: [] }
      - eval_time: 8m
        alertname: WaggleStandbyLagging
        exp_alerts:
          - exp_labels: { severity: page, instance: "a:1", node: a, cell: c1, region: eu }
            exp_annotations:
              summary: A standby is more than 30 s behind a.
              runbook_url: docs/operating/alerts.md#wagglestandbylagging
      - { eval_time: 80m, alertname: WaggleStandbyLagging, exp_alerts: [] }

  - name: A copy takes more than an hour.
    interval: 1m
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_regions_unfinished_workspaces{instance="a:1"}', values: 0x4 3x70 0x9 }
    alert_rule_test:
      - { eval_time: 60m, alertname: WaggleStandbyNotReady, exp_alerts: [] }
      - eval_time: 70m
        alertname: WaggleStandbyNotReady
        exp_alerts:
          - exp_labels: { severity: ticket, instance: "a:1", node: a, cell: c1, region: eu }
            exp_annotations:
              summary: a has had unfinished copies, moves or returns for an hour.
              runbook_url: docs/operating/alerts.md#wagglestandbynotready
      - { eval_time: 80m, alertname: WaggleStandbyNotReady, exp_alerts: [] }

  - name: A failover is reported at once, and the missing second copy if it lasts.
    interval: 1m
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_witness_decisions_total{instance="a:1", decision="failover"}', values: 0x4 1x60 }
      - { series: 'waggle_witness_unprotected_workspaces{instance="a:1", peer="us"}', values: 0x4 9x20 0x20 }
    alert_rule_test:
      - { eval_time: 4m, alertname: WaggleWitnessDecided, exp_alerts: [] }
      - eval_time: 6m
        alertname: WaggleWitnessDecided
        exp_alerts:
          - exp_labels: { severity: ticket, instance: "a:1", node: a, cell: c1, region: eu, decision: failover }
            exp_annotations:
              summary: "eu has made an automatic decision: failover."
              runbook_url: docs/operating/alerts.md#wagglewitnessdecided
      - { eval_time: 15m, alertname: WaggleWorkspacesUnprotected, exp_alerts: [] }
      - eval_time: 22m
        alertname: WaggleWorkspacesUnprotected
        exp_alerts:
          - exp_labels: { severity: ticket, instance: "a:1", node: a, cell: c1, region: eu }
            exp_annotations:
              summary: Workspaces in eu have had no automatic failover for 15 minutes.
              runbook_url: docs/operating/alerts.md#waggleworkspacesunprotected

  - name: Shedding presence and typing is tolerated.
    interval: 15s
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_node_info{instance="b:1", node="b", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_overload_level{instance="a:1"}', values: 3x100 }
      - { series: 'waggle_overload_level{instance="b:1"}', values: 2x100 }
    alert_rule_test:
      - { eval_time: 30s, alertname: WaggleOverloaded, exp_alerts: [] }
      - eval_time: 2m
        alertname: WaggleOverloaded
        exp_alerts:
          - exp_labels: { severity: page, instance: "a:1", node: a, cell: c1, region: eu }
            exp_annotations:
              summary: a is overloaded, and sheds unread updates or sends.
              runbook_url: docs/operating/alerts.md#waggleoverloaded

  - name: The breaker opens and closes between two scrapes.
    interval: 15s
    input_series:
      - { series: 'waggle_node_info{instance="a:1", node="a", cell="c1", region="eu"}', values: 1x100 }
      - { series: 'waggle_admission_breaker_trips_total{instance="a:1"}', values: 0x4 1x40 }
      - { series: 'waggle_admission_breaker_open{instance="a:1"}', values: 0x45 }
    alert_rule_test:
      - { eval_time: 1m, alertname: WaggleConnectionStorm, exp_alerts: [] }
      - eval_time: 2m
        alertname: WaggleConnectionStorm
        exp_alerts:
          - exp_labels: { severity: ticket, instance: "a:1", node: a, cell: c1, region: eu }
            exp_annotations:
              summary: a refused new connections during a storm.
              runbook_url: docs/operating/alerts.md#waggleconnectionstorm
      - { eval_time: 7m, alertname: WaggleConnectionStorm, exp_alerts: [] }

  - name: A restart is tolerated.
    interval: 15s
    input_series:
      - { series: 'up{job="waggle", instance="a:1"}', values: 0x30 }
      - { series: 'up{job="waggle", instance="b:1"}', values: 1x6 0x4 1x20 }
    alert_rule_test:
      - { eval_time: 1m, alertname: WaggleNodeDown, exp_alerts: [] }
      - eval_time: 2m30s
        alertname: WaggleNodeDown
        exp_alerts:
          - exp_labels: { severity: ticket, job: waggle, instance: "a:1" }
            exp_annotations:
              summary: a:1 does not answer scrapes.
              runbook_url: docs/operating/alerts.md#wagglenodedown

  - name: No gateway is ready during five of twenty minutes.
    interval: 15s
    input_series:
      - { series: 'up{job="waggle", instance="a:1"}', values: 1x100 }
      - { series: 'waggle_gateway_ready{instance="a:1"}', values: 1x19 0x19 1x60 }
    alert_rule_test:
      - { eval_time: 6m, alertname: WaggleUnavailable, exp_alerts: [] }
      - eval_time: 8m
        alertname: WaggleUnavailable
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: No gateway accepts clients, or more than 5 % of the requests fail.
              runbook_url: docs/operating/alerts.md#waggleunavailable
      - { eval_time: 11m, alertname: WaggleUnavailable, exp_alerts: [] }
    promql_expr_test:
      - expr: waggle:availability:ratio30d
        eval_time: 19m45s
        exp_samples: [{ labels: 'waggle:availability:ratio30d', value: 0.75 }]

  - name: A gateway is ready, but one request in eight fails.
    interval: 15s
    input_series:
      - { series: 'up{job="waggle", instance="a:1"}', values: 1x100 }
      - { series: 'waggle_gateway_ready{instance="a:1"}', values: 1x100 }
      - { series: 'waggle_api_calls_total{ok="true"}', values: 0+45x100 }
      - { series: 'waggle_http_requests_total{route="api", status="503"}', values: 0+15x100 }
      - { series: 'waggle_session_commands_total{outcome="served"}', values: 0+60x100 }
    alert_rule_test:
      - eval_time: 4m
        alertname: WaggleUnavailable
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: No gateway accepts clients, or more than 5 % of the requests fail.
              runbook_url: docs/operating/alerts.md#waggleunavailable
    promql_expr_test:
      - expr: round(1000 * waggle:request_success:ratio30d)
        eval_time: 10m
        exp_samples: [{ labels: '{}', value: 875 }]

  - name: One request in a hundred fails for five minutes.
    interval: 15s
    input_series:
      - { series: 'waggle_api_calls_total{ok="true"}', values: 0+1000x100 }
      - { series: 'waggle_api_failures_total', values: 0x20 0+10x20 200x60 }
    alert_rule_test:
      - { eval_time: 5m, alertname: WaggleErrorBudgetBurning, exp_alerts: [] }
      - eval_time: 10m
        alertname: WaggleErrorBudgetBurning
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: Requests fail at 20 times the rate that 99.99 % allows.
              runbook_url: docs/operating/alerts.md#waggleerrorbudgetburning
      - { eval_time: 17m, alertname: WaggleErrorBudgetBurning, exp_alerts: [] }

  - name: A log is blocked for five minutes.
    interval: 1m
    input_series:
      - { series: waggle_cassandra_unwritable_appends_total, values: 0x5 30+30x4 150x20 }
    alert_rule_test:
      - { eval_time: 5m, alertname: WaggleAppendsUnwritable, exp_alerts: [] }
      - eval_time: 7m
        alertname: WaggleAppendsUnwritable
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations:
              summary: Cassandra refuses the writes of some channels.
              runbook_url: docs/operating/alerts.md#waggleappendsunwritable
      - { eval_time: 25m, alertname: WaggleAppendsUnwritable, exp_alerts: [] }

  - name: The mail server refuses some messages, then all for two hours.
    interval: 1m
    input_series:
      - { series: 'waggle_notifications_sent_total{medium="mail"}', values: 0+1x30 30x120 31+1x10 }
      - { series: 'waggle_notifications_failed_total{medium="mail", cause="refused"}', values: 0+1x160 }
    alert_rule_test:
      - { eval_time: 30m, alertname: WaggleMailFailing, exp_alerts: [] }
      - eval_time: 120m
        alertname: WaggleMailFailing
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: Email is failing, and none has been sent for over an hour.
              runbook_url: docs/operating/alerts.md#wagglemailfailing
      - { eval_time: 155m, alertname: WaggleMailFailing, exp_alerts: [] }

  - name: An LDAP sync fails once, then for half an hour.
    interval: 1m
    input_series:
      - { series: waggle_ldap_syncs_failing, values: 1x4 0x14 1x29 0x10 }
    alert_rule_test:
      - { eval_time: 18m, alertname: WaggleLdapSyncFailing, exp_alerts: [] }
      - eval_time: 40m
        alertname: WaggleLdapSyncFailing
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: A sync with an LDAP directory is failing, so leavers stay active.
              runbook_url: docs/operating/alerts.md#waggleldapsyncfailing
      - { eval_time: 55m, alertname: WaggleLdapSyncFailing, exp_alerts: [] }

# Envoy as the load balancer of a Waggle cluster with several cells. envoy-cells.yaml lists the nodes and the weight of
# each cell. Add your TLS certificate if clients connect from other machines.
#
# If a node dies during a call, the call is retried on another node with the same Idempotency-Key, so it takes effect
# once. On each node, list this machine's address in `gateway.trusted`. Otherwise all clients share the limit on new
# connections from one address.

node: { id: front, cluster: front }

static_resources:
  listeners:
    - name: clients
      address:
        socket_address: { address: 127.0.0.1, port_value: 8065 }
      # Calls up to this size are buffered until the response arrives, so they can be retried.
      per_connection_buffer_limit_bytes: 1048576
      filter_chains:
        - # transport_socket:
          #   name: envoy.transport_sockets.tls
          #   typed_config:
          #     "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
          #     common_tls_context:
          #       tls_certificates:
          #         - certificate_chain: { filename: /run/credentials/waggle-envoy.service/chain }
          #           private_key: { filename: /run/credentials/waggle-envoy.service/key }
          filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: clients
                use_remote_address: true
                upgrade_configs: [{ upgrade_type: websocket }]
                request_headers_timeout: 10s
                # Nodes ping each WebSocket at least twice a minute, and respond to every call within 30 s.
                stream_idle_timeout: 120s
                # A node that died with a call may have applied it. Status 503 would say that it did not.
                local_reply_config:
                  mappers:
                    - filter: { response_flag_filter: { flags: [UC, UR] } }
                      status_code: 502
                http_filters:
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
                      suppress_envoy_headers: true
                route_config:
                  virtual_hosts:
                    - name: waggle
                      domains: ["*"]
                      routes:
                        # Metrics need no token. Scrape each node directly.
                        - match: { safe_regex: { regex: "/+metrics.*" } }
                          direct_response: { status: 404 }
                        # Never retry these calls once a node has them. Clients retry uploads themselves, an OAuth code
                        # is valid only once, and a revoked token cannot repeat its call.
                        - match:
                            safe_regex:
                              regex: '/+(upload/|(api/+)?(files\.upload|oauth\.|auth\.revoke|apps\.uninstall)).*'
                          route: &send_once
                            cluster: waggle
                            timeout: 0s
                            retry_policy:
                              retry_on: connect-failure
                              num_retries: 3
                              host_selection_retry_max_attempts: 5
                              retry_host_predicate: &another_node
                                - name: envoy.retry_host_predicates.previous_hosts
                                  typed_config:
                                    "@type": type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate
                        # The web client, the console, SCIM and the consent page ignore the key. Retry only their reads.
                        - match:
                            safe_regex: { regex: "/+(web|scim|oauth)/.*" }
                            headers:
                              - name: ":method"
                                invert_match: true
                                string_match:
                                  safe_regex: { regex: "GET|HEAD|OPTIONS" }
                              - name: ":path"
                                invert_match: true
                                string_match:
                                  safe_regex: { regex: "/web/(account|boot|info|people|token|workspaces)" }
                              - name: ":path"
                                invert_match: true
                                string_match:
                                  safe_regex: { regex: "/web/[a-z]+/(absent|check|info|list|session|status|thread)" }
                          route: *send_once
                        - match:
                            prefix: /
                            headers: [{ name: Idempotency-Key, string_match: { safe_regex: { regex: ".+" } } }]
                          route: &with_retries
                            cluster: waggle
                            timeout: 0s
                            retry_policy:
                              retry_on: connect-failure,reset,retriable-status-codes
                              retriable_status_codes: [503]
                              num_retries: 3
                              host_selection_retry_max_attempts: 5
                              retry_host_predicate: *another_node
                        - match: { prefix: / }
                          route: *with_retries
                          request_headers_to_add:
                            - header: { key: Idempotency-Key, value: "%UNIQUE_ID%" }
                              append_action: OVERWRITE_IF_EXISTS_OR_ADD

  clusters:
    # Uses the nodes that are ready. While none is, it uses those that respond, because they may still serve reads.
    # Each entry takes a share of the calls that follows its share of healthy nodes, and passes on the rest. With the
    # repetition, the last entry gets calls only while fewer than one node in eleven is ready.
    - name: waggle
      lb_policy: CLUSTER_PROVIDED
      cluster_type:
        name: envoy.clusters.aggregate
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.clusters.aggregate.v3.ClusterConfig
          clusters: [ready, ready, ready, ready, ready, ready, ready, ready, responding]
      # A WebSocket counts as a connection and as a request. The defaults allow 1,024 of each, and 3 retries at once.
      circuit_breakers: &limits
        thresholds:
          - { max_connections: 500000, max_requests: 500000, max_pending_requests: 16384, max_retries: 4096 }

    - name: ready
      type: EDS
      eds_cluster_config: &nodes
        service_name: waggle
        eds_config:
          path_config_source: { path: /etc/envoy/envoy-cells.yaml }
      connect_timeout: 1s
      # Choose a cell by its weight, and then the less busy of two of its nodes.
      lb_policy: LEAST_REQUEST
      common_lb_config:
        locality_weighted_lb_config: {}
        healthy_panic_threshold: { value: 0 }
      # This check fails while a node is starting, draining, cut off from other nodes, or unable to post.
      health_checks:
        - http_health_check: { path: /readyz }
          interval: 0.25s
          no_traffic_interval: 0.25s
          timeout: 1s
          unhealthy_threshold: 1
          healthy_threshold: 1
      circuit_breakers: *limits

    - name: responding
      type: EDS
      eds_cluster_config: *nodes
      connect_timeout: 1s
      lb_policy: LEAST_REQUEST
      common_lb_config:
        healthy_panic_threshold: { value: 0 }
      # Any response passes this check, so it excludes only the nodes that are stopped or frozen.
      health_checks:
        - http_health_check:
            path: /readyz
            expected_statuses: [{ start: 200, end: 201 }, { start: 503, end: 504 }]
          interval: 1s
          no_traffic_interval: 1s
          timeout: 4s
          unhealthy_threshold: 1
          healthy_threshold: 1
      circuit_breakers: *limits

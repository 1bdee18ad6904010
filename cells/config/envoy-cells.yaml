# The cells and nodes behind envoy.yaml. Each cell gets new calls and connections in proportion to its weight, and none
# without one. A cell loses its share while its nodes fail /readyz, as they do when it is drained.
#
# Envoy reloads this file when another is moved over it. Edit a copy, and then rename it with mv.

resources:
  - "@type": type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment
    cluster_name: waggle
    endpoints:
      - locality: { zone: cell-1 }
        load_balancing_weight: 100
        lb_endpoints:
          - endpoint: { address: { socket_address: { address: 127.0.0.1, port_value: 8066 } } }
      - locality: { zone: cell-2 }
        load_balancing_weight: 100
        lb_endpoints:
          - endpoint: { address: { socket_address: { address: 127.0.0.1, port_value: 8067 } } }
      - locality: { zone: cell-3 }
        load_balancing_weight: 100
        lb_endpoints:
          - endpoint: { address: { socket_address: { address: 127.0.0.1, port_value: 8068 } } }

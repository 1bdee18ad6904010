"""The former names of benchmarks. `run` accepts them, and each sample's `row` field keeps them."""

FORMER_NAMES: dict[str, str] = {
    "connections": "P1",
    "large-channel": "P2",
    "cross-node": "P5",
    "last-delivery": "P6",
    "many-gateways": "P7",
    "group-commit": "P11",
    "listener-scaling": "P20",
    "channel-scaling": "P20-channels",
    "million-channels": "P20-million",
    "idle-connections": "P22",
    "small-channels": "P23",
    "durable-posts": "P24",
    "failover": "R1",
    "api-posts": "W1",
    "api-reads": "W2",
}
# P3 named the saturated half of the same run as P2.
ALIASES: dict[str, str] = {former: name for name, former in FORMER_NAMES.items()} | {"P3": "large-channel"}
# The busy day is a part of the same run as the day.
ALIASES |= {"workday-busy": "workday-cassandra"}

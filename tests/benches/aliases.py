"""The former names of benchmarks. `run` accepts them, and each sample's `row` field keeps them."""

FORMER_NAMES: dict[str, str] = {
    "cross-node": "P5",
    "last-delivery": "P6",
    "many-gateways": "P7",
    "group-commit": "P11",
    "listener-scaling": "P20",
    "million-channels": "P20-million",
    "idle-connections": "P22",
    "durable-posts": "P24",
}
ALIASES: dict[str, str] = {former: name for name, former in FORMER_NAMES.items()}
# The busy day is a part of the same run as the day.
ALIASES |= {"workday-busy": "workday-cassandra"}

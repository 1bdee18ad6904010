//! The measured unit costs from which every plan is calculated. Each source is a benchmark in
//! `docs/reference/performance.md`.

use serde::Serialize;

/// One measured figure.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
#[non_exhaustive]
pub struct UnitCost {
    /// What was measured.
    pub name: &'static str,
    /// The figure.
    pub value: f64,
    /// The figure's unit.
    pub unit: &'static str,
    /// The name of the benchmark that measured it.
    pub benchmark: &'static str,
    /// The benchmark, and the calculation if the figure is derived.
    #[serde(skip)]
    pub origin: &'static str,
    /// Like `origin`, with the benchmark's name in the released JSON.
    pub source: &'static str,
}

/// Defines a constant for each cost, and the list of all. A benchmark's name in the released JSON is in brackets.
macro_rules! unit_costs {
    ($(
        $constant:ident = $value:literal $unit:literal, $name:literal,
        $benchmark:literal [$released:literal] $(, $calculation:literal)?;
    )*) => {
        $(pub(super) const $constant: f64 = $value;)*
        /// All unit costs.
        pub(super) const ALL: &[UnitCost] = &[$(UnitCost {
            name: $name,
            value: $value,
            unit: $unit,
            benchmark: $benchmark,
            origin: concat!($benchmark $(, ": ", $calculation)?),
            source: concat!($released $(, ": ", $calculation)?),
        }),*];
    };
}

unit_costs! {
    DELIVERY_US = 6.45 "µs", "delivery", "large-channel" ["P2"];
    POST_US = 490.0 "µs", "post in a cluster", "cross-node" ["P5"],
        "88.5 % at 1,241/s, less idling, 20 deliveries, 1 append";
    CONNECT_US = 456.0 "µs", "connect", "connections" ["P1"];
    CONNECTION_US_PER_S = 0.5 "µs/s", "idle connection", "idle-connections" ["P22"], "0.15 % less 0.10 %, for 1,000";
    PROCESS_CORES = 0.115 "cores", "process", "plan" ["plan"], "the fixed share at 500/s and 1,000/s; 0.025 when idle";
    EMBEDDED_APPEND_US = 34.0 "µs", "embedded append", "group-commit" ["P11"];
    EMBEDDED_APPENDS_PER_S = 29466.0 "/s", "embedded store's limit", "group-commit" ["P11"];
    CASSANDRA_APPEND_US = 2281.0 "µs", "Cassandra append", "cassandra" ["cassandra"],
        "2 cores at 877/s, on one replica";
    CONNECTION_KIB = 2.66 "KiB", "connection's memory", "connections" ["P1"];
    CHANNEL_MIB = 4.0 "MiB", "active channel's memory", "archive" ["archive"], "with a full cache of 1,000 messages";
    PROCESS_MIB = 80.0 "MiB", "process's memory", "plan" ["plan"], "under load; 51 MiB when idle";
    STORE_CACHE_FACTOR = 1.5 "times", "store cache's memory", "archive" ["archive"], "over storage.cache_bytes";
}

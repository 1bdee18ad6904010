//! The measured unit costs from which every plan is calculated. Each source is a benchmark in
//! `docs/reference/performance.md`.

use serde::Serialize;

/// One measured figure.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub(crate) struct UnitCost {
    pub(crate) name: &'static str,
    pub(crate) value: f64,
    pub(crate) unit: &'static str,
    /// The benchmark, and the calculation if the figure is derived.
    pub(crate) source: &'static str,
}

/// Defines a constant for each cost, and the list of all.
macro_rules! unit_costs {
    ($($constant:ident = $value:literal $unit:literal, $name:literal, $source:literal;)*) => {
        $(pub(super) const $constant: f64 = $value;)*
        /// All unit costs.
        pub(super) const ALL: &[UnitCost] =
            &[$(UnitCost { name: $name, value: $value, unit: $unit, source: $source }),*];
    };
}

unit_costs! {
    DELIVERY_US = 6.45 "µs", "delivery", "P2";
    POST_US = 490.0 "µs", "post in a cluster", "P5: 88.5 % at 1,241/s, less idling, 20 deliveries, 1 append";
    CONNECT_US = 153.0 "µs", "connect", "P1";
    CONNECTION_US_PER_S = 0.5 "µs/s", "idle connection", "P22: 0.15 % less 0.10 %, for 1,000";
    PROCESS_CORES = 0.115 "cores", "process", "plan: the fixed share at 500/s and 1,000/s; 0.025 when idle";
    EMBEDDED_APPEND_US = 34.0 "µs", "embedded append", "P11";
    EMBEDDED_APPENDS_PER_S = 29466.0 "/s", "embedded store's limit", "P11";
    CASSANDRA_APPEND_US = 2281.0 "µs", "Cassandra append", "cassandra: 2 cores at 877/s, on one replica";
    CONNECTION_KIB = 2.66 "KiB", "connection's memory", "P1";
    CHANNEL_MIB = 4.0 "MiB", "active channel's memory", "archive: with a full cache of 1,000 messages";
    PROCESS_MIB = 80.0 "MiB", "process's memory", "plan: under load; 51 MiB when idle";
    STORE_CACHE_FACTOR = 1.5 "times", "store cache's memory", "archive: over storage.cache_bytes";
}

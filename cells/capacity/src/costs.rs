//! Describes the unit costs from which every plan is calculated. Their values are in the module `measured`.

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
    /// The benchmark, and what the figure includes.
    #[serde(skip)]
    pub origin: &'static str,
    /// The same as `origin`, under its name in the JSON.
    pub source: &'static str,
}

macro_rules! unit_costs {
    ($($constant:ident $unit:literal, $name:literal, $method:literal;)*) => {
        /// All unit costs.
        pub(super) const ALL: &[UnitCost] = &[$(UnitCost {
            name: $name,
            value: crate::measured::$constant,
            unit: $unit,
            benchmark: "costs",
            origin: concat!("costs: ", $method),
            source: concat!("costs: ", $method),
        }),*];
    };
}

unit_costs! {
    DELIVERY_US "µs", "delivery", "one message per socket write";
    TLS_DELIVERY_US "µs", "delivery with TLS", "one message per socket write";
    POST_US "µs", "post in a cluster", "the rise between two rates, with its append and 2 deliveries";
    CONNECT_US "µs", "connect", "with 20 subscriptions";
    TLS_CONNECT_US "µs", "connect with TLS", "with a full handshake";
    CONNECTION_US_PER_S "µs/s", "idle connection", "an idle node, divided by its connections";
    PROCESS_CORES "cores", "process", "the fixed share at two rates";
    EMBEDDED_APPEND_US "µs", "embedded append", "a whole post on a saturated node";
    EMBEDDED_APPENDS_PER_S "/s", "embedded store's limit", "posts on that node";
    CASSANDRA_APPEND_US "µs", "Cassandra append", "the database's time per post, on one replica";
    INDEX_US "µs", "embedded indexing", "per message, on each gateway";
    OPENSEARCH_FEED_US "µs", "sending to OpenSearch", "per message";
    OPENSEARCH_US "µs", "OpenSearch indexing", "per message and copy";
    CONNECTION_KIB "KiB", "connection's memory", "with 20 subscriptions";
    TLS_CONNECTION_KIB "KiB", "connection's memory with TLS", "with 20 subscriptions";
    CHANNEL_MIB "MiB", "active channel's memory", "with a full cache of 1,000 messages";
    PROCESS_MIB "MiB", "process's memory", "under load";
    STORE_CACHE_FACTOR "times", "store cache's memory", "over storage.cache_bytes";
    EMBEDDED_BYTES "bytes", "message in the embedded store", "12 words";
    CASSANDRA_BYTES "bytes", "message in Cassandra", "12 words, on one replica";
    INDEX_BYTES "bytes", "message in the embedded index", "12 words";
    OPENSEARCH_BYTES "bytes", "message in OpenSearch", "12 words, one copy";
}

//! `waggle cluster trace`: lists a message's trace spans, with notes on clock accuracy.

use crate::cli::table::{cell, row, table};
use actors::node::results::{ClockRow, HopRow, MessageTrace};
use jiff::{SignedDuration, civil::Time};

/// Formats a trace as a table followed by notes.
pub(super) fn text(trace: &MessageTrace) -> String {
    let first = trace.hops.first().map_or(0, |hop| hop.at_us);
    let rows = trace.hops.iter().map(|hop| {
        let (name, detail) = describe_span(hop);
        row![name, hop.node, clock(hop.at_us), after(hop.at_us - first), detail]
    });
    let mut lines = vec![table(&["SPAN", "NODE", "AT (UTC)", "AFTER", "DETAIL"], rows.collect())];
    lines.extend(trace.clocks.iter().map(describe_clock_offset));
    lines.extend(trace.silent.iter().map(|node| format!("{} did not return its trace data", cell(node))));
    lines.join("\n")
}

/// Formats a time of day with microsecond precision.
pub(super) fn clock(at_us: i64) -> String {
    format!("{:.6}", Time::midnight().wrapping_add(SignedDuration::from_micros(at_us)))
}

fn after(us: i64) -> String {
    format!("+{}.{:03} ms", us / 1000, us.unsigned_abs() % 1000)
}

/// Returns a span's name and its details.
fn describe_span(hop: &HopRow) -> (&str, String) {
    let count = hop.count;
    let many = |what: &str| if count == 1 { format!("1 {what}") } else { format!("{count} {what}s") };
    match hop.hop.as_str() {
        "asked" => ("received", "from a client of this node".to_owned()),
        "ordered" => ("sequenced", format!("as seq {}", hop.seq)),
        "durable" => ("durable", format!("stored; sent to {}", many("gateway"))),
        "arrived" => ("relayed", "to this gateway".to_owned()),
        "handed" => ("enqueued", format!("for {}", many("session"))),
        "pushed" => ("written", "to the socket of the last session to receive it".to_owned()),
        "answered" => ("acknowledged", "to the sender".to_owned()),
        other => (other, String::new()),
    }
}

/// Describes a node's clock offset and its uncertainty.
fn describe_clock_offset(clock: &ClockRow) -> String {
    let ahead = clock.ahead_us;
    let direction = if ahead < 0 { "behind" } else { "ahead" };
    let ms = |us: u64| format!("{}.{:03} ms", us / 1000, us % 1000);
    let node = cell(&clock.node);
    let unsure_us = clock.unsure_us;
    let unsure = ms(unsure_us);
    if ahead.unsigned_abs() <= unsure_us {
        return format!("the clock of {node} is in sync to within {unsure}");
    }
    format!(
        "the clock of {node} is {} {direction} (uncertainty {unsure}); its times are corrected for this",
        ms(ahead.unsigned_abs())
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn formats_spans_relative_to_the_first() {
        let at = 1_767_225_600_000_100_i64;
        let trace = json!({
            "hops": [
                { "hop": "asked", "node": "a", "at_us": at, "seq": 7, "count": 0 },
                { "hop": "durable", "node": "b", "at_us": at + 1_502, "seq": 7, "count": 2 },
                { "hop": "handed", "node": "a", "at_us": at + 12_000, "seq": 7, "count": 1 },
            ],
            "clocks": [
                { "node": "b", "ahead_us": -3_050, "unsure_us": 200 },
                { "node": "d", "ahead_us": 150, "unsure_us": 200 },
            ],
            "silent": ["c"],
        });
        let output = text(&serde_json::from_value(trace).unwrap());
        let lines: Vec<&str> = output.lines().collect();
        assert_eq!(lines[1], "received  a     00:00:00.000100  +0.000 ms   from a client of this node");
        assert_eq!(lines[2], "durable   b     00:00:00.001602  +1.502 ms   stored; sent to 2 gateways");
        assert_eq!(lines[3], "enqueued  a     00:00:00.012100  +12.000 ms  for 1 session");
        assert_eq!(
            lines[4],
            "the clock of b is 3.050 ms behind (uncertainty 0.200 ms); its times are corrected for this"
        );
        assert_eq!(lines[5], "the clock of d is in sync to within 0.200 ms");
        assert_eq!(lines[6], "c did not return its trace data");
    }
}

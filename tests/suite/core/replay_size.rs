//! The limit on the bytes of one replay.

use actors_channel::channel::replay::Replay;
use actors_model::command::EventContext;
use actors_slack::delivery::Delivery;
use actors_store::LogId;
use proto::id::{ConversationId, WorkspaceId};
use proto::v1::Event;
use std::sync::Arc;

#[test]
fn replay_ends_at_its_byte_limit_but_keeps_one_event() {
    let workspace = WorkspaceId::parse("T0000000001").unwrap();
    let log = LogId::of_conversation(&workspace, &ConversationId::parse("C0000000001").unwrap());
    let delivery = |seq| {
        let event = Event { seq, key: "k".repeat(1000), ..Event::default() };
        Arc::new(Delivery::new(log.clone(), event, EventContext::default()))
    };

    for (bytes_max, count) in [(10, 1), (2500, 2), (3500, 3), (10_000, 4)] {
        let mut replay = Replay { events: (1..=4).map(delivery).collect(), ..Replay::default() };
        replay.truncate(bytes_max);
        assert_eq!(replay.events.len(), count, "within {bytes_max} bytes");
    }
}

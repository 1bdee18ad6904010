//! Functions that read unparsed arguments. Their successors take a part of the handler's argument struct.

use crate::args::{self, Rendering};
use crate::{Call, access, history, items, page, reactions};
use actors_model::idempotency::Args;
use actors_slack::failure::Failure;
use actors_slack::json::Object;
use actors_slack::json::conversation::VisibleConversation;
use actors_slack::json::stored::StoredJson;
use proto::id::ConversationId;
use proto::ts::Micros;
use proto::v1::MessageRow;
use serde_json::Value;
use std::fmt::Display;
use std::ops::Range;
use std::str::FromStr;

/// [`access::channel`] for the call's `channel`.
pub async fn visible_channel(call: &Call) -> Result<VisibleConversation, Failure> {
    access::channel(call, &args::required(&call.args, "channel")?).await
}

/// [`access::channel_with_scope`] for the call's `channel`.
pub async fn visible_with_scope(call: &Call, right: &str) -> Result<VisibleConversation, Failure> {
    access::channel_with_scope(call, &args::required(&call.args, "channel")?, right).await
}

/// [`access::channel_for_change`] for the call's `channel`.
pub async fn visible_for_change(
    call: &Call,
    part: access::ChangeKind,
) -> Result<VisibleConversation, Failure> {
    access::channel_for_change(call, &args::required(&call.args, "channel")?, part).await
}

/// [`history::read_message`] with the call's arguments.
pub async fn single_message(
    call: &Call,
    conversation: &VisibleConversation,
    us: Micros,
) -> Result<(MessageRow, Value), Failure> {
    history::read_message(call, &Rendering::parse(&call.args), StoredJson::Parsed, conversation, us).await
}

/// Returns a message with its permalink, or `None` if it was deleted.
pub async fn message(
    call: &Call,
    conversation: &VisibleConversation,
    us: Micros,
) -> Result<Option<Value>, Failure> {
    items::linked_message(call, &Rendering::parse(&call.args), conversation, us).await
}

/// Returns the message identified by the call's `channel` and `timestamp`.
pub fn item(call: &Call) -> Result<(ConversationId, Micros), Failure> {
    reactions::target(&args::Item::parse(&call.args))
}

/// Returns the requested range of an ascending list, and the paging fields of the response.
pub fn by_number_or_cursor<K: Ord + Display + FromStr>(
    args: &Args,
    kind: &str,
    all: &[K],
) -> Result<(Range<usize>, Object), Failure> {
    page::select(&page::Either::parse(args), kind, all)
}

impl page::NumberedPage {
    /// Parses the requested page of a list with `total` entries.
    pub fn read(args: &Args, total: usize) -> Result<Self, Failure> {
        Self::of(&page::Numbered::parse(args), total)
    }
}

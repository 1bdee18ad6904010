//! The IDs and operations that scenarios send directly to a node.

use actors_context::Context;
use actors_conversations::create_conversation::{self, NewConversation};
use actors_model::command::Operation;
use actors_store::LogId;
use cluster::ownership::layout::{DrainOrigin, DrainTarget, Order};
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::v1::{Content, ConversationKind};

pub(crate) fn user(number: usize) -> UserId {
    UserId::parse(&format!("U{number:010}")).expect("a valid ID")
}

pub(crate) fn channel_id(number: usize) -> ConversationId {
    ConversationId::parse(&format!("C{number:010}")).expect("a valid ID")
}

pub(crate) fn workspace_id(number: usize) -> WorkspaceId {
    WorkspaceId::parse(&format!("T{number:010}")).expect("a valid ID")
}

/// Returns the workspace of the scenarios that need only one.
pub(crate) fn workspace() -> WorkspaceId {
    workspace_id(1)
}

pub(crate) fn content(text: impl Into<String>) -> Content {
    Content { text: text.into(), ..Content::default() }
}

pub(crate) fn post(text: impl Into<String>) -> Operation {
    reply(text, 0)
}

pub(crate) fn reply(text: impl Into<String>, thread_us: u64) -> Operation {
    let content = content(text);
    Operation::Post { content, thread_us, reply_broadcast: false, client_msg_id: String::new() }
}

pub(crate) fn add_user(user: UserId, name: String) -> Operation {
    Operation::AddUser {
        user,
        name,
        real_name: Default::default(),
        email: Default::default(),
        bot_id: Default::default(),
        admin: false,
    }
}

/// Creates the public channel that has this log, while no fault is active.
pub(crate) async fn create_channel(context: &Context, log: LogId, name: String, members: &[usize]) -> LogId {
    let channel = log.channel.conversation().expect("the log is a conversation's").clone();
    let members = members.iter().copied().map(user).collect();
    let plan = NewConversation { channel, name, kind: ConversationKind::Public, members };
    let opened = Box::pin(create_conversation::open(context, &log.workspace, None, plan)).await;
    opened.expect("no fault is active");
    log
}

/// Returns the log of a new channel ID in [`workspace`].
pub(crate) fn mint_log(context: &Context) -> LogId {
    LogId::new(workspace(), ConversationId::parse(&context.mint('C')).expect("a valid ID"))
}

pub(crate) fn drain(target: DrainTarget, percent: u32) -> Order {
    Order::Drain { target, percent, origin: DrainOrigin::Operator, by: "simulator".to_owned() }
}

pub(crate) fn undrain(target: DrainTarget) -> Order {
    Order::Undrain { target, origin: DrainOrigin::Operator }
}

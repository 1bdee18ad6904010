//! The facts about a message that decide whom it notifies.

use super::threads;
use actors_context::Context;
use actors_model::conversation::calls;
use actors_model::message_text::{Mentions, MessageText};
use actors_model::unread::counts_in_conversation;
use actors_model::words::keyword::Text;
use actors_store::{LogId, StoreError};
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{Content, ConversationKind, ConversationRow, ItemKind, MessageRow, Usergroup};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

/// The facts about one message.
pub(super) struct Facts {
    pub(super) channel: ConversationId,
    pub(super) us: Micros,
    pub(super) sender: String,
    /// Whether the conversation is a direct one, of two or more users.
    pub(super) is_direct: bool,
    /// Whether the message is shown in the conversation, and not only in a thread.
    pub(super) is_in_channel: bool,
    /// Whether it mentions `@channel` or `@everyone`. `@here` concerns no user who is away.
    pub(super) is_broadcast: bool,
    /// The users that it mentions by name or through a group.
    pub(super) mentioned: BTreeSet<UserId>,
    /// The followers of its thread, if it is a reply.
    pub(super) followers: Arc<BTreeSet<UserId>>,
    content: Content,
    text: OnceLock<Text>,
}

impl Facts {
    /// Returns whether the message is a running call in a direct conversation, which is pushed without delay.
    pub(super) fn rings(&self) -> bool {
        self.is_direct && calls::is_running(&self.content)
    }

    /// Returns the text in which keywords are looked for.
    pub(super) fn text(&self) -> &Text {
        self.text.get_or_init(|| Text::new(&MessageText::of(&self.content).for_keywords()))
    }
}

/// Reads the facts about messages of one conversation. It reads each thread's followers once.
pub(super) struct FactReader {
    log: LogId,
    channel: ConversationId,
    is_direct: bool,
    followers: BTreeMap<Micros, Arc<BTreeSet<UserId>>>,
    tail: Option<u64>,
}

impl FactReader {
    pub(super) fn new(log: &LogId, channel: &ConversationId, is_direct: bool) -> Self {
        let followers = BTreeMap::from([(0, Arc::default())]);
        Self { log: log.clone(), channel: channel.clone(), is_direct, followers, tail: None }
    }

    /// Lets the reader use the owner's cache, for messages up to this seq.
    pub(super) fn cached_at(self, tail: u64) -> Self {
        Self { tail: Some(tail), ..self }
    }

    pub(super) async fn read(
        &mut self,
        context: &Context,
        message: &MessageRow,
    ) -> Result<Facts, StoreError> {
        let content = message.content.clone().unwrap_or_default();
        let Mentions { users: mut mentioned, groups, channel: is_for_all, .. } = Mentions::of(&content);
        for id in groups {
            if let Some(group) = usergroup(context, &self.log.workspace, &id).await?
                && group.disabled_us == 0
            {
                mentioned.extend(group.users.iter().filter_map(|user| UserId::parse(user).ok()));
            }
        }

        let views = self.tail.map_or(context.views().uncached(), |tail| context.views().as_of(tail));
        let followers = match self.followers.get(&message.thread_us).cloned() {
            Some(followers) => followers,
            None => Arc::new(threads::followers_in(context, views, &self.log, message.thread_us).await?),
        };
        self.followers.insert(message.thread_us, followers.clone());

        let is_in_channel = counts_in_conversation(message);
        Ok(Facts {
            channel: self.channel.clone(),
            us: message.us,
            sender: message.sender.clone(),
            is_direct: self.is_direct,
            is_in_channel,
            is_broadcast: is_in_channel && is_for_all,
            mentioned,
            followers,
            content,
            text: OnceLock::new(),
        })
    }
}

/// Returns whether a conversation is a direct one.
pub(super) fn is_direct(row: &ConversationRow) -> bool {
    matches!(row.kind(), ConversationKind::Im | ConversationKind::Mpim)
}

/// Reads a user group.
pub(super) async fn usergroup(
    context: &Context,
    workspace: &WorkspaceId,
    id: &str,
) -> Result<Option<Usergroup>, StoreError> {
    let item = context.item(&Context::workspace(workspace), ItemKind::Usergroup, id).await?;
    let Some(What::Usergroup(group)) = item else {
        return Ok(None);
    };
    Ok(Some(group))
}

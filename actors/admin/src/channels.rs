//! The commands that create, join, list and describe channels. No description holds the content of a message.

use crate::command::{Command, Definition, Effect, Right, define};
use crate::page::{self, PAGE_ROWS, Page};
use crate::{AdminError, arguments, find};
use actors_api::provision::invite;
use actors_context::Context;
use actors_conversations::create_conversation::{self, NewConversation};
use actors_store::{MessageRange, message_pages};
use futures::future::try_join_all;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::ts::{self, Micros};
use proto::v1::{ConversationKind, ConversationRow, MessageRow};
use serde::Serialize;

/// Maximum number of a channel's members in its description.
const MEMBERS_MAX: usize = 50;
/// Number of a channel's newest messages in its description.
const MESSAGES_MAX: usize = 10;

pub(crate) const COMMANDS: &[Definition<Context>] =
    &[define::<Create>(), define::<List>(), define::<Join>(), define::<Show>()];

arguments! {
    /// Create a channel and print its id.
    struct Create {
        /// The channel's name.
        name: String,
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// Make the channel invitation-only.
        #[arg(long)]
        private: bool,
    }
}

impl Command for Create {
    const VERB: &'static str = "channel.create";
    const WORDS: &'static str = "channel create";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Change;
    type Target = Context;
    type Output = Created;

    async fn run(self, context: &Context) -> Result<Created, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let id = create_channel(context, &workspace, &self.name, self.private, None).await?;
        Ok(Created { id: id.to_string(), name: self.name, workspace: workspace.to_string() })
    }
}

#[derive(Serialize)]
struct Created {
    id: String,
    name: String,
    workspace: String,
}

arguments! {
    /// List a workspace's public and private channels.
    struct List {
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// The `next` of the previous page.
        #[arg(skip)]
        after: Option<String>,
    }
}

impl Command for List {
    const VERB: &'static str = "channel.list";
    const WORDS: &'static str = "channel list";
    const RIGHT: Right = Right::Observe;
    const EFFECT: Effect = Effect::Read;
    type Target = Context;
    type Output = Page<Listed>;

    async fn run(self, context: &Context) -> Result<Page<Listed>, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let page = context.store.conversations(&workspace, page::after(self.after)?, PAGE_ROWS).await?;
        let is_channel = |row: &ConversationRow| {
            matches!(row.kind(), ConversationKind::Public | ConversationKind::Private)
        };
        let rows = page.rows.iter().filter(|(_, row)| is_channel(row)).map(|(id, row)| Listed {
            id: id.to_string(),
            name: row.name.clone(),
            private: row.kind() == ConversationKind::Private,
            archived: row.archived,
            members: row.members,
        });
        Ok(Page::new("channels", rows.collect(), &page))
    }
}

#[derive(Serialize)]
struct Listed {
    id: String,
    name: String,
    private: bool,
    archived: bool,
    members: u32,
}

arguments! {
    /// Add a user to a channel and print the channel's id.
    struct Join {
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// Channel name or id.
        #[arg(long)]
        channel: String,
        /// User name or id.
        #[arg(long)]
        user: String,
    }
}

impl Command for Join {
    const VERB: &'static str = "channel.join";
    const WORDS: &'static str = "channel join";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Change;
    type Target = Context;
    type Output = Joined;

    async fn run(self, context: &Context) -> Result<Joined, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let user = find::user(context, &workspace, &self.user).await?;
        let channel = find::channel(context, &workspace, &self.channel).await?;
        // An invitation by the system also works for a private channel.
        let joined = invite(context, &workspace, &channel, &user).await?;
        Ok(Joined { id: channel.to_string(), user: user.to_string(), joined })
    }
}

#[derive(Serialize)]
struct Joined {
    id: String,
    user: String,
    joined: bool,
}

arguments! {
    /// Describe a channel.
    struct Show {
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// Channel name or id.
        #[arg(long)]
        channel: String,
    }
}

impl Command for Show {
    const VERB: &'static str = "channel.show";
    const RIGHT: Right = Right::Inspect;
    const EFFECT: Effect = Effect::Read;
    type Target = Context;
    type Output = Shown;

    async fn run(self, context: &Context) -> Result<Shown, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let channel = find::channel(context, &workspace, &self.channel).await?;
        let (store, log) = (&context.store, Context::conversation(&workspace, &channel));
        let row = store.conversation(&workspace, &channel).await?.unwrap_or_default();
        let head = store.head(&log).await?.map(|(_, head)| head).unwrap_or_default();
        let page = store.members(&log, None, MEMBERS_MAX).await?;
        let reads: Vec<_> = page.rows.iter().map(|(user, _)| store.user(&workspace, user)).collect();
        let mut members = Vec::new();
        for (row, (user, _)) in try_join_all(reads).await?.into_iter().zip(&page.rows) {
            members.push(Member { id: user.to_string(), name: row.unwrap_or_default().name });
        }
        let range = MessageRange { from_us: 0, to_us: Micros::MAX, newest_first: true, limit: MESSAGES_MAX };
        let message = |row: MessageRow| Message { ts: ts::format(row.us), seq: row.seq, user: row.sender };
        let messages = message_pages::map(&**store, &log, 0, range, message).await?;
        Ok(Shown {
            id: channel.to_string(),
            kind: kind(&row),
            name: row.name,
            archived: row.archived,
            created_us: row.created_us,
            events: head.tail,
            last_us: head.last_us,
            members,
            more_members: page.more,
            member_count: row.members,
            messages,
        })
    }
}

#[derive(Serialize)]
struct Shown {
    id: String,
    name: String,
    kind: &'static str,
    archived: bool,
    created_us: u64,
    events: u64,
    last_us: u64,
    members: Vec<Member>,
    more_members: bool,
    member_count: u32,
    messages: Vec<Message>,
}

#[derive(Serialize)]
struct Member {
    id: String,
    name: String,
}

#[derive(Serialize)]
struct Message {
    ts: String,
    seq: u64,
    user: String,
}

pub(crate) fn kind(row: &ConversationRow) -> &'static str {
    match row.kind() {
        ConversationKind::Public => "public",
        ConversationKind::Private => "private",
        _ => "direct",
    }
}

pub(crate) async fn create_channel(
    context: &Context,
    workspace: &WorkspaceId,
    name: &str,
    private: bool,
    creator: Option<&UserId>,
) -> Result<ConversationId, AdminError> {
    let kind = if private { ConversationKind::Private } else { ConversationKind::Public };
    let minted = ConversationId::parse(&context.mint(create_conversation::id_prefix(kind)));
    let channel = minted.map_err(|error| AdminError::Usage(error.to_string()))?;
    let members = creator.into_iter().cloned().collect();
    let plan = NewConversation { channel, name: name.to_owned(), kind, members };
    Ok(create_conversation::open(context, workspace, creator, plan).await?.channel)
}

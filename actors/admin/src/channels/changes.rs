//! The commands that rename and archive channels, make them private, and remove their members. An administrator need
//! not be a member of a public channel to run them.

use crate::manager::{Changed, Manager};
use crate::{AdminError, arguments, define_commands, usage};
use actors_context::Context;
use actors_conversations::create_conversation::run_follow_ups;
use actors_model::access::{Actor, GENERAL, InConversation, Place};
use actors_model::command::{Command, Operation};
use actors_model::{names, privacy};
use proto::id::ConversationId;
use proto::v1::ConversationKind;

define_commands! {
    pub(crate) const COMMANDS for Context;

    Rename {
        verb: "channel.rename",
        words: "channel rename",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Manager),
        output: Changed,
    }
    Archive {
        verb: "channel.archive",
        words: "channel archive",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Manager),
        output: Changed,
    }
    Unarchive {
        verb: "channel.unarchive",
        words: "channel unarchive",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Manager),
        output: Changed,
    }
    MakePrivate {
        verb: "channel.make_private",
        words: "channel make-private",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Manager),
        output: Changed,
    }
    Kick {
        verb: "channel.kick",
        words: "channel kick",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Manager),
        output: Changed,
    }
}

arguments! {
    /// Rename a channel and print its id.
    struct Rename {
        /// The new name.
        name: String,
        ..workspace,
        ..channel,
    }

    /// Archive a channel and print its id. Its messages stay readable.
    struct Archive { ..workspace, ..channel }

    /// Reopen an archived channel and print its id.
    struct Unarchive { ..workspace, ..channel }

    /// Make a public channel private for good, and print its id. Its members stay.
    struct MakePrivate { ..workspace, ..channel }

    /// Remove a user from a channel and print the channel's id.
    struct Kick {
        ..workspace,
        ..channel,
        /// User name or id.
        #[arg(long)]
        user: String,
    }
}

impl Rename {
    async fn apply(self, manager: &Manager<'_>) -> Result<Changed, AdminError> {
        let channel = allowing(manager, &self.channel, InConversation::Rename).await?;
        let id = channel.to_string();
        let name = names::compose(&self.name);
        let done = manager.execute(Operation::RenameConversation { channel, name }).await?;
        run_follow_ups(manager.context, manager.log(), done).await?;
        Ok(Changed { id })
    }
}

impl Archive {
    async fn apply(self, manager: &Manager<'_>) -> Result<Changed, AdminError> {
        let channel = allowing(manager, &self.channel, InConversation::Archive).await?;
        execute(manager, &channel, Operation::Archive).await
    }
}

impl Unarchive {
    async fn apply(self, manager: &Manager<'_>) -> Result<Changed, AdminError> {
        execute(manager, &manager.channel(&self.channel).await?, Operation::Unarchive).await
    }
}

impl MakePrivate {
    async fn apply(self, manager: &Manager<'_>) -> Result<Changed, AdminError> {
        let context = manager.context;
        let channel = manager.channel(&self.channel).await?;
        let row = context.store.conversation(&manager.workspace, &channel).await?.unwrap_or_default();
        match row.kind() {
            ConversationKind::Private => {}
            ConversationKind::Public if row.name != GENERAL => {
                context.execute(manager.log(), privacy::in_workspace(&channel)).await?;
                // Access must have ended when the command returns, so it does not wait for the follow-up.
                let log = Context::conversation(&manager.workspace, &channel);
                context.execute(log, privacy::in_channel(&channel)).await?;
            }
            _ => return usage("#general and direct conversations cannot be made private"),
        }
        Ok(Changed { id: channel.to_string() })
    }
}

impl Kick {
    async fn apply(self, manager: &Manager<'_>) -> Result<Changed, AdminError> {
        let channel = allowing(manager, &self.channel, InConversation::Kick).await?;
        execute(manager, &channel, Operation::Kick { user: manager.user(&self.user).await? }).await
    }
}

/// Finds a channel that the caller may see, and in which a member may do the action.
pub(crate) async fn allowing(
    manager: &Manager<'_>,
    name: &str,
    action: InConversation,
) -> Result<ConversationId, AdminError> {
    let channel = manager.channel(name).await?;
    let row = manager.context.store.conversation(&manager.workspace, &channel).await?.unwrap_or_default();
    Actor::MEMBER.may_in(Place::new(&row, true), action)?;
    Ok(channel)
}

/// Executes an operation on a channel: in the caller's name if they are a member, and otherwise as the system.
pub(super) async fn execute(
    manager: &Manager<'_>,
    channel: &ConversationId,
    operation: Operation,
) -> Result<Changed, AdminError> {
    let context = manager.context;
    let log = Context::conversation(&manager.workspace, channel);
    let command = match manager.sender() {
        Some(user) if context.store.member(&log, user).await?.is_some() => Command::by(user, operation),
        _ => Command::system("", operation),
    };
    let done = context.execute(log.clone(), command).await?;
    run_follow_ups(context, log, done).await?;
    Ok(Changed { id: channel.to_string() })
}

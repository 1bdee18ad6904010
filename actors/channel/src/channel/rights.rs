//! Reads a sender's role and the workspace's settings for a command that depends on them.
//!
//! Nothing is cached, so a change holds on every node as soon as it is acknowledged. The command keeps its mailbox
//! permit during the read, which bounds the number of reads.

use super::{ActiveChannel, ChannelMsg};
use crate::mailbox_limiter::PendingReply;
use actors_model::access::Actor;
use actors_model::access::posting::Rights;
use actors_model::access::settings::{ITEM_PREFIX, Settings};
use actors_model::command::Command;
use actors_model::login::refusal;
use actors_store::{LogId, Store, StoreError};
use proto::id::{UserId, WorkspaceId};
use proto::v1::ItemKind;

/// Maximum number of settings that are read.
const SETTINGS_MAX: usize = 32;

/// Reads the settings of a workspace's access policy.
pub async fn settings(store: &dyn Store, workspace: &WorkspaceId) -> Result<Settings, StoreError> {
    let log = LogId::of_workspace(workspace);
    let page = store.items(&log, ItemKind::Preference, Some(ITEM_PREFIX.to_owned()), SETTINGS_MAX).await?;
    Ok(Settings::of(&page.rows))
}

async fn read(store: &dyn Store, workspace: &WorkspaceId, user: &UserId) -> Result<Rights, StoreError> {
    let (row, settings) =
        futures::future::try_join(store.user(workspace, user), settings(store, workspace)).await?;
    Ok(Rights::new(row.as_ref().map_or(Actor::GUEST, Actor::of), settings))
}

impl ActiveChannel {
    /// Reads the sender's rights in the background, and then handles the command again.
    pub(super) fn read_rights(&self, command: Command, mut reply: PendingReply) {
        let Some(sender) = command.sender.clone() else { return };
        let store = self.args.store().clone();
        let workspace = self.args.id.workspace.clone();
        let myself = self.myself.clone();
        self.args.host().spawn("channel rights", async move {
            match read(&*store, &workspace, &sender).await {
                Err(error) => reply.answer(Err(command.refused(refusal(error)))),
                Ok(rights) => {
                    reply.rights = Some(Box::new(rights));
                    // If the actor has ended, the reply is dropped and the caller retries.
                    let _ = myself.cast(ChannelMsg::Execute(command, reply));
                }
            }
        });
    }
}

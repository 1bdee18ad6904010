//! The first step of a deletion: it ends access on all nodes, closes sockets and frees names.

use crate::{StepResult, Subject, Task, logs};
use actors_context::{Context, Pages};
use actors_model::command::{Command, Operation};
use actors_model::deletion::{erase, erase_user};
use actors_store::READ_ROWS_MAX;
use actors_store::live::with_deleted;
use futures::FutureExt;
use proto::id::{ConversationId, UserId};
use proto::v1::{ConversationKind, Erased, ItemKind};

impl Task<'_> {
    pub(crate) async fn end_access(&self) -> StepResult {
        match self.subject {
            Subject::Channel(channel) => self.close_channel(channel).await,
            Subject::User { user, .. } => self.close_account(user).await,
            Subject::Workspace => self.close_workspace().await,
        }
    }

    async fn close_channel(&self, channel: &ConversationId) -> StepResult {
        let Self { context, workspace, .. } = *self;
        let row = with_deleted(&*context.store).conversation(workspace, channel).await?;
        let kind = row.ok_or("the channel has no row")?.kind();
        self.close_conversation(channel, kind).await?;
        let was_public = kind == ConversationKind::Public;
        let free_name = erase(Erased { channel: channel.to_string(), was_public, ..Erased::default() });
        logs::execute(context, &Context::workspace(workspace), free_name.keyed(format!("erase:{channel}")))
            .await?;
        // Sessions, clients and apps all stop following a conversation when their user leaves it.
        let log = Context::conversation(workspace, channel);
        let mut pages = Pages::new(|after| context.store.members(&log, after, READ_ROWS_MAX));
        while let Some(rows) = pages.next_rows().await? {
            let mut kicks = Vec::new();
            for (user, _) in rows {
                kicks.push(logs::remove(context, &log, Operation::Kick { user }));
            }
            logs::run_all(kicks).await?;
        }
        Ok(())
    }

    pub(crate) async fn close_conversation(
        &self,
        channel: &ConversationId,
        kind: ConversationKind,
    ) -> StepResult {
        let log = Context::conversation(self.workspace, channel);
        // The follow-up that creates the log may still be in flight. If it has arrived, this does nothing.
        let create = Operation::Create { name: String::new(), kind, members: Vec::new() };
        logs::execute(self.context, &log, Command::system("", create)).await?;
        logs::close(self.context, &log).await
    }

    async fn close_account(&self, user: &UserId) -> StepResult {
        let context = self.context;
        let log = Context::user(self.workspace, user);
        logs::execute(context, &Context::workspace(self.workspace), erase_user(user)).await?;
        logs::execute(context, &log, Command::system("", Operation::RevokeToken { hash: String::new() }))
            .await?;
        logs::close(context, &log).await
    }

    async fn close_workspace(&self) -> StepResult {
        let context = self.context;
        let log = Context::workspace(self.workspace);
        logs::close(context, &log).await?;
        let mut pages = Pages::new(|after| context.store.users(self.workspace, after, READ_ROWS_MAX));
        while let Some(rows) = pages.next_rows().await? {
            let mut accounts = Vec::new();
            for (user, _) in &rows {
                accounts.push(self.close_account(user).boxed());
            }
            logs::run_all(accounts).await?;
        }
        // These give access without an account.
        logs::drop_items(context, &log, &[ItemKind::Credential, ItemKind::Emoji], &|_, _| true).await
    }
}

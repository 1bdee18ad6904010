//! Creates, lists and withdraws invitations.

use crate::accounts::explained;
use crate::command::Secret;
use crate::manager::{Changed, Manager};
use crate::page::Page;
use crate::{AdminError, arguments, define_commands};
use actors_accounts::invitations::{self, Details, Issued, Listed};
use actors_context::Context;
use proto::id::WorkspaceId;

define_commands! {
    pub(crate) const COMMANDS for Context;

    Create {
        verb: "invitation.create",
        words: "invitation create",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Manager),
        output: Issued,
    }
    List {
        verb: "invitation.list",
        words: "invitation list",
        right: ManageWorkspace,
        effect: Read,
        administrators: Administer,
        apply_takes: (Manager),
        output: Page<Listed>,
    }
    Revoke {
        verb: "invitation.revoke",
        words: "invitation revoke",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Workspace),
        output: Changed,
    }
}

arguments! {
    /// Print an invitation link, or email one.
    struct Create {
        /// Email the link to this address instead of printing it.
        #[arg(long)]
        email: Option<Secret>,
        /// Let any number of people use the link.
        #[arg(long)]
        reusable: bool,
        /// Admit only people who verify an address in this domain. Repeatable. Makes the link reusable.
        #[arg(long)]
        domain: Vec<String>,
        /// Days until it expires, from 1 to 90. The default is 7.
        #[arg(long)]
        days: Option<u64>,
        /// Admit guests instead of members.
        #[arg(long)]
        guest: bool,
        /// A channel that the people join. Repeatable. A guest sees no others.
        #[arg(long)]
        channel: Vec<String>,
        /// A note for the list of invitations.
        #[arg(long)]
        note: Option<Secret>,
        ..workspace,
    }

    /// List the open invitations.
    struct List { ..workspace }

    /// Withdraw an invitation. People who have used it stay.
    struct Revoke {
        /// The invitation's id.
        id: String,
        ..workspace,
    }
}

impl Create {
    async fn apply(self, manager: &Manager<'_>) -> Result<Issued, AdminError> {
        let context = manager.context;
        let workspace = &manager.workspace;
        let inviter = manager.admin;
        let text = |secret: Option<Secret>| secret.unwrap_or_default().expose().to_owned();
        let mut details = Details::default();
        details.email = text(self.email);
        details.domains = self.domain;
        details.reusable = self.reusable;
        details.guest = self.guest;
        details.channels = self.channel;
        let created = invitations::issue(context, workspace, inviter, details, text(self.note), self.days);
        Box::pin(created).await.map_err(explained)
    }
}

impl List {
    async fn apply(self, manager: &Manager<'_>) -> Result<Page<Listed>, AdminError> {
        let listed = invitations::listed(manager.context, &manager.workspace, manager.admin).await;
        Ok(Page::whole("invitations", listed.map_err(explained)?))
    }
}

impl Revoke {
    async fn apply(self, context: &Context, workspace: WorkspaceId) -> Result<Changed, AdminError> {
        invitations::revoke(context, &workspace, None, &self.id).await.map_err(explained)?;
        Ok(Changed { id: self.id })
    }
}

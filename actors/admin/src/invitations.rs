//! Creates, lists and withdraws invitations.

use crate::accounts::explained;
use crate::command::{Command, Definition, Effect, Right, Secret, define};
use crate::{AdminError, arguments, find};
use actors_access::auth::Identity;
use actors_accounts::invitations::{self, Details};
use actors_context::Context;
use actors_model::access::InWorkspace;
use serde_json::{Value, json};

pub(crate) const COMMANDS: &[Definition<Context>] =
    &[define::<Create>(), define::<List>(), define::<Revoke>()];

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
    async fn create(self, context: &Context, inviter: Option<&Identity>) -> Result<Value, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let text = |secret: Option<Secret>| secret.unwrap_or_default().expose().to_owned();
        let mut details = Details::default();
        (details.email, details.domains) = (text(self.email), self.domain);
        (details.reusable, details.guest, details.channels) = (self.reusable, self.guest, self.channel);
        let created = invitations::create(context, &workspace, inviter, details, text(self.note), self.days);
        Ok(Box::pin(created).await.map_err(explained)?.into())
    }
}

impl Command for Create {
    const VERB: &'static str = "invitation.create";
    const WORDS: &'static str = "invitation create";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Change;
    const ADMINISTRATORS: Option<InWorkspace> = Some(InWorkspace::Administer);
    type Target = Context;
    type Output = Value;

    async fn run(self, context: &Context) -> Result<Value, AdminError> {
        self.create(context, None).await
    }

    async fn run_as(self, context: &Context, admin: &Identity) -> Result<Value, AdminError> {
        self.create(context, Some(admin)).await
    }
}

impl Command for List {
    const VERB: &'static str = "invitation.list";
    const WORDS: &'static str = "invitation list";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Read;
    const ADMINISTRATORS: Option<InWorkspace> = Some(InWorkspace::Administer);
    type Target = Context;
    type Output = Value;

    async fn run(self, context: &Context) -> Result<Value, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        Ok(invitations::list(context, &workspace, None).await.map_err(explained)?.into())
    }

    async fn run_as(self, context: &Context, admin: &Identity) -> Result<Value, AdminError> {
        Ok(invitations::list(context, &admin.login.workspace, Some(admin)).await.map_err(explained)?.into())
    }
}

impl Command for Revoke {
    const VERB: &'static str = "invitation.revoke";
    const WORDS: &'static str = "invitation revoke";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Change;
    const ADMINISTRATORS: Option<InWorkspace> = Some(InWorkspace::Administer);
    type Target = Context;
    type Output = Value;

    async fn run(self, context: &Context) -> Result<Value, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        Box::pin(invitations::revoke(context, &workspace, None, &self.id)).await.map_err(explained)?;
        Ok(json!({ "id": self.id }))
    }
}

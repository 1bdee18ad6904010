//! The commands that assign roles and transfer ownership.

use crate::command::{Command, Definition, Effect, Right, define};
use crate::{AdminError, arguments, find};
use actors_access::auth::{self, Identity};
use actors_access::roles;
use actors_context::Context;
use actors_model::access::{InWorkspace, Role};
use proto::id::{UserId, WorkspaceId};
use serde::Serialize;

pub(crate) const COMMANDS: &[Definition<Context>] = &[define::<Assign>(), define::<Transfer>()];

#[derive(Serialize)]
struct Assigned {
    id: String,
    role: &'static str,
}

arguments! {
    /// Change a person's role. The last owner keeps theirs until there is another.
    struct Assign {
        ..user,
        /// owner, admin, member or guest.
        role: String,
        ..workspace,
    }
}

impl Command for Assign {
    const VERB: &'static str = "user.role";
    const WORDS: &'static str = "user role";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Change;
    const ADMINISTRATORS: Option<InWorkspace> = Some(InWorkspace::Administer);
    type Target = Context;
    type Output = Assigned;

    async fn run(self, context: &Context) -> Result<Self::Output, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        self.assign(context, &workspace, None).await
    }

    async fn run_as(self, context: &Context, me: &Identity) -> Result<Self::Output, AdminError> {
        self.assign(context, &me.login.workspace, Some(&me.login.user)).await
    }
}

impl Assign {
    async fn assign(
        &self,
        context: &Context,
        workspace: &WorkspaceId,
        by: Option<&UserId>,
    ) -> Result<Assigned, AdminError> {
        let invalid = || AdminError::Usage("role must be owner, admin, member or guest".to_owned());
        let role = Role::parse(&self.role).ok_or_else(invalid)?;
        let user = find::user(context, workspace, &self.user).await?;
        roles::assign(context, workspace, by, &user, role).await?;
        Ok(Assigned { id: user.to_string(), role: role.name() })
    }
}

arguments! {
    /// Make a person an owner in place of another, who becomes an administrator.
    struct Transfer {
        /// The present owner's name or id.
        #[arg(long = "from", required = true)]
        user: Option<String>,
        /// The new owner's name or id.
        #[arg(long)]
        to: String,
        ..workspace,
    }
}

impl Command for Transfer {
    const VERB: &'static str = "workspace.transfer";
    const WORDS: &'static str = "workspace transfer";
    const RIGHT: Right = Right::ManageWorkspace;
    const EFFECT: Effect = Effect::Change;
    const ADMINISTRATORS: Option<InWorkspace> = Some(InWorkspace::Own);
    type Target = Context;
    type Output = Assigned;

    async fn run(self, context: &Context) -> Result<Self::Output, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let name = self.user.as_deref().ok_or_else(|| AdminError::Usage("user is missing".to_owned()))?;
        let from = find::user(context, &workspace, name).await?;
        if auth::actor(context, &workspace, &from).await?.is_none_or(|actor| actor.role() != Role::Owner) {
            return Err(AdminError::Usage(format!("{name} is not an owner; appoint one with `user role`")));
        }
        self.transfer(context, &workspace, None, &from).await
    }

    async fn run_as(self, context: &Context, me: &Identity) -> Result<Self::Output, AdminError> {
        self.transfer(context, &me.login.workspace, Some(&me.login.user), &me.login.user).await
    }
}

impl Transfer {
    /// Promotes first, so an interrupted transfer leaves two owners and can be repeated.
    async fn transfer(
        &self,
        context: &Context,
        workspace: &WorkspaceId,
        by: Option<&UserId>,
        from: &UserId,
    ) -> Result<Assigned, AdminError> {
        let to = find::user(context, workspace, &self.to).await?;
        if to == *from {
            return Err(AdminError::Usage("the new owner must be another person".to_owned()));
        }
        roles::assign(context, workspace, by, &to, Role::Owner).await?;
        roles::assign(context, workspace, by, from, Role::Admin).await?;
        Ok(Assigned { id: to.to_string(), role: Role::Owner.name() })
    }
}

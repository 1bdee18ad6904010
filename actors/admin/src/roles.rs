//! The commands that assign roles and transfer ownership.

use crate::manager::Manager;
use crate::{AdminError, arguments, define_commands, find, usage};
use actors_access::auth;
use actors_access::roles;
use actors_context::Context;
use actors_model::access::Role;
use proto::id::{UserId, WorkspaceId};
use serde::Serialize;

define_commands! {
    pub(crate) const COMMANDS for Context;

    Assign {
        verb: "user.role",
        words: "user role",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Manager),
        output: Assigned,
    }
    Transfer {
        verb: "workspace.transfer",
        words: "workspace transfer",
        right: ManageWorkspace,
        effect: Change,
        administrators: Own,
        apply_takes: (Manager),
        output: Assigned,
    }
}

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

impl Assign {
    async fn apply(self, manager: &Manager<'_>) -> Result<Assigned, AdminError> {
        let context = manager.context;
        let workspace = &manager.workspace;
        let invalid = || AdminError::Usage("role must be owner, admin, member or guest".to_owned());
        let role = Role::parse(&self.role).ok_or_else(invalid)?;
        let user = find::user(context, workspace, &self.user).await?;
        roles::assign(context, workspace, manager.sender(), &user, role).await?;
        Ok(Assigned { id: user.to_string(), role: role.name() })
    }
}

impl Transfer {
    /// Promotes first, so an interrupted transfer leaves two owners and can be repeated.
    async fn apply(self, manager: &Manager<'_>) -> Result<Assigned, AdminError> {
        let context = manager.context;
        let workspace = &manager.workspace;
        let by = manager.sender();
        let from = &match by {
            Some(me) => me.clone(),
            None => self.named_owner(context, workspace).await?,
        };
        let to = find::user(context, workspace, &self.to).await?;
        if to == *from {
            return usage("the new owner must be another person");
        }
        roles::assign(context, workspace, by, &to, Role::Owner).await?;
        roles::assign(context, workspace, by, from, Role::Admin).await?;
        Ok(Assigned { id: to.to_string(), role: Role::Owner.name() })
    }

    async fn named_owner(&self, context: &Context, workspace: &WorkspaceId) -> Result<UserId, AdminError> {
        let name = self.user.as_deref().ok_or_else(|| AdminError::Usage("user is missing".to_owned()))?;
        let user = find::user(context, workspace, name).await?;
        if auth::actor(context, workspace, &user).await?.is_none_or(|actor| actor.role() != Role::Owner) {
            return usage(format!("{name} is not an owner; appoint one with `user role`"));
        }
        Ok(user)
    }
}

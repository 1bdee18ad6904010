//! The commands that show and change who may post in a channel.

use crate::command::{Argument, Arguments, Command};
use crate::manager::Manager;
use crate::{AdminError, arguments, define_commands, find, permissions, usage};
use actors_context::{Context, items};
use actors_model::access::posting;
use proto::v1::{ConversationKind, PostingRule};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Maximum number of users that a rule names. They are part of the conversation's row.
const USERS_MAX: usize = 100;

define_commands! {
    pub(crate) const COMMANDS for Context;

    Show {
        verb: "channel.posting.show",
        right: ManageWorkspace,
        effect: Read,
        administrators: Act,
        apply_takes: (Manager),
        output: Rule,
    }
    Set {
        verb: "channel.posting",
        words: "channel posting",
        right: ManageWorkspace,
        effect: Change,
        administrators: Administer,
        apply_takes: (Manager),
        output: Rule,
        request: to_request,
    }
}

arguments! {
    /// Show who may post in a channel.
    struct Show {
        /// Channel name or id.
        channel: String,
        ..workspace,
    }

    /// Show or limit who may post in a channel, to make it an announcement channel.
    struct Set {
        /// Channel name or id.
        channel: String,
        /// everyone, members (all but guests) or admins.
        mode: Option<String>,
        /// A further person or bot who may post. Repeat it for each one.
        #[arg(long, requires = "mode")]
        user: Vec<String>,
        /// Let all of the channel's members reply in threads.
        #[arg(long, requires = "mode")]
        threads: bool,
        ..workspace,
    }
}

#[derive(Serialize, Deserialize)]
struct Rule {
    mode: String,
    users: Vec<String>,
    threads: bool,
}

impl Rule {
    fn of(stored: Option<&PostingRule>) -> Self {
        Self::deserialize(posting::to_json(stored)).expect("a rule's JSON has these fields")
    }
}

impl Show {
    async fn apply(self, manager: &Manager<'_>) -> Result<Rule, AdminError> {
        let channel = manager.channel(&self.channel).await?;
        let row = manager.context.store.conversation(&manager.workspace, &channel).await?.unwrap_or_default();
        Ok(Rule::of(row.posting.as_ref()))
    }
}

impl Set {
    fn to_request(&self) -> (&'static str, Value) {
        (if self.mode.is_some() { Self::VERB } else { Show::VERB }, self.to_json())
    }

    async fn apply(self, manager: &Manager<'_>) -> Result<Rule, AdminError> {
        let context = manager.context;
        let workspace = &manager.workspace;
        let channel = &manager.channel(&self.channel).await?;
        let mode = permissions::audience("mode", posting::MODES, &String::read("mode", &self.mode.write())?)?;
        let kind = context.store.conversation(workspace, channel).await?.unwrap_or_default().kind();
        if !matches!(kind, ConversationKind::Public | ConversationKind::Private) {
            return usage("posting cannot be limited in a direct conversation");
        }
        if self.user.len() > USERS_MAX {
            return usage(format!("at most {USERS_MAX} further users can be allowed to post"));
        }

        let mut users = BTreeSet::new();
        for name in &self.user {
            users.insert(find::user(context, workspace, name).await?.to_string());
        }
        let rule =
            posting::from_json(&json!({ "mode": mode.name(), "users": users, "threads": self.threads }));

        // RTM clients receive a conversation's preference as a frame.
        let mut frame = posting::to_json(rule.as_ref());
        frame["type"] = "channel_posting_change".into();
        frame["channel"] = channel.as_str().into();
        let set = items::set_value(posting::ITEM_ID, frame.to_string());
        context.execute(Context::conversation(workspace, channel), set).await?;
        Ok(Rule::of(rule.as_ref()))
    }
}

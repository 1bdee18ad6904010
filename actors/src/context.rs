//! What every actor and every call of the API gets: the host, the store, the way to the channels, the limits.

use crate::api::Args;
use crate::api::rates::Rates;
use crate::app::{Feeds, courier::Couriers};
use crate::command::{Command, Done};
use crate::config::Config;
use crate::files::Files;
use crate::once::Once;
use crate::placement::Placement;
use crate::returns::Returns;
use crate::router::Router;
use crate::store::batcher::Batcher;
use crate::store::{Arrival, LogId, Store};
use crate::tickets::Tickets;
use cluster::host::Host;
use proto::id::{ChannelId, ConversationId, UserId, WorkspaceId};
use proto::key::KeyError;
use proto::refusal::Refusal;
use proto::ts::Micros;
use std::sync::Arc;

/// Shared by everything on a node; cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// Time, chance, tasks.
    pub host: Host,
    /// What is kept.
    pub store: Arc<dyn Store>,
    /// The way to the channels.
    pub router: Router,
    /// Connect tickets: single-use, short-lived.
    pub tickets: Tickets,
    /// Who comes in and is not known here, by the hash of their token.
    pub arrivals: Batcher<String, Arrival>,
    /// What is known of those whose connections were lost.
    pub returns: Returns,
    /// Where files are kept.
    pub files: Files,
    /// How often methods may be called.
    pub rates: Rates,
    /// Where users connect.
    pub placement: Placement,
    /// Programs that are connected here.
    pub feeds: Feeds,
    /// Who posts to those that are not.
    pub courier: Couriers,
    /// Limits and URLs.
    pub config: Arc<Config>,
    /// Of a call that may come again: what it does follows from the key it came under.
    pub once: Option<Arc<Once>>,
}

impl Context {
    /// Runs a command to its durable end, retrying what was lost on the way under one key.
    pub async fn execute(&self, log: LogId, mut command: Command) -> Result<Done, Refusal> {
        if let Some(once) = self.once.as_ref().filter(|_| command.key.is_empty()) {
            command.key = once.key(&log, &command.verb);
        }
        self.router.execute(log, command).await
    }
    /// A new id of this kind (`'C'`, `'U'`, `'B'` …).
    pub fn mint(&self, letter: char) -> String {
        let chance = self.once.as_ref().map(|once| once.next_u64());
        let id = proto::id::mint(letter, chance.unwrap_or_else(|| self.host.entropy().next_u64()));
        // Whoever chooses a call's key can choose its id, too. That of a group follows from its members and has no more
        // than these characters: none of them can be taken before it is needed.
        if letter == 'G' && self.once.is_some() { id + "K" } else { id }
    }
    /// For a call that came under an `Idempotency-Key`: when it comes again it does nothing twice.
    pub fn once(&self, call: (&str, &str), args: &Args, key: &str) -> Result<Self, KeyError> {
        let once = Once::new(call, args, key, self.host.now_us())?;
        Ok(Self { once: Some(Arc::new(once)), ..self.clone() })
    }
    /// Now; where a call comes again, when it was first made.
    pub fn called_us(&self) -> Micros {
        let now = self.host.now_us();
        self.once.as_ref().and_then(|once| once.made_us(now)).unwrap_or(now)
    }
    /// The log of a conversation.
    pub fn conversation(workspace: &WorkspaceId, channel: &ConversationId) -> LogId {
        LogId::new(workspace.clone(), channel.clone())
    }
    /// The log of a user.
    pub fn user(workspace: &WorkspaceId, user: &UserId) -> LogId {
        LogId::new(workspace.clone(), ChannelId::User(user.clone()))
    }
    /// The log of a workspace.
    pub fn workspace(workspace: &WorkspaceId) -> LogId {
        LogId::new(workspace.clone(), ChannelId::Workspace(workspace.clone()))
    }
}

//! A workspace's directory of listeners: the users who have keywords or devices, or want every message.
//!
//! With it, a message that concerns nobody needs no read per member. The directory has a log of its own, whose tail
//! shows whether a cached copy is current.

use super::facts::Facts;
use super::prefs::Prefs;
use super::{devices, logs, run_all};
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_model::words::keyword::Keyword;
use actors_store::{READ_ROWS_MAX, StoreError};
use futures::{FutureExt, TryFutureExt};
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, Listener, ListenerDevice};
use std::collections::{BTreeMap, BTreeSet};

/// The value that exists once the settings of all users have been entered, including those that predate the directory.
const COMPLETE: &str = "complete";
/// Maximum number of times that an entry is written while its user's settings keep changing.
const WRITES_MAX: usize = 4;

/// A copy of a directory, indexed for finding recipients.
#[derive(Default)]
pub(super) struct Directory {
    /// The tail of its log, read before its entries.
    pub(super) tail: u64,
    pub(super) is_complete: bool,
    /// The time of the oldest subscription of any device.
    pub(super) push_since_us: Option<Micros>,
    pub(super) devices: BTreeMap<UserId, Vec<ListenerDevice>>,
    /// The users' keywords by their first token.
    keywords: BTreeMap<String, Vec<(UserId, Keyword)>>,
    everywhere: Vec<UserId>,
    by_channel: BTreeMap<String, Vec<UserId>>,
}

impl Directory {
    pub(super) async fn read(
        context: &Context,
        workspace: &WorkspaceId,
        tail: u64,
    ) -> Result<Self, StoreError> {
        let log = logs::listeners(workspace);
        let is_complete = context.value(&log, COMPLETE).await?.is_some();
        let mut directory = Self { tail, is_complete, ..Self::default() };
        for (user, item) in context.all_items(&log, ItemKind::Listener).await? {
            if let (Ok(user), Some(What::Listener(listener))) = (UserId::parse(&user), item.what) {
                directory.add(user, listener);
            }
        }
        directory.push_since_us = directory.devices.values().flatten().map(|device| device.since_us).min();
        Ok(directory)
    }

    pub(super) fn add(&mut self, user: UserId, listener: Listener) {
        for keyword in listener.keywords.iter().map(|keyword| Keyword::new(keyword)) {
            let first = keyword.key().to_owned();
            self.keywords.entry(first).or_default().push((user.clone(), keyword));
        }
        for channel in listener.channels {
            self.by_channel.entry(channel).or_default().push(user.clone());
        }
        if listener.everything {
            self.everywhere.push(user.clone());
        }
        if !listener.devices.is_empty() {
            self.devices.insert(user, listener.devices);
        }
    }

    /// Returns the listeners whom any of these messages of one conversation may notify.
    pub(super) fn candidates(&self, messages: &[Facts]) -> BTreeSet<UserId> {
        let mut users = BTreeSet::new();
        if let Some(shown) = messages.iter().find(|facts| facts.is_in_channel) {
            users.extend(self.everywhere.iter().cloned());
            users.extend(self.by_channel.get(shown.channel.as_str()).into_iter().flatten().cloned());
        }
        users.extend(messages.iter().flat_map(|facts| self.keyword_users(facts)));
        users
    }

    /// Returns whether anybody wants to hear of every post in a conversation.
    pub(super) fn hears_any_post(&self, channel: &str) -> bool {
        !self.everywhere.is_empty() || self.by_channel.contains_key(channel)
    }

    pub(super) fn has_keywords(&self) -> bool {
        !self.keywords.is_empty()
    }

    /// Returns the listeners who have a keyword that a message contains.
    pub(super) fn keyword_users(&self, facts: &Facts) -> Vec<UserId> {
        if self.keywords.is_empty() {
            return Vec::new();
        }
        let distinct: BTreeSet<&str> = facts.text().keys().collect();
        let keywords = distinct.into_iter().filter_map(|token| self.keywords.get(token)).flatten();
        keywords.filter(|(_, keyword)| facts.text().contains(keyword)).map(|(user, _)| user.clone()).collect()
    }
}

/// Makes a user's entry match their settings and devices, and returns the settings. It reads again after each write,
/// because a concurrent call may have read earlier and written later.
pub(super) async fn refresh(
    context: &Context,
    workspace: &WorkspaceId,
    user: &UserId,
) -> Result<Prefs, Refusal> {
    let log = logs::listeners(workspace);
    for _ in 0..WRITES_MAX {
        let prefs = Prefs::read(context, workspace, user).await?;
        let mut listener = prefs.listener();
        for (id, item) in devices::list(context, workspace, user).await? {
            listener.devices.push(ListenerDevice { id, since_us: item.created_us });
        }
        let wanted = (listener != Listener::default()).then_some(What::Listener(listener));
        let stored =
            context.store.item(&log, ItemKind::Listener, user.as_str()).await?.and_then(|item| item.what);
        if stored == wanted {
            return Ok(prefs);
        }
        match wanted {
            Some(what) => logs::put(context, &log, user.as_str(), what, PutCondition::Either).await?,
            None => logs::remove(context, &log, ItemKind::Listener, user.as_str()).await?,
        }
    }
    Err(Refusal::Unknown)
}

/// Enters the settings of all users of a workspace.
#[cluster::boxed]
pub(super) async fn complete(context: &Context, workspace: &WorkspaceId) -> Result<(), Refusal> {
    let users = context.all_users(workspace).await?;
    for page in users.chunks(READ_ROWS_MAX) {
        let mut work = Vec::new();
        for (user, _) in page {
            work.push(refresh(context, workspace, user).map_ok(drop).boxed());
        }
        run_all(work).await?;
    }
    logs::set(context, &logs::listeners(workspace), COMPLETE, "true".to_owned()).await
}

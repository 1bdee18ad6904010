//! Follows the logs, and folds them into what the oracles need: roles, memberships, and what each marker belongs to.
//!
//! Unlike [`crate::fold`], it works while deletions are in progress, and keeps the earlier states.

use super::Installation;
use super::effects::{self, Statement};
use super::markers::{self, Subject};
use actors_channel::home::generation;
use actors_store::{LogId, READ_ROWS_MAX, Store};
use proto::id::{ChannelId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{ConversationKind, Event, ItemKept, ItemKind, UserChanged, WorkspaceRole};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct User {
    pub(super) workspace: String,
    pub(super) name: String,
    pub(super) email: String,
    pub(super) role: WorkspaceRole,
    pub(super) is_bot: bool,
    pub(super) is_deactivated: bool,
    pub(super) is_erased: bool,
    pub(super) deactivations: usize,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Channel {
    pub(super) workspace: String,
    pub(super) name: String,
    pub(super) kind: ConversationKind,
    pub(super) members: BTreeSet<String>,
    pub(super) former_members: BTreeSet<String>,
    /// Whether it has ever been archived or had a posting rule.
    pub(super) is_restricted: bool,
    pub(super) is_deleted: bool,
}

/// What decides access at one time.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct State {
    pub(super) users: BTreeMap<String, User>,
    pub(super) channels: BTreeMap<String, Channel>,
    pub(super) deleted_workspaces: BTreeSet<String>,
}

/// What identifies an event, also after its redaction.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Origin {
    pub(super) log: LogId,
    pub(super) seq: u64,
    pub(super) us: Micros,
    pub(super) generation: u32,
    pub(super) key: String,
}

/// The fold of all logs.
#[derive(Default)]
pub(super) struct Fold {
    /// The workspace of the scenes.
    pub(super) workspace: String,
    /// The seq and time of each log's last event.
    pub(super) tails: BTreeMap<LogId, (u64, Micros)>,
    pub(super) state: State,
    /// The hashes of the tokens and sessions that are not revoked.
    pub(super) tokens: BTreeSet<String>,
    /// Where each marker first appeared.
    pub(super) subjects: BTreeMap<usize, Subject>,
    /// The messages that were deleted or edited, by channel and time.
    pub(super) replaced_messages: BTreeSet<(String, Micros)>,
    /// The time of each channel's deletion.
    pub(super) deleted_us: BTreeMap<String, Micros>,
    pub(super) deleted_files: BTreeSet<String>,
    /// The files of deleted messages. They stay with their owners when the channel is deleted.
    pub(super) unshared_files: BTreeSet<String>,
    /// The names of the files that any message has shared.
    pub(super) shared_file_names: BTreeSet<String>,
    /// The events that have made each statement about a workspace true or false, in order.
    pub(super) effects: BTreeMap<(String, Statement), Vec<(bool, Origin)>>,
}

#[derive(Default)]
pub(super) struct Facts {
    pub(super) workspaces: BTreeSet<String>,
    pub(super) fold: Fold,
    /// Every log that has had an event, even if a failover has lost the event that names it.
    pub(super) seen_logs: BTreeSet<LogId>,
    /// Each state, with the time at which it was first seen.
    history: Vec<(Duration, State)>,
    /// The events that were read since this list was last taken.
    pub(super) recent: Vec<(LogId, Event)>,
    /// When the job of a deletion was last seen at work.
    pub(super) last_erasure: Option<Duration>,
}

impl Facts {
    pub(super) fn new(workspace: Option<String>) -> Self {
        let fold = Fold { workspace: workspace.clone().unwrap_or_default(), ..Fold::default() };
        Self { workspaces: workspace.into_iter().collect(), fold, ..Self::default() }
    }

    /// Returns the states that may have held at or after a time, the newest first.
    pub(super) fn since(&self, time: Duration) -> impl Iterator<Item = &State> {
        let first = self.history.iter().rposition(|(seen, _)| *seen <= time).unwrap_or(0);
        self.history[first..].iter().rev().map(|(_, state)| state)
    }

    pub(super) fn record(&mut self, now: Duration) {
        if self.recent.iter().any(|(_, event)| matches!(event.body, Some(Body::Erased(_)))) {
            self.last_erasure = Some(now);
        }
        if self.history.last().is_none_or(|(_, last)| *last != self.fold.state) {
            self.history.push((now, self.fold.state.clone()));
        }
    }

    /// Reads all new events. Returns `None` if a store fails, or if a failover has replaced events.
    pub(super) async fn read(&mut self, installation: &dyn Installation) -> Option<()> {
        for name in self.workspaces.clone() {
            let store = installation.sites().swap_remove(installation.home(&name)).store?;
            let workspace = WorkspaceId::parse(&name).ok()?;
            self.fold.tails.entry(LogId::of_workspace(&workspace)).or_default();
            let mut logs = Vec::new();
            // The workspace's log names further logs.
            while logs != self.fold.logs(&name) {
                logs = self.fold.logs(&name);
                for (log, head) in logs.iter().zip(store.heads(logs.clone()).await.ok()?) {
                    if head.map_or((0, 0), |head| (head.tail, head.last_us)) != self.fold.tails[log] {
                        self.read_log(&*store, log).await?;
                    }
                }
            }
        }
        Some(())
    }

    async fn read_log(&mut self, store: &dyn Store, log: &LogId) -> Option<()> {
        let (seq, us) = self.fold.tails[log];
        let events = store.log(log, seq.saturating_sub(1), READ_ROWS_MAX).await.ok()?.events;
        let is_complete = events.len() < READ_ROWS_MAX;
        let mut events = events.into_iter();
        if seq > 0 && events.next().is_none_or(|last| last.us != us) {
            // Events that were never acknowledged may vanish. `Acks` notices the loss of the others.
            self.fold = Fold { workspace: self.fold.workspace.clone(), ..Fold::default() };
            return None;
        }
        self.seen_logs.insert(log.clone());
        for event in events {
            self.fold.apply(log, &event);
            self.recent.push((log.clone(), event));
        }
        is_complete.then_some(())
    }
}

impl Fold {
    pub(super) fn logs(&self, workspace: &str) -> Vec<LogId> {
        self.tails.keys().filter(|log| log.workspace.as_str() == workspace).cloned().collect()
    }

    /// Returns the key of a bot. An app's bot has the same id in each workspace that has installed it.
    pub(super) fn bot_key(&self, workspace: &str, id: &str) -> String {
        if workspace == self.workspace { id.to_owned() } else { format!("{workspace}/{id}") }
    }

    fn claim(&mut self, text: &str, subject: &Subject) {
        markers::find(text)
            .for_each(|marker| _ = self.subjects.entry(marker).or_insert_with(|| subject.clone()));
    }

    fn apply(&mut self, log: &LogId, event: &Event) {
        self.tails.insert(log.clone(), (event.seq, event.us));
        for (statement, holds) in effects::shown(log, event) {
            let Event { seq, us, epoch, .. } = *event;
            let origin =
                Origin { log: log.clone(), seq, us, generation: generation(epoch), key: event.key.clone() };
            self.effects.entry((log.workspace.to_string(), statement)).or_default().push((holds, origin));
        }
        match (&log.channel, &event.body) {
            (ChannelId::Workspace(workspace), Some(body)) => self.apply_to_workspace(workspace, body),
            (ChannelId::Conversation(channel), Some(body)) => {
                if let Body::Deleted(deleted) = body {
                    self.unshared_files.extend(deleted.files.iter().cloned());
                }
                self.apply_to_channel(channel.to_string(), event, body)
            }
            (_, Some(Body::TokenIssued(issued))) => _ = self.tokens.insert(issued.hash.clone()),
            (_, Some(Body::TokenRevoked(revoked))) => _ = self.tokens.remove(&revoked.hash),
            (_, Some(Body::ItemDropped(dropped))) if dropped.kind() == ItemKind::File => {
                self.deleted_files.insert(dropped.id.clone());
            }
            _ => {}
        }
    }

    fn follow(&mut self, workspace: &WorkspaceId, log: &str) {
        let channel = ChannelId::parse(log).expect("a node generates valid ids");
        self.tails.entry(LogId::new(workspace.clone(), channel)).or_default();
    }

    fn apply_to_workspace(&mut self, id: &WorkspaceId, body: &Body) {
        let workspace = id.to_string();
        match body {
            Body::UserAdded(added) => {
                let role = if added.admin { WorkspaceRole::Owner } else { WorkspaceRole::Member };
                let name = added.name.clone();
                let email = added.email.clone();
                let key = if added.bot { self.bot_key(&workspace, &added.user) } else { added.user.clone() };
                self.claim(&format!("{name} {}", added.real_name), &Subject::Profile(key.clone()));
                self.claim(&email, &Subject::Address(added.user.clone()));
                let user = User { workspace, name, email, role, is_bot: added.bot, ..User::default() };
                self.state.users.insert(key, user);
                self.follow(id, &format!("user:{}", added.user));
            }
            Body::UserChanged(changed) => self.change_user(&workspace, changed),
            Body::ConversationAdded(added) => {
                let channel = Channel { workspace, kind: added.kind(), ..Channel::default() };
                self.state.channels.insert(added.channel.clone(), channel);
                self.name_channel(&added.channel, &added.name);
                self.follow(id, &added.channel);
            }
            Body::ConversationRenamed(renamed) => self.name_channel(&renamed.channel, &renamed.name),
            Body::Erased(erased) if erased.closed => _ = self.state.deleted_workspaces.insert(workspace),
            Body::ItemKept(ItemKept { item: Some(item), .. }) => {
                if let Some(What::Usergroup(group)) = &item.what {
                    self.claim(&format!("{} {}", group.name, group.description), &Subject::Group);
                }
            }
            _ => {}
        }
    }

    fn name_channel(&mut self, id: &str, name: &str) {
        self.claim(name, &Subject::ChannelName(id.to_owned()));
        self.state.channels.entry(id.to_owned()).or_default().name = name.to_owned();
    }

    fn change_user(&mut self, workspace: &str, changed: &UserChanged) {
        let UserChanged { user: id, name, real_name, display_name, profile, email, .. } = changed;
        let bot = self.bot_key(workspace, id);
        let id = if self.state.users.contains_key(&bot) { &bot } else { id };
        self.claim(&format!("{name} {real_name} {display_name} {profile:?}"), &Subject::Profile(id.clone()));
        self.claim(email, &Subject::Address(id.clone()));
        let user = self.state.users.entry(id.clone()).or_default();
        user.deactivations += usize::from(changed.deactivated && !user.is_deactivated);
        user.is_deactivated = changed.deactivated || changed.erased;
        user.is_erased = changed.erased;
        user.role = match changed.role() {
            _ if changed.guest => WorkspaceRole::Guest,
            WorkspaceRole::Unknown => user.role.max(WorkspaceRole::Member),
            role => role,
        };
        if !name.is_empty() {
            user.name.clone_from(name);
        }
        if profile.is_some() {
            user.email.clone_from(email);
        }
    }

    fn apply_to_channel(&mut self, id: String, event: &Event, body: &Body) {
        let channel = self.state.channels.entry(id.clone()).or_default();
        match body {
            Body::Created(created) => channel.members.extend(created.members.iter().cloned()),
            Body::Joined(joined) => _ = channel.members.insert(joined.user.clone()),
            Body::Left(left) => channel.former_members.extend(channel.members.take(&left.user)),
            Body::Archived(_) => channel.is_restricted = true,
            Body::ItemKept(kept) if kept.id == "posting" => channel.is_restricted = true,
            Body::ItemKept(kept) if kept.id == "private" => channel.kind = ConversationKind::Private,
            Body::Erased(erased) if erased.closed => {
                channel.is_deleted = true;
                self.deleted_us.entry(id).or_insert(event.us);
            }
            Body::Deleted(deleted) => _ = self.replaced_messages.insert((id, deleted.target_us)),
            Body::Edited(edited) if !edited.unfurled => {
                _ = self.replaced_messages.insert((id, edited.target_us))
            }
            Body::Posted(posted) => {
                let text = posted.content.as_ref().map_or("", |content| &content.text);
                self.claim(text, &Subject::Message(id, event.us));

                let files = posted.content.iter().flat_map(|content| &content.files);
                self.shared_file_names.extend(files.map(|file| file.name.clone()));
            }
            _ => {}
        }
    }
}

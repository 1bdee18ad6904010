//! The consumer's work for inboxes: turns a conversation's new events into references. Repeating it changes nothing.

use super::references::{self, BROADCASTS_MAX, References};
use crate::directory::Directory;
use crate::facts::{self, Facts};
use crate::sink::INBOX_AGE_MAX_US;
use crate::{logs, run_all, threads};
use actors_channel::views::Views;
use actors_context::Context;
use actors_model::access::{Actor, InWorkspace};
use actors_model::unread::{self, EXAMINED_MAX};
use actors_model::user_log::reference::{Reference, Role};
use actors_store::{LogId, MessageRange, StoreError};
use futures::FutureExt;
use proto::id::UserId;
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::{Event, ItemKind, MessageRow, UserRow};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The new replies of a thread, as one follower sees them.
#[derive(Default)]
struct Replies {
    first_us: Micros,
    last_us: Micros,
    /// Whether the first one is the follower's own.
    is_first_own: bool,
    /// The last one that the follower wrote in person, or 0.
    own_us: Micros,
}

/// The changes to one user's inbox.
#[derive(Default)]
struct Changes {
    threads: BTreeMap<Micros, Replies>,
    /// The time of the activity, by role and message.
    activity: BTreeMap<(Role, Micros), Micros>,
}

/// Collects the changes that a batch of one conversation causes, so that each reference is written once.
pub(crate) struct Recorder<'a> {
    context: &'a Context,
    log: &'a LogId,
    /// The conversation's views, as of the batch's end or later.
    conversation: Views<'a>,
    users: BTreeMap<UserId, Changes>,
    /// The users who start to follow each thread.
    new_followers: BTreeMap<Micros, BTreeSet<UserId>>,
    /// The mentions of everyone, by slot.
    broadcasts: BTreeMap<u64, Micros>,
    /// The authors of the messages that have new reactions.
    authors: BTreeMap<Micros, Option<UserId>>,
    /// For each new post, whether the conversation shows it, and its parent. An edit tells neither.
    places: BTreeMap<Micros, (bool, Micros)>,
}

impl<'a> Recorder<'a> {
    pub(crate) fn new(context: &'a Context, log: &'a LogId, tail: u64) -> Self {
        Self {
            context,
            log,
            conversation: context.views().as_of(tail),
            users: Default::default(),
            new_followers: Default::default(),
            broadcasts: Default::default(),
            authors: Default::default(),
            places: Default::default(),
        }
    }

    pub(crate) fn add_mentions(&mut self, facts: &Facts, directory: &Directory) {
        for user in facts.mentioned.iter().cloned().chain(directory.keyword_users(facts)) {
            if facts.sender != user.as_str() {
                self.users.entry(user).or_default().activity.insert((Role::Mention, facts.us), facts.us);
            }
        }
    }

    /// Also adds the users who have started to follow the thread in this batch to `facts`.
    pub(crate) async fn add_post(
        &mut self,
        (event, post): (&Event, &MessageRow),
        facts: &mut Facts,
        directory: &Directory,
    ) -> Result<(), StoreError> {
        self.add_mentions(facts, directory);
        self.places.insert(post.us, (facts.is_in_channel, post.thread_us));
        if facts.is_in_channel && super::activity::mentions_everyone(post) {
            self.broadcasts.insert(event.broadcast % BROADCASTS_MAX as u64, post.us);
        }
        if post.thread_us == 0 {
            return Ok(());
        }

        let participants = threads::participants(post);
        let members = self.direct_members().await?;
        let added = self.new_followers.entry(post.thread_us).or_default();
        for user in participants.iter().chain(&members) {
            if facts.followers.contains(user) || added.contains(user) {
                continue;
            }
            // Only a reply that involves a user undoes their choice to leave the thread.
            let left_us = threads::left_us(self.context, self.log, post.thread_us, user).await?;
            if left_us == 0 || (participants.contains(user) && left_us <= post.us) {
                added.insert(user.clone());
            }
        }
        if !added.is_empty() {
            Arc::make_mut(&mut facts.followers).extend(added.iter().cloned());
        }

        for user in facts.followers.iter() {
            let replies = self.users.entry(user.clone()).or_default().threads.entry(post.thread_us);
            let is_own = post.sender == user.as_str();
            let replies =
                replies.or_insert(Replies { first_us: post.us, is_first_own: is_own, ..Replies::default() });
            replies.last_us = post.us;
            if is_own && unread::is_in_person(post) {
                replies.own_us = post.us;
            }
        }
        Ok(())
    }

    /// Returns the members of a direct conversation, who follow each of its threads. A channel has none.
    async fn direct_members(&self) -> Result<Vec<UserId>, StoreError> {
        let row = self.conversation.conversation(self.log).await?;
        if !row.as_ref().is_some_and(facts::is_direct) {
            return Ok(Vec::new());
        }
        self.conversation.members(self.log).await
    }

    pub(crate) async fn add_reaction(&mut self, event: &Event, target_us: Micros) -> Result<(), StoreError> {
        let author = match self.authors.get(&target_us) {
            Some(author) => author.clone(),
            None => {
                self.conversation.outline(self.log, target_us).await?.and_then(|row| row.sender.parse().ok())
            }
        };
        self.authors.insert(target_us, author.clone());
        if let Some(author) = author.filter(|author| event.sender != author.as_str()) {
            self.users.entry(author).or_default().activity.insert((Role::Reaction, target_us), event.us);
        }
        Ok(())
    }

    /// Stores the changes.
    pub(crate) async fn finish(&self) -> Result<(), Refusal> {
        let shared = logs::threads(&self.log.workspace);
        let mut work = Vec::new();
        for (slot, us) in &self.broadcasts {
            work.push(self.advance(&shared, Role::Broadcast, *slot, *us).boxed());
        }
        for (user, changes) in &self.users {
            work.push(self.store(user, changes).boxed());
        }
        run_all(work).await
    }

    async fn advance(&self, to: &LogId, role: Role, target_us: Micros, at_us: Micros) -> Result<(), Refusal> {
        let mut reference = Reference::new(role, &self.log.channel, target_us, at_us);
        if role == Role::Mention
            && let Some(place) = self.places.get(&target_us)
        {
            (reference.is_in_channel, reference.parent_us) = *place;
        }
        references::advance(self.context, to, reference).await
    }

    /// Only members get references, because other users must not learn of a private conversation. A deactivated member
    /// gets them too: their conversations' counts go on, and their badges must agree with those after a reactivation.
    async fn is_recipient(&self, user: &UserId) -> Result<bool, StoreError> {
        if !self.conversation.is_member(self.log, user).await? {
            return Ok(false);
        }
        let views = self.context.views();
        let row = match views.user(&self.log.workspace, user).await? {
            // The consumer decides only once, so the store confirms that a user is unknown.
            None => views.uncached().user(&self.log.workspace, user).await?,
            found => found,
        };
        let may_when_active = |row: UserRow| {
            Actor::of(&UserRow { deactivated: false, ..row }).may(InWorkspace::BeNotified).is_ok()
        };
        Ok(row.filter(|row| !row.erased).is_some_and(may_when_active))
    }

    async fn store(&self, user: &UserId, changes: &Changes) -> Result<(), Refusal> {
        let views = self.context.views();
        let workspace = &self.log.workspace;
        if !self.is_recipient(user).await? {
            return Ok(());
        }
        let own = Context::user(workspace, user);
        let mut work = Vec::new();
        let mut grows = !changes.activity.is_empty();
        for (thread_us, replies) in &changes.threads {
            let id = Reference::new(Role::Reply, &self.log.channel, *thread_us, 0).id();
            let is_listed = views.item(&own, ItemKind::Thread, &id).await?.is_some();
            grows |= !is_listed;
            work.push(self.store_thread(user, *thread_us, replies, is_listed).boxed());
        }
        for ((role, target_us), at_us) in &changes.activity {
            work.push(self.advance(&own, *role, *target_us, *at_us).boxed());
        }
        run_all(work).await?;
        if grows { references::trim(self.context, workspace, user).await } else { Ok(()) }
    }

    /// Returns the first recent reply between two times that addresses a user, unless they have left the thread since.
    async fn first_addressed(
        &self,
        user: &UserId,
        thread_us: Micros,
        after_us: Micros,
        before_us: Micros,
    ) -> Result<Option<Micros>, StoreError> {
        let context = self.context;
        let log = self.log;
        let left_us = threads::left_us(context, log, thread_us, user).await?;
        let from_us = after_us.max(left_us).max(before_us.saturating_sub(INBOX_AGE_MAX_US)) + 1;
        if from_us >= before_us {
            return Ok(None);
        }

        let range = MessageRange { from_us, to_us: before_us - 1, newest_first: true, limit: EXAMINED_MAX };
        let earlier = context.store.message_page(log, thread_us, range).await?;
        let is_direct = self.conversation.conversation(log).await?.as_ref().is_some_and(facts::is_direct);
        let stored = References::read_in(context.views(), &Context::user(&log.workspace, user)).await?;
        let is_addressed = |row: &&MessageRow| {
            is_direct
                || (unread::counts_in_conversation(row) && super::activity::mentions_everyone(row))
                || stored.at_us(Role::Mention, &log.channel, row.us) != 0
                || self.users[user].activity.contains_key(&(Role::Mention, row.us))
        };

        let mut position = unread::ReadPosition::at(after_us).of(user, 0);
        position.advance(&earlier);
        Ok(earlier.iter().filter(|row| position.is_unread(row)).rfind(is_addressed).map(|row| row.us))
    }

    /// The reference that lists the thread is stored last, so a reader that finds it finds the rest too.
    async fn store_thread(
        &self,
        user: &UserId,
        thread_us: Micros,
        replies: &Replies,
        is_listed: bool,
    ) -> Result<(), Refusal> {
        let context = self.context;
        let own = Context::user(&self.log.workspace, user);
        let mut read_us = replies.own_us;
        if !is_listed {
            let known_us = threads::read_us(context.views(), self.log, thread_us, user).await?;
            let parent = self.conversation.outline(self.log, thread_us).await?;
            let is_first =
                parent.is_some_and(|row| row.reply_count == 1 && row.latest_reply_us == replies.first_us);
            read_us = read_us.max(known_us);
            if !is_first && read_us < replies.first_us {
                // The replies from before a thread enters the list are not unread, up to one that addresses the user.
                let addressed_us =
                    self.first_addressed(user, thread_us, known_us, replies.first_us).boxed().await?;
                read_us = addressed_us.unwrap_or(replies.first_us + u64::from(replies.is_first_own)) - 1;
            }
        }

        if read_us != 0 {
            self.advance(&own, Role::Read, thread_us, read_us).await?;
        }
        if self.new_followers.get(&thread_us).is_some_and(|added| added.contains(user)) {
            threads::follow(context, self.log, thread_us, user).await?;
        }
        self.advance(&own, Role::Reply, thread_us, replies.last_us).await
    }
}

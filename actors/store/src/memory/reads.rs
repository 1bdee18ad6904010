//! Reads of the in-memory views.

use super::views::Views;
use crate::indexes::{page_of, sort_key};
use crate::message_pages::PageSize;
use crate::page::{ReactionCounter, rows_max};
use crate::{ListPage, LogId, MessageRange, ReactionCount, row_keys};
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::{
    ConversationRow, DueRow, ItemKind, ItemRow, JoinedRow, MarkRow, MemberRow, MessageRow, TokenRow, UserRow,
    WorkspaceRow,
};

impl Views {
    pub fn messages(&self, log: &LogId, range: MessageRange, size: PageSize) -> Vec<MessageRow> {
        if range.from_us > range.to_us {
            return Vec::new();
        }
        let within = (log.clone(), range.from_us)..=(log.clone(), range.to_us);
        page(self.messages.range(within).map(|(_, row)| row), range, size)
    }

    pub fn thread(
        &self,
        log: &LogId,
        parent_us: Micros,
        range: MessageRange,
        size: PageSize,
    ) -> Vec<MessageRow> {
        if range.from_us > range.to_us {
            return Vec::new();
        }
        let at = |us| (log.clone(), parent_us, us);
        page(self.replies.range(at(range.from_us)..=at(range.to_us)).map(|(_, row)| row), range, size)
    }

    pub fn message(&self, log: &LogId, us: Micros) -> Option<MessageRow> {
        let reply = || {
            let parent = self.reply_of.get(&(log.clone(), us))?;
            self.replies.get(&(log.clone(), *parent, us)).cloned()
        };
        self.messages.get(&(log.clone(), us)).cloned().or_else(reply)
    }

    pub fn reactions(&self, log: &LogId, from_us: Micros, to_us: Micros) -> Vec<ReactionCount> {
        let mut counter = ReactionCounter::default();
        for ((of, us, name, user), seq) in &self.reactions {
            if of == log && (from_us..=to_us).contains(us) {
                counter.add(*us, name, user.clone(), *seq);
            }
        }
        counter.finish()
    }

    pub fn reaction(&self, log: &LogId, us: Micros, name: &str, user: &UserId) -> bool {
        self.reactions.contains_key(&(log.clone(), us, name.into(), user.clone()))
    }

    pub fn member(&self, log: &LogId, user: &UserId) -> Option<MemberRow> {
        self.members.get(log)?.get(user).cloned()
    }

    pub fn members(&self, log: &LogId, after: Option<UserId>, limit: usize) -> ListPage<UserId, MemberRow> {
        let of_log = self.members.get(log).into_iter().flatten();
        listed(of_log.map(|(user, row)| (user.clone(), row.clone())), after, limit)
    }

    pub fn joined(
        &self,
        workspace: &WorkspaceId,
        user: &UserId,
        after: Option<ConversationId>,
        limit: usize,
    ) -> ListPage<ConversationId, JoinedRow> {
        let of_user = self.joined.get(&(workspace.clone(), user.clone())).into_iter().flatten();
        listed(of_user.map(|(channel, row)| (channel.clone(), *row)), after, limit)
    }

    pub fn marks(&self, workspace: &WorkspaceId, user: &UserId) -> Vec<(ConversationId, MarkRow)> {
        let of_user = self.marks.get(&(workspace.clone(), user.clone())).into_iter().flatten();
        of_user.map(|(channel, row)| (channel.clone(), *row)).collect()
    }

    pub fn user(&self, workspace: &WorkspaceId, user: &UserId) -> Option<UserRow> {
        self.users.get(&(workspace.clone(), user.clone())).cloned()
    }

    pub fn users(
        &self,
        workspace: &WorkspaceId,
        after: Option<UserId>,
        limit: usize,
    ) -> ListPage<UserId, UserRow> {
        let here = self.users.iter().filter(|(at, _)| at.0 == *workspace);
        listed(here.map(|(at, row)| (at.1.clone(), row.clone())), after, limit)
    }

    pub fn conversation(&self, workspace: &WorkspaceId, channel: &ConversationId) -> Option<ConversationRow> {
        self.conversations.get(&(workspace.clone(), channel.clone())).cloned()
    }

    pub fn conversations(
        &self,
        workspace: &WorkspaceId,
        after: Option<ConversationId>,
        limit: usize,
    ) -> ListPage<ConversationId, ConversationRow> {
        let here = self.conversations.iter().filter(|(at, _)| at.0 == *workspace);
        listed(here.map(|(at, row)| (at.1.clone(), row.clone())), after, limit)
    }

    pub fn workspaces(&self) -> Vec<(WorkspaceId, WorkspaceRow)> {
        self.workspaces.iter().map(|(id, row)| (id.clone(), row.clone())).collect()
    }

    pub fn item(&self, log: &LogId, kind: ItemKind, id: &str) -> Option<ItemRow> {
        self.items.get(&(log.clone(), kind, id.to_owned())).cloned()
    }

    pub fn items(
        &self,
        log: &LogId,
        kind: ItemKind,
        after: Option<String>,
        limit: usize,
    ) -> ListPage<String, ItemRow> {
        let here = self.items.iter().filter(|(at, _)| at.0 == *log && at.1 == kind);
        listed(here.map(|(at, row)| (at.2.clone(), row.clone())), after, limit)
    }

    pub fn due(&self, log: &LogId) -> DueRow {
        self.due.get(&sort_key(log)).map(|(_, row)| row.clone()).unwrap_or_default()
    }

    pub fn all_due(&self, after: Option<LogId>, limit: usize) -> ListPage<LogId, Micros> {
        let rows = self.due.iter().map(|(name, (log, row))| (name.clone(), (log.clone(), row)));
        let ListPage { rows, more } = listed(rows, after.as_ref().map(sort_key), limit);
        let rows = rows.into_iter().map(|(_, (log, row))| (log, row_keys::earliest(row)));
        ListPage { rows: rows.collect(), more }
    }

    pub fn tokens(&self, after: Option<String>, limit: usize) -> ListPage<String, TokenRow> {
        listed(self.tokens.iter().map(|(hash, row)| (hash.clone(), row.clone())), after, limit)
    }

    pub fn token(&self, hash: &str) -> Option<TokenRow> {
        self.tokens.get(hash).cloned()
    }
}

fn page<'a>(
    mut rows: impl DoubleEndedIterator<Item = &'a MessageRow>,
    range: MessageRange,
    mut size: PageSize,
) -> Vec<MessageRow> {
    let mut page = Vec::new();
    while page.len() < rows_max(range.limit) && !size.is_full() {
        let Some(row) = (if range.newest_first { rows.next_back() } else { rows.next() }) else { break };
        size.add(row);
        page.push(row.clone());
    }
    page
}

fn listed<K: Ord, V>(rows: impl Iterator<Item = (K, V)>, after: Option<K>, limit: usize) -> ListPage<K, V> {
    page_of(rows.filter(|(key, _)| after.as_ref().is_none_or(|after| key > after)), limit)
}

//! The outbox, and the export, import and reset of one log, in memory.

use super::State;
use crate::bulk::{Bucket, Chunker, Row};
use crate::indexes::sort_key;
use crate::page::{LOG_PAGE_BYTES, rows_max};
use crate::replica::{self, ExportCursor, Request, Response};
use crate::row_keys::home_slot;
use crate::{Append, LogId, StoreError, ViewWrite};
use prost::Message;
use proto::id::ChannelId;
use proto::ts::Micros;
use proto::v1::{BucketRow, LogRow, TokenRow};
use std::collections::BTreeMap;

fn owns_token(log: &LogId, row: &TokenRow) -> bool {
    row.workspace == log.workspace.as_str()
        && matches!(&log.channel, ChannelId::User(user) if row.user == user.as_str())
}

impl State {
    pub(super) fn add_to_outbox(&mut self, append: &Append) {
        if replica::has_outbox(append) {
            let last = append.tail + append.events.len() as u64;
            self.outbox.insert((append.log.clone(), last), replica::without_outbox(append.clone()));
        }
    }

    pub(super) fn write_view(&mut self, log: &LogId, view: ViewWrite) {
        if let (ViewWrite::Conversation { channel, .. }, ChannelId::Workspace(_)) = (&view, &log.channel)
            && self.views.conversation(&log.workspace, channel).is_some()
            && self.logs.head(&LogId::of_conversation(&log.workspace, channel)).is_some()
        {
            return;
        }
        self.views.apply(log, view);
    }

    pub(super) fn replica(&mut self, request: Request) -> Result<Response, StoreError> {
        match request {
            Request::Outbox(log, after, limit) => {
                let later = self.outbox.range((log.clone(), after.saturating_add(1))..=(log, u64::MAX));
                let mut bytes = 0;
                let page = later.map(|(_, append)| append).take(rows_max(limit)).take_while(|append| {
                    let has_room = bytes < LOG_PAGE_BYTES;
                    bytes += replica::encode_append(append).len();
                    has_room
                });
                return Ok(Response::Appends(page.cloned().collect()));
            }
            Request::DropOutbox(through) => {
                through.iter().for_each(|(log, seq)| self.outbox.retain(|at, _| at.0 != *log || at.1 > *seq));
            }
            Request::Export(log, cursor) => return self.export(&log, cursor),
            Request::Import(log, ..) if self.logs.head(&log).is_some() => {}
            Request::Import(log, rows, now_us) => {
                rows.into_iter().for_each(|row| self.import(&log, row, now_us))
            }
            Request::Reset(log, seen) => {
                if self.logs.head(&log).is_some_and(|(_, head)| Some(head) != seen) {
                    return Err(replica::reset_outdated(&log));
                }
                self.reset(&log);
            }
        }
        Ok(Response::Done)
    }

    fn export(&self, log: &LogId, cursor: Option<Vec<u8>>) -> Result<Response, StoreError> {
        let mut buckets = Vec::new();
        let mut last = Vec::new();
        for (at, row) in self.logs.directory.range((log.clone(), 0)..=(log.clone(), u32::MAX)) {
            let BucketRow { first_seq, first_us, dropped, .. } = *row;
            buckets.push(Bucket { first_seq, first_us, dropped, head: self.logs.heads[at].clone() });
        }
        if let ChannelId::Conversation(channel) = &log.channel
            && let Some(row) = self.views.conversation(&log.workspace, channel)
        {
            last.push(Row::View(ViewWrite::Conversation { channel: channel.clone(), row }));
        }

        let cursor = cursor.as_deref().map(ExportCursor::parse).transpose()?;
        let Some(cursor) = cursor.or_else(|| ExportCursor::start(&buckets)) else {
            return Ok(Response::Rows(last, None));
        };

        let mut rows = self.view_rows(log, &buckets);
        last.push(Row::Buckets(cursor.pin(buckets).ok_or_else(|| replica::export_outdated(log))?));
        for (at, event) in self.logs.rows.range((log.clone(), 0)..=(log.clone(), cursor.head.tail)) {
            let row = LogRow { event: Some(event.clone()), ..LogRow::default() };
            rows.insert(format!("{:020}", at.1), Row::Event(row));
        }
        for (hash, row) in self.views.tokens.iter().filter(|(_, row)| owns_token(log, row)) {
            rows.insert(format!("token {hash}"), Row::Token(hash.clone(), row.clone()));
        }

        let mut chunker = Chunker::default();
        rows.retain(|key, _| key.as_bytes() > cursor.key.as_slice());
        for (key, row) in rows {
            if let Some(page) = chunker.push(row) {
                let next = ExportCursor { key: key.into_bytes(), ..cursor };
                return Ok(Response::Rows(page, Some(next.encode_to_vec())));
            }
        }
        Ok(Response::Rows([chunker.take(), last].concat(), None))
    }

    /// Returns the rows of a log's views, each under a key that identifies it.
    fn view_rows(&self, log: &LogId, buckets: &[Bucket]) -> BTreeMap<String, Row> {
        let views = &self.views;
        let mut rows = BTreeMap::new();
        let mut add = |key: String, view| drop(rows.insert(key, Row::View(view)));

        for (at, row) in views.messages.iter().filter(|(at, _)| at.0 == *log) {
            add(format!("message {}", at.1), ViewWrite::Message(row.clone()));
        }
        for (at, row) in views.replies.iter().filter(|(at, _)| at.0 == *log) {
            add(format!("reply {}", at.2), ViewWrite::Reply(row.clone()));
        }
        for (at, &seq) in views.reactions.iter().filter(|(at, _)| at.0 == *log) {
            let (_, us, name, user) = at.clone();
            let bucket = buckets.partition_point(|bucket| bucket.first_us <= us).saturating_sub(1) as u32;
            add(format!("reaction {us} {user} {name}"), ViewWrite::Reaction { bucket, us, name, user, seq });
        }

        for (user, row) in views.members.get(log).cloned().unwrap_or_default() {
            add(format!("member {user}"), ViewWrite::Member { user, row });
        }
        for ((_, kind, id), row) in views.items.iter().filter(|(at, _)| at.0 == *log) {
            add(format!("item {kind:?} {id}"), ViewWrite::Item { id: id.clone(), row: row.clone() });
        }
        if let Some((_, row)) = views.due.get(&sort_key(log)) {
            add("due".into(), ViewWrite::Due(row.clone()));
        }

        if let ChannelId::User(user) = &log.channel {
            let at = (log.workspace.clone(), user.clone());
            for (channel, row) in views.joined.get(&at).cloned().unwrap_or_default() {
                add(format!("joined {channel}"), ViewWrite::Joined { channel, row });
            }
            for (channel, row) in views.marks(&log.workspace, user) {
                add(format!("mark {channel}"), ViewWrite::Mark { channel, row });
            }
        }

        if let ChannelId::Workspace(_) = &log.channel {
            for ((_, user), row) in views.users.iter().filter(|(at, _)| at.0 == log.workspace) {
                add(format!("user {user}"), ViewWrite::User { user: user.clone(), row: row.clone() });
            }
            for ((_, id), row) in views.conversations.iter().filter(|(at, _)| at.0 == log.workspace) {
                add(
                    format!("conversation {id}"),
                    ViewWrite::Conversation { channel: id.clone(), row: row.clone() },
                );
            }
            if let Some(row) = views.workspaces.get(&log.workspace) {
                add("workspace".into(), ViewWrite::Workspace(row.clone()));
            }
        }
        rows
    }

    fn import(&mut self, log: &LogId, row: Row, now_us: Micros) {
        match row {
            Row::Event(row) => {
                self.logs.rows.extend(row.event.map(|event| ((log.clone(), event.seq), event)))
            }
            Row::View(view) => self.write_view(log, view),
            Row::Token(hash, row) => drop(self.views.tokens.insert(hash, row)),
            Row::Buckets(buckets) => {
                for (number, Bucket { first_seq, first_us, dropped, head }) in (0..).zip(buckets) {
                    let row = BucketRow {
                        first_seq,
                        first_us,
                        dropped,
                        last_seq: head.tail,
                        last_us: head.last_us,
                    };
                    self.logs.directory.insert((log.clone(), number), row);
                    self.logs.heads.insert((log.clone(), number), head);
                }
                self.logs.mark_active(home_slot(log), now_us / 60_000_000, log);
            }
            row => unreachable!("a log has no row {row:?}"),
        }
    }

    fn reset(&mut self, log: &LogId) {
        let Self { logs, views, outbox, .. } = self;
        let workspace = &log.workspace;
        outbox.retain(|at, _| at.0 != *log);
        logs.heads.retain(|at, _| at.0 != *log);
        logs.directory.retain(|at, _| at.0 != *log);
        logs.rows.retain(|at, _| at.0 != *log);

        views.retain(log, Micros::MAX);
        views.members.remove(log);
        views.items.retain(|at, _| at.0 != *log);
        views.due.remove(&sort_key(log));

        match log.channel.clone() {
            ChannelId::Conversation(channel) => {
                drop(views.conversations.remove(&(workspace.clone(), channel)))
            }
            ChannelId::User(user) => {
                views.joined.remove(&(workspace.clone(), user.clone()));
                views.marks.remove(&(workspace.clone(), user));
                views.tokens.retain(|_, row| !owns_token(log, row));
            }
            ChannelId::Workspace(_) => {
                views.workspaces.remove(workspace);
                views.users.retain(|at, _| at.0 != *workspace);
                views.conversations.retain(|(of, channel), _| {
                    of != workspace || logs.head(&LogId::of_conversation(of, channel)).is_some()
                });
            }
        }
    }
}

//! View writes, which run in the same transaction as their append.

use crate::engine::Result;
use crate::indexes;
use crate::keys::Key;
use crate::tables::{BodyKey, Tables, put, put_with_body, remove_with_body};
use actors_store::row_keys::{earliest, kind_of};
use actors_store::{LogId, ViewWrite};
use proto::id::ChannelId;
use proto::v1::{ItemKind, MessageRow, ReactionRow, ReplyOfRow};
use redb::ReadableTable;

impl Tables<'_> {
    /// Applies one view write of this log, whose key prefix is `at`.
    pub(super) fn view(&mut self, log: &LogId, at: &Key, view: &ViewWrite) -> Result<()> {
        match view {
            ViewWrite::Message(row) => self.put_message(at, row.clone()),
            ViewWrite::MessageGone { us, .. } => {
                let body = BodyKey::Message(*us).key(at);
                remove_with_body(&mut self.message, &mut self.body, &at.clone().u64(*us), &body)
            }
            ViewWrite::Reply(row) => self.put_reply(at, row.clone()),
            ViewWrite::ReplyGone { parent_us, us } => {
                self.reply_of.remove(at.clone().u64(*us).bytes())?;
                let key = at.clone().u64(*parent_us).u64(*us);
                remove_with_body(&mut self.thread, &mut self.body, &key, &BodyKey::Reply(*us).key(at))
            }
            ViewWrite::Reaction { us, name, user, seq, .. } => {
                let key = reaction_key(at, *us, name, user.as_str());
                put(&mut self.reaction, &key, &ReactionRow { seq: *seq })
            }
            ViewWrite::ReactionGone { us, name, user, .. } => {
                self.reaction.remove(reaction_key(at, *us, name, user.as_str()).bytes())?;
                Ok(())
            }
            ViewWrite::ReactionsGone { us, .. } => {
                let of_message = at.clone().u64(*us);
                let end = of_message.end();
                let range = of_message.bytes()..end.as_slice();
                Ok(self.reaction.retain_in::<&[u8], _>(range, |_, _| false)?)
            }
            ViewWrite::Member { user, row } => put(&mut self.member, &at.clone().id(user.as_str()), row),
            ViewWrite::MemberGone { user } => {
                self.member.remove(at.clone().id(user.as_str()).bytes())?;
                Ok(())
            }
            ViewWrite::Item { id, row } => put(&mut self.item, &item_key(at, kind_of(row), id), row),
            ViewWrite::ItemGone { kind, id } => {
                self.item.remove(item_key(at, *kind, id).bytes())?;
                Ok(())
            }
            ViewWrite::Due(row) if row.dues.is_empty() => {
                self.due_by_slot.remove(indexes::slot_key(log).bytes())?;
                self.due.remove(due_key(log).bytes())?;
                Ok(())
            }
            ViewWrite::Due(row) => {
                indexes::add_due(&mut self.due_by_slot, log, earliest(row))?;
                put(&mut self.due, &due_key(log), row)
            }
            ViewWrite::Redact { .. } => Ok(()), // applied after all views
            of_workspace => self.view_of_workspace(log, of_workspace),
        }
    }

    /// Applies a view write of a user log or a workspace log.
    fn view_of_workspace(&mut self, log: &LogId, view: &ViewWrite) -> Result<()> {
        let at = Key::workspace(&log.workspace);
        match (view, &log.channel) {
            (ViewWrite::Joined { channel, row }, ChannelId::User(user)) => {
                put(&mut self.joined, &at.id(user.as_str()).id(channel.as_str()), row)
            }
            (ViewWrite::Mark { channel, row }, ChannelId::User(user)) => {
                put(&mut self.mark, &at.id(user.as_str()).id(channel.as_str()), row)
            }
            (ViewWrite::Token { hash, row }, _) => self.put_token(hash, row),
            (ViewWrite::User { user, row }, _) => put(&mut self.user, &at.id(user.as_str()), row),
            (ViewWrite::Conversation { channel, row }, _) => {
                let key = at.id(channel.as_str());
                let is_late = matches!(log.channel, ChannelId::Workspace(_))
                    && self.conversation.get(key.bytes())?.is_some()
                    && self.has_head(&LogId::of_conversation(&log.workspace, channel))?;
                if is_late { Ok(()) } else { put(&mut self.conversation, &key, row) }
            }
            (ViewWrite::Workspace(row), _) => {
                indexes::add_workspace(&mut self.lookup, &log.workspace, row)?;
                put(&mut self.workspace, &at, row)
            }
            (view, channel) => unreachable!("append validation forbids {channel} to write {view:?}"),
        }
    }

    pub(super) fn put_message(&mut self, at: &Key, row: MessageRow) -> Result<()> {
        let (key, body) = (at.clone().u64(row.us), BodyKey::Message(row.us).key(at));
        put_with_body(&mut self.message, &mut self.body, &key, &body, row).map(drop)
    }

    fn put_reply(&mut self, at: &Key, row: MessageRow) -> Result<()> {
        let (us, parent_us) = (row.us, row.thread_us);
        put(&mut self.reply_of, &at.clone().u64(us), &ReplyOfRow { parent_us })?;
        let key = at.clone().u64(parent_us).u64(us);
        put_with_body(&mut self.thread, &mut self.body, &key, &BodyKey::Reply(us).key(at), row).map(drop)
    }
}

/// Returns the key of one user's reaction.
pub fn reaction_key(at: &Key, us: u64, name: &str, user: &str) -> Key {
    at.clone().u64(us).text(name).id(user)
}

/// Returns the key of an item. The numbers of item kinds never change.
pub fn item_key(at: &Key, kind: ItemKind, id: &str) -> Key {
    items_key(at, kind).id(id)
}

/// Returns the key prefix of all items of a kind.
pub fn items_key(at: &Key, kind: ItemKind) -> Key {
    at.clone().u16(kind as u16)
}

/// Returns the key of a log's schedule.
pub fn due_key(log: &LogId) -> Key {
    Key::default().and_log(log)
}

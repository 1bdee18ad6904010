//! Single-snapshot reads of the initial state for a log's new owner and for a user's new connection.

use crate::append::newest_head;
use crate::engine::EngineError;
use crate::keys::Key;
use crate::pages::{get_row, list_rows};
use crate::reads;
use crate::reads::{directory, keys, log};
use crate::tables::{defs, get, read_table};
use actors_store::{
    ActivationSnapshot, AggregateRows, ListPage, LogId, LoginSnapshot, MembershipSnapshot, READ_ROWS_MAX,
};
use proto::id::{ChannelId, ConversationId, UserId, WorkspaceId};
use proto::v1::{JoinedRow, MemberRow, TokenRow};
use redb::ReadTransaction;

/// Reads everything that an owner needs to activate a log.
pub fn activation_snapshot(
    snapshot: &ReadTransaction,
    id: &LogId,
) -> Result<ActivationSnapshot, EngineError> {
    let head = reads::head(snapshot, id)?;
    let (newest, followed) = head.as_ref().map_or((0, 0), |(bucket, head)| (*bucket, head.followed));
    let older_keys = newest.checked_sub(1).map(|older| keys(snapshot, id, older)).transpose()?;
    Ok(ActivationSnapshot {
        older_keys: older_keys.unwrap_or_default(),
        keys: keys(snapshot, id, newest)?,
        directory: directory(snapshot, id, READ_ROWS_MAX)?,
        unfollowed: log(snapshot, id, followed, READ_ROWS_MAX)?,
        about: aggregate_rows(snapshot, id)?,
        head,
    })
}

fn aggregate_rows(snapshot: &ReadTransaction, id: &LogId) -> Result<AggregateRows, EngineError> {
    let (here, max) = (Key::workspace(&id.workspace), READ_ROWS_MAX);
    Ok(match &id.channel {
        ChannelId::Conversation(channel) => AggregateRows::Conversation {
            row: get_row(snapshot, defs::conversation, &here.id(channel.as_str()))?,
            members: list_rows(snapshot, defs::member, &Key::log(id), None, max, |parts| parts.user())?,
        },
        ChannelId::Workspace(_) => AggregateRows::Workspace {
            row: get_row(snapshot, defs::workspace, &here)?.map(|row| (id.workspace.clone(), row)),
            users: list_rows(snapshot, defs::user, &here, None, max, |parts| parts.user())?,
            conversations: list_rows(snapshot, defs::conversation, &here, None, max, |parts| {
                parts.conversation()
            })?,
        },
        ChannelId::User(user) => {
            let at = here.id(user.as_str());
            AggregateRows::User {
                joined: list_rows(snapshot, defs::joined, &at, None, max, |parts| parts.conversation())?,
                marks: list_rows(snapshot, defs::mark, &at, None, usize::MAX, |parts| parts.conversation())?
                    .rows,
            }
        }
    })
}

/// Reads a token's user, and the tails of the logs that the user subscribes to.
pub fn login_snapshot(snapshot: &ReadTransaction, hash: &str) -> Result<Option<LoginSnapshot>, EngineError> {
    let Some(token) = get_row::<TokenRow>(snapshot, defs::token, &Key::default().text(hash))? else {
        return Ok(None);
    };
    let (Ok(workspace), Ok(user)) = (WorkspaceId::parse(&token.workspace), UserId::parse(&token.user)) else {
        return Ok(Some(LoginSnapshot { token, ..LoginSnapshot::default() }));
    };
    let (at, heads) = (Key::workspace(&workspace).id(user.as_str()), read_table(snapshot, defs::head)?);
    let key = |channel: ChannelId| Key::log(&LogId::new(workspace.clone(), channel));
    let tail = |log: &Key| Ok::<_, EngineError>(newest_head(&heads, log)?.map_or(0, |(_, head)| head.tail));
    let joined: ListPage<ConversationId, JoinedRow> =
        list_rows(snapshot, defs::joined, &at, None, READ_ROWS_MAX, |parts| parts.conversation())?;
    let members = read_table(snapshot, defs::member)?;
    let mut stays = ListPage { rows: Vec::new(), more: joined.more };
    for (channel, _) in joined.rows.into_iter().filter(|(_, row)| !row.left) {
        let log = key(channel.clone().into());
        let member: Option<MemberRow> = get(&members, "member", &log.clone().id(user.as_str()))?;
        if let Some(MemberRow { seq: since, .. }) = member {
            stays.rows.push((channel, MembershipSnapshot { since, tail: tail(&log)? }));
        }
    }
    let (row, own) = (get_row(snapshot, defs::user, &at)?, tail(&key(ChannelId::User(user)))?);
    Ok(Some(LoginSnapshot { token, user: row, own, stays }))
}

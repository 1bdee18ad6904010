//! The indexes of workspaces, tokens and schedules. An entry of the first two may outlive its row, so readers check it.

use super::lists::{Id, page_range};
use super::rows::{Kind, token_key, view_of};
use super::{Result, RowStore};
use crate::{Change, Filter, Range, after};
use actors_store::indexes::{is_named, name_bucket, name_buckets, page_of};
use actors_store::keys::Key;
use actors_store::page::rows_max;
use actors_store::row_keys::{ALWAYS, earliest, home_slot};
use actors_store::view_rows::View;
use actors_store::{ListPage, LogId, READ_ROWS_MAX, ViewWrite};
use cluster::ownership::slots::Slot;
use proto::id::WorkspaceId;
use proto::ts::Micros;
use proto::v1::{TokenRow, WorkspaceRow};
use std::collections::BTreeSet;

pub(super) fn due_key(log: &LogId) -> Key {
    Kind::DueBySlot.of_slot(home_slot(log)).and_log(log)
}

pub(super) fn tokens_of_user(workspace: &str, user: &str) -> Key {
    Kind::TokenByUser.all().text(workspace).text(user)
}

pub(super) fn token_entries(hash: &str, row: &TokenRow) -> [Key; 2] {
    [Kind::TokenByWorkspace.all().text(&row.workspace), tokens_of_user(&row.workspace, &row.user)]
        .map(|of| of.text(hash))
}

pub(super) fn add_token(change: &mut Change, hash: &str, row: &TokenRow) {
    token_entries(hash, row).iter().for_each(|key| change.put_bytes(key, Vec::new()));
}

pub(super) fn update(change: &mut Change, log: &LogId, write: &ViewWrite) {
    match write {
        ViewWrite::Due(row) if row.dues.is_empty() => change.delete(Range::single(&due_key(log))),
        ViewWrite::Due(row) => change.put_bytes(&due_key(log), earliest(row).to_be_bytes().into()),
        ViewWrite::Token { hash, row } => add_token(change, hash, row),
        ViewWrite::Workspace(row) => {
            for bucket in name_buckets(row) {
                change.put_bytes(
                    &Kind::WorkspaceByName.all().u64(bucket).id(log.workspace.as_str()),
                    Vec::new(),
                );
            }
        }
        _ => {}
    }
}

impl RowStore {
    #[cluster::boxed]
    pub(super) async fn find_workspaces(self, name: String) -> Result<Vec<(WorkspaceId, WorkspaceRow)>> {
        let prefix = Kind::WorkspaceByName.all().u64(name_bucket(&name));
        let [found] = self.fetch([Range::prefixed(&prefix)]).await?;
        let ids: Vec<WorkspaceId> =
            found.iter().map(|entry| entry.name(&prefix, Id::read)).collect::<Result<_>>()?;
        let rows = self.get_each(ids.iter().map(|id| view_of(View::Workspace, &LogId::of_workspace(id))));
        let all = rows.await?.into_iter().zip(ids).filter_map(|(row, id)| Some((id, row?)));
        Ok(all.filter(|(_, row)| is_named(row, &name)).collect())
    }

    /// Lists the tokens whose entries in an index start with this prefix.
    pub(super) async fn find_tokens(
        &self,
        prefix: Key,
        mut last: Option<String>,
        limit: usize,
    ) -> Result<ListPage<String, TokenRow>> {
        let mut tokens = Vec::new();
        loop {
            let range =
                page_range(&prefix, limit).after(last.take().map(|hash| prefix.clone().text(&hash)).as_ref());
            let [found] = self.fetch([range]).await?;
            let hashes = found
                .iter()
                .map(|entry| entry.name(&prefix, |rest| rest.text()))
                .collect::<Result<Vec<_>>>()?;
            let rows = self.get_each::<TokenRow>(hashes.iter().map(|hash| token_key(hash)));
            for (row, hash) in rows.await?.into_iter().zip(hashes) {
                let row = row.filter(|row| token_entries(&hash, row).contains(&prefix.clone().text(&hash)));
                tokens.extend(row.map(|row| (hash.clone(), row)));
                last = Some(hash);
            }
            if tokens.len() > rows_max(limit) || found.len() <= rows_max(limit) {
                return Ok(page_of(tokens, limit));
            }
        }
    }

    #[cluster::boxed]
    pub(super) async fn find_due(
        &self,
        slots: BTreeSet<Slot>,
        until_us: Micros,
        last: Option<LogId>,
        limit: usize,
    ) -> Result<ListPage<LogId, Micros>> {
        let Some((low, high)) = slots.first().zip(slots.last()) else { return Ok(ListPage::default()) };
        let range = Range::through(&Kind::DueBySlot.of_slot(*low), &Kind::DueBySlot.of_slot(*high));
        let mut range = range.after(last.as_ref().map(due_key).as_ref()).limit(READ_ROWS_MAX);
        let mut due = Vec::new();
        loop {
            let filter = Filter { value_max: Some(until_us), ..Filter::default() };
            let [found] = self.fetch_filtered([range.clone()], filter).await?;
            for entry in &found {
                let (slot, log) =
                    entry.name(&Kind::DueBySlot.all(), |rest| Slot::new(rest.u16()?).zip(rest.log()))?;
                due.extend(slots.contains(&slot).then(|| (log, entry.numbers().next().unwrap_or(ALWAYS))));
                range.low = after(&entry.key);
            }
            if due.len() > rows_max(limit) || found.len() < READ_ROWS_MAX {
                return Ok(page_of(due, limit));
            }
        }
    }
}

//! One visit of a due workspace: deletes what has expired, and stores when the oldest remaining data expires.

use crate::messages::{self, ImportedTails};
use crate::{LastFailure, PassResult, Period, due, files, scan, unrecovered};
use actors_channel::channel::load::all_pages;
use actors_context::Context;
use actors_store::{READ_ROWS_MAX, audit_log};
use futures::FutureExt;
use proto::id::WorkspaceId;
use proto::ts::Micros;

pub(crate) struct Visit {
    pub(crate) context: Context,
    pub(crate) workspace: WorkspaceId,
    pub(crate) imported: ImportedTails,
    pub(crate) failure: LastFailure,
}

impl Visit {
    pub(crate) async fn run(mut self) -> Self {
        let result = self.expire_and_reschedule().boxed().await;
        self.failure.check(&self.workspace, result);
        self
    }

    async fn expire_and_reschedule(&mut self) -> PassResult {
        if !self.context.router.serves(&self.workspace).await? {
            return Ok(());
        }
        let seen = due::entries(&self.context, &self.workspace).await?;
        let mut next_us = None;
        if self.context.store.workspace(&self.workspace).await?.is_some() {
            let content = self.expire_content().boxed().await;
            let audit = self.expire_audit_log().boxed().await;
            let texts = unrecovered::purge(&self.context, &self.workspace).await;
            next_us = content?.into_iter().chain(audit?).chain(texts?).min();
        }
        let now_us = self.context.router.clock().trusted_us();
        // Otherwise the workspace stays due.
        if self.failure.0.is_none() && next_us.is_none_or(|next_us| next_us > now_us) {
            due::replace(&self.context, &self.workspace, seen, next_us).await?;
        }
        Ok(())
    }

    /// Deletes the expired messages and files. Returns when the next one expires.
    async fn expire_content(&mut self) -> PassResult<Option<Micros>> {
        let context = &self.context;
        let workspace = &self.workspace;
        let period = Period::of(context, workspace).await?;
        let now_us = context.router.clock().trusted_us();
        // Until the nodes agree on the default, a due time could be too late for the final one.
        let undecided = (period == Period::Default && scan::has_other_default(context).await?).then_some(0);
        let Some(period_us) = period.micros(context.config.retention_hours) else { return Ok(undecided) };
        // Data that arrives later is younger than `now_us`, unless it is imported.
        let before_us = now_us.saturating_sub(period_us);
        let mut oldest_us = now_us;
        for (channel, _) in
            all_pages(|after| context.store.conversations(workspace, after, READ_ROWS_MAX)).await?
        {
            let log = Context::conversation(workspace, &channel);
            let left = messages::expire(context, &log, before_us, &mut self.imported).boxed().await;
            oldest_us = oldest_us.min(self.failure.check(&log, left).unwrap_or(0));
        }
        oldest_us = oldest_us.min(files::expire(context, workspace, before_us, &mut self.failure).await?);
        Ok(undecided.or(Some(oldest_us.saturating_add(period_us))))
    }

    /// Deletes the expired audit entries. Returns when the next one expires.
    async fn expire_audit_log(&self) -> PassResult<Option<Micros>> {
        let Self { context, workspace, .. } = self;
        let now_us = context.router.clock().trusted_us();
        let Some(period_us) = Period::of_audit_log(context, workspace).await?.micros(0) else {
            return Ok(None);
        };
        actors_audit::expire(context, workspace, now_us.saturating_sub(period_us)).await?;
        let oldest_us = messages::first_from(context, &audit_log::of_workspace(workspace), 0, 0).await?;
        Ok(Some(oldest_us.min(now_us).saturating_add(period_us)))
    }
}

//! The order of a deletion's steps, and their division into parts after which progress is stored.

use crate::{StepResult, Subject, Task, homes, notices, records};
use actors_channel::channel::load::all_pages;
use actors_context::Context;
use actors_store::READ_ROWS_MAX;
use actors_store::live::with_deleted;
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::v1::Deletion;

/// The name of the first step.
pub(crate) const FIRST: &str = Step::Access.name();
/// Number of conversations or users in one part of a step.
const PART_LOGS: usize = 16;

/// The steps, in their order.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Step {
    Access,
    Conversations,
    Files,
    Logs,
    Audit,
    Record,
}

impl Step {
    const ALL: [Self; 6] =
        [Self::Access, Self::Conversations, Self::Files, Self::Logs, Self::Audit, Self::Record];

    /// Returns the name that a record stores.
    const fn name(self) -> &'static str {
        ["access", "conversations", "files", "logs", "audit", "record"][self as usize]
    }

    fn of(record: &Deletion) -> Result<Self, &'static str> {
        let known = Self::ALL.into_iter().find(|step| step.name() == record.step);
        known.ok_or("the record is damaged, or only a newer version knows this step")
    }

    fn next(self) -> Option<Self> {
        Self::ALL.get(self as usize + 1).copied()
    }
}

/// Returns whether the current step needs the file storage. All others need the right to write to the store.
pub(crate) fn needs_gateway(record: &Deletion) -> bool {
    Step::of(record) == Ok(Step::Files)
}

/// Runs the next part of a deletion, and returns the record that follows it.
pub(crate) fn run_next<'a>(
    context: &'a Context,
    record: &'a Deletion,
) -> BoxFuture<'a, StepResult<Deletion>> {
    async move {
        let workspace = &WorkspaceId::parse(&record.workspace)?;
        let subject = &Subject::of(record).ok_or("the record of a deletion has an invalid subject")?;
        let task = Task { context, workspace, subject, record };
        let Deletion { subject: id, step, .. } = record;
        let next = task.run_part().await;
        next.map_err(|error| {
            format!("cannot finish the step `{step}` of deleting {id}, and will retry: {error}").into()
        })
    }
    .boxed()
}

impl Task<'_> {
    async fn run_part(&self) -> StepResult<Deletion> {
        let Self { context, workspace, subject, record } = *self;
        let step = Step::of(record)?;
        let mut next = record.clone();
        let has_more_parts = match step {
            Step::Conversations => self.visit_conversations(&mut next).boxed().await?,
            Step::Files | Step::Logs => self.visit_users(&mut next).boxed().await?,
            Step::Access | Step::Audit | Step::Record => false,
        };
        if has_more_parts {
            return Ok(next);
        }

        match step {
            Step::Access => {
                self.end_access().boxed().await?;
                next.visits = self.expected_visits().await?;
            }
            Step::Conversations => {}
            Step::Files => self.remove_other_blobs().boxed().await?,
            Step::Logs if cluster::planted!(ErasureSkipsSharedLogs) => {}
            Step::Logs => {
                self.erase_shared_logs().boxed().await?;
                actors_retention::unrecovered::purge(context, workspace).await?;
            }
            Step::Audit => {
                actors_audit::forget_names(context, workspace, &record.subject, &record.names)
                    .boxed()
                    .await?;
                if *subject == Subject::Workspace {
                    actors_audit::forget_workspace(context, workspace).boxed().await?;
                }
                if matches!(subject, Subject::Channel(_)) {
                    actors_audit::names::forget_default_channels(context, workspace).await?;
                }
                notices::add(context, record).boxed().await?;
                next.names.clear();
            }
            Step::Record => {
                if context.router.has_homes() {
                    homes::remove(context, &homes::log(workspace), record).boxed().await?;
                }
                records::forget_names(context, &records::log(), record).boxed().await?;
                next.finished_us = context.host.now_us();
                tracing::info!(%workspace, id = record.subject, kind = subject.kind(), "finished a deletion");
            }
        }

        Ok(Deletion { step: step.next().map_or("done", Step::name).to_owned(), after: String::new(), ..next })
    }

    /// One step visits the conversations, and two visit the users.
    async fn expected_visits(&self) -> StepResult<u64> {
        let store = with_deleted(&*self.context.store);
        let workspace = self.workspace;
        let users = all_pages(|after| store.users(workspace, after, READ_ROWS_MAX)).await?.len();
        let conversations = match self.subject {
            Subject::Channel(_) => 1,
            _ => all_pages(|after| store.conversations(workspace, after, READ_ROWS_MAX)).await?.len(),
        };
        Ok((conversations + 2 * users) as u64)
    }

    /// Visits the next conversations. Returns whether more follow.
    async fn visit_conversations(&self, next: &mut Deletion) -> StepResult<bool> {
        if let Subject::Channel(channel) = self.subject {
            self.record_shown_files(channel).boxed().await?;
            self.empty_conversation(channel).boxed().await?;
            next.visited += 1;
            return Ok(false);
        }
        let after = ConversationId::parse(&next.after).ok();
        let page = with_deleted(&*self.context.store).conversations(self.workspace, after, PART_LOGS).await?;
        for (channel, row) in &page.rows {
            self.erase_in_conversation(channel, row).boxed().await?;
            next.after = channel.to_string();
            next.visited += 1;
        }
        Ok(page.more)
    }

    /// Visits the next users. Returns whether more follow.
    async fn visit_users(&self, next: &mut Deletion) -> StepResult<bool> {
        let after = UserId::parse(&next.after).ok();
        let page = self.context.store.users(self.workspace, after, PART_LOGS).await?;
        for (user, _) in &page.rows {
            if !needs_gateway(next) {
                self.erase_in_logs_of(user).boxed().await?;
            } else if !cluster::planted!(ErasureSkipsFiles) {
                self.delete_files_of(user).boxed().await?;
            }
            next.after = user.to_string();
            next.visited += 1;
        }
        Ok(page.more)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_steps_keep_their_order_and_others_are_errors() {
        let of = |step: &str| Step::of(&Deletion { step: step.to_owned(), ..Deletion::default() });
        let names = std::iter::successors(Some(FIRST), |name| of(name).unwrap().next().map(Step::name));
        assert!(names.eq(["access", "conversations", "files", "logs", "audit", "record"]));
        assert_eq!(["", "Files", "done"].map(|step| of(step).ok()), [None; 3]);
    }
}

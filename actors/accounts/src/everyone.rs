//! Applies a new rule of a workspace to the sessions of all its people.

use crate::sessions::Person;
use crate::{after_change, is_active_person};
use actors_context::{Context, Pages};
use actors_slack::failure::Failure;
use futures::channel::oneshot;
use futures::future::{BoxFuture, try_join_all};
use proto::id::WorkspaceId;
use proto::refusal::Refusal;
use proto::v1::UserRow;

/// Number of people whose sessions are checked concurrently.
const CONCURRENT_PEOPLE: usize = 32;

/// The work for one person. It returns a count.
type Step = for<'a> fn(&'a Context, Person<'a>, &'a UserRow) -> BoxFuture<'a, Result<usize, Failure>>;

/// Runs a step for each active person, and returns the sum of the counts. In a large workspace, the work outlasts the
/// request.
pub(crate) async fn apply(
    context: &Context,
    workspace: &WorkspaceId,
    task: &'static str,
    step: Step,
) -> Result<usize, Failure> {
    let (sender, done) = oneshot::channel();
    let own = context.clone();
    let workspace = workspace.clone();
    context.host.spawn(task, async move {
        if let Err(Err(failure)) = sender.send(run(&own, &workspace, step).await) {
            tracing::warn!(%workspace, task, %failure, "cannot end all sessions that break a rule; repeat the command");
        }
    });
    done.await.map_err(|_| Refusal::Unknown)?.map_err(after_change)
}

#[cluster::boxed]
async fn run(context: &Context, workspace: &WorkspaceId, step: Step) -> Result<usize, Failure> {
    let mut sum = 0;
    let mut pages = Pages::new(|after| context.store.users(workspace, after, CONCURRENT_PEOPLE));
    while let Some(rows) = pages.next_rows().await? {
        let mut steps = Vec::new();
        for (user, row) in &rows {
            if is_active_person(row) {
                steps.push(step(context, (workspace, user), row));
            }
        }
        sum += try_join_all(steps).await?.into_iter().sum::<usize>();
    }
    Ok(sum)
}

//! Appends one sender's journaled posts to one conversation.

use super::{QueueId, WriteBehind, other_region};
use actors_channel::home::Standing;
use actors_channel::router::back_off;
use actors_context::Context;
use actors_conversations::create_conversation::open_direct;
use actors_model::command::{Command, CommandResult, Operation};
use actors_model::login::Login;
use actors_model::markup;
use actors_store::live::with_deleted;
use proto::key::KeyError;
use proto::refusal::Refusal;
use proto::v1::{Content, UserRow};
use std::time::Duration;
use tokio::sync::oneshot;

/// Maximum number of one queue's posts that are in flight at a time.
const WINDOW: usize = 32;
/// Maximum delay between attempts.
const BACKOFF_MAX: Duration = Duration::from_secs(1);

/// The result of sending the first posts of a queue.
enum Round {
    /// The queue is empty and was removed. A later post starts a new task.
    Done,
    /// At least one post was finished.
    Progress,
    Failed,
}

/// Appends the queue's posts until none is left.
#[cluster::boxed]
pub(super) async fn run(queues: WriteBehind, queue: QueueId) {
    let mut failures = 0;
    loop {
        let Ok(_permit) = queues.0.flushes.acquire().await else { return };
        // After a failure, probe with one post.
        let window = if failures == 0 { WINDOW } else { 1 };
        match send_window(&queues, &queue, window).await {
            Round::Done => return,
            Round::Progress => failures = 0,
            Round::Failed => {
                queues.0.context.host.sleep(back_off(failures).min(BACKOFF_MAX)).await;
                failures = failures.saturating_add(1);
            }
        }
    }
}

/// Sends posts without waiting for each other. Each names its predecessor, so the owner appends them in order.
#[cluster::boxed]
async fn send_window(queues: &WriteBehind, queue: &QueueId, window: usize) -> Round {
    let context = &queues.0.context;
    if context.router.home_standing(&queue.0.workspace).await.is_ok_and(Standing::is_elsewhere) {
        let Some(command) = queues.peek(queue, 1).pop() else { return Round::Done };
        let result = Box::pin(other_region::send(context, &queue.0, &command)).await;
        if !is_final(&result) {
            return Round::Failed;
        }
        return if queues.finish(queue, result) { Round::Progress } else { Round::Done };
    }

    let mut after = String::new();
    let mut sent = Vec::new();
    for command in queues.peek(queue, window) {
        let (reply, result) = oneshot::channel();
        let after = std::mem::replace(&mut after, command.key.clone());
        context.router.submit(&queue.0, Command { after, ..command.clone() }, Box::new(reply));
        sent.push((command, result));
    }

    let mut round = Round::Failed;
    for (command, result) in sent {
        let Some(result) = result.await.ok().filter(is_final) else { break };
        if let Err(refusal) = &result {
            match tell_sender(context, queue, &command, refusal).await {
                Notice::Settled => {}
                Notice::Failed => break,
                Notice::NoWorkspace => {
                    queues.lock().without_workspace.insert(queue.clone());
                    break;
                }
            }
        }
        if !queues.finish(queue, result) {
            return Round::Done;
        }
        round = Round::Progress;
    }
    round
}

pub(super) fn is_final(result: &Result<CommandResult, Refusal>) -> bool {
    !Command::is_out_of_order(result) && !result.as_ref().is_err_and(|refusal| refusal.retry_after_ms() > 0)
}

/// What has become of the notice about a refused post.
#[derive(PartialEq, Eq)]
pub(super) enum Notice {
    /// It is posted, or never can be.
    Settled,
    /// A later attempt may post it.
    Failed,
    /// The store is empty or older than the workspace, so the journal has the post's only copy.
    NoWorkspace,
}

/// Returns a refused post's text to its sender, in their conversation with themselves. They may have disconnected since
/// the post was accepted.
pub(super) async fn tell_sender(
    context: &Context,
    queue: &QueueId,
    command: &Command,
    refusal: &Refusal,
) -> Notice {
    // A deleted workspace keeps its row.
    let result = match with_deleted(&*context.store).workspace(&queue.0.workspace).await {
        Ok(None) => return Notice::NoWorkspace,
        Ok(Some(_)) => post_notice(context, queue, command, refusal).await,
        Err(error) => Err(error.into()),
    };
    if is_final(&result) { Notice::Settled } else { Notice::Failed }
}

async fn post_notice(
    context: &Context,
    (log, sender): &QueueId,
    command: &Command,
    refusal: &Refusal,
) -> Result<CommandResult, Refusal> {
    let channel = &log.channel;
    tracing::warn!(%channel, %sender, %refusal, "an accepted post was refused; notifying its sender");
    let mut text = match refusal {
        Refusal::BadKey(KeyError::TooOld) => {
            format!("It is not known whether your message for <#{channel}> was posted: ")
        }
        _ => format!("Your message for <#{channel}> was not posted ({}): ", refusal.code()),
    };
    if let Operation::Post { content, .. } = &*command.verb {
        text.push_str(&content.text);
    }
    let text = markup::escaped(&text.chars().take(context.config.text_chars_max).collect::<String>());

    let login = Login::of_bot(&log.workspace, sender, &UserRow::default());
    let own = open_direct(context, &login, &[]).await?.channel;
    let content = Content { text, ..Content::default() };
    let notice =
        Operation::Post { content, thread_us: 0, reply_broadcast: false, client_msg_id: String::new() };
    let notice = Command::system(format!("not-posted:{}", command.key), notice);
    context.execute(Context::conversation(&log.workspace, &own), notice).await
}

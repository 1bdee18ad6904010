//! Gives a refused deletion a second attempt, in case its sender is a moderator.

use actors_access::moderation::{can_override, override_refusal};
use actors_context::Context;
use actors_model::command::{Command, CommandResult, Operation, Reply, ReplyTo};
use actors_store::LogId;
use proto::refusal::Refusal;

struct DeletionReply {
    context: Context,
    log: LogId,
    command: Command,
    reply: ReplyTo,
}

/// Returns the destination for a command's first result. `reply` gets the final one.
pub(super) fn reply_for(context: &Context, log: &LogId, command: &Command, reply: ReplyTo) -> ReplyTo {
    if !matches!(*command.verb, Operation::Delete { .. }) {
        return reply;
    }
    Box::new(DeletionReply { context: context.clone(), log: log.clone(), command: command.clone(), reply })
}

impl Reply for DeletionReply {
    fn answer(self: Box<Self>, result: Result<CommandResult, Refusal>) {
        let Self { context, log, command, reply } = *self;
        match result {
            Err(refused) if can_override(&refused) => {
                context.host.clone().spawn("session moderation", async move {
                    let result = override_refusal(&context, log, command, refused).await;
                    reply.answer(result);
                });
            }
            result => reply.answer(result),
        }
    }

    fn is_abandoned(&self) -> bool {
        self.reply.is_abandoned()
    }
}

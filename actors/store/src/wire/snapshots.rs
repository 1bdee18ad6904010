//! Encoding of the activation snapshot. Each part is encoded as the response to the read for that part alone.

use super::{MalformedMessage, Wire, WireResult, each, required};
use crate::{ActivationSnapshot, AggregateRows};
use proto::id::WorkspaceId;
use proto::v1::store_answer::Answer;
use proto::v1::{StoreAnswer, StoreWaking, WorkspaceRow};

/// Encodes the snapshot's parts in the order that `store.proto` specifies.
impl Wire<StoreWaking> for ActivationSnapshot {
    fn into_wire(self) -> StoreWaking {
        let ActivationSnapshot { head, older_keys, keys, directory, unfollowed, about } = self;
        let log = [
            head.into_answer(),
            older_keys.into_answer(),
            keys.into_answer(),
            directory.into_answer(),
            unfollowed.into_answer(),
        ];
        let about = match about {
            AggregateRows::Conversation { row, members } => vec![row.into_answer(), members.into_answer()],
            AggregateRows::Workspace { row, users, conversations } => {
                let row = row.into_iter().collect::<Vec<_>>();
                vec![row.into_answer(), users.into_answer(), conversations.into_answer()]
            }
            AggregateRows::User { joined, marks } => vec![joined.into_answer(), marks.into_answer()],
        };
        let part = |answer| StoreAnswer { answer: Some(answer) };
        StoreWaking { parts: log.into_iter().chain(about).map(part).collect() }
    }

    fn from_wire(message: StoreWaking) -> Result<ActivationSnapshot, MalformedMessage> {
        let parts = each(message.parts, |part| required(part.answer, "answer"))?;
        let mut parts = Parts(parts.into_iter());
        Ok(ActivationSnapshot {
            head: parts.next()?,
            older_keys: parts.next()?,
            keys: parts.next()?,
            directory: parts.next()?,
            unfollowed: parts.next()?,
            about: match parts.take()? {
                row @ Answer::Conversation(_) => {
                    AggregateRows::Conversation { row: WireResult::from_answer(row)?, members: parts.next()? }
                }
                row @ Answer::Workspaces(_) => {
                    let rows: Vec<(WorkspaceId, WorkspaceRow)> = WireResult::from_answer(row)?;
                    let row = rows.into_iter().next();
                    AggregateRows::Workspace { row, users: parts.next()?, conversations: parts.next()? }
                }
                joined => {
                    AggregateRows::User { joined: WireResult::from_answer(joined)?, marks: parts.next()? }
                }
            },
        })
    }
}

/// The parts that have not been decoded yet.
struct Parts(std::vec::IntoIter<Answer>);

impl Parts {
    fn take(&mut self) -> Result<Answer, MalformedMessage> {
        required(self.0.next(), "next part of the activation snapshot")
    }
    fn next<T: WireResult>(&mut self) -> Result<T, MalformedMessage> {
        T::from_answer(self.take()?)
    }
}

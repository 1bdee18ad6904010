//! Converts client operations to native-protocol frames.

use crate::clients::SimClient;
use crate::clients::memory::ClientMemory;
use crate::plan::Op;
use proto::v1::{
    Content, Delete, Edit, Join, Leave, Mark, Open, Range, React, Unreact, client_frame::Frame as Ask,
};

const EMOJI: [&str; 4] = ["tada", "eyes", "wave", "+1"];

/// A frame that expects a response.
pub(super) struct NativeRequest {
    pub(super) ask: Ask,
    pub(super) kind: &'static str,
    pub(super) channel: String,
    /// The message that the command deletes.
    pub(super) deletes: Option<u64>,
}

/// Returns the frame for an operation, or `None` if the operation has no target or is not handled here.
pub(super) fn from_op(person: &SimClient, memory: &ClientMemory, what: &Op) -> Option<NativeRequest> {
    let key = String::new();
    let named = |number: usize| person.channel(number);
    let request = |ask, kind, channel| NativeRequest { ask, kind, channel, deletes: None };
    Some(match what {
        Op::Edit { channel, back, words } => {
            let channel = named(*channel)?;
            let target_us = memory.own(&channel, *back)?;
            let content = Some(Content { text: person.text(*words, None), ..Content::default() });
            request(Ask::Edit(Edit { channel: channel.clone(), key, target_us, content }), "edit", channel)
        }
        Op::Delete { channel, back } => {
            let channel = named(*channel)?;
            let target_us = memory.own(&channel, *back)?;
            let delete = Delete { channel: channel.clone(), key, target_us };
            NativeRequest { deletes: Some(target_us), ..request(Ask::Delete(delete), "delete", channel) }
        }
        Op::React { channel, back, emoji } => {
            let channel = named(*channel)?;
            let target_us = memory.any(&channel, *back)?;
            let name = EMOJI[emoji % EMOJI.len()].to_owned();
            request(Ask::React(React { channel: channel.clone(), key, target_us, name }), "react", channel)
        }
        Op::Unreact { channel, back, emoji } => {
            let channel = named(*channel)?;
            let target_us = memory.any(&channel, *back)?;
            let name = EMOJI[emoji % EMOJI.len()].to_owned();
            request(
                Ask::Unreact(Unreact { channel: channel.clone(), key, target_us, name }),
                "unreact",
                channel,
            )
        }
        Op::Mark { channel, back } => {
            let channel = named(*channel)?;
            let target_us = memory.any(&channel, *back)?;
            request(Ask::Mark(Mark { channel: channel.clone(), key, target_us }), "mark", channel)
        }
        Op::Join { channel } => {
            let channel = named(*channel)?;
            request(Ask::Join(Join { channel: channel.clone(), key }), "join", channel)
        }
        Op::Leave { channel } => {
            let channel = named(*channel)?;
            request(Ask::Leave(Leave { channel: channel.clone(), key }), "leave", channel)
        }
        Op::Direct { person: whom } => {
            let users = vec![person.users.get(*whom)?.clone()];
            request(Ask::Open(Open { users }), "direct", String::new())
        }
        Op::Range { channel, back, limit } => {
            let channel = named(*channel)?;
            let name = person.name_of(&channel);
            let last = person.oracle.cursor(person.number, &name)?;
            let range = Range { channel: channel.clone(), after: last.saturating_sub(*back), limit: *limit };
            request(Ask::Range(range), "range", channel)
        }
        _ => return None,
    })
}

/// Sets the frame's idempotency key and returns the frame's message text, if any.
pub(super) fn set_key(ask: &mut Ask, key: &str) -> Option<String> {
    let (field, content) = match ask {
        Ask::Post(post) => (&mut post.key, post.content.as_ref()),
        Ask::Edit(edit) => (&mut edit.key, edit.content.as_ref()),
        Ask::Delete(delete) => (&mut delete.key, None),
        Ask::React(react) => (&mut react.key, None),
        Ask::Unreact(unreact) => (&mut unreact.key, None),
        Ask::Join(join) => (&mut join.key, None),
        Ask::Leave(leave) => (&mut leave.key, None),
        _ => return None,
    };
    key.clone_into(field);
    content.map(|content| content.text.clone())
}

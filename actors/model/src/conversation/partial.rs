//! A conversation that holds only some of its members. See [`crate::partial`].

use super::Conversation;
use crate::command::{Command, Operation};
use crate::message_text::Mentions;
use crate::partial::{FoundRows, LOOKUPS_MAX, WantedRows};
use proto::id::UserId;
use proto::v1::Posted;
use proto::v1::event::Body;
use std::collections::BTreeSet;

#[derive(Debug)]
pub(super) struct PartialMembers {
    /// The users of whom the conversation knows whether they are members.
    known: BTreeSet<UserId>,
    /// The number of members among all other users.
    pub(super) others: usize,
}

impl Conversation {
    pub(crate) fn set_partial(&mut self) {
        let others =
            self.row.as_ref().map_or(0, |row| row.members as usize).saturating_sub(self.members.len());
        self.partial = Some(PartialMembers { known: self.members.clone(), others });
    }

    /// Returns whether [`Self::has`] can answer for this user.
    pub fn knows(&self, user: &UserId) -> bool {
        self.partial.as_ref().is_none_or(|partial| partial.known.contains(user))
    }

    pub(crate) fn wanted_by(&self, command: &Command) -> WantedRows {
        self.unknown_among(|| {
            let mut users = match &*command.verb {
                Operation::Post { content, .. } => Mentions::of(content).users,
                Operation::Invite { user } | Operation::Kick { user } => BTreeSet::from([user.clone()]),
                Operation::Import { what, .. } => match &**what {
                    Body::Joined(joined) => UserId::parse(&joined.user).into_iter().collect(),
                    Body::Left(left) => UserId::parse(&left.user).into_iter().collect(),
                    _ => BTreeSet::new(),
                },
                _ => BTreeSet::new(),
            };
            users.extend(command.sender.clone());
            users
        })
    }

    pub(crate) fn wanted_by_follow_ups(&self, body: &Body) -> WantedRows {
        self.unknown_among(|| match body {
            Body::Posted(Posted { content: Some(content), .. }) => Mentions::of(content).users,
            _ => BTreeSet::new(),
        })
    }

    fn unknown_among(&self, users: impl FnOnce() -> BTreeSet<UserId>) -> WantedRows {
        let Some(partial) = &self.partial else { return WantedRows::default() };
        let users = &users() - &partial.known;
        WantedRows {
            all: !users.is_empty() && partial.known.len() >= LOOKUPS_MAX,
            users,
            ..WantedRows::default()
        }
    }

    pub(crate) fn add_rows(&mut self, wanted: WantedRows, found: FoundRows) {
        let Some(mut partial) = self.partial.take() else { return };
        for user in found.members {
            if !partial.known.contains(&user) {
                self.members.insert(user);
                partial.others = partial.others.saturating_sub(1);
            }
        }
        partial.known.extend(wanted.users);
        self.partial = (!wanted.all).then_some(partial);
    }
}

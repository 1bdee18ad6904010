//! Lazy start, queries for users and channels, and the profiles that the server pushes.

use super::{Client, ClientError};
use proto::v1;
use proto::v1::client_frame::Frame as Command;
use proto::v1::event::Body;
use proto::v1::server_frame::Frame as Answer;
use std::collections::BTreeMap;

/// Maximum number of profiles in each of the two generations of [`Users`].
const GENERATION_MAX: usize = 16_384;

/// The profiles that the server has sent. When the newer generation is full, the older one is dropped.
#[derive(Default)]
pub(super) struct Users {
    newer: BTreeMap<String, v1::DirectoryUser>,
    older: BTreeMap<String, v1::DirectoryUser>,
}

impl Users {
    /// Stores the users in a frame. A reply can be older than events that arrived before it, so it only adds users.
    pub(super) fn learn(&mut self, frame: &Answer) {
        let (users, is_pushed) = match frame {
            Answer::Profiles(pushed) => (&pushed.users, true),
            Answer::Results(results) => (&results.users, false),
            Answer::FirstScreen(screen) => (&screen.users, false),
            _ => return,
        };
        for user in users {
            if is_pushed || self.get(&user.id).is_none() {
                if self.newer.len() >= GENERATION_MAX {
                    self.older = std::mem::take(&mut self.newer);
                }
                self.newer.insert(user.id.clone(), user.clone());
            }
        }
    }

    /// Applies an event that changes a known user.
    pub(super) fn apply(&mut self, event: &v1::Event) {
        let Some(Body::UserChanged(changed)) = &event.body else { return };
        let Some(user) = self.newer.get_mut(&changed.user).or(self.older.get_mut(&changed.user)) else {
            return;
        };
        user.real_name.clone_from(&changed.real_name);
        user.display_name.clone_from(&changed.display_name);
        user.deactivated = changed.deactivated;
        user.guest = changed.guest;
        if changed.role() != v1::WorkspaceRole::Unknown {
            user.owner = changed.role() == v1::WorkspaceRole::Owner;
            user.admin = user.owner || changed.role() == v1::WorkspaceRole::Admin;
        }
        if !changed.name.is_empty() {
            user.name.clone_from(&changed.name);
        }
        if changed.profile.is_some() {
            user.profile.clone_from(&changed.profile);
            if !user.email.is_empty() {
                user.email.clone_from(&changed.email);
            }
        }
    }

    fn get(&self, id: &str) -> Option<&v1::DirectoryUser> {
        self.newer.get(id).or_else(|| self.older.get(id))
    }
}

impl Client {
    /// Reads the user's conversations with their unread counts, and the people in recent direct conversations.
    pub async fn first_screen(&self) -> Result<v1::FirstScreen, ClientError> {
        let mut screen = v1::FirstScreen::default();
        loop {
            let mut page =
                match self.call(Command::Start(v1::LazyStart { after: screen.next.clone() })).await? {
                    Answer::FirstScreen(page) => page,
                    other => return Err(ClientError::Unexpected(Box::new(other))),
                };
            page.users.retain(|user| screen.users.iter().all(|known| known.id != user.id));
            screen.users.extend(page.users);
            screen.conversations.extend(page.conversations);
            screen.workspace_name = page.workspace_name;
            screen.next = page.next;
            if screen.next.is_empty() {
                return Ok(screen);
            }
        }
    }

    /// Finds users and channels by prefix, id or name.
    pub async fn query(&self, query: v1::DirectoryQuery) -> Result<v1::DirectoryResults, ClientError> {
        match self.call(Command::Query(query)).await? {
            Answer::Results(results) => Ok(results),
            other => Err(ClientError::Unexpected(Box::new(other))),
        }
    }

    /// Returns a user that the server has described, without a request. Requires
    /// [`ClientBuilder::with_profiles`](super::ClientBuilder::with_profiles). Use [`Self::query`] for any other user.
    pub fn profile(&self, user: &str) -> Option<v1::DirectoryUser> {
        self.shared.state().users.as_ref()?.get(user).cloned()
    }
}

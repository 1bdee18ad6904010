//! Gives stored rows and events the current public URL, before they are sent to a client.
//!
//! Files, profile photos and emoji are stored with the URL of the time when they were uploaded. The stored data never
//! changes, so a new `actors.public_url` needs no migration.

use actors_model::command::EventContext;
use actors_model::conversation::files::links::{self, URL_PATH};
use proto::id::{FileId, WorkspaceId};
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{Content, DirectoryUser, Event, File, ItemRow, MessageRow, UserProfile, UserRow};
use std::borrow::Cow;
use std::sync::Arc;

const PHOTOS_PATH: &str = "/files-pub/photos/";
const EMOJI_PATH: &str = "/files-pub/emoji/";

/// The address at which one workspace's files are served. URLs of other servers and workspaces stay unchanged.
#[derive(Debug, Clone, Copy)]
pub struct PublicUrl<'a> {
    address: &'a str,
    workspace: &'a WorkspaceId,
}

/// Returns the changed value if there is one, and otherwise the stored one.
fn or_stored<T: Clone>(changed: Option<T>, stored: &T) -> Cow<'_, T> {
    changed.map_or(Cow::Borrowed(stored), Cow::Owned)
}

impl<'a> PublicUrl<'a> {
    /// Takes the value of `actors.public_url`. An empty one changes nothing.
    pub fn new(public_url: &'a str, workspace: &'a WorkspaceId) -> Self {
        Self { address: public_url.trim_end_matches('/'), workspace }
    }

    /// Returns a file with its current URL.
    pub fn file(self, file: &File) -> Cow<'_, File> {
        or_stored(self.changed_file(file), file)
    }

    /// Returns a message with the current URLs in its files, and in its links to them.
    pub fn message(self, row: &MessageRow) -> Cow<'_, MessageRow> {
        or_stored(self.changed_message(row), row)
    }

    /// Returns a user with the current URL of their photo.
    pub fn user(self, row: &UserRow) -> Cow<'_, UserRow> {
        let profile = self.changed_profile(row.profile.as_ref());
        or_stored(profile.map(|profile| UserRow { profile: Some(profile), ..row.clone() }), row)
    }

    /// Gives the users of the native protocol the current URLs of their photos.
    pub fn update_users(self, users: &mut [DirectoryUser]) {
        for user in users {
            if let Some(profile) = self.changed_profile(user.profile.as_ref()) {
                user.profile = Some(profile);
            }
        }
    }

    /// Returns an item with the current URL of its file or emoji, if it has one.
    pub fn item(self, row: &ItemRow) -> Cow<'_, ItemRow> {
        or_stored(self.changed_item(row), row)
    }

    /// Returns an event with the current URLs in its message, profile or item.
    pub fn event(self, event: &Event) -> Cow<'_, Event> {
        let body = event.body.as_ref().and_then(|body| self.changed_body(body));
        or_stored(body.map(|body| Event { body: Some(body), ..event.clone() }), event)
    }

    /// Returns the messages that accompany an event, with the current URLs.
    pub fn event_context(self, stored: &EventContext) -> Cow<'_, EventContext> {
        let [message, previous, parent] = [&stored.message, &stored.previous, &stored.parent]
            .map(|row| self.changed_message(row.as_deref()?).map(Arc::new));
        if message.is_none() && previous.is_none() && parent.is_none() {
            return Cow::Borrowed(stored);
        }
        Cow::Owned(EventContext {
            message: message.or_else(|| stored.message.clone()),
            previous: previous.or_else(|| stored.previous.clone()),
            parent: parent.or_else(|| stored.parent.clone()),
        })
    }

    /// Returns the current form of a URL that has this path and then the workspace's id, if it differs.
    fn changed_url(self, url: &str, path: &str) -> Option<String> {
        let (address, rest) = url.split_once(path)?;
        let is_own = rest.strip_prefix(self.workspace.as_str())?.starts_with(['-', '/']);
        let differs = address != self.address && !self.address.is_empty();
        (is_own && differs).then(|| format!("{}{path}{rest}", self.address))
    }

    fn changed_file(self, file: &File) -> Option<File> {
        let url = self.changed_url(&file.url, URL_PATH)?;
        // Slack's URLs have the same path, but its ids have no owner.
        FileId::parse(&file.id).ok()?.owner()?;
        Some(File { url, ..file.clone() })
    }

    fn changed_content(self, stored: Option<&Content>) -> Option<Content> {
        let stored = stored.filter(|stored| !stored.files.is_empty() && !self.address.is_empty())?;
        let mut content = Cow::Borrowed(stored);
        for (at, file) in stored.files.iter().enumerate() {
            if let Some(changed) = self.changed_file(file) {
                content.to_mut().files[at] = changed;
                links::set_address(content.to_mut(), &file.id, self.address);
            } else if file.referenced && file.url.starts_with(self.address) {
                // The link may be from a time between the upload and a return to the upload's address.
                links::set_address(content.to_mut(), &file.id, self.address);
            }
        }
        match content {
            Cow::Owned(content) if content != *stored => Some(content),
            _ => None,
        }
    }

    fn changed_message(self, row: &MessageRow) -> Option<MessageRow> {
        let content = self.changed_content(row.content.as_ref())?;
        Some(MessageRow { content: Some(content), ..row.clone() })
    }

    fn changed_profile(self, profile: Option<&UserProfile>) -> Option<UserProfile> {
        let profile = profile?;
        let photo_url = self.changed_url(&profile.photo_url, PHOTOS_PATH)?;
        Some(UserProfile { photo_url, ..profile.clone() })
    }

    fn changed_item(self, row: &ItemRow) -> Option<ItemRow> {
        let what = match row.what.as_ref()? {
            What::Emoji(emoji) => {
                let url = self.changed_url(&emoji.url, EMOJI_PATH)?;
                What::Emoji(proto::v1::Emoji { url, ..emoji.clone() })
            }
            What::KeptFile(kept) => {
                let file = self.changed_file(kept.file.as_ref()?)?;
                What::KeptFile(proto::v1::KeptFile { file: Some(file), ..kept.clone() })
            }
            _ => return None,
        };
        Some(ItemRow { what: Some(what), ..row.clone() })
    }

    fn changed_body(self, body: &Body) -> Option<Body> {
        Some(match body {
            Body::Posted(posted) => {
                let content = self.changed_content(posted.content.as_ref())?;
                Body::Posted(proto::v1::Posted { content: Some(content), ..posted.clone() })
            }
            Body::Edited(edited) => {
                let content = self.changed_content(edited.content.as_ref())?;
                Body::Edited(proto::v1::Edited { content: Some(content), ..edited.clone() })
            }
            Body::UserChanged(changed) => {
                let profile = self.changed_profile(changed.profile.as_ref())?;
                Body::UserChanged(proto::v1::UserChanged { profile: Some(profile), ..changed.clone() })
            }
            Body::ItemKept(kept) => {
                let item = self.changed_item(kept.item.as_ref()?)?;
                Body::ItemKept(proto::v1::ItemKept { item: Some(item), ..kept.clone() })
            }
            _ => return None,
        })
    }
}

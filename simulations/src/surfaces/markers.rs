//! Markers: the unique words in every text, name and address. Each has an audience, and ends with its subject.

use super::access;
use super::facts::{Facts, Fold, State};
use super::peers::{DELETION, Delivery, SHARED_LINKS};
use super::table::Table;
use crate::invariants::{audiences, no_phantom};
use crate::world::report::Checked;
use proto::ts::Micros;
use std::time::Duration;

pub(super) const PREFIX: &str = "mk";
const DIGITS: usize = 5;
const SUFFIX: char = 'z';
/// Number of characters before a marker that a report shows.
const CONTEXT_CHARS: usize = 400;

/// What a marker is a part of.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Subject {
    Public,
    /// Something that the whole workspace may know, unless the logs show it to be one of the others.
    Workspace,
    /// A text that only its author may know.
    Note,
    /// Any text in this conversation.
    Conversation(String),
    Message(String, Micros),
    ChannelName(String),
    Profile(String),
    Address(String),
    Group,
}

#[derive(Debug)]
pub(super) struct Marker {
    pub(super) workspace: String,
    /// The user who sent it, or an empty string.
    pub(super) author: String,
    pub(super) surface: String,
    pub(super) subject: Subject,
    pub(super) sent: Duration,
    /// The file whose name or content it is.
    pub(super) file: Option<String>,
    /// The name of that file, if the outcome of its upload is unknown.
    pub(super) uncertain_upload: Option<String>,
    /// Whether every call that had it was refused.
    pub(super) is_refused: bool,
    /// Whether it was sent after a backup that has since been restored.
    pub(super) is_lost: bool,
}

#[derive(Default)]
pub(super) struct Markers(pub(super) Vec<Marker>);

pub(super) fn word(number: usize) -> String {
    format!("{PREFIX}{number:0DIGITS$}{SUFFIX}")
}

/// Returns the numbers of the markers in a text.
pub(super) fn find(text: &str) -> impl Iterator<Item = usize> {
    text.split(PREFIX).skip(1).filter_map(|rest| rest.get(..=DIGITS)?.strip_suffix(SUFFIX)?.parse().ok())
}

/// Returns the part of a text that ends with a marker.
pub(super) fn excerpt(text: &str, number: usize) -> String {
    let before = text.split(&word(number)).next().unwrap_or_default();
    let skipped = before.chars().count().saturating_sub(CONTEXT_CHARS);
    before.chars().skip(skipped).collect::<String>() + &word(number)
}

impl Markers {
    pub(super) fn add(&mut self, marker: Marker) -> String {
        self.0.push(marker);
        word(self.0.len() - 1)
    }

    pub(super) fn subject<'a>(&'a self, fold: &'a Fold, number: usize) -> &'a Subject {
        let marker = &self.0[number];
        match (&marker.subject, fold.subjects.get(&number)) {
            // A scheduled message that could not be posted while its channel existed has gone back to its author.
            (Subject::Conversation(channel), Some(Subject::Message(other, us)))
                if marker.surface == "chat.scheduleMessage"
                    && other != channel
                    && fold.deleted_us.get(channel).is_some_and(|deleted_us| us < deleted_us) =>
            {
                &Subject::Note
            }
            // Other messages repeat a text that is kept elsewhere too, such as a reminder's.
            (_, Some(Subject::Message(..))) if marker.surface != "chat.postMessage" => &marker.subject,
            (Subject::Workspace, Some(found)) | (_, Some(found @ Subject::Message(..))) => found,
            (sent, _) => sent,
        }
    }

    /// Returns whether the logs say that a marker's subject has been deleted, or a restore has lost it.
    pub(super) fn is_erased(&self, fold: &Fold, number: usize) -> bool {
        let marker = &self.0[number];
        let state = &fold.state;
        let is_erased = |user: &String| state.users.get(user).is_some_and(|user| user.is_erased);
        let is_deleted = |channel: &String| state.channels.get(channel).is_some_and(|found| found.is_deleted);
        let is_file_gone = |file: &String| fold.deleted_files.contains(file) || is_erased(&marker.author);
        // An upload can fail after its file is stored, and before a message shares it.
        let is_unshared = marker.file.as_ref().is_some_and(|file| fold.unshared_files.contains(file))
            || marker.uncertain_upload.as_ref().is_some_and(|name| !fold.shared_file_names.contains(name));
        marker.is_lost
            || (state.deleted_workspaces.contains(&marker.workspace) && marker.subject != Subject::Public)
            || marker.file.as_ref().is_some_and(is_file_gone)
            || match self.subject(fold, number) {
                Subject::Public | Subject::Workspace | Subject::Group => false,
                Subject::Conversation(_) if is_unshared => false,
                Subject::Note => is_erased(&marker.author),
                Subject::Conversation(channel) | Subject::ChannelName(channel) => is_deleted(channel),
                Subject::Message(channel, us) => {
                    is_deleted(channel)
                        || is_erased(&marker.author)
                        || fold.replaced_messages.contains(&(channel.clone(), *us))
                }
                Subject::Profile(user) | Subject::Address(user) => is_erased(user),
            }
    }

    /// Checks that the receiver may know each marker in a delivery. Returns their number.
    pub(super) fn check(
        &self,
        table: &Table,
        facts: &Facts,
        delivery: &Delivery,
        stale: Duration,
    ) -> Checked<usize> {
        let Delivery { user, what, requested, text } = delivery;
        for (number, marker) in find(text).filter_map(|number| Some((number, self.0.get(number)?))) {
            no_phantom::INVARIANT.check(!marker.is_lost, || {
                format!("{what} shows {marker:?}, which a restore has lost: {}", excerpt(text, number))
            })?;
            let subject = self.subject(&facts.fold, number);
            let may_know = |state: &State| {
                let is_in = |audience: &str, channel: &str| {
                    let kind = access::kind(state, &marker.workspace, channel, user);
                    table.includes(audience, kind, access::is_public(state, channel))
                };
                // The workspace's log keeps how a channel was listed while it was public.
                let sees = |channel: &str| {
                    let was_public = || {
                        facts
                            .since(marker.sent.saturating_sub(stale))
                            .any(|then| access::is_public(then, channel))
                    };
                    is_in("viewers", channel) || is_in("full_users", "") && was_public()
                };
                match subject {
                    _ if what == DELETION => false,
                    Subject::Public => true,
                    Subject::Note => false,
                    Subject::Workspace | Subject::Profile(_) => is_in("workspace", ""),
                    Subject::Conversation(channel) if marker.describes_channel() => sees(channel),
                    Subject::Conversation(channel) | Subject::Message(channel, _) => {
                        is_in(if what == SHARED_LINKS { "viewers" } else { "readers" }, channel)
                    }
                    Subject::ChannelName(channel) => sees(channel),
                    Subject::Address(of) => of == user || is_in("full_users", ""),
                    Subject::Group => is_in("full_users", ""),
                }
            };
            let since = requested.unwrap_or(marker.sent).saturating_sub(stale);
            audiences::INVARIANT.check(marker.author == *user || facts.since(since).any(may_know), || {
                let receiver = facts.fold.state.users.get(user);
                let shown = excerpt(text, number);
                format!("{what} shows {subject:?} of {marker:?} to {user} {receiver:?}: {shown}")
            })?;
        }
        Ok(find(text).count())
    }
}

impl Marker {
    fn describes_channel(&self) -> bool {
        matches!(self.surface.as_str(), "conversations.setTopic" | "conversations.setPurpose")
    }
}

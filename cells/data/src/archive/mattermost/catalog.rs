//! Reads the lines of an export. It keeps everything but the posts, which it passes to a sort.

use super::lines::{self, Channel, Emoji, InvalidLine, Line, Post, User};
use super::posts;
use super::samples::Samples;
use crate::archive::reader::ArchiveReader;
use crate::archive::sort::Sorter;
use crate::archive::{ArchiveError, ArchiveSummary};
use std::collections::{BTreeMap, BTreeSet};

/// The version of the format. Mattermost has never used another.
const VERSION: u64 = 1;
/// Maximum size of the lines other than posts, and maximum number of conversations and of their authors.
const LISTS_BYTES_MAX: usize = 4 << 30;
const ENTRIES_MAX: usize = 20_000_000;
/// Maximum number of invalid lines that are reported by number. The summary counts all of them.
const NAMED_LINES_MAX: u64 = 100;
/// Maximum number of unknown types that are reported by name, and the length of such a name.
const UNKNOWN_TYPES_MAX: usize = 20;
const TYPE_CHARS_MAX: usize = 40;

/// How the export refers to a conversation.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::archive) enum Place {
    Channel { team: String, name: String },
    Direct(BTreeSet<String>),
}

/// A conversation that any line mentions.
pub(in crate::archive) struct Conversation {
    pub(super) place: Place,
    /// Its line. Of a direct conversation, only the header is set.
    pub(super) line: Option<Channel>,
    /// The names of the users who have posted or reacted in it.
    pub(super) people: BTreeSet<String>,
    /// The time of its first message, and a hash of its text.
    pub(super) first: Option<(u64, u64)>,
    /// The next millisecond that has a message.
    pub(super) second_ms: Option<u64>,
    pub(super) messages: u64,
}

/// Everything in an export except its posts.
#[derive(Default)]
pub(in crate::archive) struct Catalog {
    pub(in crate::archive) teams: BTreeSet<String>,
    pub(super) users: BTreeMap<String, User>,
    /// A conversation's position here is its number in the sort.
    pub(super) conversations: Vec<Conversation>,
    pub(in crate::archive) emoji: Vec<Emoji>,
    pub(super) samples: Samples,
    /// The time of the newest message.
    pub(in crate::archive) last_ms: u64,
    /// The number of lines, by type.
    pub(in crate::archive) lines: BTreeMap<String, u64>,
}

struct CatalogReader<'a> {
    catalog: Catalog,
    numbers: BTreeMap<Place, usize>,
    sorter: &'a mut Sorter,
    summary: &'a mut ArchiveSummary,
    progress: &'a mut dyn FnMut(String),
    line_number: u64,
    lists_bytes: usize,
    entries: usize,
}

/// Reads all lines. Changes nothing in the workspace.
pub(in crate::archive) fn read(
    source: &mut ArchiveReader,
    entry: usize,
    sorter: &mut Sorter,
    summary: &mut ArchiveSummary,
    progress: &mut dyn FnMut(String),
) -> Result<Catalog, ArchiveError> {
    let mut reader = CatalogReader {
        catalog: Catalog::default(),
        numbers: BTreeMap::new(),
        sorter,
        summary,
        progress,
        line_number: 0,
        lists_bytes: 0,
        entries: 0,
    };

    if let Some(problem) = source.each_line(entry, |line| reader.take(line))? {
        // The lines are in no order, so any part of the file can hold a conversation's oldest messages.
        return Err(ArchiveError::unusable(format!(
            "cannot read {} after line {}: {problem}. Copy or create the export again",
            source.name(entry),
            reader.line_number
        )));
    }
    Ok(reader.catalog)
}

impl CatalogReader<'_> {
    fn take(&mut self, line: Option<&[u8]>) -> Result<(), ArchiveError> {
        self.line_number += 1;
        let text = match line.map(std::str::from_utf8) {
            Some(Ok(text)) => text,
            Some(Err(error)) if error.error_len().is_some() => {
                return Err(self.stop("it is not UTF-8. Save the file as UTF-8, as Mattermost writes it"));
            }
            Some(Err(_)) => return self.report_invalid("", "it ends within a character"),
            None => return self.report_invalid("", "it is larger than 64 MiB"),
        };
        for json in text.split('\r').map(str::trim).filter(|json| !json.is_empty()) {
            match lines::parse(json) {
                Ok(line) => self.add(line, json.len())?,
                Err(InvalidLine { kind, problem }) => self.report_invalid(&kind, &problem)?,
            }
        }
        if self.lists_bytes > LISTS_BYTES_MAX || self.entries > ENTRIES_MAX {
            return Err(self.stop("the export has too many users, conversations or members"));
        }
        Ok(())
    }

    fn stop(&self, problem: &str) -> ArchiveError {
        ArchiveError::unusable(format!("cannot read line {}: {problem}", self.line_number))
    }

    /// Counts a line, and returns the number of such lines so far.
    fn count(&mut self, kind: &str) -> u64 {
        let count = self.catalog.lines.entry(kind.to_owned()).or_default();
        *count += 1;
        *count
    }

    fn report_invalid(&mut self, kind: &str, problem: &str) -> Result<(), ArchiveError> {
        if !kind.is_empty() && !lines::TYPES.contains(&kind) {
            self.report_unknown(kind);
            return Ok(());
        }
        if kind == "user" {
            return Err(self.stop(&format!(
                "{problem}. Repair this user first, because a later import cannot correct the authors of messages"
            )));
        }
        if self.count("invalid") <= NAMED_LINES_MAX {
            (self.progress)(format!("line {}: left out: {problem}", self.line_number));
        }
        self.summary.skip("lines: invalid or too large".into(), 1);
        Ok(())
    }

    fn report_unknown(&mut self, kind: &str) {
        let name: String = kind.chars().take(TYPE_CHARS_MAX).collect();
        let lines = &self.catalog.lines;
        let has_room = lines.len() < lines::TYPES.len() + UNKNOWN_TYPES_MAX || lines.contains_key(&name);
        let name = if has_room { name.as_str() } else { "other" };
        self.count(name);
        self.summary.skip(format!("lines: the type \"{name}\" is not imported"), 1);
    }

    fn add(&mut self, line: Line, bytes: usize) -> Result<(), ArchiveError> {
        let kind = line.kind.as_str();
        let added = match kind {
            "" => return self.report_invalid("", "it has no type"),
            "version" if line.version != VERSION => {
                let problem = format!("the format has version {}, and Waggle reads {VERSION}", line.version);
                return Err(self.stop(&problem));
            }
            "version" => Some(()),
            "team" => line
                .team
                .filter(|team| !team.name.is_empty())
                .map(|team| _ = self.catalog.teams.insert(team.name)),
            "channel" => line
                .channel
                .filter(|channel| !channel.name.is_empty())
                .map(|channel| self.add_channel(channel)),
            "user" => line.user.and_then(|user| self.add_user(user)),
            "bot" => line.bot.and_then(|bot| self.add_user(User { is_bot: true, ..bot })),
            "direct_channel" => line.direct_channel.map(|direct| {
                let members =
                    direct.members.into_iter().chain(direct.participants.into_iter().map(|user| user.name));
                let number = self.number(Place::Direct(members.collect()));
                self.describe(number, Channel { header: direct.header, ..Channel::default() });
            }),
            "post" => line.post.map(|post| self.add_post(post, false)).transpose()?,
            "direct_post" => line.direct_post.map(|post| self.add_post(post, true)).transpose()?,
            "emoji" => line.emoji.map(|emoji| self.catalog.emoji.push(emoji)),
            _ => {
                self.report_unknown(kind);
                return Ok(());
            }
        };
        if added.is_none() {
            return self.report_invalid(kind, &format!("its {kind} is missing or has no name"));
        }

        self.count(kind);
        if !kind.ends_with("post") {
            self.lists_bytes += bytes;
        }
        Ok(())
    }

    fn number(&mut self, place: Place) -> usize {
        *self.numbers.entry(place).or_insert_with_key(|place| {
            self.entries += if let Place::Direct(members) = place { 1 + members.len() } else { 1 };
            let place = place.clone();
            let conversation = Conversation {
                place,
                line: None,
                people: BTreeSet::new(),
                first: None,
                second_ms: None,
                messages: 0,
            };
            self.catalog.conversations.push(conversation);
            self.catalog.conversations.len() - 1
        })
    }

    fn add_channel(&mut self, channel: Channel) {
        // Converters such as mmetl write no lines for teams.
        self.catalog.teams.insert(channel.team.clone());
        let number = self.number(Place::Channel { team: channel.team.clone(), name: channel.name.clone() });
        self.describe(number, channel);
    }

    fn describe(&mut self, number: usize, channel: Channel) {
        let line = &mut self.catalog.conversations[number].line;
        if line.is_some() {
            self.summary.skip("conversations: duplicate".into(), 1);
        }
        // A channel that any line calls private stays private.
        if line.as_ref().is_none_or(|first| first.is_public() && !channel.is_public()) {
            *line = Some(channel);
        }
    }

    fn add_user(&mut self, user: User) -> Option<()> {
        if user.username.is_empty() {
            return None;
        }
        let Some(first) = self.catalog.users.get_mut(&user.username) else {
            self.catalog.users.insert(user.username.clone(), user);
            return Some(());
        };
        // Some exports list a bot as a user too, and only that line has its memberships.
        first.is_bot |= user.is_bot;
        first.delete_at = first.delete_at.max(user.delete_at);
        first.teams.extend(user.teams);
        self.summary.skip("users: duplicate".into(), 1);
        Some(())
    }

    fn add_post(&mut self, mut post: Post, is_direct: bool) -> Result<(), ArchiveError> {
        let place = if is_direct {
            Place::Direct(post.channel_members.drain(..).collect())
        } else {
            Place::Channel { team: std::mem::take(&mut post.team), name: std::mem::take(&mut post.channel) }
        };
        let number = self.number(place);

        let conversation = &mut self.catalog.conversations[number];
        for record in posts::flatten(post) {
            let Some(record) = record else {
                self.summary.skip("messages: bad_timestamp".into(), 1);
                continue;
            };
            let Post { user, reactions, create_at, .. } = &record.post;
            for name in reactions.iter().map(|reaction| &reaction.user).chain([user]) {
                if !conversation.people.contains(name) {
                    conversation.people.insert(name.clone());
                    self.entries += 1;
                }
            }

            if let Some((first_ms, _)) = conversation.first.filter(|(first_ms, _)| first_ms != create_at) {
                let later_ms = first_ms.max(*create_at);
                conversation.second_ms = Some(conversation.second_ms.map_or(later_ms, |ms| ms.min(later_ms)));
            }
            if conversation.first.is_none_or(|(first_ms, _)| *create_at <= first_ms) {
                let own = (*create_at, record.text_hash());
                conversation.first = Some(conversation.first.map_or(own, |first| first.min(own)));
            }

            if let Place::Channel { team, .. } = &conversation.place {
                self.catalog.samples.offer(team, number, &record.post);
            }
            conversation.messages += 1;
            self.catalog.last_ms = self.catalog.last_ms.max(*create_at);
            self.sorter.push(record.key(number), &record)?;
        }
        Ok(())
    }
}

impl Channel {
    /// A channel of an unknown type is private.
    pub(super) fn is_public(&self) -> bool {
        self.kind.trim().eq_ignore_ascii_case("O")
    }
}

//! Gives ids to the channels of a Mattermost export, so that a later export finds the same channels.
//!
//! A channel can be renamed, and its name can pass to another one. Its first message can be edited or deleted. Each
//! channel therefore has two ids, one from its first message and one from its name, and the node remembers both.

use super::Import;
use crate::archive::ArchiveError;
use crate::archive::mattermost::derive_id;
use crate::archive::mattermost::selection::SelectedConversation;
use actors_admin::archive_commands::{self as commands, Step};
use actors_admin::archive_placement::{Place, Placed};
use actors_admin::archive_results::LocalConversation;
use actors_admin::command::Command;
use actors_model::archive::ConversationList;
use serde_json::json;
use std::collections::BTreeMap;

/// The ids under which a channel is imported.
pub(super) struct ChannelIds {
    pub(super) id: String,
    pub(super) alias: String,
    /// The id that it has or will have here.
    pub(super) local: String,
    pub(super) exists: bool,
}

/// What the node knows about an id.
enum Lookup {
    Unknown,
    Found(String),
    /// It is that of a channel which takes no import, such as a deleted one.
    Refused,
}

fn alias(team: &str, name: &str) -> String {
    derive_id('C', &["name", team, name])
}

impl Import<'_> {
    /// Returns the ids of the channels, by their numbers in the sort.
    pub(super) fn channel_ids(
        &mut self,
        conversations: &[SelectedConversation],
    ) -> Result<BTreeMap<usize, ChannelIds>, ArchiveError> {
        let channels = || conversations.iter().filter(|conversation| !conversation.mention.is_empty());
        let mut starts = BTreeMap::<_, usize>::new();
        channels().for_each(|channel| *starts.entry((&channel.team, channel.first)).or_default() += 1);
        let mut all = BTreeMap::new();
        let mut unknown = Vec::new();
        for channel in channels() {
            let alias = alias(&channel.team, &channel.mention);
            let is_shared = starts[&(&channel.team, channel.first)] > 1;
            let name = if is_shared { channel.mention.as_str() } else { "" };
            let by_start = |(ms, text): (u64, u64)| {
                derive_id('C', &["start", &channel.team, &format!("{ms} {text}"), name])
            };
            let id = channel
                .first
                .map_or_else(|| derive_id('C', &["empty", &channel.team, &channel.mention]), by_start);
            let mut ids = ChannelIds { local: id.clone(), id, alias, exists: false };
            let mut found = self.look_up(channel.list, &ids.id)?;
            // Two private channels can begin with the same announcement, so the time of the second message counts too.
            if let (Lookup::Unknown, ConversationList::Groups, Some(second_ms)) =
                (&found, channel.list, channel.second_ms)
            {
                ids.id = derive_id('C', &["second", &ids.id, &second_ms.to_string()]);
                ids.local.clone_from(&ids.id);
                found = self.look_up(channel.list, &ids.id)?;
            }
            match found {
                Lookup::Found(local) => {
                    ids.local = local;
                    ids.exists = true;
                }
                Lookup::Unknown => unknown.push(channel),
                Lookup::Refused => {}
            }
            self.taken_channels.insert(ids.local.clone());
            all.insert(channel.number, ids);
        }
        // Names come second, because a renamed channel must claim its history before the new bearer of its name does.
        for channel in unknown {
            let Some(ids) = all.get_mut(&channel.number) else { continue };
            match self.look_up(channel.list, &ids.alias)? {
                Lookup::Unknown => continue,
                Lookup::Refused => {}
                Lookup::Found(local) => {
                    if !self.taken_channels.insert(local.clone()) {
                        continue;
                    }
                    if !self.may_continue(channel, &local)? {
                        self.discontinued.insert(local);
                        continue;
                    }
                    ids.local = local;
                    ids.exists = true;
                }
            }
            std::mem::swap(&mut ids.id, &mut ids.alias);
        }
        Ok(all)
    }

    /// Returns whether one of a team's channels has been imported.
    pub(super) fn has_any_channel(&self, team: &str, names: &[String]) -> Result<bool, ArchiveError> {
        for name in names {
            if !matches!(self.look_up(ConversationList::Groups, &alias(team, name))?, Lookup::Unknown) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn look_up(&self, list: ConversationList, id: &str) -> Result<Lookup, ArchiveError> {
        let args = json!({ "list": list.name(), "conversation": { "id": id }, "sends_departures": true });
        match self.client.ask::<LocalConversation>(commands::Conversation::CHECK_VERB, args) {
            Ok(found) if found.new => Ok(Lookup::Unknown),
            Ok(found) => Ok(Lookup::Found(found.id)),
            Err(ArchiveError::Refused(_)) => Ok(Lookup::Refused),
            Err(error) => Err(error),
        }
    }

    /// A private channel that begins after the end of its namesake may be another one, whose members must not read the
    /// older history. It continues only a namesake that was imported without messages.
    fn may_continue(&self, channel: &SelectedConversation, local: &str) -> Result<bool, ArchiveError> {
        let was_empty = local == derive_id('C', &["empty", &channel.team, &channel.mention]);
        if channel.list == ConversationList::Channels || was_empty {
            return Ok(true);
        }
        let placed: Placed = self.client.ask(Place::VERB, json!({ "channel": local }))?;
        Ok(channel.first.is_some_and(|(first_ms, _)| first_ms * 1000 <= placed.last_us))
    }
}

//! Decides which teams, users and conversations of an export are imported, and with which rights. Pure.
//!
//! A workspace has no teams: each member can read every public channel. Only the members of the chosen teams therefore
//! become members of the workspace.

use super::catalog::{Catalog, Conversation, Place};
use super::derive_id;
use super::lines::User;
use super::samples::Sample;
use crate::archive::import::Caller;
use crate::archive::{ArchiveError, ArchiveSummary, ImportOptions};
use actors_model::archive::ConversationList;
use actors_model::names;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of teams that an error names.
const NAMED_TEAMS_MAX: usize = 20;
/// Maximum number of channels that are kept of each team that is left out.
const OTHER_CHANNELS_MAX: usize = 50;
/// Number of hexadecimal digits of a UUID.
const UUID_DIGITS: usize = 32;
const OTHER_TEAM: &str = "not in the chosen team";

/// A user to import.
pub(in crate::archive) struct SelectedUser {
    pub(in crate::archive) name: String,
    pub(in crate::archive) id: String,
    /// The user in Slack's format.
    pub(in crate::archive) entry: Value,
    /// The path of their photo, or an empty string.
    pub(in crate::archive) photo: String,
    pub(in crate::archive) samples: Vec<Sample>,
    /// Ids that stay when their name and address change.
    pub(in crate::archive) signs: Vec<String>,
    /// Their teams, if the chosen one is not among them.
    pub(in crate::archive) other_teams: Option<Vec<String>>,
}

impl SelectedUser {
    /// Returns their email address in lower case, or an empty string.
    pub(in crate::archive) fn address(&self) -> String {
        self.entry["profile"]["email"].as_str().unwrap_or_default().trim().to_lowercase()
    }

    /// Returns the part of the entry by which the node finds an account.
    pub(in crate::archive) fn identity(&self) -> Value {
        let mut identity = self.identity_without_name();
        for field in ["alias", "name", "is_bot", "is_restricted", "is_stranger"] {
            identity[field] = self.entry[field].clone();
        }
        identity
    }

    pub(in crate::archive) fn identity_without_name(&self) -> Value {
        json!({ "id": self.id, "author": self.entry["author"], "profile": { "email": self.address() } })
    }
}

/// A conversation to import.
pub(in crate::archive) struct SelectedConversation {
    /// Its number in the sort.
    pub(in crate::archive) number: usize,
    pub(in crate::archive) list: ConversationList,
    /// A channel's team, and the name by which messages mention it. Both are empty for a direct conversation.
    pub(in crate::archive) team: String,
    pub(in crate::archive) mention: String,
    /// A channel's name here, or the names of a direct conversation's members.
    pub(in crate::archive) label: String,
    pub(in crate::archive) header: String,
    pub(in crate::archive) purpose: String,
    pub(in crate::archive) is_archived: bool,
    pub(in crate::archive) members: BTreeSet<String>,
    pub(in crate::archive) has_guests: bool,
    /// The time of its first message, and a hash of its text.
    pub(in crate::archive) first: Option<(u64, u64)>,
    /// The next millisecond that has a message.
    pub(in crate::archive) second_ms: Option<u64>,
    pub(in crate::archive) messages: u64,
}

/// The part of an export that is imported.
#[derive(Default)]
pub(in crate::archive) struct Selection {
    pub(in crate::archive) teams: Vec<String>,
    pub(in crate::archive) users: Vec<SelectedUser>,
    /// The users of other teams who are left out. One who has an account here may have left the chosen team.
    pub(in crate::archive) outsiders: Vec<SelectedUser>,
    /// The names of some channels of each other team, which tell whether that team has been imported.
    pub(in crate::archive) other_channels: BTreeMap<String, Vec<String>>,
    /// In the order of the sort.
    pub(in crate::archive) conversations: Vec<SelectedConversation>,
    /// Lines for the operator about users who get fewer rights than members.
    pub(in crate::archive) notes: Vec<String>,
}

/// The teams that are imported.
struct Choice<'a> {
    catalog: &'a Catalog,
    teams: BTreeSet<&'a str>,
    /// Whether other teams are left out.
    is_partial: bool,
}

fn has_role(roles: &str, role: &str) -> bool {
    roles.split([' ', ',']).any(|own| own == role)
}

impl User {
    fn is_in(&self, team: &str) -> bool {
        self.teams.iter().any(|own| own.name == team)
    }
    fn is_guest(&self) -> bool {
        has_role(&self.roles, "system_guest")
            || self.teams.iter().any(|team| has_role(&team.roles, "team_guest"))
    }
    fn is_system_admin(&self) -> bool {
        has_role(&self.roles, "system_admin")
    }

    /// Derives ids from the number or UUID that an identity provider has given the user, and from their first words.
    fn signs(&self, samples: &[Sample]) -> Vec<String> {
        let id = self.auth_data.replace(['-', '\\'], "");
        let is_number = !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_digit());
        let is_uuid = id.len() == UUID_DIGITS && id.bytes().all(|byte| byte.is_ascii_hexdigit());

        let mut signs = Vec::new();
        if is_number || is_uuid {
            signs.push(derive_id('U', &["provider", &self.auth_service, &id]));
        }
        if let Some(first) = samples.iter().filter(|sample| !sample.word.is_empty()).min() {
            signs.push(derive_id('U', &["post", &first.ms.to_string(), &first.word]));
        }
        signs
    }
}

/// Fails if the options do not say which teams to import, or if a merge would widen access without consent.
pub(in crate::archive) fn select(
    catalog: &Catalog,
    options: &ImportOptions,
    caller: Caller,
    summary: &mut ArchiveSummary,
) -> Result<Selection, ArchiveError> {
    if catalog.users.is_empty() && catalog.last_ms > 0 {
        return Err(ArchiveError::unusable(
            "the export has posts but no users. Add their lines first, because a later import cannot correct the \
             authors of messages",
        ));
    }
    let teams = choose_teams(catalog, options, caller)?;
    let choice = Choice { catalog, is_partial: teams.len() < catalog.teams.len(), teams };
    if choice.teams.len() > 1 && !options.widen_access {
        choice.require_same_access(caller)?;
    }

    let mut selection = Selection {
        teams: choice.teams.iter().map(|team| (*team).to_owned()).collect(),
        conversations: choice.conversations(summary),
        other_channels: choice.other_channels(),
        ..Selection::default()
    };
    choice.add_users(&mut selection, summary);
    add_signs(&mut selection.users);
    Ok(selection)
}

/// Fails if it would widen access to have these teams in one workspace.
pub(in crate::archive) fn require_same_access(
    catalog: &Catalog,
    teams: &[String],
    caller: Caller,
) -> Result<(), ArchiveError> {
    Choice { catalog, teams: teams.iter().map(String::as_str).collect(), is_partial: true }
        .require_same_access(caller)
}

fn choose_teams<'a>(
    catalog: &'a Catalog,
    options: &ImportOptions,
    caller: Caller,
) -> Result<BTreeSet<&'a str>, ArchiveError> {
    let all = catalog.teams.iter().map(String::as_str);
    let named = all.clone().take(NAMED_TEAMS_MAX).collect::<Vec<_>>().join(", ");
    let count = catalog.teams.len();
    match &options.team {
        Some(team) => match catalog.teams.get(&actors_model::names::fold(team)) {
            Some(team) => Ok([team.as_str()].into()),
            None => Err(ArchiveError::unusable(format!(
                "the export has no team {team:?}. Choose one of: {named}"
            ))),
        },
        None if count <= 1 || options.merge_teams => Ok(all.collect()),
        None => Err(ArchiveError::unusable(match caller {
            Caller::Job => format!("the export has {count} teams. Choose one, or merge them"),
            Caller::Operator => format!(
                "the export has {count} teams: {named}. Choose one with --team NAME, or import all with --merge-teams"
            ),
        })),
    }
}

impl Choice<'_> {
    fn has(&self, user: &User) -> bool {
        user.teams.iter().any(|team| self.teams.contains(team.name.as_str()))
    }

    /// Fails if a member of the workspace could read a public channel that they cannot read in Mattermost.
    fn require_same_access(&self, caller: Caller) -> Result<(), ArchiveError> {
        let channels =
            self.catalog.conversations.iter().filter_map(|conversation| conversation.line.as_ref());
        let channels = channels.filter(|line| line.is_public() && self.teams.contains(line.team.as_str()));
        let open: BTreeSet<&str> = channels.map(|line| line.team.as_str()).collect();

        let members = self.catalog.users.values().filter(|user| {
            self.has(user)
                && user.delete_at == 0
                && !user.is_bot
                && !user.is_guest()
                && !user.is_system_admin()
        });
        let mut gains = members.filter_map(|user| Some((user, open.iter().find(|team| !user.is_in(team))?)));
        let Some((user, team)) = gains.next() else { return Ok(()) };

        let advice = match caller {
            Caller::Job if self.is_partial => "The other team is here already. Use another workspace",
            Caller::Job => "Allow that, or choose one team",
            Caller::Operator => {
                "Allow that with --widen-access, or import each --team into a workspace of its own"
            }
        };
        Err(ArchiveError::unusable(format!(
            "a merge would let {} of the users read the public channels of a team that they are not in, such as {} in \
             {team}. {advice}",
            1 + gains.count(),
            user.username,
        )))
    }

    /// Returns why a conversation is left out.
    fn exclusion(&self, conversation: &Conversation) -> Option<&'static str> {
        match &conversation.place {
            Place::Channel { .. } if conversation.line.is_none() => {
                Some("no line describes the channel, so it may be private")
            }
            Place::Channel { team, .. } => (!self.teams.contains(team.as_str())).then_some(OTHER_TEAM),
            Place::Direct(members) if members.is_empty() || members.contains("") => {
                Some("the export does not name the members of the direct conversation")
            }
            Place::Direct(members) => {
                let mut users = members.iter().filter_map(|name| self.catalog.users.get(name));
                (self.is_partial && !users.any(|user| self.has(user) && !user.is_bot)).then_some(OTHER_TEAM)
            }
        }
    }

    fn conversations(&self, summary: &mut ArchiveSummary) -> Vec<SelectedConversation> {
        let mut members = BTreeMap::<(&str, &str), BTreeSet<String>>::new();
        for user in self.catalog.users.values() {
            for team in &user.teams {
                for channel in &team.channels {
                    members.entry((&team.name, &channel.name)).or_default().insert(user.username.clone());
                }
            }
        }

        let mut selected = Vec::new();
        for (number, conversation) in self.catalog.conversations.iter().enumerate() {
            if let Some(why) = self.exclusion(conversation) {
                summary.skip(format!("conversations: {why}"), 1);
                if conversation.messages > 0 {
                    summary.skip(format!("messages: {why}"), conversation.messages);
                }
                continue;
            }

            let members = match &conversation.place {
                Place::Channel { team, name } => {
                    members.remove(&(team.as_str(), name.as_str())).unwrap_or_default()
                }
                Place::Direct(members) => members.clone(),
            };
            let has_guests =
                members.iter().any(|name| self.catalog.users.get(name).is_none_or(User::is_guest));
            selected.push(describe(number, conversation, members, has_guests));
        }

        separate_names(&mut selected);
        selected
    }

    fn other_channels(&self) -> BTreeMap<String, Vec<String>> {
        let mut channels = BTreeMap::<String, Vec<String>>::new();
        for conversation in &self.catalog.conversations {
            if let Place::Channel { team, name } = &conversation.place
                && !self.teams.contains(team.as_str())
            {
                let names = channels.entry(team.clone()).or_default();
                if names.len() < OTHER_CHANNELS_MAX {
                    names.push(name.clone());
                }
            }
        }
        channels
    }

    fn add_users(&self, selection: &mut Selection, summary: &mut ArchiveSummary) {
        let Selection { conversations, users, .. } = selection;
        let listed = &self.catalog.users;
        let people = |selected: &SelectedConversation| &self.catalog.conversations[selected.number].people;
        let mut needed: BTreeSet<&String> = conversations
            .iter()
            .flat_map(|selected| selected.members.iter().chain(people(selected)))
            .collect();
        let mut addresses = BTreeMap::<&str, usize>::new();
        listed.values().for_each(|user| *addresses.entry(&user.email).or_default() += 1);
        let knows_teams = listed.values().any(|user| !user.teams.is_empty());
        let mut teamless = 0;
        let mut outsiders = 0;
        for user in listed.values() {
            let is_needed = needed.remove(&user.username);
            let is_outside = knows_teams && !self.has(user);
            let mut selected = self.user(user, addresses[user.email.as_str()] > 1);
            if is_outside && !user.is_bot && self.is_partial {
                selected.entry["is_stranger"] = true.into();
                selected.other_teams = Some(user.teams.iter().map(|team| team.name.clone()).collect());
            }

            if is_outside && self.is_partial && !is_needed {
                summary.skip(format!("users: {OTHER_TEAM}"), 1);
                selected.photo.clear();
                selection.outsiders.push(selected);
                continue;
            }
            if selected.other_teams.is_some() {
                outsiders += 1;
            } else if is_outside && !user.is_bot && !user.is_system_admin() {
                selected.entry["is_restricted"] = true.into();
                teamless += usize::from(user.delete_at == 0);
            }
            users.push(selected);
        }
        // The messages and direct conversations of a user without a line need an account all the same.
        needed.retain(|name| !name.is_empty());
        for name in &needed {
            let mut selected = self.user(&User { username: (*name).clone(), ..User::default() }, false);
            selected.entry["is_stranger"] = true.into();
            users.push(selected);
        }
        let notes = [
            (teamless, "users in no team, who become guests"),
            (
                outsiders,
                "users outside the team who took part in its conversations, whose new accounts are deactivated guests",
            ),
            (needed.len(), "users without a line in the export, who become deactivated guests"),
        ];
        let notes =
            notes.iter().filter(|(count, _)| *count > 0).map(|(count, note)| format!("{note}: {count}"));
        selection.notes = notes.collect();
    }

    /// The id derives from the address, because a name that was given up can pass to another person.
    fn user(&self, user: &User, shares_address: bool) -> SelectedUser {
        let id = if user.is_bot || user.email.is_empty() {
            derive_id('U', &["name", &user.username])
        } else if shares_address {
            derive_id('U', &["address", &user.email, &user.username])
        } else {
            derive_id('U', &["address", &user.email])
        };

        let administers = |name: &&str| {
            user.teams.iter().any(|team| team.name == *name && has_role(&team.roles, "team_admin"))
        };
        let is_admin = user.is_system_admin() || (self.has(user) && self.teams.iter().all(administers));
        let full_name = format!("{} {}", user.first_name.trim(), user.last_name.trim());
        let real_name = if full_name.trim().is_empty() { &user.display_name } else { &full_name };

        let entry = json!({
            "id": id,
            "alias": derive_id('U', &["alias", &user.username]),
            "name": user.username,
            "real_name": real_name.trim(),
            "deleted": user.delete_at != 0,
            "is_bot": user.is_bot,
            "is_admin": is_admin && !user.is_guest() && !user.is_bot,
            "is_restricted": user.is_guest(),
            "directory_id": if user.auth_service == "ldap" { user.auth_data.as_str() } else { "" },
            "profile": {
                "email": user.email,
                "display_name": user.nickname,
                "first_name": user.first_name,
                "last_name": user.last_name,
                "title": user.position,
            },
        });

        let samples = self.catalog.samples.of(&user.username);
        SelectedUser {
            name: user.username.clone(),
            id,
            entry,
            photo: user.profile_image.clone(),
            signs: user.signs(&samples),
            samples,
            other_teams: None,
        }
    }
}

fn describe(
    number: usize,
    conversation: &Conversation,
    members: BTreeSet<String>,
    has_guests: bool,
) -> SelectedConversation {
    let no_line = Default::default();
    let line = conversation.line.as_ref().unwrap_or(&no_line);
    let list = match conversation.place {
        Place::Channel { .. } if line.is_public() => ConversationList::Channels,
        Place::Channel { .. } => ConversationList::Groups,
        Place::Direct(_) if members.len() <= 2 => ConversationList::Dms,
        Place::Direct(_) => ConversationList::Mpims,
    };
    let label = match conversation.place {
        Place::Direct(_) => members.iter().map(String::as_str).collect::<Vec<_>>().join(", "),
        Place::Channel { .. } => known_name(&line.name, &line.display_name),
    };

    SelectedConversation {
        number,
        list,
        team: line.team.clone(),
        mention: line.name.clone(),
        label,
        header: line.header.clone(),
        purpose: line.purpose.clone(),
        is_archived: line.deleted_at != 0,
        members,
        has_guests,
        first: conversation.first,
        second_ms: conversation.second_ms,
        messages: conversation.messages,
    }
}

/// Gives each entry those of its signs that no other user has.
fn add_signs(users: &mut [SelectedUser]) {
    let mut counts = BTreeMap::<String, usize>::new();
    for sign in users.iter().flat_map(|user| &user.signs) {
        *counts.entry(sign.clone()).or_default() += 1;
    }

    for user in users {
        user.signs.retain(|sign| counts[sign] == 1);
        user.entry["signs"] = user.signs.clone().into();
    }
}

/// Returns the name by which people know a channel. The one in its URL lacks other scripts, and stays after a rename.
fn known_name(name: &str, display_name: &str) -> String {
    let letters = |text: &str| names::fold(text).replace(|c: char| !c.is_alphanumeric(), "");
    let shown = letters(display_name);
    if shown.is_empty() || shown == letters(name) {
        name.to_owned()
    } else {
        names::fold(display_name.trim())
    }
}

/// Of the channels that share a name, that of the first team in the alphabet keeps it. The others become `NAME-TEAM`.
fn separate_names(conversations: &mut [SelectedConversation]) {
    let mut channels: Vec<_> =
        conversations.iter_mut().filter(|channel| !channel.mention.is_empty()).collect();
    channels.sort_by(|one, other| one.team.cmp(&other.team));
    let mut taken = BTreeSet::new();
    for channel in channels {
        if !taken.insert(channel.label.clone()) {
            channel.label = format!("{}-{}", channel.label, channel.team);
        }
    }
}

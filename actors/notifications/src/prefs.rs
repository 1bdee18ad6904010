//! A user's notification settings, which are values of `users.prefs.set` under Slack's names, and the rule that decides
//! whether a message notifies the user. An invalid setting has its default.

use super::facts::Facts;
use super::quiet_hours::QuietHours;
use actors_channel::views::Views;
use actors_context::{Context, items};
use actors_model::language::{self, Language};
use actors_model::time_zone::Zone;
use actors_model::words::keyword::Keyword;
use actors_store::StoreError;
use jiff::civil::Time;
use proto::id::{UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, Listener, Snooze};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// The item id of a user's snooze.
pub const SNOOZE: &str = "snooze";
/// The setting that holds the end, in seconds, of the scheduled period that the user has ended early.
pub const DND_ENDED: &str = "dnd_ended_ts";
/// The setting that is `none` if the user wants no email.
pub(super) const EMAIL: &str = "email_alerts";
const ALL: &str = "all_notifications_prefs";
const MUTED: &str = "muted_channels";
const KEYWORDS: &str = "highlight_words";
const DND_ENABLED: &str = "dnd_enabled";
const DND_START: &str = "dnd_start_hour";
const DND_END: &str = "dnd_end_hour";
/// The setting that gives the schedule a fixed offset from UTC, instead of the user's time zone.
pub const DND_OFFSET: &str = "dnd_tz_offset";
/// The names of all settings that affect notifications.
pub const NAMES: [&str; 9] =
    [ALL, MUTED, KEYWORDS, EMAIL, DND_ENABLED, DND_START, DND_END, DND_OFFSET, DND_ENDED];

/// Maximum number of keywords per user.
const KEYWORDS_MAX: usize = 50;
/// Maximum length of a keyword, in characters.
const KEYWORD_CHARS_MAX: usize = 80;
const DAY_S: i64 = 86_400;

/// The messages that notify a user.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Level {
    Everything,
    #[default]
    Mentions,
    Nothing,
}

#[derive(Debug, Clone, Copy, Default)]
struct ChannelPrefs {
    /// `None` stands for the user's default.
    level: Option<Level>,
    is_muted: bool,
    ignores_broadcasts: bool,
}

/// A user's settings.
#[derive(Debug, Clone, Default)]
pub struct Prefs {
    level: Level,
    channels: BTreeMap<String, ChannelPrefs>,
    /// Each keyword, as written and as analysed.
    keywords: Vec<(String, Keyword)>,
    ignores_threads: bool,
    quiet_hours: Option<QuietHours>,
    pub(crate) language: Language,
    /// Whether the user has turned email off.
    pub refuses_mail: bool,
    /// A sentence about each setting that is ignored because it is invalid.
    pub problems: Vec<String>,
}

impl Prefs {
    /// Reads a user's settings.
    #[cluster::boxed]
    pub async fn read(context: &Context, workspace: &WorkspaceId, user: &UserId) -> Result<Self, StoreError> {
        Self::read_in(context.views().uncached(), workspace, user).await
    }

    pub(crate) async fn read_in(
        views: Views<'_>,
        workspace: &WorkspaceId,
        user: &UserId,
    ) -> Result<Self, StoreError> {
        let rows = views.items(&Context::user(workspace, user), ItemKind::Preference).await?;
        let mut values = Map::new();
        for (name, item) in rows {
            if NAMES.contains(&name.as_str()) || language::PREFERENCES.contains(&name.as_str()) {
                let value = items::value_of(item).and_then(|value| serde_json::from_str(&value).ok());
                values.insert(name, value.unwrap_or_default());
            }
        }
        let mut prefs = Self::parse(&Value::Object(values));
        if let Some(QuietHours { zone: zone @ None, .. }) = &mut prefs.quiet_hours {
            *zone = views.user(workspace, user).await?.as_ref().map(Zone::of);
        }
        Ok(prefs)
    }

    /// Parses an object of settings by name.
    fn parse(values: &Value) -> Self {
        let mut prefs = Self { refuses_mail: values[EMAIL] == "none", ..Self::default() };
        let named = |name: &&str| values[*name].as_str().and_then(Language::named);
        prefs.language = language::PREFERENCES.iter().find_map(named).unwrap_or_default();

        let all = unquoted(&values[ALL]);
        if !all.is_object() && !all.is_null() {
            prefs.problems.push(format!("{ALL} is not a JSON object, and is ignored"));
        }
        let global = &all["global"];
        prefs.level = prefs.level_of(&global["global_mobile"], &global["global_desktop"]).unwrap_or_default();
        prefs.ignores_threads = unquoted(&global["threads_everything"]) == false;

        for (channel, set) in all["channels"].as_object().into_iter().flatten() {
            let level = prefs.level_of(&set["mobile"], &set["desktop"]);
            let is_muted = unquoted(&set["muted"]) == true;
            let ignores_broadcasts = unquoted(&set["suppress_at_channel"]) == true;
            prefs.channels.insert(channel.clone(), ChannelPrefs { level, is_muted, ignores_broadcasts });
        }
        for channel in list(&values[MUTED]) {
            prefs.channels.entry(channel.to_owned()).or_default().is_muted = true;
        }

        for keyword in list(&values[KEYWORDS]).chain(list(&global["global_keywords"])) {
            prefs.add_keyword(keyword);
        }

        if unquoted(&values[DND_ENABLED]) == true {
            prefs.quiet_hours = QuietHours::parse(values);
            if prefs.quiet_hours.is_none() {
                prefs.problems.push(format!(
                    "the schedule is ignored: {DND_START} and {DND_END} must be different times such as 22:00, and \
                     {DND_OFFSET} less than a day in seconds"
                ));
            }
        }

        prefs.problems.dedup();
        prefs
    }

    /// Parses the level for notifications while away, which defaults to the level for open clients.
    fn level_of(&mut self, mobile: &Value, desktop: &Value) -> Option<Level> {
        let level = if mobile.is_null() { desktop } else { mobile };
        match level.as_str() {
            Some("everything") => Some(Level::Everything),
            Some("mentions_dms") => Some(Level::Mentions),
            Some("nothing") => Some(Level::Nothing),
            _ if level.is_null() => None,
            _ => {
                self.problems.push(format!("a level in {ALL} is not everything, mentions_dms or nothing"));
                None
            }
        }
    }

    fn add_keyword(&mut self, keyword: &str) {
        if self.keywords.iter().any(|(known, _)| known == keyword) {
            return;
        }
        if self.keywords.len() < KEYWORDS_MAX && keyword.chars().count() <= KEYWORD_CHARS_MAX {
            self.keywords.push((keyword.to_owned(), Keyword::new(keyword)));
        } else {
            self.problems
                .push(format!("only {KEYWORDS_MAX} keywords of up to {KEYWORD_CHARS_MAX} characters notify"));
        }
    }

    /// Returns whether a message notifies the user, who is a member of its conversation.
    pub(super) fn wants(&self, user: &UserId, facts: &Facts) -> bool {
        let channel = self.channels.get(facts.channel.as_str()).copied().unwrap_or_default();
        let level = channel.level.unwrap_or(self.level);
        if facts.sender == user.as_str() || channel.is_muted || level == Level::Nothing {
            return false;
        }
        facts.is_direct
            || (facts.is_broadcast && !channel.ignores_broadcasts)
            || (facts.followers.contains(user) && !self.ignores_threads)
            || (facts.is_in_channel && level == Level::Everything)
            || self.is_addressed(user, facts)
    }

    /// Returns whether a message has the user's name, one of their groups or one of their keywords.
    pub(super) fn is_addressed(&self, user: &UserId, facts: &Facts) -> bool {
        facts.mentioned.contains(user)
            || self.keywords.iter().any(|(_, keyword)| facts.text().contains(keyword))
    }

    /// Returns whether the user has muted a conversation.
    pub fn is_muted(&self, channel: &str) -> bool {
        self.channels.get(channel).is_some_and(|set| set.is_muted)
    }

    /// Returns whether the user has muted a conversation, or its mentions of everyone.
    pub(super) fn ignores_broadcasts(&self, channel: &str) -> bool {
        self.channels.get(channel).is_some_and(|set| set.is_muted || set.ignores_broadcasts)
    }

    /// Returns the summary for the workspace's directory, without devices.
    pub(super) fn listener(&self) -> Listener {
        let chosen = self.channels.iter().filter(|(_, channel)| channel.level == Some(Level::Everything));
        Listener {
            keywords: self.keywords.iter().map(|(keyword, _)| keyword.clone()).collect(),
            everything: self.level == Level::Everything,
            channels: chosen.map(|(id, _)| id.clone()).collect(),
            devices: Vec::new(),
        }
    }

    /// Returns the start and end of the current or next scheduled period of Do Not Disturb.
    pub fn quiet_period(&self, now_us: Micros) -> Option<(Micros, Micros)> {
        self.quiet_hours.as_ref()?.period(now_us)
    }
}

impl QuietHours {
    fn parse(values: &Value) -> Option<Self> {
        let time = |name: &str, default: &str| {
            let text = if values[name].is_null() { default } else { values[name].as_str()? };
            let (hours, minutes) = text.split_once(':')?;
            Time::new(hours.parse().ok()?, minutes.parse().ok()?, 0, 0).ok()
        };
        let start = time(DND_START, "22:00")?;
        let end = time(DND_END, "08:00")?;
        let zone = match unquoted(&values[DND_OFFSET]) {
            Value::Null => None,
            offset => Some(Zone::fixed(
                offset.as_i64().filter(|offset| (1 - DAY_S..DAY_S).contains(offset))? as i32,
            )),
        };
        let ended_us = unquoted(&values[DND_ENDED]).as_u64().unwrap_or(0).saturating_mul(1_000_000);
        (start != end).then_some(Self { start, end, zone, ended_us })
    }
}

/// Parses a string as JSON. A client that posts a form sends every value as a string.
fn unquoted(value: &Value) -> Value {
    value.as_str().and_then(|text| serde_json::from_str(text).ok()).unwrap_or_else(|| value.clone())
}

fn list(value: &Value) -> impl Iterator<Item = &str> {
    value.as_str().unwrap_or_default().split(',').map(str::trim).filter(|item| !item.is_empty())
}

/// Returns the end time of a user's snooze, or 0 if none is active.
pub async fn snoozed_until(
    context: &Context,
    workspace: &WorkspaceId,
    user: &UserId,
) -> Result<Micros, StoreError> {
    match context.item(&Context::user(workspace, user), ItemKind::Snooze, SNOOZE).await? {
        Some(What::Snooze(Snooze { until_us })) if until_us > context.host.now_us() => Ok(until_us),
        _ => Ok(0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::ts::HOUR_US;
    use serde_json::json;

    const MIDNIGHT_US: Micros = 20_000 * 24 * HOUR_US;

    #[test]
    fn the_schedule_spans_midnight_in_the_users_zone() {
        let mut values = json!({ "dnd_enabled": "true", "dnd_tz_offset": 7200 });
        let period = |values: &Value, hour: u64| {
            let (start, end) = Prefs::parse(values).quiet_period(MIDNIGHT_US + hour * HOUR_US).unwrap();
            ((start - MIDNIGHT_US) / HOUR_US, (end - MIDNIGHT_US) / HOUR_US)
        };
        assert_eq!(
            [6, 20, 29, 30].map(|hour| period(&values, hour)),
            [(20, 30), (20, 30), (20, 30), (44, 54)]
        );
        values[DND_ENDED] = ((MIDNIGHT_US + 30 * HOUR_US) / 1_000_000).into();
        assert_eq!(period(&values, 21), (44, 54));
    }
}

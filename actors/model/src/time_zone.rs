//! A user's time zone. The rules come from the IANA database that is built into the binary, never from the machine.

use crate::language::Language;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::{Offset, TimeZone, TimeZoneDatabase};
use proto::ts::Micros;
use proto::v1::UserRow;

/// The name of the profile field and of the preference that set the zone.
pub const FIELD: &str = "tz";

/// A named time zone, or a fixed offset from UTC.
#[derive(Debug, Clone)]
pub struct Zone(TimeZone);

impl Zone {
    /// The zone of a user who has none.
    pub const UTC: Self = Self(TimeZone::UTC);

    /// Looks up an IANA name, in any letter case.
    pub fn named(name: &str) -> Option<Self> {
        if name.is_empty() {
            return None;
        }
        TimeZoneDatabase::bundled().get(name).ok().filter(|zone| !zone.is_unknown()).map(Self)
    }

    /// Returns the zone that is always this far ahead of UTC, or UTC if the offset is out of range.
    pub fn fixed(offset_s: i32) -> Self {
        Self(TimeZone::fixed(Offset::from_seconds(offset_s).unwrap_or(Offset::UTC)))
    }

    /// Returns a user's zone. An imported user whose zone is unknown keeps the archive's offset.
    pub fn of(user: &UserRow) -> Self {
        let Some(profile) = &user.profile else { return Self::UTC };
        Self::named(&profile.tz).unwrap_or_else(|| Self::fixed(profile.tz_offset))
    }

    /// Returns the IANA name, in its standard letter case.
    pub fn name(&self) -> Option<&str> {
        self.0.iana_name()
    }

    /// Returns the seconds by which the zone is ahead of UTC at a time.
    pub fn offset_s(&self, us: Micros) -> i32 {
        self.0.to_offset(timestamp(us)).seconds()
    }

    /// Returns the local date and time.
    pub fn local(&self, us: Micros) -> DateTime {
        self.0.to_datetime(timestamp(us))
    }

    /// Returns the moment of a local time. A time that the clocks skip is moved forward by the length of the gap. A
    /// time that they repeat means its first occurrence. A time out of range gives 0 or the largest timestamp.
    pub fn instant(&self, local: DateTime) -> Micros {
        match self.0.to_timestamp(local) {
            Ok(at) => at.as_microsecond().try_into().unwrap_or(0),
            Err(_) if local.year() < 0 => 0,
            Err(_) => Micros::MAX,
        }
    }

    /// Formats a time for a reader of this language in this zone: `Fri 18 Dec, 09:30 EST`.
    pub fn format(&self, language: Language, us: Micros) -> String {
        let info = self.0.to_offset_info(timestamp(us));
        format!("{} {}", self.local(us).strftime(language.time_format()), info.abbreviation())
    }

    /// Returns the zone's English name at a time. The database has only abbreviations, so most zones are named after
    /// their city.
    pub fn label(&self, us: Micros) -> String {
        let info = self.0.to_offset_info(timestamp(us));
        let is_american = info.offset().is_negative() && self.name() != Some("America/Havana");
        let (season, summer) = if info.dst().is_dst() { ("Daylight", " Summer") } else { ("Standard", "") };
        let name = match info.abbreviation() {
            "UTC" => "Coordinated Universal".to_owned(),
            "GMT" => "Greenwich Mean".to_owned(),
            "BST" => "British Summer".to_owned(),
            "WET" | "WEST" => format!("Western European{summer}"),
            "CET" | "CEST" => format!("Central European{summer}"),
            "EET" | "EEST" => format!("Eastern European{summer}"),
            "EST" | "EDT" => format!("Eastern {season}"),
            "CST" | "CDT" if is_american => format!("Central {season}"),
            "MST" | "MDT" => format!("Mountain {season}"),
            "PST" | "PDT" if is_american => format!("Pacific {season}"),
            _ => match self.name().filter(|name| !name.starts_with("Etc/")) {
                Some(name) => name.rsplit('/').next().unwrap_or(name).replace('_', " "),
                None => return format!("UTC{}", info.offset()),
            },
        };
        name + " Time"
    }
}

/// Returns the name of the zone that a user has set, or an empty string.
pub fn name_of(user: &UserRow) -> &str {
    user.profile.as_ref().map_or("", |profile| &profile.tz)
}

fn timestamp(us: Micros) -> Timestamp {
    us.try_into().ok().and_then(|us| Timestamp::from_microsecond(us).ok()).unwrap_or(Timestamp::MAX)
}

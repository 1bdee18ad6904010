//! A workspace's retention setting, and its text form.

use actors_context::Context;
use actors_store::StoreError;
use proto::id::WorkspaceId;
use proto::ts::Micros;
use std::{fmt, str::FromStr};

/// The id of the preference in the workspace's log. Its value is the period's text as a JSON string.
pub const ITEM_ID: &str = "retention";

const HOUR: u64 = 3600;
const DAY: u64 = 24 * HOUR;
/// The units, each with its seconds and its spellings. `m` is none of them, because it could mean minutes or months.
const UNITS: [(u64, &[&str]); 6] = [
    (365 * DAY, &["y", "year", "years"]),
    (DAY, &["d", "day", "days"]),
    (7 * DAY, &["w", "week", "weeks"]),
    (HOUR, &["h", "hour", "hours"]),
    (60, &["min", "minute", "minutes"]),
    (1, &["s", "second", "seconds"]),
];

/// How long a workspace keeps messages and files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Period {
    /// The period in the node's `retention_hours`.
    Default,
    /// Without a limit.
    Forever,
    /// For this many seconds, at least one.
    Seconds(u64),
}

/// A text that is not a period.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is not a retention period, so nothing was changed. Give a whole number above 0 with a unit (s, min, \
     h, d, w or y) such as 90d, or `forever`, or `default`"
)]
pub struct PeriodError(String);

impl Period {
    /// Reads a workspace's setting. A value that this build does not understand deletes nothing.
    pub async fn of(context: &Context, workspace: &WorkspaceId) -> Result<Self, StoreError> {
        Self::read(context, workspace, ITEM_ID).await
    }

    /// Reads the setting for a workspace's audit log, whose default is to keep everything.
    pub async fn of_audit_log(context: &Context, workspace: &WorkspaceId) -> Result<Self, StoreError> {
        Self::read(context, workspace, actors_audit::RETENTION_ITEM_ID).await
    }

    async fn read(context: &Context, workspace: &WorkspaceId, id: &str) -> Result<Self, StoreError> {
        Ok(match context.value(&Context::workspace(workspace), id).await? {
            Some(value) => value.trim_matches('"').parse().unwrap_or(Self::Forever),
            None => Self::Default,
        })
    }

    /// Returns the period in force, or `None` if data is kept forever.
    pub fn seconds(self, default_hours: u64) -> Option<u64> {
        match self {
            Self::Default => (default_hours > 0).then(|| default_hours.saturating_mul(HOUR)),
            Self::Forever => None,
            Self::Seconds(seconds) => Some(seconds),
        }
    }

    pub(crate) fn micros(self, default_hours: u64) -> Option<Micros> {
        self.seconds(default_hours).map(|seconds| seconds.saturating_mul(1_000_000))
    }
}

/// Returns the time before which a workspace's data has expired, which is 0 if it is kept forever.
pub(crate) async fn cutoff(context: &Context, workspace: &WorkspaceId) -> Result<Micros, StoreError> {
    let period_us = Period::of(context, workspace).await?.micros(context.config.retention_hours);
    Ok(period_us.map_or(0, |period_us| context.router.clock().trusted_us().saturating_sub(period_us)))
}

impl FromStr for Period {
    type Err = PeriodError;

    fn from_str(text: &str) -> Result<Self, PeriodError> {
        let lower = text.trim().to_lowercase();
        let (number, unit) = lower.split_at(lower.find(|c: char| !c.is_ascii_digit()).unwrap_or(lower.len()));
        let unit = UNITS.iter().find(|(_, names)| names.contains(&unit.trim_start()));
        let seconds =
            number.parse::<u64>().ok().zip(unit).and_then(|(count, (each, _))| count.checked_mul(*each));
        match (lower.as_str(), seconds) {
            ("default", _) => Ok(Self::Default),
            ("forever" | "off", _) => Ok(Self::Forever),
            (_, Some(seconds @ 1..)) => Ok(Self::Seconds(seconds)),
            _ => Err(PeriodError(text.to_owned())),
        }
    }
}

impl fmt::Display for Period {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Default => f.write_str("default"),
            Self::Forever => f.write_str("forever"),
            Self::Seconds(seconds) => {
                let unit = UNITS.iter().find(|(each, _)| seconds.is_multiple_of(*each));
                let (each, names) = unit.expect("the last unit is one second");
                write!(f, "{}{}", seconds / each, names[0])
            }
        }
    }
}

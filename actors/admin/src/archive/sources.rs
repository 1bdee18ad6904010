//! Remembers how recent the imported archives of each source were.
//!
//! An archive lists the members and users of its day. One that is older than an imported one must neither bring back
//! a member who has left since, nor remove one who has joined.

use super::commands::{Check, Step};
use super::{Mode, execute_with_retry};
use crate::command::{Definition, define};
use crate::{AdminError, arguments, define_commands, define_results, find, usage};
use actors_context::{Context, items};
use actors_model::archive::DESTINATION_PREFIX;
use proto::ts::Micros;

define_commands! {
    pub(crate) const COMMANDS for Context;

    Source {
        verb: "archive.source",
        right: Operate,
        effect: Batch,
        apply_takes: (Context),
        output: Age,
    }
}

pub(crate) const CHECKS: &[Definition<Context>] = &[define::<Check<Source>>()];

/// Maximum number of teams in a request.
pub const TEAMS_MAX: usize = 100;

arguments! {
    /// Announces an archive, before its first user.
    pub struct Source {
        /// Workspace name or id.
        workspace: String,
        /// An id for each team that is imported.
        #[arg(skip)]
        teams: Vec<String>,
        /// The time of the archive's newest message.
        #[arg(skip)]
        newest_us: Option<u64>,
    }
}

define_results! {
    /// The result of [`Source`].
    struct Age {
        /// Whether an imported archive of one of the teams had a newer message.
        is_older: bool,
    }
}

impl Step for Source {
    const CHECK_VERB: &'static str = "archive.check_source";

    async fn check(self, context: &Context) -> Result<Age, AdminError> {
        self.run_in(context, Mode::Check).await
    }
}

impl Source {
    async fn apply(self, context: &Context) -> Result<Age, AdminError> {
        self.run_in(context, Mode::Write).await
    }

    #[cluster::boxed]
    async fn run_in(self, context: &Context, mode: Mode) -> Result<Age, AdminError> {
        if self.teams.len() > TEAMS_MAX {
            return usage(format!("teams must have at most {TEAMS_MAX} ids"));
        }
        let log = Context::workspace(&find::workspace(context, &self.workspace).await?);

        // One message with a date in the future must not make every later archive look older.
        let newest_us = self.newest_us.unwrap_or(0).min(context.host.now_us());
        let mut is_older = false;

        for team in &self.teams {
            let id = format!("{DESTINATION_PREFIX}source:{team}");
            let recorded = context.value(&log, &id).await?;
            let recorded_us: Micros = recorded.and_then(|us| us.parse().ok()).unwrap_or(0);

            is_older |= newest_us < recorded_us;
            if newest_us > recorded_us && mode == Mode::Write {
                execute_with_retry(context, &log, items::set_value(id, newest_us.to_string())).await?;
            }
        }
        Ok(Age { is_older })
    }
}

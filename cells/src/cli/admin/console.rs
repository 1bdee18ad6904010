//! `waggle admin console`: signs operators in to the console, and out of it.

use clap::Subcommand;
use serde_json::{Value, json};

#[derive(Debug, Subcommand)]
pub(super) enum Console {
    /// Print a link that signs an operator in to the console. It works once, within 15 minutes.
    Link {
        /// The operator's name in the audit log [default: the operating system's user, or the certificate's name].
        #[arg(long)]
        name: Option<String>,
    },
    /// End the console's sessions and unused links.
    Revoke {
        /// End only those of this operator.
        #[arg(long)]
        name: Option<String>,
    },
}

impl Console {
    pub(super) fn request(self) -> (&'static str, Value) {
        match self {
            Self::Link { name } => ("console.link", json!({ "name": name })),
            Self::Revoke { name } => ("console.revoke", json!({ "name": name })),
        }
    }
}

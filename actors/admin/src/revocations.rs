//! The revocation of operators' certificates.
//!
//! The list is a log beside the audit logs, with one entry for each revocation. It has no owner, so every node can read
//! and extend it whichever other nodes are down.

use crate::audit::console;
use crate::command::Command;
use crate::page::Page;
use crate::{AdminError, arguments, define_commands, usage};
use actors_audit::appender::{Appender, Write};
use actors_context::Context;
use actors_store::{MessageRange, READ_ROWS_MAX, StoreError, audit_log};
use parking_lot::Mutex;
use proto::ts::Micros;
use serde::Serialize;
use std::collections::BTreeMap;

define_commands! {
    pub(crate) const COMMANDS for Context;

    Revoke {
        verb: "operator.revoke",
        words: "operator revoke",
        right: Operate,
        effect: Change,
        apply_takes: (Context),
        output: Revoked,
    }
    List {
        verb: "operator.revoked",
        words: "operator revoked",
        right: Operate,
        effect: Read,
        apply_takes: (Context),
        output: Page<Revoked>,
    }
}

/// A node's copy of the list: the time of the revocation, by the certificate's id.
#[derive(Default)]
pub struct Revocations(Mutex<BTreeMap<String, Micros>>);

impl Revocations {
    /// Reads the revocations that are newer than the copy.
    pub async fn refresh(&self, context: &Context) -> Result<(), StoreError> {
        let mut from_us = self.0.lock().values().max().map_or(0, |us| us + 1);
        loop {
            let range =
                MessageRange { from_us, to_us: Micros::MAX, newest_first: false, limit: READ_ROWS_MAX };
            let rows = context.store.messages(&audit_log::revocations(), range).await?;
            let Some(last) = rows.last() else { return Ok(()) };
            from_us = last.us + 1;
            self.0.lock().extend(rows.into_iter().filter_map(|row| Some((row.content?.text, row.us))));
        }
    }

    /// Returns whether the copy lists a certificate.
    pub fn contains(&self, id: &str) -> bool {
        self.0.lock().contains_key(id)
    }
}

arguments! {
    /// Revoke one operator's certificate on all nodes, and end that operator's console sessions.
    struct Revoke {
        /// The certificate's .pem file. Its key is not needed.
        #[arg(value_name = "FILE")]
        revoked: String,
    }

    /// List the revoked certificates.
    struct List {}
}

#[derive(Serialize)]
struct Revoked {
    id: String,
    revoked_us: Micros,
}

impl Revoke {
    async fn apply(self, context: &Context) -> Result<Revoked, AdminError> {
        let id = self.revoked;
        let Some((name, _)) = id.split_once(':') else {
            return usage("revoked must be a certificate's id, NAME:KEY_HASH");
        };
        let row = Appender::shared(context, audit_log::revocations()).write(Write::new(id.clone())).await?;
        // The certificate is revoked by now, so a failure must not say that nothing was changed.
        let ended = Box::pin(console::Revoke { name: Some(name.to_owned()) }.run(context)).await;
        ended.map_err(|_| proto::refusal::Refusal::Unknown)?;
        Ok(Revoked { id, revoked_us: row.us })
    }
}

impl List {
    async fn apply(self, context: &Context) -> Result<Page<Revoked>, AdminError> {
        let all = Revocations::default();
        all.refresh(context).await?;
        let certificates = all.0.into_inner().into_iter().map(|(id, revoked_us)| Revoked { id, revoked_us });
        Ok(Page::whole("certificates", certificates.collect()))
    }
}

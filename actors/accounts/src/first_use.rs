//! Proves that an account has never been used.
//!
//! The current credentials prove nothing: sessions expire, and a deactivation removes the password. The audit log has
//! its own retention. The user's log, however, keeps an event for every session and token of every release, so the
//! proof is that this whole log has none.

use crate::links::first::BY_FIRST_LINK;
use crate::sessions::Person;
use actors_context::Context;
use actors_store::{READ_ROWS_MAX, StoreError};
use proto::v1::Event;
use proto::v1::event::Body;
use proto::v1::item_row::What;

/// Number of events in the first read, which settles most accounts.
const FIRST_READ_EVENTS: usize = 64;
/// Maximum number of reads of one log. An account with a longer log counts as used.
const READS_MAX: usize = 100;

/// The earliest sign of use in a user's log.
#[derive(PartialEq, Eq)]
pub(crate) enum FirstUse {
    Never,
    /// The session or token with this hash.
    Token(String),
    /// A password, a sign-in that waited for its second factor, or a part of the log that cannot be examined.
    Other,
}

impl FirstUse {
    fn of(event: Event) -> Option<Self> {
        match event.body {
            Some(Body::TokenIssued(issued)) => Some(Self::Token(issued.hash)),
            Some(Body::ItemKept(kept)) => {
                let What::Credential(credential) = kept.item?.what? else { return None };
                let is_challenge = kept.id.starts_with("challenge:") && credential.method != BY_FIRST_LINK;
                (is_challenge || kept.id == "password").then_some(Self::Other)
            }
            Some(_) => None,
            None => Some(Self::Other),
        }
    }

    pub(crate) async fn read(context: &Context, (workspace, user): Person<'_>) -> Result<Self, StoreError> {
        let log = Context::user(workspace, user);
        let mut after = 0;
        for _ in 0..READS_MAX {
            let limit = if after == 0 { FIRST_READ_EVENTS } else { READ_ROWS_MAX };
            let page = context.store.log(&log, after, limit).await?;
            if page.tail > after && page.events.first().is_none_or(|event| event.seq != after + 1) {
                break;
            }
            after += page.events.len() as u64;
            if let Some(found) = page.events.into_iter().find_map(Self::of) {
                return Ok(found);
            }
            if after >= page.tail {
                return Ok(Self::Never);
            }
        }
        Ok(Self::Other)
    }
}

/// Returns whether an account has provably never had a session, a token or a password.
#[cluster::boxed]
pub async fn is_unused<'a>(context: &'a Context, person: Person<'a>) -> Result<bool, StoreError> {
    Ok(FirstUse::read(context, person).await? == FirstUse::Never)
}

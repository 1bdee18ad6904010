//! Refusals: the closed list of errors that a user can receive, and what each implies about the command's effect.

use crate::code;

/// The reason why a command did not succeed. [`Refusal::code`] returns Slack's error code, which the native protocol
/// uses too.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// One of Slack's error codes. Nothing was changed.
    #[error("{0}")]
    Named(&'static str),
    /// A queue or rate limit was reached. Nothing was changed; retry after the delay.
    #[error("busy, try again in {retry_after_ms} ms")]
    Busy {
        /// The delay before a retry, in ms.
        retry_after_ms: u32,
    },
    /// The request cannot be served now, for example because the store is full or damaged, or the node is shutting
    /// down. Nothing was changed.
    #[error("temporarily unavailable: {0}")]
    Unavailable(String),
    /// The channel's owner cannot reach the store. Nothing was changed.
    #[error("the store is unreachable: {0}")]
    OutOfReach(String),
    /// The outcome is unknown, and the command may still take effect. Retry with the same key.
    #[error("the outcome is unknown; retry with the same idempotency key")]
    Unknown,
    /// The key was already used with different content. Nothing was changed.
    #[error("the idempotency key was already used with different content")]
    KeyReused,
    /// The idempotency key is malformed or too old. Nothing was changed.
    #[error("{0}")]
    BadKey(#[from] crate::key::KeyError),
}

impl Refusal {
    /// All codes except those carried by [`Self::Named`].
    pub const CODES: [&'static str; 6] = [
        code::RATELIMITED,
        code::SERVICE_UNAVAILABLE,
        code::INTERNAL_ERROR,
        code::IDEMPOTENCY_KEY_REUSED,
        code::INVALID_IDEMPOTENCY_KEY,
        code::IDEMPOTENCY_KEY_TOO_OLD,
    ];

    /// Returns the error code. It is Slack's code where Slack has one.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Named(code) => code,
            Self::Busy { .. } => code::RATELIMITED,
            Self::Unavailable(_) | Self::OutOfReach(_) => code::SERVICE_UNAVAILABLE,
            Self::Unknown => code::INTERNAL_ERROR,
            Self::KeyReused => code::IDEMPOTENCY_KEY_REUSED,
            Self::BadKey(crate::key::KeyError::Malformed) => code::INVALID_IDEMPOTENCY_KEY,
            Self::BadKey(crate::key::KeyError::TooOld) => code::IDEMPOTENCY_KEY_TOO_OLD,
        }
    }
    /// Returns what is known about the command's effect: `not_applied` or `unknown`.
    pub fn state(&self) -> &'static str {
        if matches!(self, Self::Unknown) { "unknown" } else { "not_applied" }
    }
    /// Returns the delay before a retry in milliseconds, or 0 if a retry cannot succeed.
    pub fn retry_after_ms(&self) -> u32 {
        match self {
            Self::Busy { retry_after_ms } => *retry_after_ms,
            Self::Unavailable(_) | Self::OutOfReach(_) | Self::Unknown => 1000,
            _ => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key::KeyError;

    /// Returns a refusal of the next kind, in the order of the code list. A new kind does not compile until it is added
    /// to this chain.
    fn next(refusal: &Refusal) -> Option<Refusal> {
        match refusal {
            Refusal::Named(_) => Some(Refusal::Busy { retry_after_ms: 1 }),
            Refusal::Busy { .. } => Some(Refusal::Unavailable(String::new())),
            Refusal::Unavailable(_) => Some(Refusal::OutOfReach(String::new())),
            Refusal::OutOfReach(_) => Some(Refusal::Unknown),
            Refusal::Unknown => Some(Refusal::KeyReused),
            Refusal::KeyReused => Some(Refusal::BadKey(KeyError::Malformed)),
            Refusal::BadKey(KeyError::Malformed) => Some(Refusal::BadKey(KeyError::TooOld)),
            Refusal::BadKey(KeyError::TooOld) => None,
        }
    }

    #[test]
    fn the_list_of_codes_has_the_code_of_every_refusal_and_no_other() {
        let own = std::iter::successors(next(&Refusal::Named("not_in_channel")), next);
        let mut codes: Vec<&str> = own.map(|refusal| refusal.code()).collect();
        codes.dedup(); // clients get the same code for `Unavailable` and `OutOfReach`
        assert_eq!(codes, Refusal::CODES);
    }
}

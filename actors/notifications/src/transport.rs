//! The interfaces to the mail server and to push services.

use futures::future::BoxFuture;
use proto::ts::Micros;
use proto::v1::PushDevice;

/// The default of [`Mailer::connections_max`].
const CONNECTIONS_MAX: usize = 8;

/// A plain-text email to one user. The name and the subject contain no control characters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mail {
    /// The recipient's name.
    pub name: String,
    /// The recipient's address, as the profile has it. It may be invalid.
    pub address: String,
    /// The subject.
    pub subject: String,
    /// The body.
    pub text: String,
    /// The URL at which a POST request ends the user's emails (RFC 8058). Empty for an email about the account.
    pub unsubscribe_url: String,
    /// Letters and digits for the `Message-ID`. They are the same if the same messages are sent again.
    pub id: String,
}

/// The reason why a notification was not sent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    /// The destination can never receive it: the address is invalid, the mail server rejects it permanently, or the
    /// subscription has expired.
    #[error("{0}")]
    Gone(String),
    /// The server answered with an error that may pass.
    #[error("{0}")]
    Refused(String),
    /// The server did not answer.
    #[error("{0}")]
    Unreachable(String),
}

/// Sends email.
pub trait Mailer: Send + Sync + 'static {
    /// Makes one attempt.
    fn send(&self, mail: Mail) -> BoxFuture<'_, Result<(), SendError>>;
    /// Returns the maximum number of concurrent attempts.
    fn connections_max(&self) -> usize {
        CONNECTIONS_MAX
    }
}

/// Sends Web Push messages. `key` is the private VAPID key (RFC 8292).
pub trait Pusher: Send + Sync + 'static {
    /// Returns the public key in the form that browsers take, or `None` if the private key is invalid.
    fn public_key(&self, key: &[u8; 32]) -> Option<String>;
    /// Returns whether a subscription has a usable endpoint and keys.
    fn is_valid(&self, device: &PushDevice) -> bool;
    /// Returns the time until which the device's push service has asked to get no request for it.
    fn paused_until_us(&self, _device: &PushDevice) -> Option<Micros> {
        None
    }
    /// Makes one attempt, only to a host that the server is allowed to contact.
    fn send(
        &self,
        key: [u8; 32],
        device: PushDevice,
        payload: String,
    ) -> BoxFuture<'_, Result<(), SendError>>;
}

//! Starts a client for a long-running program: one that consumes its events instead of recording them.

use super::state::ClientState;
use super::{Client, ClientError, ClientOptions};
use proto::v1;
use rustls::ClientConfig;
use std::sync::Arc;

/// When this many events wait in [`Events`], the client stops reading until some are taken. It still reads while a
/// command awaits its response, which would otherwise never arrive.
pub const QUEUED_EVENTS_MAX: usize = 4096;

/// The reason why [`ClientBuilder::connect`] failed.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum ConnectError {
    /// The server could not be reached, the URL is invalid, or the certificate is not trusted.
    #[error("cannot connect: {0}")]
    Unreachable(String),
    /// The server refused the client, for example because of its token.
    #[error(transparent)]
    Refused(#[from] ClientError),
}

/// Configures and connects a client.
#[derive(Debug)]
#[must_use]
pub struct ClientBuilder {
    options: ClientOptions,
    tls: Option<Arc<ClientConfig>>,
    profiles: bool,
    marks_can_wait: bool,
    generation: Option<u32>,
    region_urls: Vec<String>,
}

impl ClientBuilder {
    /// Starts from these options. `keep_events` has no effect, because [`Events`] holds each event until it is taken.
    pub fn new(options: ClientOptions) -> Self {
        Self {
            options: ClientOptions { keep_events: false, ..options },
            tls: None,
            profiles: false,
            marks_can_wait: false,
            generation: None,
            region_urls: Vec::new(),
        }
    }

    /// Sets the TLS configuration for `wss://` URLs. By default, the client trusts the system's root certificates.
    pub fn tls(self, config: Arc<ClientConfig>) -> Self {
        Self { tls: Some(config), ..self }
    }

    /// Asks the server to send the profiles of a message's author and mentioned users ahead of the message. They are
    /// in [`Client::profile`] when [`Events::next`] returns it.
    pub fn with_profiles(self) -> Self {
        Self { profiles: true, ..self }
    }

    /// Lets the server store read marks together with those of other clients, which costs it less. [`Client::mark`]
    /// then takes up to 600 ms longer.
    pub fn with_waiting_marks(self) -> Self {
        Self { marks_can_wait: true, ..self }
    }

    /// Names the generation to which [`ClientOptions::cursors`] belong. Each `welcome` notice has the generation, and
    /// lists in `rewound` the channels that lost events in a region's failover.
    pub fn generation(self, generation: u32) -> Self {
        Self { generation: Some(generation), ..self }
    }

    /// Names the WebSocket URLs of other storing regions. The client also learns them from each `welcome`, so this is
    /// needed only to start while the region of [`ClientOptions::url`] is lost.
    pub fn region_urls(self, region_urls: Vec<String>) -> Self {
        Self { region_urls, ..self }
    }

    /// Connects, and returns the client and its events. From then on, the client reconnects by itself.
    ///
    /// # Errors
    /// The first attempt at each URL failed. None is repeated, so that a wrong URL or certificate is reported at once.
    pub async fn connect(self) -> Result<(Client, Events), ConnectError> {
        let mut state = ClientState::new(&self.options);
        state.generation = self.generation;
        state.regions.given = self.region_urls;
        state.users = self.profiles.then(Default::default);
        state.marks_can_wait = self.marks_can_wait;
        state.queue = Some(Default::default());
        let client = Client::spawn(state, self.options, self.tls);
        let first_attempt = client.until(|state| match &state.last_failure {
            _ if state.stats.welcomes > 0 => Some(Ok(())),
            failure => failure.clone().map(Err),
        });
        first_attempt.await?.map_err(ConnectError::Unreachable)?;
        Ok((client.clone(), Events(client)))
    }
}

/// The events of all of a client's channels. Each channel's events come in order, once each, and without gaps.
pub struct Events(Client);

impl Events {
    /// Takes the next event, with the name of its channel. To resume in a later process, store each channel's last
    /// `seq` and pass them in [`ClientOptions::cursors`]. It is safe to cancel this call.
    ///
    /// # Errors
    /// The client has ended, and all of its events have been taken.
    pub async fn next(&mut self) -> Result<(String, v1::Event), ClientError> {
        let next = self.0.until(|state| state.queue.as_mut()?.pop_front()).await?;
        self.0.shared.readable.notify_one();
        Ok(next)
    }
}

impl Drop for Events {
    /// Discards further events, so that a client that only sends commands does not queue them.
    fn drop(&mut self) {
        self.0.shared.state().queue = None;
        self.0.shared.readable.notify_one();
    }
}

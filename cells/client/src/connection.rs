//! The client's task: connects, sends a hello, exchanges frames, and reconnects.

use super::state::Effect;
use super::transport::{self, Stream};
use super::{ClientError, Shared, activity, backoff, watchdog};
use futures::stream::{SplitSink, SplitStream};
use futures::{SinkExt, StreamExt};
use proto::close::{Close, CloseCode};
use proto::frame::{self, SERVER_FRAME_BYTES_MAX, WireForm};
use proto::v1::client_frame::Frame as Command;
use proto::v1::server_frame::Frame as Answer;
use proto::v1::{self, ClientFrame};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;
use tokio_tungstenite::WebSocketStream;
use tungstenite::client::IntoClientRequest;
use tungstenite::handshake::client::Request;
use tungstenite::http::HeaderValue;
use tungstenite::protocol::WebSocketConfig;
use tungstenite::{Error, Message};

/// Limit on in-flight commands until the first `welcome` provides one.
const IN_FLIGHT_DEFAULT: usize = 1;
/// The assumed ping interval until a `welcome` provides one, in ms.
const PING_INTERVAL_DEFAULT_MS: u32 = 10_000;
/// Size of the read buffer. The library zeroes it before each read. With the default of 128 KiB, that takes a third of
/// the CPU time of 5,000 clients.
const READ_BYTES: usize = 4096;
/// A connection attempt, with its TLS and WebSocket handshakes, fails after this long.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// The longest `Retry-After` that is honoured, in seconds.
const RETRY_AFTER_MAX_S: u32 = 60;
/// While a command waits and another region may take over, the backoff stays at that of this attempt.
const FAILOVER_ATTEMPT_MAX: u32 = 2;

type Socket = WebSocketStream<Box<dyn Stream>>;

/// How a connection ended.
#[derive(Debug, Default)]
struct ConnectionEnd {
    welcomed: bool,
    close: Option<Close>,
}

/// Runs until the client is closed or the server forbids reconnecting.
#[allow(clippy::disallowed_methods, reason = "a client runs outside the server and has no Host")]
pub(super) async fn run(shared: Arc<Shared>) {
    let mut attempt = 0;
    let jitter_seed = RandomState::new().hash_one(0);
    while shared.state().ended.is_none() {
        let Some(outcome) = watchdog::unless_frozen(&shared, Box::pin(connect_and_run(&shared))).await else {
            // The watchdog's time limits already space these attempts, so there is no backoff.
            let welcomed = shared.state().online;
            offline(&shared);
            choose_region(&shared, welcomed);
            shared.state().redirect = None;
            attempt = 0;
            continue;
        };

        let mut named = 0;
        let is_other_region = shared.state().regions.current.is_some();
        let (ending, failure) = match outcome {
            Ok(ending) => (ending, "the server sent no welcome".to_owned()),
            // A wrong entry in the list of regions must not end the client.
            Err(OpenError::Refused(status)) if is_other_region && status != 401 => {
                (ConnectionEnd::default(), ClientError::Handshake(status).to_string())
            }
            Err(OpenError::Refused(status)) => return end(&shared, ClientError::Handshake(status)),
            Err(OpenError::Failed(why)) => (ConnectionEnd::default(), why),
            Err(OpenError::RetryAfter(seconds, why)) => {
                named = seconds.min(RETRY_AFTER_MAX_S) * 1000;
                (ConnectionEnd::default(), why)
            }
        };
        offline(&shared);

        // A gateway that is over its budget has not failed, and has said when and where to try again.
        let is_deferred =
            ending.close.as_ref().is_some_and(|close| close.code == CloseCode::TooManyConnections);
        if let Some(close) = ending.close {
            match close.reconnect_after_ms() {
                Some(delay) => named = delay,
                None => return end(&shared, ClientError::Closed(close)),
            }
            redirect(&shared, &close.address.unwrap_or_default());
        }

        let is_in_round = !is_deferred && choose_region(&shared, ending.welcomed);
        if !ending.welcomed && !is_deferred && !is_in_round {
            shared.state().last_failure = Some(failure);
            shared.changed.notify_waiters();
        }

        attempt = if ending.welcomed { 1 } else { attempt + u32::from(!is_in_round) };
        let base_ms = if is_in_round { 0 } else { shared.options.backoff_base_ms };
        let delay = |attempt| backoff::delay(base_ms, attempt, u64::from(named), jitter_seed);
        let shortened = async {
            tokio::time::sleep(delay(attempt.min(FAILOVER_ATTEMPT_MAX))).await;
            while is_deferred || !shared.state().has_other_regions() || shared.state().outbox.len() == 0 {
                shared.commanded.notified().await;
            }
        };
        let _ = tokio::time::timeout(delay(attempt), shortened).await;
    }
}

/// Selects the URL that follows a connection. Returns whether it is another region's, which needs no backoff.
fn choose_region(shared: &Shared, welcomed: bool) -> bool {
    let mut state = shared.state();
    if welcomed && !state.regions.is_stalled() {
        state.regions.current = None;
        return false;
    }
    // The gateway that the server named may be gone. The program's own URL may lead to another one.
    let was_redirected = state.redirect.take().is_some();
    (welcomed || !was_redirected) && state.change_region()
}

/// Opens one connection and runs it until it ends.
#[allow(clippy::disallowed_methods, reason = "a client runs outside the server and has no Host")]
async fn connect_and_run(shared: &Arc<Shared>) -> Result<ConnectionEnd, OpenError> {
    let socket = tokio::time::timeout(CONNECT_TIMEOUT, Box::pin(open(shared))).await.map_err(failed)??;
    shared.state().watchdog.opened();
    Ok(run_connection(shared, socket).await)
}

/// Ends the client and fails all waiting callers with the reason.
pub(super) fn end(shared: &Shared, why: ClientError) {
    let waiters = {
        let mut state = shared.state();
        state.online = false;
        state.ended.get_or_insert_with(|| why.clone());
        state.outbox.end()
    };
    for waiter in waiters {
        let _ = waiter.send(Err(why.clone()));
    }
    shared.changed.notify_waiters();
    shared.cut.notify_one();
}

fn offline(shared: &Shared) {
    let waiters = {
        let mut state = shared.state();
        state.online = false;
        state.activity.limits = v1::Limits::default();
        state.receiver.on_disconnect();
        state.outbox.on_disconnect()
    };
    for waiter in waiters {
        let _ = waiter.send(Err(ClientError::Cut));
    }
    shared.changed.notify_waiters();
}

/// The reason a connection attempt failed.
enum OpenError {
    /// The server is unreachable or temporarily unavailable.
    Failed(String),
    /// Like `Failed`, with the seconds of a `Retry-After` header.
    RetryAfter(u32, String),
    /// An HTTP status that a retry would not change.
    Refused(u16),
}

fn failed(why: impl ToString) -> OpenError {
    OpenError::Failed(why.to_string())
}

/// Uses an address from the server for the next connections, unless that would send the token without TLS.
fn redirect(shared: &Shared, address: &str) {
    let mut state = shared.state();
    if !address.is_empty() && transport::keeps_tls(&state.url, address) {
        state.redirect = Some(address.to_owned());
    }
}

async fn open(shared: &Shared) -> Result<Socket, OpenError> {
    let request = request(shared).ok_or_else(|| failed("the URL, the token or the wire form is invalid"))?;
    let stream = transport::connect(request.uri(), &shared.tls).await.map_err(failed)?;
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BYTES)
        .max_message_size(Some(SERVER_FRAME_BYTES_MAX))
        .max_frame_size(Some(SERVER_FRAME_BYTES_MAX));
    match tokio_tungstenite::client_async_with_config(request, stream, Some(config)).await {
        Ok((socket, _)) => Ok(socket),
        Err(Error::Http(response)) if matches!(response.status().as_u16(), 400..=428) => {
            Err(OpenError::Refused(response.status().as_u16()))
        }
        Err(error) => Err(match retry_after_s(&error) {
            Some(seconds) => OpenError::RetryAfter(seconds, error.to_string()),
            None => failed(error),
        }),
    }
}

fn retry_after_s(error: &Error) -> Option<u32> {
    let Error::Http(response) = error else { return None };
    response.headers().get("retry-after")?.to_str().ok()?.parse().ok()
}

fn request(shared: &Shared) -> Option<Request> {
    let options = &shared.options;
    let mut request = shared.state().next_url().into_client_request().ok()?;
    let (subprotocol, _) = frame::SUBPROTOCOLS.into_iter().find(|(_, form)| *form == options.form)?;
    let headers = request.headers_mut();
    headers.insert("Sec-WebSocket-Protocol", HeaderValue::from_static(subprotocol));
    if !options.token_in_hello && !options.token.is_empty() {
        let bearer = format!("Bearer {}", options.token);
        headers.insert("Authorization", HeaderValue::from_bytes(bearer.as_bytes()).ok()?);
    }
    Some(request)
}

/// Runs one connection, from the hello until it closes.
async fn run_connection(shared: &Arc<Shared>, mut socket: Socket) -> ConnectionEnd {
    let options = &shared.options;
    let activity = shared.state().activity.report();
    let wants_profiles = shared.state().users.is_some();
    let generation = shared.state().generation;
    let marks_can_wait = shared.state().marks_can_wait;
    let hello = v1::Hello {
        marks_can_wait,
        generation: generation.unwrap_or_default(),
        knows_generation: generation.is_some(),
        activity,
        token: if options.token_in_hello { options.token.clone() } else { String::new() },
        cursors: shared.state().receiver.cursors(),
        client: options.name.clone(),
        manual: options.manual,
        profiles: wants_profiles,
    };
    let hello = ClientFrame { id: 0, frame: Some(Command::Hello(hello)) };
    if socket.send(message(&hello, options.form)).await.is_err() {
        return ConnectionEnd::default();
    }

    let (sink, stream) = socket.split();
    let mut ending = ConnectionEnd::default();
    tokio::select! {
        () = read(shared, stream, &mut ending) => {}
        () = write(shared, sink) => {}
        () = activity::heartbeat(shared) => {}
        () = shared.cut.notified() => {}
    }
    ending
}

fn message(frame: &ClientFrame, form: WireForm) -> Message {
    let payload = frame::encode_client(frame, form);
    match form {
        WireForm::Proto => Message::Binary(payload.into()),
        _ => Message::Text(String::from_utf8_lossy(&payload).into_owned().into()),
    }
}

/// Sends queued commands, within the server's in-flight limit.
async fn write(shared: &Shared, mut sink: SplitSink<Socket, Message>) {
    loop {
        let next = {
            let mut state = shared.state();
            let limit = match state.limits.posts_in_flight_max {
                0 => IN_FLIGHT_DEFAULT,
                limit => limit as usize,
            };
            if state.online { state.outbox.next(limit) } else { None }
        };
        match next {
            Some(frame) => {
                if sink.send(message(&frame, shared.options.form)).await.is_err() {
                    return;
                }
            }
            None => shared.outgoing.notified().await,
        }
    }
}

/// Reads until the connection ends or is silent for three ping intervals.
#[allow(clippy::disallowed_methods, reason = "a client runs outside the server and has no Host")]
async fn read(shared: &Arc<Shared>, mut stream: SplitStream<Socket>, ending: &mut ConnectionEnd) {
    loop {
        while shared.state().is_backed_up() {
            shared.readable.notified().await;
        }

        let interval = match shared.state().limits.ping_interval_ms {
            0 => PING_INTERVAL_DEFAULT_MS,
            interval => interval,
        };
        let silence = Duration::from_millis(3 * u64::from(interval));
        let Ok(Some(Ok(message))) = tokio::time::timeout(silence, stream.next()).await else { return };
        let payload = match &message {
            Message::Text(text) => text.as_bytes(),
            Message::Binary(bytes) => &bytes[..],
            Message::Close(frame) => {
                ending.close = frame.as_ref().and_then(|f| Close::parse(f.code.into(), &f.reason));
                return;
            }
            _ => continue,
        };

        let Ok(frame) = frame::decode_server(payload, shared.options.form) else { return };
        ending.welcomed |= matches!(frame.frame, Some(Answer::Welcome(_)));
        let effect = shared.state().handle_frame(frame);
        match effect {
            Some(Effect::Respond(waiter, answer)) => drop(waiter.send(answer)),
            Some(Effect::Unpark(id, delay_ms)) => unpark_later(shared, id, delay_ms),
            Some(Effect::Leave(away)) => reconnect_at_drain_time(shared, &away),
            None => {}
        }
        shared.changed.notify_waiters();
        shared.outgoing.notify_one();
    }
}

/// Resends a refused command after the delay that the server requested.
#[allow(clippy::disallowed_methods, reason = "a client runs outside the server and has no Host")]
fn unpark_later(shared: &Arc<Shared>, id: u64, delay_ms: u32) {
    let shared = shared.clone();
    tokio::spawn(async move {
        tokio::time::sleep(Duration::from_millis(u64::from(delay_ms))).await;
        shared.state().outbox.unpark(id);
        shared.outgoing.notify_one();
    });
}

/// Reconnects to the address in a go-away frame after its delay. The current connection stays in use until then.
#[allow(clippy::disallowed_methods, reason = "a client runs outside the server and has no Host")]
fn reconnect_at_drain_time(shared: &Arc<Shared>, away: &v1::GoAway) {
    let shared = shared.clone();
    let delay = Duration::from_millis(u64::from(away.delay_ms));
    redirect(&shared, &away.address);
    let welcomes = shared.state().stats.welcomes;
    tokio::spawn(async move {
        tokio::time::sleep(delay).await;
        if shared.state().stats.welcomes == welcomes {
            shared.cut.notify_one();
        }
    });
}

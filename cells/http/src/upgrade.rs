//! Turns a request into a session: performs the WebSocket handshake, authenticates the client if the request has
//! credentials, and moves the connection to the session's shard.

use crate::forwarding::tunnel::{ForwardedSocket, Tunnel};
use crate::http::HttpConnection;
use crate::movable_stream::MovableStream;
use crate::route::Route;
use crate::socket::Socket;
use crate::{Gateway, HttpResponse, Phase, ResponseExt, count_refusal, full_body, page, surroundings};
use actors_access::auth;
use actors_apps::socket_mode;
use actors_model::login::Login;
use actors_session::gateway::SessionPermit;
use actors_session::session;
use bytes::Bytes;
use hyper::{Request, StatusCode, header};
use proto::code;
use proto::{
    frame::{SUBPROTOCOLS, WireForm},
    refusal::Refusal,
};
use std::sync::Arc;
use tungstenite::handshake::server::create_response_with_body;

/// The result of a successful handshake: a session permit, a protocol, and possibly a login.
pub(super) struct PendingUpgrade {
    permit: SessionPermit,
    destination: Destination,
}

enum Destination {
    Shard(SocketKind),
    HomeRegion(ForwardedSocket),
}

/// The protocol and login of a socket.
enum SocketKind {
    /// A user session. Without a login, the client must authenticate in its first frame.
    Session(WireForm, Option<Login>),
    /// An app's Socket Mode connection.
    App(Login),
}

/// Responds to a WebSocket handshake: reserves a session permit and returns 101, or returns a refusal.
pub(super) async fn upgrade<B>(
    conn: &Arc<HttpConnection>,
    route: Route<'_>,
    request: &Request<B>,
) -> HttpResponse {
    match negotiate(&conn.gateway, route, request).await {
        Ok((mut pending, answer)) => {
            if let Destination::Shard(SocketKind::Session(form, None)) = pending.destination
                && route == Route::Connect
                && !conn.is_forwarded
                && conn.gateway.forwarder().is_some()
            {
                let (mut head, ()) = Request::new(()).into_parts();
                head.uri = request.uri().clone();
                head.headers = request.headers().clone();
                pending.destination =
                    Destination::HomeRegion(ForwardedSocket::Unidentified(form, Box::new(head)));
            }
            conn.set_upgrade(pending);
            answer
        }
        Err(answer) => {
            if answer.status() == StatusCode::UPGRADE_REQUIRED {
                surroundings::check_refused_handshake(&conn.gateway, conn.peer, request);
            }
            *answer
        }
    }
}

/// Completes a handshake that another region has answered. The socket counts as a session here too.
pub(super) fn accept_tunnel(conn: &HttpConnection, tunnel: Tunnel, answer: HttpResponse) -> HttpResponse {
    let Some(Ok(permit)) = conn.gateway.node().map(|node| node.gateway.try_admit()) else {
        count_refusal("sessions_max");
        return *unavailable();
    };
    conn.set_upgrade(PendingUpgrade {
        permit,
        destination: Destination::HomeRegion(ForwardedSocket::Accepted(tunnel)),
    });
    answer
}

async fn negotiate<B>(
    gateway: &Gateway,
    route: Route<'_>,
    request: &Request<B>,
) -> Result<(PendingUpgrade, HttpResponse), Box<HttpResponse>> {
    let mut answer: HttpResponse =
        create_response_with_body(request, || full_body(Bytes::new())).map_err(|error| {
            let answer = page::refusal(StatusCode::UPGRADE_REQUIRED, &error.to_string(), None)
                .with_header(header::UPGRADE, "websocket");
            Box::new(answer.with_header(header::SEC_WEBSOCKET_VERSION, "13"))
        })?;

    let node = gateway.node().ok_or_else(unavailable)?;
    if gateway.phase() != Phase::Ready
        || node.gateway.relocations().refuses_clients(node.context.host.monotonic())
    {
        return Err(unavailable());
    }
    let form = match route {
        Route::Rtm(_) | Route::App(_) => WireForm::Rtm,
        _ => native_form(request, &mut answer)?,
    };

    node.gateway.admission().check_breaker().map_err(|refusal| Box::new(refusal_response(&refusal)))?;
    let permit = node.gateway.try_admit().map_err(|refusal| {
        count_refusal("sessions_max");
        Box::new(refusal_response(&refusal))
    })?;

    let tickets = &node.context.tickets;
    let kind = match route {
        // An invalid ticket is reported after the upgrade, as an RTM error frame.
        Route::Rtm(ticket) => SocketKind::Session(form, tickets.redeem(ticket).await),
        Route::App(ticket) => SocketKind::App(tickets.redeem(ticket).await.ok_or_else(no_ticket)?),
        _ => SocketKind::Session(form, native_login(node, request).await?),
    };
    Ok((PendingUpgrade { permit, destination: Destination::Shard(kind) }, answer))
}

/// Negotiates the subprotocol and adds it to the response.
fn native_form<B>(request: &Request<B>, answer: &mut HttpResponse) -> Result<WireForm, Box<HttpResponse>> {
    let offers: Vec<&str> = request
        .headers()
        .get_all(header::SEC_WEBSOCKET_PROTOCOL)
        .iter()
        .filter_map(|offer| offer.to_str().ok())
        .collect();
    let Some((name, form)) = WireForm::negotiate(&offers.join(",")) else {
        let [(proto, _), (json, _)] = SUBPROTOCOLS;
        let error = format!("no supported subprotocol: offer {proto} or {json}");
        return Err(Box::new(page::refusal(StatusCode::BAD_REQUEST, &error, None)));
    };
    answer.headers_mut().insert(header::SEC_WEBSOCKET_PROTOCOL, header::HeaderValue::from_static(name));
    Ok(form)
}

/// Authenticates by a ticket in the query or a bearer token. With neither, the client must authenticate in its hello
/// frame.
async fn native_login<B>(
    node: &actors::node::Node,
    request: &Request<B>,
) -> Result<Option<Login>, Box<HttpResponse>> {
    let query = request.uri().query().unwrap_or_default();
    let ticket = form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == "ticket");
    let login = if let Some((_, ticket)) = ticket {
        node.context.tickets.redeem(&ticket).await.ok_or(Refusal::Named(code::INVALID_TICKET))
    } else if let Some(token) = bearer(request) {
        auth::login_by_token(&node.context, token).await
    } else {
        return Ok(None);
    };
    login.map(Some).map_err(|refusal| Box::new(refusal_response(&refusal)))
}

/// Returns the token from an `Authorization: Bearer` header.
pub(super) fn bearer<B>(request: &Request<B>) -> Option<&str> {
    bearer_in(request.headers())
}

pub(super) fn bearer_in(headers: &header::HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

fn refusal_response(refusal: &Refusal) -> HttpResponse {
    let retry_after_s = Some(refusal.retry_after_ms().div_ceil(1000)).filter(|seconds| *seconds > 0);
    let status = match refusal {
        Refusal::Named(_) => StatusCode::UNAUTHORIZED,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    page::refusal(status, refusal.code(), retry_after_s)
}

fn no_ticket() -> Box<HttpResponse> {
    Box::new(refusal_response(&Refusal::Named(code::INVALID_TICKET)))
}

fn unavailable() -> Box<HttpResponse> {
    Box::new(page::refusal(StatusCode::SERVICE_UNAVAILABLE, code::SERVICE_UNAVAILABLE, Some(1)))
}

impl PendingUpgrade {
    /// Moves the stream to the permit's shard and starts the session there. Call it after the handshake response is
    /// written.
    pub(super) fn start_session<S: MovableStream>(
        self,
        gateway: &Gateway,
        mut stream: S,
        already_read: Bytes,
    ) {
        let Self { permit, destination } = self;
        let kind = match destination {
            Destination::Shard(kind) => kind,
            Destination::HomeRegion(socket) => {
                let host = &gateway.0.host;
                let gateway = gateway.clone();
                return host.spawn("forwarded socket", async move {
                    let Some(forwarder) = gateway.forwarder() else { return };
                    let own = Box::pin(forwarder.pass_on(socket, &mut stream, already_read.into())).await;
                    if let Some((form, read)) = own {
                        let destination = Destination::Shard(SocketKind::Session(form, None));
                        Self { permit, destination }.start_session(&gateway, stream, read);
                    }
                });
            }
        };

        let packed = match stream.pack() {
            Ok(packed) => packed,
            Err(error) => return tracing::warn!(%error, "cannot move the connection to its shard"),
        };
        let limits = Arc::clone(&gateway.0.socket_limits);
        let host = gateway.0.host.clone();
        let shard = permit.shard();
        // Use separate tasks for the move and the session. Otherwise the move's state would live as long as the
        // session.
        gateway.0.host.spawn_on(shard, "move", async move {
            match S::unpack(packed) {
                Ok(stream) => {
                    let socket = Box::new(Socket::new(stream, &already_read, limits));
                    match kind {
                        _ if crate::echo::is_on(&permit) => {
                            host.spawn_on(shard, "echo", crate::echo::run(permit, socket));
                        }
                        SocketKind::Session(form, login) => {
                            host.spawn_on(shard, "session", session::run(permit, socket, form, login));
                        }
                        SocketKind::App(login) => {
                            host.spawn_on(shard, "app", socket_mode::run(permit, socket, login))
                        }
                    }
                }
                Err(error) => tracing::warn!(%error, "cannot move the connection to its shard"),
            }
        });
    }
}

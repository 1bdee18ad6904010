//! A session's part of admission: runs the handshake at low priority, and within the subscription budget.

use super::{FrameSocket, Session, handshake};
use crate::gateway::SessionPermit;
use actors_model::login::Login;
use actors_slack::{native, rtm};
use proto::close::{Close, CloseCode};
use proto::frame::{self, WireForm};
use proto::refusal::Refusal;
use proto::v1::Refused;
use proto::v1::server_frame::Frame;

/// The close frame for a client that is not admitted.
pub(super) struct Rejection(pub Close);

impl From<CloseCode> for Rejection {
    fn from(code: CloseCode) -> Self {
        Self(Close { code, delay_ms: None, address: None })
    }
}

/// Runs [`handshake::open`] in the turns of the session's shard.
pub(super) async fn open<S: FrameSocket>(
    permit: SessionPermit,
    socket: S,
    form: WireForm,
    login: Option<Login>,
) -> Option<(Box<Session>, S)> {
    let gateway = permit.gateway().clone();
    let shard = permit.shard();
    let is_pinned = permit.is_pinned();
    let opening = Box::pin(handshake::open(permit, socket, form, login));
    let (session, socket) = gateway.admission().turns(shard).run(opening).await?;
    if !is_pinned {
        gateway.admission().settle(session.cursors.count());
    }
    Some((session, socket))
}

/// Sends a refusal to a client that is not admitted.
pub(super) async fn reject<S: FrameSocket>(
    socket: &mut S,
    re: u64,
    refusal: &Refusal,
    form: WireForm,
) -> Rejection {
    let named = matches!(refusal, Refusal::Named(_));
    let reply = match form {
        // The ticket is used, expired or unknown, or its token was revoked. Use Slack's wording.
        WireForm::Rtm if named => frame::text(rtm::expired().as_bytes()),
        _ => native::refuse(re, refusal, form),
    };
    let _ = socket.send(&[reply]).await;
    // An unavailable store does not imply an invalid token, so the client may reconnect.
    Rejection::from(if named { CloseCode::NotAuthenticated } else { CloseCode::Restarting })
}

/// Counts the session for its user. A client whose user has too many learns the limit, and may try again later.
pub(super) async fn check_user_limit<S: FrameSocket>(
    permit: &mut SessionPermit,
    socket: &mut S,
    (re, form): (u64, WireForm),
    login: &Login,
) -> Result<(), Rejection> {
    if permit.count_for(login) {
        return Ok(());
    }

    let code = CloseCode::TooManyConnections;
    let max = permit.context().config.sessions_per_user_max;
    let detail = format!(
        "the user already has {max} connections to this node (actors.sessions_per_user_max); close one and retry"
    );
    let reply = match form {
        WireForm::Rtm => frame::text(rtm::refused(None, -1, &format!("{code}: {detail}")).as_bytes()),
        _ => {
            let retry_after_ms = code.reconnect_after_ms().unwrap_or_default();
            let state = Refusal::Busy { retry_after_ms }.state().to_owned();
            let refused = Refused { code: code.to_string(), detail, retry_after_ms, state };
            native::server_frame(re, Frame::Refused(refused), form)
        }
    };

    let _ = socket.send(&[reply]).await;
    Err(code.into())
}

/// Waits for the subscription budget. A client that exceeds it learns when and where to try again. A client
/// also has to try again if its workspace has only just come back to this region.
pub(super) async fn wait_for_budget<S: FrameSocket>(
    permit: &SessionPermit,
    socket: &mut S,
    (re, form): (u64, WireForm),
    login: &Login,
) -> Result<(), Rejection> {
    if permit.context().router.has_homes() && permit.gateway().relocations().has_leftovers(&login.workspace) {
        return Err(CloseCode::Restarting.into());
    }
    if permit.is_pinned() {
        return Ok(());
    }
    let Err(refusal) = permit.gateway().admission().wait_for_budget(&login.workspace).await else {
        return Ok(());
    };

    let (reply, address) = match form {
        // An RTM client gets its next URL from `rtm.connect`.
        WireForm::Rtm => (frame::text(rtm::refused(None, -1, refusal.code()).as_bytes()), None),
        _ => {
            let address = permit.context().placement.retry_url(&login.workspace, &login.user, "connect");
            (native::refuse(re, &refusal, form), Some(address))
        }
    };

    let _ = socket.send(&[reply]).await;
    let delay_ms = Some(refusal.retry_after_ms());
    Err(Rejection(Close { code: CloseCode::TooManyConnections, delay_ms, address }))
}

//! Checks in the store whether a session's login is still valid, when the user's log cannot be relied on to report a
//! revocation, or has reported a change of role. Delivery to the session waits during the check.

use super::Session;
use actors_access::auth;
use actors_access::auth::REVOKED;
use actors_context::Context;
use actors_model::login::Login;
use proto::close::CloseCode;
use std::mem::take;
use std::time::Duration;

/// Timeout of the best-effort token check while the owner of the user's log is unreachable. A check that times out is
/// repeated on the next occasion.
const REVALIDATE_TIMEOUT: Duration = Duration::from_millis(500);
/// Timeout of a mandatory login check. After a process pause, a node's link to the store recovers within 2 s.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(4);
const CONFIRM_RETRY_DELAY: Duration = Duration::from_millis(200);

impl Session {
    /// Checks the login in the store if a check is due, and ends the session if the check fails.
    pub(super) async fn check_login(&mut self) {
        let ending = match (take(&mut self.needs_login_confirmation), take(&mut self.needs_login_check)) {
            (true, _) => confirm_login(self.permit.context(), &mut self.login).await,
            (false, true) => revalidate_login(self.permit.context(), &mut self.login).await,
            (false, false) => None,
        };
        if let Some(code) = ending {
            self.end(code);
        }
    }
}

/// Runs a mandatory login check and returns the close code if the session must end. The session also ends if the store
/// does not respond in time.
async fn confirm_login(context: &Context, login: &mut Login) -> Option<CloseCode> {
    let confirmed = async {
        loop {
            match auth::confirm(context, login).await {
                Ok(is_guest) => {
                    login.is_guest = is_guest;
                    return None;
                }
                Err(REVOKED) => return Some(CloseCode::Revoked),
                Err(_) => context.host.sleep(CONFIRM_RETRY_DELAY).await,
            }
        }
    };
    context.host.timeout(CONFIRM_TIMEOUT, confirmed).await.unwrap_or(Some(CloseCode::Restarting))
}

/// Runs a best-effort login check and returns the close code if the token is revoked. The session continues if the
/// store does not respond.
async fn revalidate_login(context: &Context, login: &mut Login) -> Option<CloseCode> {
    let result = context.host.timeout(REVALIDATE_TIMEOUT, auth::revalidate(context, login)).await;
    if let Ok(Ok(is_guest)) = result {
        login.is_guest = is_guest;
    }
    (result == Ok(Err(REVOKED))).then_some(CloseCode::Revoked)
}

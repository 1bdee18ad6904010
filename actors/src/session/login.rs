//! Whether a session's login still stands, where the user's own log cannot be relied on to tell. What the session is
//! sent waits meanwhile.

use super::Session;
use crate::auth::{self, REVOKED};
use proto::close::CloseCode;
use std::time::Duration;

/// The token of a session whose own log is not heard is looked up within this long, or at the next time.
const LOOKED_UP_WITHIN: Duration = Duration::from_millis(500);
/// A doubt is settled within this long: the link to the store of a node that was frozen is back within two seconds.
const SETTLED_WITHIN: Duration = Duration::from_secs(4);
const ASKED_AGAIN_AFTER: Duration = Duration::from_millis(200);

impl Session {
    /// Asks the store, if there is a reason to. Who is in doubt does not go on without its answer.
    pub(super) async fn look_login_up(&mut self) {
        let (is_unheard, is_in_doubt) =
            (std::mem::take(&mut self.is_unheard), std::mem::take(&mut self.is_in_doubt));
        let (context, login) = (self.seat.context(), &self.login);
        let ending = if is_in_doubt {
            let stands = async {
                loop {
                    let asked =
                        futures::try_join!(auth::still_there(context, login), auth::still_in(context, login));
                    match asked {
                        Ok(_) => return true,
                        Err(REVOKED) => return false,
                        Err(_) => context.host.sleep(ASKED_AGAIN_AFTER).await,
                    }
                }
            };
            let stands = context.host.timeout(SETTLED_WITHIN, stands).await;
            stands.map_or(Some(CloseCode::Restarting), |stands| (!stands).then_some(CloseCode::Revoked))
        } else if is_unheard {
            let asked = context.host.timeout(LOOKED_UP_WITHIN, auth::still_in(context, login)).await;
            (asked == Ok(Err(REVOKED))).then_some(CloseCode::Revoked)
        } else {
            None
        };
        ending.into_iter().for_each(|code| self.end(code));
    }
}

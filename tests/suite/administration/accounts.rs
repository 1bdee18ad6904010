//! Recovery, addresses, invitations, second factors and several workspaces, with a real mail server.

mod addresses;
mod invitations;
mod two_factor;
mod workspaces;

use crate::fixtures::browser::code;
use crate::notifications::servers::MailServer;
use crate::prelude::*;

async fn with_mail() -> Result<(Node, MailServer)> {
    let mail = MailServer::start().await?;
    let options = mail.used_by(ServeOptions::default()).set(&["notifications.mail_delay_ms=0"]);
    Ok((Node::serve(options).await?, mail))
}

/// Waits for the `number`th email with this subject to NAME@example.org, and returns its text.
async fn received(mail: &MailServer, name: &str, subject: &str, number: usize) -> Result<String> {
    let has_subject = |one: &Value| text(&one["headers"]["subject"]).contains(subject);
    let find = || mail.mails(name).into_iter().filter(has_subject).nth(number - 1);
    Ok(text(&eventually(&format!("{subject:?} for {name}"), async || Ok(find())).await?["text"]))
}

/// Returns the request that uses the link in a text.
fn link_in(text: &str) -> Value {
    json!({ "code": text.lines().find(|line| line.starts_with("http")).map(code) })
}

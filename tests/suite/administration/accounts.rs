//! Recovery, addresses, invitations, second factors and several workspaces, with a real mail server.

mod addresses;
mod invitations;
mod two_factor;
mod workspaces;

use crate::accounts::browser::{Browser, code};
use crate::notifications::servers::MailServer;
use crate::stored_data::eventually;
use anyhow::{Context, Result};
use serde_json::{Value, json};
use tests::harness::{Node, ServeOptions};

const PASSWORD: &str = "correct horse battery";

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// Runs an operator's command on the workspace `demo`.
async fn operate(node: &Node, words: &str) -> Result<String> {
    node.admin(&words.split(' ').chain(["--workspace", "demo"]).collect::<Vec<_>>()).await
}

async fn signed_in(node: &Node, name: &str) -> Result<Browser> {
    let (mut browser, link) =
        (Browser::at(&node.base_url), operate(node, &format!("user link {name}")).await?);
    browser.ok("link/confirm", json!({ "code": code(&link) })).await?;
    Ok(browser)
}

async fn with_mail() -> Result<(Node, MailServer)> {
    let mail = MailServer::start().await?;
    let settings =
        [("SMTP_URL", mail.url()), ("FROM", "waggle@example.org".into()), ("MAIL_DELAY_MS", "0".into())];
    let env = settings.map(|(name, value)| (format!("WAGGLE_NOTIFICATIONS__{name}"), value)).into();
    Ok((Node::serve(ServeOptions { env, ..ServeOptions::default() }).await?, mail))
}

/// Waits for the `number`th email with this subject to NAME@example.org, and returns its text.
async fn received(mail: &MailServer, name: &str, subject: &str, number: usize) -> Result<String> {
    let has_subject = |one: &Value| text(&one["headers"]["subject"]).contains(subject);
    let find = || mail.mails(name).into_iter().filter(has_subject).nth(number - 1);
    Box::pin(eventually(&format!("{subject:?} for {name}"), async || Ok(find().is_some()))).await?;
    Ok(text(&find().context("an email")?["text"]))
}

/// Returns the request that uses the link in a text.
fn link_in(text: &str) -> Value {
    json!({ "code": text.lines().find(|line| line.starts_with("http")).map(code) })
}

//! Sends email through the configured SMTP server, on one connection per message.

use super::Config;
use actors_services::notifications::transport::{Mail, Mailer, SendError};
use futures::{FutureExt, future::BoxFuture};
use lettre::message::Mailbox;
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::transport::smtp::authentication::Credentials;
use lettre::{Address, AsyncSmtpTransport, AsyncTransport, Message, Tokio1Executor};
use url::Url;

pub(super) struct SmtpMailer {
    transport: AsyncSmtpTransport<Tokio1Executor>,
    from: Mailbox,
}

impl SmtpMailer {
    /// The error names an invalid setting. It does not quote the URL, which may contain a password.
    pub(super) fn new(config: &Config) -> Result<Self, String> {
        let invalid = |error: &dyn std::fmt::Display| {
            format!(
                "notifications.smtp_url is not smtps://HOST, smtp://HOST?tls=required or smtp://HOST: {error}"
            )
        };
        let url = Url::parse(&config.smtp_url).map_err(|error| invalid(&error))?;
        if !url.username().is_empty() || url.password().is_some() {
            return Err(
                "notifications.smtp_url contains a user; set smtp_username and smtp_password_file".into()
            );
        }
        let builder = AsyncSmtpTransport::<Tokio1Executor>::from_url(&config.smtp_url);
        let mut builder = builder.map_err(|error| invalid(&error))?;
        if !config.smtp_username.is_empty() {
            if url.scheme() != "smtps" && url.query() != Some("tls=required") {
                return Err("notifications.smtp_username needs smtps:// or ?tls=required in smtp_url".into());
            }
            let file = &config.smtp_password_file;
            let password = crate::text_file::read(file).map_err(|error| {
                format!("cannot read notifications.smtp_password_file {}: {error}", file.display())
            })?;
            let password = password.trim_end_matches(['\r', '\n']).to_owned();
            builder = builder.credentials(Credentials::new(config.smtp_username.clone(), password));
        }
        let from = config.from.parse::<Mailbox>().map_err(|error| {
            format!(
                "notifications.from: {:?} is not an address such as waggle@example.org: {error}",
                config.from
            )
        })?;
        Ok(Self { transport: builder.build::<Tokio1Executor>(), from })
    }

    fn message(&self, mail: Mail) -> Result<Message, SendError> {
        let invalid =
            |error: &dyn std::fmt::Display| SendError::Gone(format!("invalid email address: {error}"));
        let address = mail.address.parse::<Address>().map_err(|error| invalid(&error))?;
        // A recipient whose name has header characters is addressed without it.
        let is_plain = |char: char| char.is_alphanumeric() || " .-'".contains(char);
        let name = Some(mail.name).filter(|name| !name.is_empty() && name.chars().all(is_plain));
        let header = |name: &'static str, value: &str| {
            HeaderValue::new(HeaderName::new_from_ascii_str(name), value.to_owned())
        };
        let envelope = lettre::address::Envelope::new(Some(self.from.email.clone()), vec![address.clone()]);
        Message::builder()
            .envelope(envelope.map_err(|error| invalid(&error))?)
            .from(self.from.clone())
            .to(Mailbox::new(name, address))
            .subject(mail.subject)
            .message_id(Some(format!("<{}@{}>", mail.id, self.from.email.domain())))
            .raw_header(header("List-Unsubscribe", &format!("<{}>", mail.unsubscribe_url)))
            .raw_header(header("List-Unsubscribe-Post", "List-Unsubscribe=One-Click"))
            .raw_header(header("Auto-Submitted", "auto-generated"))
            .raw_header(header("MIME-Version", "1.0"))
            .header(ContentType::TEXT_PLAIN)
            .body(mail.text)
            .map_err(|error| invalid(&error))
    }
}

impl Mailer for SmtpMailer {
    fn send(&self, mail: Mail) -> BoxFuture<'_, Result<(), SendError>> {
        async move {
            let message = self.message(mail)?;
            match self.transport.send(message).await {
                Ok(_) => Ok(()),
                // A permanent refusal is retried too, because its usual cause is a setting that an operator corrects.
                Err(error) if error.status().is_some() => {
                    Err(SendError::Refused(format!("the mail server refused the message: {error}")))
                }
                Err(error) => Err(SendError::Unreachable(format!("cannot use the mail server: {error}"))),
            }
        }
        .boxed()
    }
}

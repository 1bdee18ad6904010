//! Judges the encryption of the public URL.

use actors::node::doctor::Finding;
use std::io;
use std::ops::Range;
use url::{Host, Url};

pub(super) const CHECK: &str = "tls";
const DAY_S: u64 = 24 * 3600;
/// A certificate is overdue for renewal if less than this remains, and also less than [`LIFETIME_DIVISOR`] says.
const REMAINING_S_MIN: u64 = 14 * DAY_S;
/// Clients of ACME renew when a third of a certificate's lifetime remains, which may be only hours.
const LIFETIME_DIVISOR: u64 = 6;

/// Returns whether only this machine can use a URL.
pub(super) fn is_local(url: &Url) -> bool {
    match url.host() {
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        Some(Host::Domain(name)) => name == "localhost" || name.ends_with(".localhost"),
        None => false,
    }
}

/// Judges a connection that has succeeded. `valid_s` is the validity of its certificate.
pub(super) fn of_connection(url: &Url, valid_s: Option<Range<u64>>, now_s: u64) -> Finding {
    if url.scheme() != "https" {
        if is_local(url) {
            return Finding::skipped(CHECK, "the public URL is plain http, on this machine only");
        }
        return Finding::problem(
            CHECK,
            "the public URL is plain http, so passwords and messages cross the network unencrypted",
            "Give the proxy a certificate, or set gateway.tls_cert. Then start actors.public_url with https://",
        );
    }
    let Some(valid_s) = valid_s else { return Finding::ok(CHECK, "the certificate is trusted") };
    let remaining_s = valid_s.end.saturating_sub(now_s);
    let lifetime_s = valid_s.end.saturating_sub(valid_s.start);
    let remaining = indicatif::HumanDuration(std::time::Duration::from_secs(remaining_s));
    if remaining_s < REMAINING_S_MIN.min(lifetime_s / LIFETIME_DIVISOR) {
        let remedy =
            "Renew it, and reload the proxy. If it renews automatically, read the log of that program";
        return Finding::warning(CHECK, format!("the certificate expires in {remaining}"), remedy);
    }
    Finding::ok(CHECK, format!("the certificate is trusted, and expires in {remaining}"))
}

/// Explains a handshake that has failed.
pub(super) fn of_failure(error: &io::Error) -> Finding {
    use rustls::CertificateError::{ExpiredContext, NotValidForNameContext, NotValidYetContext};
    use rustls::Error::{InvalidCertificate, InvalidMessage};
    let remedy = match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(InvalidCertificate(ExpiredContext { .. } | NotValidYetContext { .. })) => {
            "Renew the certificate and reload the proxy, or correct this machine's clock"
        }
        Some(InvalidCertificate(NotValidForNameContext { .. })) => {
            "Use a certificate for the host of actors.public_url, or correct that setting"
        }
        Some(InvalidCertificate(_)) => {
            "Serve the whole chain, such as fullchain.pem. For a private authority or a \
             self-signed certificate, set network.ca_file"
        }
        Some(InvalidMessage(_)) => {
            "That port serves plain http; turn on TLS there, or correct actors.public_url"
        }
        _ => "Check the server's certificate for this host, and that it offers TLS 1.2 or 1.3",
    };
    Finding::problem(CHECK, format!("the TLS handshake failed: {error}"), remedy)
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors::node::doctor::Status;

    fn status(url: &str, valid_s: Option<Range<u64>>, now_s: u64) -> Status {
        of_connection(&url.parse().unwrap(), valid_s, now_s).status
    }

    #[test]
    fn plain_http_is_a_problem_beyond_this_machine() {
        assert_eq!(status("http://chat.example.com/", None, 0), Status::Problem);
        assert_eq!(status("http://10.0.0.1:8065/", None, 0), Status::Problem);
        assert_eq!(status("http://[::1]:8065/", None, 0), Status::Skipped);
    }

    #[test]
    fn a_short_lived_certificate_is_not_overdue_from_its_start() {
        let at = |lifetime_s, now_s| status("https://chat.example.com/", Some(0..lifetime_s), now_s);
        assert_eq!(at(90 * DAY_S, 70 * DAY_S), Status::Ok);
        assert_eq!(at(90 * DAY_S, 80 * DAY_S), Status::Warning);
        assert_eq!(at(DAY_S / 2, DAY_S / 3), Status::Ok);
        assert_eq!(at(DAY_S / 2, DAY_S / 2 - 60), Status::Warning);
    }
}

//! Reads and checks the files of `gateway.tls_cert` and `gateway.tls_key`.

use crate::Config;
use proto::ts::Micros;
use rustls::{
    ServerConfig,
    pki_types::{CertificateDer, PrivateKeyDer, UnixTime, pem::PemObject},
};
use std::{fmt::Display, fs::File, io::Read, ops::Range, sync::Arc, time::Duration};
use webpki::{EndEntityCert, KeyUsage};

/// Maximum size of each file, in bytes.
const FILE_BYTES_MAX: u64 = 1024 * 1024;

/// The reason why the certificate or its key cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct TlsError(String);

/// One of the two files, and the setting that names it.
#[derive(Clone)]
struct PemFile {
    setting: &'static str,
    path: String,
}

impl PemFile {
    fn error(&self, problem: impl Display) -> TlsError {
        TlsError(format!("{} ({}) {problem}", self.path, self.setting))
    }

    fn read(&self) -> Result<Vec<u8>, TlsError> {
        let mut bytes = Vec::new();
        let read =
            File::open(&self.path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
        // The path may be the key itself.
        match read.map_err(|error| TlsError(format!("cannot read {}: {error}", self.setting)))? as u64 {
            // A byte order mark would hide the first line of a certificate or key.
            ..=FILE_BYTES_MAX => Ok(String::from_utf8_lossy(&bytes).replace('\u{feff}', "").into_bytes()),
            _ => Err(self.error(format!("is larger than {FILE_BYTES_MAX} bytes"))),
        }
    }
}

/// The locations of the certificate chain and the key. They may be the same file.
#[derive(Clone)]
pub(super) struct PemFiles {
    chain: PemFile,
    key: PemFile,
}

/// The contents of the two files.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct PemPair {
    chain: Vec<u8>,
    key: Vec<u8>,
}

impl PemPair {
    /// Exports the expiry time of a certificate that is now in use.
    pub(super) fn report_expiry(&self) {
        let Ok(der) = CertificateDer::from_pem_slice(&self.chain) else { return };
        if let Some(valid_s) = validity_s(&der) {
            metrics::gauge!("waggle_certificate_expiry_timestamp_seconds", "certificate" => "gateway")
                .set(valid_s.end as f64);
        }
    }
}

/// Returns the period in which a certificate is valid, in seconds since 1970.
pub fn validity_s(der: &CertificateDer<'_>) -> Option<Range<u64>> {
    let certificate = EndEntityCert::try_from(der).ok()?;
    // webpki exposes the dates only in its errors, so verify at times when no certificate is valid.
    let error_at = |time| {
        let time = UnixTime::since_unix_epoch(time);
        certificate.verify_for_usage(&[], &[], &[], time, KeyUsage::server_auth(), None, None).err()
    };
    let start = match error_at(Duration::ZERO) {
        Some(webpki::Error::CertNotValidYet { not_before, .. }) => not_before.as_secs(),
        _ => 0,
    };
    match error_at(Duration::MAX) {
        Some(webpki::Error::CertExpired { not_after, .. }) => Some(start..not_after.as_secs()),
        _ => None,
    }
}

impl PemFiles {
    pub(super) fn of(config: &Config) -> Result<Option<Self>, TlsError> {
        let chain = PemFile { setting: "gateway.tls_cert", path: config.tls_cert.clone() };
        let key = PemFile { setting: "gateway.tls_key", path: config.tls_key.clone() };
        match (chain.path.is_empty(), key.path.is_empty()) {
            (true, true) => Ok(None),
            (false, false) => Ok(Some(Self { chain, key })),
            _ => Err(TlsError("set both gateway.tls_cert and gateway.tls_key, or neither".into())),
        }
    }

    pub(super) fn read(&self) -> Result<PemPair, TlsError> {
        Ok(PemPair { chain: self.chain.read()?, key: self.key.read()? })
    }

    /// Builds the server's configuration. Errors never quote a file, which may hold the key.
    pub(super) fn server_config(&self, pair: &PemPair) -> Result<Arc<ServerConfig>, TlsError> {
        let chain = CertificateDer::pem_slice_iter(&pair.chain).collect::<Result<Vec<_>, _>>().ok();
        let chain = chain.filter(|chain| !chain.is_empty());
        let chain = chain.ok_or_else(|| self.chain.error("is not a certificate chain in PEM format"))?;
        let key = PrivateKeyDer::from_pem_slice(&pair.key);
        let key = key.map_err(|_| self.key.error("is not an unencrypted private key in PEM format"))?;
        let builder =
            ServerConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
        let built = builder
            .with_safe_default_protocol_versions()
            .and_then(|builder| builder.with_no_client_auth().with_single_cert(chain, key));
        let mut config = built.map_err(|error| match error {
            rustls::Error::InconsistentKeys(_) => {
                self.key.error(format!("is not the key of {}", self.chain.path))
            }
            rustls::Error::InvalidCertificate(_) => self.chain.error(format!("cannot be used: {error}")),
            _ => self.key.error(format!("cannot be used: {error}")),
        })?;
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(Arc::new(config))
    }

    /// Fails if the certificate has expired or is not valid yet. Whether its issuer is trusted is up to the clients.
    pub(super) fn check_dates(&self, pair: &PemPair, now_us: Micros) -> Result<(), TlsError> {
        let Ok(der) = CertificateDer::from_pem_slice(&pair.chain) else { return Ok(()) };
        let Ok(certificate) = EndEntityCert::try_from(&der) else { return Ok(()) };
        let now = UnixTime::since_unix_epoch(Duration::from_micros(now_us));
        // Verification checks the dates before it looks for the issuer, which it cannot find without trust anchors.
        match certificate.verify_for_usage(&[], &[], &[], now, KeyUsage::server_auth(), None, None).err() {
            Some(webpki::Error::CertExpired { .. }) => Err(self.chain.error("has expired")),
            Some(webpki::Error::CertNotValidYet { .. }) => Err(self.chain.error("is not valid yet")),
            _ => Ok(()),
        }
    }
}

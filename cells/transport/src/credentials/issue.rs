//! Creates a certificate authority (CA) and node certificates, as PEM text.

use super::{CELL_URI, NODE_URI, NODES, ROLE_URI};
use cluster::node::{CellId, NodeId};
use proto::ts::Micros;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, Error, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, SanType, date_time_ymd,
};
use std::time::Duration;

/// Certificates are backdated by this much, because node clocks differ.
const CLOCK_SKEW_ALLOWANCE: Duration = Duration::from_secs(3600);
const DAY: Duration = Duration::from_secs(24 * 3600);
/// Validity period of a CA.
const CA_VALIDITY_DAYS: u32 = 3653;

/// A certificate and its key.
pub struct IssuedCertificate {
    /// The public certificate.
    pub certificate: String,
    /// The private key.
    pub key: String,
}

/// A CA that can issue certificates.
pub struct CertificateAuthority(pub(super) Issuer<'static, KeyPair>);

impl CertificateAuthority {
    /// Creates a new CA. Also returns its certificate and key, which the caller must persist.
    pub fn generate(now: Micros) -> Result<(Self, IssuedCertificate), Error> {
        let mut params = ca_params();
        let key = KeyPair::generate()?;
        set_validity(&mut params, now, CA_VALIDITY_DAYS);
        let issued =
            IssuedCertificate { certificate: params.self_signed(&key)?.pem(), key: key.serialize_pem() };
        Ok((Self(Issuer::new(params, key)), issued))
    }

    /// Restores a CA from its key. All other parameters are the same for every CA.
    pub fn from_key(key: &str) -> Result<Self, Error> {
        Ok(Self(Issuer::new(ca_params(), KeyPair::from_pem(key)?)))
    }

    /// Issues a certificate for a node with these roles. With a cell, it is valid only for a node of that cell.
    pub fn issue(
        &self,
        node: &NodeId,
        cell: Option<&CellId>,
        roles: &[String],
        now: Micros,
        days: u32,
    ) -> Result<IssuedCertificate, Error> {
        let mut params = CertificateParams::new([NODES.to_owned()])?;
        params.distinguished_name.push(DnType::CommonName, node.as_str());
        let names = roles.iter().map(|role| format!("{ROLE_URI}{role}"));
        let names = names.chain(cell.map(|cell| format!("{CELL_URI}{cell}")));
        for uri in std::iter::once(format!("{NODE_URI}{node}")).chain(names) {
            params.subject_alt_names.push(SanType::URI(uri.try_into()?));
        }
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        set_validity(&mut params, now, days);
        let key = KeyPair::generate()?;
        Ok(IssuedCertificate {
            certificate: params.signed_by(&key, &self.0)?.pem(),
            key: key.serialize_pem(),
        })
    }
}

fn ca_params() -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "waggle cluster authority");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    params
}

pub(super) fn set_validity(params: &mut CertificateParams, now: Micros, days: u32) {
    let now = date_time_ymd(1970, 1, 1) + Duration::from_micros(now);
    params.not_before = now - CLOCK_SKEW_ALLOWANCE;
    params.not_after = now + DAY * days;
}

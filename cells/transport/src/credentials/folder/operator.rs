//! An operator's credential files: `NAME.pem`, with `NAME.key` and the CA certificate in the same folder.

use super::{AUTHORITY_FILE, AUTHORITY_KEY_FILE, CredentialFileError, files, text, write};
use crate::credentials::{CertificateAuthority, Credentials, IssuedCertificate, expires_soon, operator_of};
use cluster::node::NodeId;
use proto::ts::Micros;
use std::{
    fs,
    path::{Path, PathBuf},
};

/// Issues an operator's certificate and key in the CA's folder. Replaces existing ones only if they are an operator's
/// and expire soon or have expired. Returns the CA certificate, the certificate and the key.
pub fn create_operator_credentials(
    folder: &Path,
    name: &NodeId,
    now: Micros,
    days: u32,
) -> Result<[PathBuf; 3], CredentialFileError> {
    let [authority, certificate, key] = files(folder, name);
    let issuer = CertificateAuthority::from_key(&text(&folder.join(AUTHORITY_KEY_FILE))?)?;
    let issued = issuer.issue_operator(name, now, days)?;
    let is_due = |old: Credentials| {
        operator_of(&old.certificate).is_some() && old.expires_us().is_ok_and(|end| expires_soon(end, now))
    };
    if read_identity(&certificate).is_ok_and(is_due) {
        for old in [&certificate, &key] {
            fs::remove_file(old).map_err(|error| CredentialFileError::File(old.clone(), error))?;
        }
    }
    write(key.clone(), &issued.key, true)?;
    write(certificate.clone(), &issued.certificate, false)?;
    Ok([authority, certificate, key])
}

/// Reads a certificate, and the key and CA certificate beside it. Does not check the certificate's role.
pub fn read_identity(certificate: &Path) -> Result<Credentials, CredentialFileError> {
    let issued =
        IssuedCertificate { certificate: text(certificate)?, key: text(&certificate.with_extension("key"))? };
    Credentials::from_pem(&text(&certificate.with_file_name(AUTHORITY_FILE))?, &issued)
        .map_err(|error| CredentialFileError::Pem(certificate.to_owned(), error))
}

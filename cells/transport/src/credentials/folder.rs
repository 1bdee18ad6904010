//! Credential files in a folder: the CA certificate, the gossip keys, and one certificate and key per node. The CA's
//! key is present only where certificates are issued.

pub mod operator;

use super::{CertificateAuthority, CertificateError, Credentials, IssuedCertificate, PemError, expires_soon};
use cluster::membership::swim::seal::Key;
use cluster::node::{CellId, NameError, NodeId};
use proto::ts::Micros;
use rustls::pki_types::{CertificateDer, pem::PemObject};
use std::{
    fs::{self, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    time::SystemTime,
};

/// The CA certificate. The file holds several during a CA rotation.
pub const AUTHORITY_FILE: &str = "authority.pem";
/// The CA's private key. It is needed only to issue certificates.
pub const AUTHORITY_KEY_FILE: &str = "authority.key";

/// The gossip keys, identical on every node, with 64 hexadecimal digits per line. Datagrams are sealed with the first
/// key and accepted under any.
///
/// To rotate: append the new key on every node, then move it to the top, then remove the old key.
pub const GOSSIP_KEYS_FILE: &str = "gossip.keys";
/// Maximum number of gossip keys.
const GOSSIP_KEYS_MAX: usize = 8;

/// The reason credentials could not be read or created. The named file already exists, is missing or is invalid.
/// Nothing was overwritten.
#[derive(Debug, thiserror::Error)]
pub enum CredentialFileError {
    /// Reading or writing a file failed.
    #[error("{0}: {1}")]
    File(PathBuf, io::Error),
    /// A file is not valid PEM.
    #[error("{0} contains no valid certificate or key: {1}")]
    Pem(PathBuf, PemError),
    /// The certificate does not identify a node.
    #[error("{0}: {1}")]
    Unnamed(PathBuf, CertificateError),
    /// The certificate belongs to another node.
    #[error("{path} was issued to node {found}, but this is node {expected}")]
    OtherNode {
        /// The file.
        path: PathBuf,
        /// The node name in the certificate.
        found: NodeId,
        /// The node name in the configuration.
        expected: NodeId,
    },
    /// The gossip key file is invalid.
    #[error("{0} must contain 1 to {GOSSIP_KEYS_MAX} lines of 64 hexadecimal digits")]
    Keys(PathBuf),
    /// The operating system's random number generator failed.
    #[error("cannot generate a key: {0}")]
    Chance(#[from] io::Error),
    /// The node name is invalid.
    #[error(transparent)]
    Name(NameError),
    /// The CA is invalid, or a name cannot be encoded in a certificate.
    #[error("cannot issue the certificate: {0}")]
    Issue(#[from] rcgen::Error),
}

/// Creates a CA and a gossip key in a folder, creating the folder if necessary.
pub fn create_ca(folder: &Path, now: Micros) -> Result<(), CredentialFileError> {
    fs::create_dir_all(folder).map_err(|error| CredentialFileError::File(folder.to_owned(), error))?;
    let (_, issued_ca) = CertificateAuthority::generate(now)?;
    // Write the key first, because a certificate is useless without it. After a failure, the next attempt names the
    // file that already exists.
    write(folder.join(AUTHORITY_KEY_FILE), &issued_ca.key, true)?;
    let digits = hex::encode(cells_machine::secret()?);
    write(folder.join(GOSSIP_KEYS_FILE), &format!("{digits}\n"), true)?;
    write(folder.join(AUTHORITY_FILE), &issued_ca.certificate, false)
}

/// Issues a node's certificate and key in the CA's folder. Replaces existing ones only if they expire soon or have
/// expired. Returns the files that the node needs.
///
/// A certificate that names a cell also replaces one that names none.
pub fn create_node_credentials(
    folder: &Path,
    node: &NodeId,
    cell: Option<&CellId>,
    roles: &[String],
    now: Micros,
    days: u32,
) -> Result<[PathBuf; 3], CredentialFileError> {
    let [authority, certificate, key] = files(folder, node);
    let issuer = CertificateAuthority::from_key(&text(&folder.join(AUTHORITY_KEY_FILE))?)?;
    let issued = issuer.issue(node, cell, roles, now, days)?;
    let is_replaced = |old: Credentials| {
        let gains_cell = cell.is_some() && matches!(old.cell(), Ok(None));
        gains_cell || old.expires_us().is_ok_and(|ends_us| expires_soon(ends_us, now))
    };
    if read(folder, node).is_ok_and(is_replaced) {
        for old in [&certificate, &key] {
            fs::remove_file(old).map_err(|error| CredentialFileError::File(old.clone(), error))?;
        }
    }
    write(key.clone(), &issued.key, true)?;
    write(certificate.clone(), &issued.certificate, false)?;
    Ok([authority, certificate, key])
}

/// Reads the credentials of a node.
pub fn read(folder: &Path, node: &NodeId) -> Result<Credentials, CredentialFileError> {
    let [authority, certificate, key] = files(folder, node);
    let issued = IssuedCertificate { certificate: text(&certificate)?, key: text(&key)? };
    let credentials = Credentials::from_pem(&text(&authority)?, &issued)
        .map_err(|error| CredentialFileError::Pem(folder.to_owned(), error))?;
    match credentials.node() {
        Ok(found) if found == *node => Ok(credentials),
        Ok(found) => Err(CredentialFileError::OtherNode { path: certificate, found, expected: node.clone() }),
        Err(error) => Err(CredentialFileError::Unnamed(certificate, error)),
    }
}

/// Reads a certificate without its key. Does not verify it.
pub fn read_certificate(file: &Path) -> Result<CertificateDer<'static>, CredentialFileError> {
    CertificateDer::from_pem_slice(text(file)?.as_bytes())
        .map_err(|error| CredentialFileError::Pem(file.to_owned(), error))
}

/// Reads the gossip keys.
pub fn gossip_keys(folder: &Path) -> Result<Vec<Key>, CredentialFileError> {
    let path = folder.join(GOSSIP_KEYS_FILE);
    let keys: Option<Vec<Key>> = text(&path)?.split_whitespace().map(key).collect();
    match keys {
        Some(keys) if (1..=GOSSIP_KEYS_MAX).contains(&keys.len()) => Ok(keys),
        _ => Err(CredentialFileError::Keys(path)),
    }
}

/// The modification times of a node's credential files. `None` for a missing file.
pub type ModifiedTimes = [Option<SystemTime>; 4];

/// Reads the modification times of a node's credential files.
pub fn modified_times(folder: &Path, node: &NodeId) -> ModifiedTimes {
    let [authority, certificate, key] = files(folder, node);
    let changed = |path| fs::metadata(path).and_then(|file| file.modified()).ok();
    [authority, certificate, key, folder.join(GOSSIP_KEYS_FILE)].map(changed)
}

fn key(line: &str) -> Option<Key> {
    let mut key: Key = Default::default();
    hex::decode_to_slice(line, &mut key).ok().map(|()| key)
}

/// Returns the paths of the CA certificate, the node's certificate, and the node's key.
fn files(folder: &Path, node: &NodeId) -> [PathBuf; 3] {
    [AUTHORITY_FILE.to_owned(), format!("{node}.pem"), format!("{node}.key")].map(|name| folder.join(name))
}

/// Reads a file without byte order marks. One that was joined from several files can have several.
fn text(path: &Path) -> Result<String, CredentialFileError> {
    let text = fs::read_to_string(path).map_err(|error| CredentialFileError::File(path.to_owned(), error))?;
    Ok(text.replace('\u{feff}', ""))
}

/// Creates a file, failing if it exists. A secret file is readable only by its owner.
fn write(path: PathBuf, text: &str, secret: bool) -> Result<(), CredentialFileError> {
    let mode = if secret { 0o600 } else { 0o644 };
    let written = || {
        let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(&path)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()
    };
    written().map_err(|error| CredentialFileError::File(path.clone(), error))
}

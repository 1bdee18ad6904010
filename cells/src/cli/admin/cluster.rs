//! `waggle admin cluster`: creates a cluster's certificate authority (CA) and node certificates. It works on files only
//! and contacts no node.

use anyhow::{Context, Result, anyhow};
use cells_config::spelling::expand_home;
use cells_config::{ROLES, WITNESS_ROLE};
use cells_transport::credentials::folder::{AUTHORITY_FILE, CredentialFileError, GOSSIP_KEYS_FILE};
use cells_transport::credentials::{self, OPERATOR_ROLE, folder};
use clap::{Args, Subcommand};
use cluster::node::{CellId, NodeId};
use cluster::transport::link::roles::Role;
use rustls::pki_types::CertificateDer;
use serde_json::{Value, json};
use std::io::ErrorKind;
use std::path::PathBuf;

/// Default validity of a node certificate.
const DEFAULT_VALIDITY_DAYS: u32 = 365;

#[derive(Debug, Subcommand)]
pub(super) enum Cluster {
    /// Create the cluster's certificate authority (CA) and print the path of its certificate. Run this once.
    Init {
        /// Directory to write the files to.
        #[arg(long, value_name = "DIR", default_value = "waggle-credentials")]
        credentials: PathBuf,
    },
    /// Issue a node certificate and print its path. The node needs this certificate, its key, the CA certificate and
    /// the gossip keys.
    Cert(Cert),
}

#[derive(Debug, Args)]
pub(super) struct Cert {
    /// The node's name, as in its configuration.
    name: String,
    /// Roles that the certificate grants: gateway, channels, store, witness. `operator` issues a certificate for a
    /// person who runs commands from another machine [default: those of the previous certificate, or else gateway,
    /// channels and store].
    #[arg(long = "role", value_delimiter = ',', value_name = "ROLE,...", value_parser = role)]
    roles: Vec<String>,
    /// The node's cell, as in its configuration. Required in a cluster of several cells [default: that of the
    /// previous certificate].
    #[arg(long, value_name = "CELL", value_parser = |text: &str| CellId::parse(text.trim()))]
    cell: Option<CellId>,
    /// Directory that contains the previous certificate, such as that of the CA that is being replaced [default: the
    /// directory of --credentials].
    #[arg(long, value_name = "DIR")]
    previous: Option<PathBuf>,
    /// Validity period, in days.
    #[arg(long, default_value_t = DEFAULT_VALIDITY_DAYS)]
    days: u32,
    /// Directory that contains the CA.
    #[arg(long, value_name = "DIR", default_value = "waggle-credentials")]
    credentials: PathBuf,
}

fn role(text: &str) -> Result<String, String> {
    let mut known = ROLES.into_iter().chain([WITNESS_ROLE, OPERATOR_ROLE]);
    let found = known.find(|role| role.eq_ignore_ascii_case(text.trim())).map(str::to_owned);
    found.ok_or_else(|| format!("the roles are {}, {WITNESS_ROLE} and {OPERATOR_ROLE}", ROLES.join(", ")))
}

/// Returns the id of the operator's certificate in a file.
pub(super) fn read_certificate_id(path: &str) -> Result<String, String> {
    let certificate =
        folder::read_certificate(&expand_home(&PathBuf::from(path))).map_err(|error| error.to_string())?;
    credentials::operator_certificate_id(&certificate)
        .ok_or_else(|| "the certificate is not an operator's".to_owned())
}

impl Cluster {
    /// Returns whether the command asks for a certificate that is both an operator's and a node's.
    pub(super) fn mixes_roles(&self) -> bool {
        let Self::Cert(Cert { roles, cell, .. }) = self else { return false };
        let operators = roles.iter().filter(|role| *role == OPERATOR_ROLE).count();
        operators > 0 && (operators < roles.len() || cell.is_some())
    }

    /// Creates the files and returns their paths. The path to print is under the key "id".
    pub(super) fn run(self) -> Result<Value> {
        match self {
            Self::Init { credentials } => {
                let credentials = expand_home(&credentials);
                folder::create_ca(&credentials, cells_machine::wall_clock_us())?;
                Ok(json!({ "id": credentials.join(AUTHORITY_FILE) }))
            }
            Self::Cert(cert) => cert.like_previous()?.issue().map_err(|error| match &error {
                CredentialFileError::File(_, cause) if cause.kind() == ErrorKind::AlreadyExists => anyhow!(
                    "{error}. A certificate is replaced only from 30 days before its expiry. To replace it sooner, \
                     move its .pem and .key files to another directory, and pass that as --previous"
                ),
                _ => anyhow!("{error}"),
            }),
        }
    }
}

impl Cert {
    /// Takes the roles and the cell that were not given from the previous certificate.
    fn like_previous(mut self) -> Result<Self> {
        self.credentials = expand_home(&self.credentials);
        let directory = self.previous.as_deref().map_or_else(|| self.credentials.clone(), expand_home);
        let file = directory.join(format!("{}.pem", NodeId::parse(&self.name)?));
        let previous = match folder::read_certificate(&file) {
            Ok(previous) => previous,
            Err(_) if self.previous.is_none() => return Ok(self),
            Err(error) => return Err(anyhow!("{error}")).context("cannot read the previous certificate"),
        };
        if self.roles.is_empty() {
            self.roles = role_names(&previous)?;
        }
        self.cell = self.cell.or(credentials::cell_of(&previous)?);
        Ok(self)
    }

    fn issue(self) -> Result<Value, CredentialFileError> {
        let Self { name, mut roles, cell, days, credentials, .. } = self;
        let name = NodeId::parse(&name).map_err(CredentialFileError::Name)?;
        let now = cells_machine::wall_clock_us();
        if roles.iter().any(|role| role == OPERATOR_ROLE) {
            let [authority, certificate, key] =
                folder::operator::create_operator_credentials(&credentials, &name, now, days)?;
            return Ok(json!({ "id": certificate, "key": key, "authority": authority, "roles": roles }));
        }
        if roles.is_empty() {
            roles = ROLES.map(str::to_owned).into();
        }
        let [authority, certificate, key] =
            folder::create_node_credentials(&credentials, &name, cell.as_ref(), &roles, now, days)?;
        let gossip = credentials.join(GOSSIP_KEYS_FILE);
        Ok(json!({
            "id": certificate, "key": key, "authority": authority, "gossip": gossip, "roles": roles, "cell": cell,
        }))
    }
}

fn role_names(certificate: &CertificateDer<'_>) -> Result<Vec<String>> {
    if credentials::operator_of(certificate).is_some() {
        return Ok(vec![OPERATOR_ROLE.to_owned()]);
    }
    let roles = credentials::roles_of(certificate)?;
    if !Role::ALL.into_iter().any(|role| roles.has(role)) {
        return Ok(vec![WITNESS_ROLE.to_owned()]);
    }
    Ok(Role::ALL.into_iter().filter(|role| roles.has(*role)).map(|role| role.name().to_owned()).collect())
}

//! `waggle admin cluster`: creates a cluster's certificate authority (CA) and node certificates. It works on files only
//! and contacts no node.

use crate::config::ROLES;
use cells_transport::credentials::folder::{AUTHORITY_FILE, CredentialFileError, GOSSIP_KEYS_FILE};
use cells_transport::credentials::{OPERATOR_ROLE, folder};
use clap::{Subcommand, builder::PossibleValuesParser};
use cluster::node::{CellId, NodeId};
use serde_json::{Value, json};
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
    Cert {
        /// The node's name, as in its configuration.
        name: String,
        /// Roles that the certificate grants. Defaults to all node roles. `operator` issues a certificate for a person
        /// who runs commands from another machine.
        #[arg(long = "role", value_delimiter = ',', value_name = "ROLE,...",
              value_parser = PossibleValuesParser::new(ROLES.into_iter().chain([OPERATOR_ROLE])))]
        roles: Vec<String>,
        /// The node's cell, as in its configuration. Required in a cluster of several cells.
        #[arg(long, value_name = "CELL", value_parser = CellId::parse)]
        cell: Option<CellId>,
        /// Validity period, in days.
        #[arg(long, default_value_t = DEFAULT_VALIDITY_DAYS)]
        days: u32,
        /// Directory that contains the CA.
        #[arg(long, value_name = "DIR", default_value = "waggle-credentials")]
        credentials: PathBuf,
    },
}

impl Cluster {
    /// Returns whether the command asks for a certificate that is both an operator's and a node's.
    pub(super) fn mixes_roles(&self) -> bool {
        let Self::Cert { roles, cell, .. } = self else { return false };
        let operators = roles.iter().filter(|role| *role == OPERATOR_ROLE).count();
        operators > 0 && (operators < roles.len() || cell.is_some())
    }

    /// Creates the files and returns their paths. The path to print is under the key "id".
    pub(super) fn run(self) -> Result<Value, CredentialFileError> {
        let now = cells_machine::wall_clock_us();
        match self {
            Self::Init { credentials } => {
                folder::create_ca(&credentials, now)?;
                Ok(json!({ "id": credentials.join(AUTHORITY_FILE) }))
            }
            Self::Cert { name, roles, days, credentials, .. }
                if roles.iter().any(|role| role == OPERATOR_ROLE) =>
            {
                let name = NodeId::parse(&name).map_err(CredentialFileError::Name)?;
                let [authority, certificate, key] =
                    folder::operator::create_operator_credentials(&credentials, &name, now, days)?;
                Ok(json!({ "id": certificate, "key": key, "authority": authority, "roles": roles }))
            }
            Self::Cert { name, mut roles, cell, days, credentials } => {
                if roles.is_empty() {
                    roles = ROLES.map(str::to_owned).into();
                }
                let node = NodeId::parse(&name).map_err(CredentialFileError::Name)?;
                let [authority, certificate, key] = folder::create_node_credentials_in_cell(
                    &credentials,
                    &node,
                    cell.as_ref(),
                    &roles,
                    now,
                    days,
                )?;
                let gossip = credentials.join(GOSSIP_KEYS_FILE);
                Ok(
                    json!({ "id": certificate, "key": key, "authority": authority, "gossip": gossip, "roles": roles }),
                )
            }
        }
    }
}

//! `waggle doctor`: reports what is wrong around a node. The checks that need a machine or a network are the
//! [`Examiner`]'s.

use super::Node;
use actors_admin::{AdminError, arguments, define_commands, define_results};
use actors_channel::extensions::Service;
use actors_store::identity::StoreIdentity;
use futures::future::{BoxFuture, OptionFuture, join3};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// Maximum time for the read that shows that the store responds.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

define_commands! {
    pub(crate) const COMMANDS for Node;

    Doctor {
        verb: "node.doctor",
        right: Operate,
        effect: Read,
        apply_takes: (Node),
        output: Report,
    }
}

arguments! {
    /// Check the proxy, the machine, the mail server, the store and the backups of a running node. Exit with code 1 if
    /// there is a problem.
    pub struct Doctor {}
}

define_results! {
    /// The result of `node.doctor`.
    struct Report {
        /// The node that has run the checks.
        node: String,
        /// The URL through which it has called itself.
        public_url: String,
        /// At least one for each check.
        findings: Vec<Finding>,
    }

    /// One result of a check.
    struct Finding {
        /// The check's name, such as `tls`.
        check: String,
        /// How serious it is.
        status: Status,
        /// What the check has found.
        detail: String,
        /// What to do about a warning or a problem.
        #[serde(skip_serializing_if = "String::is_empty")]
        remedy: String,
    }
}

/// How serious a finding is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Status {
    /// Nothing is wrong.
    Ok,
    /// The check does not apply, or could not run.
    #[default]
    Skipped,
    /// Something may go wrong later, or could not be shown to be right.
    Warning,
    /// Something is wrong now.
    Problem,
}

impl Finding {
    fn new(check: &str, status: Status, detail: String, remedy: String) -> Self {
        Self { check: check.to_owned(), status, detail, remedy }
    }
    /// Returns a finding with [`Status::Ok`].
    pub fn ok(check: &str, detail: impl Into<String>) -> Self {
        Self::new(check, Status::Ok, detail.into(), String::new())
    }
    /// Returns a finding with [`Status::Skipped`].
    pub fn skipped(check: &str, detail: impl Into<String>) -> Self {
        Self::new(check, Status::Skipped, detail.into(), String::new())
    }
    /// Returns a finding with [`Status::Warning`].
    pub fn warning(check: &str, detail: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self::new(check, Status::Warning, detail.into(), remedy.into())
    }
    /// Returns a finding with [`Status::Problem`].
    pub fn problem(check: &str, detail: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self::new(check, Status::Problem, detail.into(), remedy.into())
    }
}

/// Runs the checks of a node's machine and network.
pub trait Examiner: Send + Sync + 'static {
    /// Returns the findings. It must finish within an operator request's deadline.
    fn examine<'a>(&'a self, node: &'a Node) -> BoxFuture<'a, Vec<Finding>>;
}

impl Node {
    /// Gives `waggle doctor` its further checks.
    #[doc(hidden)]
    pub fn set_examiner(&self, examiner: Arc<dyn Examiner>) {
        self.context.router.extensions().register(Service::Examiner, examiner);
    }

    /// Returns the number that identifies the node's store, if it has one.
    #[doc(hidden)]
    pub fn store_id(&self) -> Option<u64> {
        self.context.router.extensions().get::<StoreIdentity>().map(|identity| identity.id)
    }
}

impl Doctor {
    async fn apply(self, node: &Node) -> Result<Report, AdminError> {
        let examiner = node.context.router.extensions().get::<Arc<dyn Examiner>>();
        let examined = OptionFuture::from(examiner.as_ref().map(|examiner| examiner.examine(node)));
        let (examined, store, health) =
            join3(examined, Box::pin(check_store(node)), Box::pin(check_health(node))).await;
        let mut findings = examined.unwrap_or_default();
        findings.push(store);
        for finding in health {
            // An issue replaces the good result of the same check.
            let place =
                findings.iter().position(|other| other.check == finding.check && other.status == Status::Ok);
            match place {
                Some(place) => findings[place] = finding,
                None => findings.push(finding),
            }
        }
        let public_url = node.context.config.public_url.clone();
        Ok(Report { node: node.me.id.to_string(), public_url, findings })
    }
}

async fn check_store(node: &Node) -> Finding {
    let remedy = "Read the node's log, and run `waggle admin store check`";
    match node.context.host.timeout(READ_TIMEOUT, StoreIdentity::read(&*node.context.store)).await {
        Ok(Ok(_)) => Finding::ok("store", "the store responds, and `cluster health` finds no issue"),
        Ok(Err(error)) => Finding::problem("store", format!("cannot read the store: {error}"), remedy),
        Err(_) => {
            Finding::problem("store", format!("the store did not respond within {READ_TIMEOUT:?}"), remedy)
        }
    }
}

/// Returns the issues and warnings of `cluster health`. Most of them contain their own remedy.
async fn check_health(node: &Node) -> Vec<Finding> {
    let health = node.troubles().await;
    let finding = |status, detail: String| {
        let (check, page) =
            if detail.contains("clock") { ("clock", "\"A wrong clock\"") } else { ("store", "Runbook") };
        let remedy =
            format!("Follow the manual's page {page}, until `waggle cluster health` no longer reports this");
        Finding::new(check, status, detail, remedy)
    };
    let problems = health.troubles.into_iter().map(|detail| finding(Status::Problem, detail));
    problems.chain(health.warnings.into_iter().map(|detail| finding(Status::Warning, detail))).collect()
}

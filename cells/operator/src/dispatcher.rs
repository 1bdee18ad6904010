//! The one entry for local and remote operator requests. It records each change in the audit log before it runs.

use super::{OperatorErrorKind, OperatorService, Reply, Request, failure, run};
use actors::node::commands::{Health, Status, describe, is_regional};
use actors::node::results::SearchNodes;
use actors_admin::audit::console::{ConsoleAccess, Link};
use actors_admin::audit::policy::Recording;
use actors_admin::audit::workspace::{self, WorkspaceEntry};
use actors_admin::audit::{Action, AuditLog, Caller, OpenEntry, Outcome};
use actors_admin::command::{Command, define};
use actors_audit::report_failure;
use actors_store::StoreError;
use cluster::cache::{Cache, Expiring};
use cluster::host::Host;
use futures::future::OptionFuture;
use parking_lot::Mutex;
use serde_json::Value;
use std::{sync::Arc, time::Duration};

/// One entry covers the successful requests of a series for this long.
const SERIES_SPAN: Duration = Duration::from_secs(60);
/// Maximum number of remembered series. A forgotten one gets its next entry early.
const SERIES_MAX: usize = 64;

/// The requests with one verb that a caller sends for one workspace, such as the batches of an import.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Series {
    caller: Caller,
    verb: String,
    workspace: Value,
}

/// Runs and records operator requests.
#[derive(Clone)]
pub(super) struct Dispatcher {
    host: Host,
    service: OperatorService,
    audit: AuditLog,
    /// The series whose entry still covers new requests.
    series: Arc<Mutex<Cache<Series, Expiring<()>>>>,
}

impl Dispatcher {
    pub(super) fn new(host: Host, service: OperatorService) -> Self {
        let audit = AuditLog::new(host.clone(), service.node.context.store.clone());
        Self { host, service, audit, series: Arc::new(Mutex::new(Cache::new(SERIES_MAX))) }
    }

    pub(super) fn context(&self) -> &actors_context::Context {
        &self.service.node.context
    }

    /// Runs a request for a caller.
    pub(super) async fn dispatch(&self, caller: &Caller, request: &Request) -> Reply {
        // A request for an unknown command is recorded too.
        match describe(&request.verb).map_or(Recording::Always, |command| command.recording(&request.args)) {
            Recording::Never => self.query(request).await,
            Recording::Always if request.verb == Link::VERB => self.link(caller, request).await,
            Recording::Always => Box::pin(self.change(caller, request)).await,
            Recording::PerSeries => self.change_in_series(caller, request).await,
        }
    }

    /// Creates a sign-in link for the console. The link is itself an audit entry.
    #[cluster::boxed]
    async fn link(&self, caller: &Caller, request: &Request) -> Reply {
        let target = (ConsoleAccess::new(self.service.node.context.clone()), caller.clone());
        match (define::<Link>().run)(&target, &request.args).await {
            Ok(result) => Reply { ok: true, result: Some(result), error: None, kind: None },
            Err(error) => failure(&error),
        }
    }

    /// Records a request that has changed nothing.
    pub(super) async fn record_read(&self, caller: &Caller, request: &Request, reply: &Reply) {
        if let Err(error) = self.audit.record(self.action(caller, request), outcome(reply)).await {
            report_failure(&request.verb, &error);
        }
    }

    async fn run(&self, request: &Request) -> Reply {
        Box::pin(run(&self.service, request)).await
    }

    /// Runs a read-only request. Hot spots are collected at the same time, so a silent node delays the reply only once.
    async fn query(&self, request: &Request) -> Reply {
        let wants_hot_spots = request.verb == Health::VERB
            || (request.verb == Status::VERB && request.args["hot_spots"] == true);
        if !wants_hot_spots {
            return self.run(request).await;
        }
        let (mut reply, hot_spots) = tokio::join!(self.run(request), self.service.node.hot_spots());
        if let Some(result) = &mut reply.result {
            result["hot_spots"] = hot_spots;
        }
        reply
    }

    /// Records a change that is about to run: for the operators, and for its workspace if it has one.
    async fn begin(
        &self,
        caller: &Caller,
        request: &Request,
    ) -> Result<(OpenEntry, Option<WorkspaceEntry>), StoreError> {
        let context = self.context();
        let typed = self.action(caller, request);
        let named = if is_regional(&request.verb) {
            None
        } else {
            workspace::named_by(context, &request.args).await?
        };
        let Some((command, id)) = describe(&request.verb).zip(named) else {
            return Ok((self.audit.begin(typed).await?, None));
        };
        let nameless = workspace::action(context, &id, caller.clone(), &command, &request.args).await;
        // A deletion is confirmed. Its own entry must not keep the name that it removes from all others.
        let action = if request.args["confirm"].is_null() { typed } else { nameless.clone() };
        let for_operators = self.audit.begin(action.in_workspace(id.clone()));
        let for_workspace = Box::pin(WorkspaceEntry::begin(context, &id, command.verb, nameless));
        tokio::try_join!(for_operators, for_workspace).map(|(entry, own)| (entry, Some(own)))
    }

    async fn change(&self, caller: &Caller, request: &Request) -> Reply {
        let (entry, own) = match Box::pin(self.begin(caller, request)).await {
            Ok(entries) => entries,
            Err(error) => {
                report_failure(&request.verb, &error);
                let why = format!("nothing was changed, because the audit log cannot be written: {error}");
                return Reply::refused(OperatorErrorKind::Refused, why);
            }
        };
        let reply = self.run(request).await;
        let result = reply.result.as_ref().unwrap_or(&Value::Null);
        let for_workspace = OptionFuture::from(own.map(|own| Box::pin(own.finish(outcome(&reply), result))));
        let for_operators = self.audit.finish(entry, outcome(&reply), result);
        if let (Err(error), _) = tokio::join!(for_operators, for_workspace) {
            report_failure(&request.verb, &error);
        }
        reply
    }

    #[cluster::boxed]
    async fn change_in_series(&self, caller: &Caller, request: &Request) -> Reply {
        let workspace = request.args["workspace"].clone();
        let series = Series { caller: caller.clone(), verb: request.verb.clone(), workspace };
        if self.series.lock().get_fresh(&series, self.host.monotonic()).is_none() {
            let reply = self.change(caller, request).await;
            if reply.ok {
                self.series.lock().insert_until(series, (), self.host.monotonic() + SERIES_SPAN);
            }
            return reply;
        }
        let reply = self.run(request).await;
        if !reply.ok
            && let Err(error) = self.audit.record(self.action(caller, request), outcome(&reply)).await
        {
            report_failure(&request.verb, &error);
        }
        reply
    }

    fn action(&self, caller: &Caller, request: &Request) -> Action {
        let caller = caller.clone();
        let node = self.service.node.me.id.as_str();
        match describe(&request.verb) {
            Some(command) => Action::of(caller, node, &command, &request.args),
            None => Action::new(caller, node, &request.verb, &request.args),
        }
    }
}

fn outcome(reply: &Reply) -> Outcome {
    let has_failures = reply.result.as_ref().is_some_and(|result| !SearchNodes::failures(result).is_empty());
    match reply.kind {
        // A command for all nodes may have taken effect in part.
        _ if has_failures => Outcome::Unknown,
        _ if reply.ok => Outcome::Done,
        Some(OperatorErrorKind::Unknown) => Outcome::Unknown,
        _ => Outcome::Refused(reply.error.clone().unwrap_or_default()),
    }
}

//! Traces a message: collects its spans from the cluster's nodes and aligns them to one clock.

pub mod sampled;
pub mod spans;

pub use actors_channel::trace_buffer::sampler::TraceParent;

use super::Node;
use super::clock::{ClockOffset, ClockProbe};
use super::results::{ClockRow, HopRow, MessageTrace};
use actors_admin::{AdminError, usage};
use actors_channel::router::Router;
use actors_channel::trace_buffer::{TraceBuffer, TraceStage};
use actors_store::LogId;
use actors_store::peer_codec::PeerError;
use bytes::Bytes;
use cluster::node::NodeId;
use cluster::transport::link::roles::Role;
use cluster::transport::rpc::Service;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all, ready};
use prost::Message;
use proto::ts::{self, Micros};
use proto::v1::{HopKind, HopSpan, HopsAnswer, HopsCall};

/// The RPC service number.
pub(super) const TRACE_SERVICE: u32 = 6;

/// A message, parsed from `CHANNEL/TS` or from a Slack permalink.
#[derive(Debug, PartialEq, Eq)]
struct MessageRef {
    channel: String,
    us: Micros,
}

fn parse(message: &str) -> Option<MessageRef> {
    let (channel, ts) = message.trim_end_matches('/').rsplit_once('/')?;
    let permalink = || {
        let us: Micros = ts.strip_prefix('p')?.parse().ok()?;
        Some(MessageRef { channel: channel.rsplit_once('/')?.1.to_owned(), us })
    };
    let plain = || Some(MessageRef { channel: channel.to_owned(), us: ts::parse(ts)? });
    plain().or_else(permalink)
}

fn kind(hop: TraceStage) -> HopKind {
    match hop {
        TraceStage::Asked => HopKind::Asked,
        TraceStage::Ordered => HopKind::Ordered,
        TraceStage::Durable => HopKind::Durable,
        TraceStage::Arrived => HopKind::Arrived,
        TraceStage::Handed => HopKind::Handed,
        TraceStage::Pushed => HopKind::Pushed,
        TraceStage::Answered => HopKind::Answered,
    }
}

fn name(hop: HopKind) -> &'static str {
    match hop {
        HopKind::Unknown => "unknown",
        HopKind::Asked => "asked",
        HopKind::Ordered => "ordered",
        HopKind::Durable => "durable",
        HopKind::Arrived => "arrived",
        HopKind::Handed => "handed",
        HopKind::Pushed => "pushed",
        HopKind::Answered => "answered",
    }
}

/// Serves this node's trace spans to other nodes.
pub(super) struct TraceService {
    pub(super) router: Router,
}

fn build_response(hops: &TraceBuffer, log: &LogId, us: Micros, now_us: Micros) -> HopsAnswer {
    let span = |span: actors_channel::trace_buffer::TraceSpan| HopSpan {
        hop: kind(span.hop).into(),
        at_us: span.at_us,
        seq: span.seq,
        count: span.count,
    };
    HopsAnswer { now_us, hops: hops.spans_of(log, us).into_iter().map(span).collect() }
}

impl TraceService {
    fn handle_call(&self, body: Bytes) -> Result<HopsAnswer, PeerError> {
        let HopsCall { log, us } = HopsCall::decode(body)?;
        let log = log.ok_or(PeerError::Absent("log"))?.try_into()?;
        Ok(build_response(self.router.trace_buffer(), &log, us, self.router.host().now_us()))
    }
}

impl Service for TraceService {
    fn call(&self, from: &NodeId, body: Bytes) -> BoxFuture<'static, Bytes> {
        let collected = self.handle_call(body).unwrap_or_else(|error| {
            tracing::warn!(peer = %from, %error, "failed to decode a trace request");
            HopsAnswer::default()
        });
        ready(collected.encode_to_vec().into()).boxed()
    }
    fn notice(&self, from: &NodeId, _: Bytes) {
        tracing::debug!(peer = %from, "the trace service ignored a one-way message");
    }
}

/// One node's spans, and its clock offset from the node that handles the operator's request.
struct NodeTrace {
    node: NodeId,
    clock: ClockOffset,
    answer: HopsAnswer,
}

impl NodeTrace {
    fn hops(&self) -> impl Iterator<Item = spans::Hop> + '_ {
        self.answer.hops.iter().map(|span| {
            let at_us = span.at_us.saturating_sub_signed(self.clock.shift_us());
            spans::Hop { node: self.node.to_string(), kind: span.hop(), at_us, count: span.count }
        })
    }

    fn rows(&self) -> impl Iterator<Item = HopRow> + '_ {
        self.answer.hops.iter().map(|span| {
            let at_us = i64::try_from(span.at_us).unwrap_or(i64::MAX).saturating_sub(self.clock.shift_us());
            let hop = name(span.hop()).to_owned();
            let node = self.node.to_string();
            HopRow { hop, node, at_us, clock_us: span.at_us, seq: span.seq, count: span.count }
        })
    }
}

impl Node {
    /// Returns a message's spans from all reachable nodes.
    pub(super) async fn trace(
        &self,
        workspace: Option<&str>,
        message: &str,
    ) -> Result<MessageTrace, AdminError> {
        let Some(MessageRef { channel, us }) = parse(message) else {
            let how = "expected CHANNEL/TS (general/1767225600.000100) or the message's permalink";
            return usage(format!("{message:?} is not a valid message reference: {how}"));
        };
        let (workspace, log) = actors_admin::log(&self.context, workspace, &channel).await?;

        let (collected, silent) = self.collect_traces(&log, us).await;
        let mut hops: Vec<HopRow> = collected.iter().flat_map(NodeTrace::rows).collect();
        if hops.is_empty() {
            return Err(AdminError::Forgotten(message.to_owned()));
        }
        hops.sort_by_key(|hop| hop.at_us);

        let clock = |collected: &NodeTrace| {
            let ClockOffset { ahead_us, uncertainty_us: unsure_us } = collected.clock;
            ClockRow { node: collected.node.to_string(), ahead_us, unsure_us }
        };
        let spans = spans::build(&collected.iter().flat_map(NodeTrace::hops).collect::<Vec<_>>());
        let others = collected.iter().filter(|collected| collected.node != self.me.id);
        let workspace = workspace.to_string();
        let channel = log.channel.to_string();
        let ts = ts::format(us);
        Ok(MessageTrace { workspace, channel, ts, hops, clocks: others.map(clock).collect(), silent, spans })
    }

    /// Returns each node's spans, and the names of the nodes that did not respond.
    async fn collect_traces(&self, log: &LogId, us: Micros) -> (Vec<NodeTrace>, Vec<String>) {
        let host = &self.context.host;
        let own = build_response(self.context.router.trace_buffer(), log, us, host.now_us());
        let mut collected =
            vec![NodeTrace { node: self.me.id.clone(), clock: ClockOffset::default(), answer: own }];
        let Some(others) = &self.cluster else { return (collected, Vec::new()) };

        let query = async |node: NodeId| {
            let call = HopsCall { log: Some(log.into()), us };
            let probe = ClockProbe::start(host);
            let answer: Option<HopsAnswer> = others.call(&node, TRACE_SERVICE, call).await;
            let Some(answer) = answer.filter(|collected| collected.now_us > 0) else {
                return Err(node.to_string());
            };
            Ok(NodeTrace { node, clock: probe.finish(host, answer.now_us), answer })
        };
        let carries = |node: &NodeId| {
            let roles = others.rpc.roles(node);
            roles.has(Role::Gateway) || roles.has(Role::Channels)
        };

        let mut silent = Vec::new();
        for answer in join_all(others.rpc.peers().into_keys().filter(carries).map(query)).await {
            match answer {
                Ok(answer) => collected.push(answer),
                Err(node) => silent.push(node),
            }
        }

        // Also list dead or unreachable members, because one of them may have been the owner.
        let members = others.view.now().members.clone();
        let is_collected = |node: &NodeId| collected.iter().any(|collected| collected.node == *node);
        let away = members
            .iter()
            .filter(|node| !is_collected(node) && !silent.iter().any(|name| name == node.as_str()));
        let away: Vec<String> = away.map(NodeId::to_string).collect();
        silent.extend(away);
        (collected, silent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_channel_with_timestamp_and_permalink() {
        let named =
            |channel: &str| Some(MessageRef { channel: channel.to_owned(), us: 1_767_225_600_000_100 });
        assert_eq!(parse("general/1767225600.000100"), named("general"));
        assert_eq!(parse("C024BE7LD/1767225600.000100"), named("C024BE7LD"));
        let link = "https://team.example.org/archives/C024BE7LD/p1767225600000100";
        assert_eq!(parse(link), named("C024BE7LD"));
        assert_eq!(parse("archives/C024BE7LD/p1767225600000100/"), named("C024BE7LD"));
        for nothing in ["", "general", "general/", "general/yesterday", "/p17", "p1767225600000100"] {
            assert_eq!(parse(nothing), None, "{nothing:?}");
        }
    }
}

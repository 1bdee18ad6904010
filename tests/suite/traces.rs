//! The export of traces by OTLP, from real processes to the receiver in `tests/servers/otlp` and to failing ones.

use crate::prelude::*;
use actors::node::trace::TraceParent;
use base64::{Engine, prelude::BASE64_STANDARD};
use tokio::net::TcpListener;
use tokio::process::Child;

const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
const CALLER: &str = "00f067aa0ba902b7";
const ENDPOINT: &str = "WAGGLE_TRACES__ENDPOINT";
const ONE_IN: &str = "WAGGLE_TRACES__SAMPLE_ONE_IN";

/// The receiver. Dropping it kills the process.
struct Sink {
    _process: Child,
    folder: ScratchDir,
    url: String,
}

#[derive(Debug)]
struct Span {
    node: String,
    name: String,
    trace: String,
    id: String,
    parent: String,
    nanos: [u64; 2],
    attributes: Value,
}

/// Returns a list of OTLP attributes as an object.
fn attributes(pairs: &Value) -> Value {
    let mut object = json!({});
    for pair in elements(pairs) {
        let value = pair["value"].as_object().and_then(|value| value.values().next()).cloned();
        object[pair["key"].as_str().unwrap_or_default()] = value.unwrap_or_default();
    }
    object
}

impl Span {
    fn parse(resource: &Value, span: &Value) -> Self {
        let hex = |key: &str| hex::encode(BASE64_STANDARD.decode(text(&span[key])).unwrap());
        Self {
            node: text(&attributes(&resource["attributes"])["service.instance.id"]),
            name: text(&span["name"]),
            trace: hex("traceId"),
            id: hex("spanId"),
            parent: hex("parentSpanId"),
            nanos: ["startTimeUnixNano", "endTimeUnixNano"].map(|key| text(&span[key]).parse().unwrap()),
            attributes: attributes(&span["attributes"]),
        }
    }
}

impl Sink {
    async fn start(port: u16) -> Result<Self> {
        let folder = ScratchDir::new()?;
        let url = format!("http://127.0.0.1:{port}");
        let args = ["run", &port.to_string(), &arg(&folder.root().join("traces"))];
        let mut process = server_command("otlp", &folder)?.args(args).spawn()?;
        eventually("the OTLP receiver", async || {
            ensure!(process.try_wait()?.is_none(), "the OTLP receiver exited: {}", folder.log_tail(2000));
            Ok(http::send("POST", &format!("{url}/"), &[], Vec::new()).await.is_ok())
        })
        .await?;
        Ok(Self { _process: process, folder, url })
    }

    fn text(&self) -> String {
        std::fs::read_to_string(self.folder.root().join("traces")).unwrap_or_default()
    }

    fn spans(&self) -> Vec<Span> {
        let mut spans = Vec::new();
        for line in self.text().split_inclusive('\n').filter(|line| line.ends_with('\n')) {
            for resource in elements(&serde_json::from_str::<Value>(line).unwrap()["resourceSpans"]) {
                let of_node = elements(&resource["scopeSpans"][0]["spans"]);
                spans.extend(of_node.map(|span| Span::parse(&resource["resource"], span)));
            }
        }
        spans
    }

    /// Waits for the trace of a message, and returns its spans with the root first.
    async fn trace_of(&self, ts: &str) -> Result<Vec<Span>> {
        let find = || self.spans().into_iter().find(|span| span.attributes["waggle.ts"] == ts);
        let root = eventually("a trace", async || Ok(find())).await?;
        let mut spans: Vec<Span> = self.spans().into_iter().filter(|span| span.trace == root.trace).collect();
        spans.sort_by_key(|span| span.id != root.id);
        Ok(spans)
    }
}

/// Posts through the Web API and returns the message's `ts`.
async fn post(url: &str, author: &TestUser, channel: &str, traceparent: Option<&str>) -> Result<String> {
    let headers = traceparent.map(|value| ("traceparent", value));
    let url = format!("{url}api/chat.postMessage");
    let body = json!({ "channel": channel, "text": "confidential" });
    let reply = http::post_as(&author.token, &url, headers.as_slice(), &body).await?.json()?;
    Ok(reply["ts"].as_str().with_context(|| format!("the post returned {reply}"))?.to_owned())
}

async fn counted(node: &Node, outcome: &str) -> Result<u64> {
    Ok(metrics::read(&node.base_url, "waggle_traces_total", &[&format!("outcome=\"{outcome}\"")]).await?
        as u64)
}

#[tokio::test]
async fn sink_gets_one_tree_from_the_callers_span_through_the_append_to_each_gateways_push() -> Result<()> {
    let sink = Sink::start(stable_port()?).await?;
    let options = serve_options(&[(ENDPOINT, sink.url.as_str()), (ONE_IN, "0")]);
    let (node, ann, channel) = Node::with_channel(options.up(3)).await?;
    let gateways = node.members();
    let _listeners = [subscribers(&gateways, &ann).await?, subscribers(&gateways, &ann).await?];
    let owner = node.owner("tea").await?;
    let Process { name: entry, url, .. } = &node.members_except(&owner)[0];
    let unsampled = format!("00-{TRACE}-{CALLER}-00");
    let invalid = format!("00-{TRACE}-01");
    for traceparent in [None, Some(unsampled.as_str()), Some(invalid.as_str())] {
        post(url, &ann, &channel, traceparent).await?;
    }
    let ts = post(url, &ann, &channel, Some(&format!("00-{TRACE}-{CALLER}-01"))).await?;

    let spans = sink.trace_of(&ts).await?;
    let root = &spans[0];
    assert_eq!([&root.trace, &root.parent, &root.node], [TRACE, CALLER, entry]);
    assert_fields(&root.attributes, json!({ "waggle.channel": channel, "waggle.complete": true }));
    let mut expected = BTreeSet::from([format!("append on {owner} under post on {entry}")]);
    for Process { name: node, .. } in &gateways {
        expected.insert(format!("deliver on {node} under append on {owner}"));
        expected.extend(["enqueue", "push"].map(|name| format!("{name} on {node} under deliver on {node}")));
    }
    let mut found = BTreeSet::new();
    for span in &spans[1..] {
        let parent = spans.iter().find(|parent| parent.id == span.parent).context("a span's parent")?;
        found.insert(format!("{} on {} under {} on {}", span.name, span.node, parent.name, parent.node));
        assert!(root.nanos[0] < span.nanos[1] && span.nanos[0] <= span.nanos[1], "{span:?}");
        assert!(span.name != "deliver" || span.attributes["waggle.sessions"] == "2", "{span:?}");
    }
    assert_eq!(found, expected);
    assert_eq!(sink.spans().len(), 1 + expected.len(), "only the sampled post is exported, and only once");
    assert!(!sink.text().contains("confidential") && !sink.text().contains(&ann.id));

    let through_front = format!("00-{CALLER}{CALLER}-{CALLER}-01");
    let ts = post(&node.base_url, &ann, &channel, Some(&through_front)).await?;
    assert_eq!(sink.trace_of(&ts).await?[0].trace, CALLER.repeat(2));
    Ok(())
}

#[tokio::test]
async fn sink_gets_a_share_of_native_posts_once_it_has_started() -> Result<()> {
    let port = stable_port()?;
    let url = format!("http://127.0.0.1:{port}");
    let (node, ann, channel) = Node::with_channel(serve_options(&[(ENDPOINT, &url), (ONE_IN, "5")])).await?;
    let base = &node.base_url;
    let sampled = format!("00-{TRACE}-{CALLER}-01");
    post(base, &ann, &channel, Some(&sampled)).await?;
    eventually("the export to fail", async || Ok(counted(&node, "failed").await? == 1)).await?;

    let sink = Sink::start(port).await?;
    let client = node.client(&ann).await?;
    for _ in 0..200 {
        acked(&client, &channel, "tea?").await?;
    }
    sink.trace_of(&post(base, &ann, &channel, Some(&sampled)).await?).await?;
    let spans = sink.spans();
    let roots: Vec<&Span> =
        spans.iter().filter(|span| span.name == "post" && span.parent.is_empty()).collect();
    // The mean is 40, and each bound is more than five standard deviations away.
    assert!((10..=75).contains(&roots.len()), "{} of 200 posts were traced", roots.len());
    assert_eq!(roots.iter().map(|root| &root.trace).collect::<BTreeSet<_>>().len(), roots.len());
    Ok(())
}

#[tokio::test]
async fn a_collector_that_never_responds_delays_no_post_and_the_queues_stay_bounded() -> Result<()> {
    let collector = TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("http://{}", collector.local_addr()?);
    let limits = [("WAGGLE_TRACES__PER_SECOND_MAX", "1"), ("WAGGLE_TRACES__TIMEOUT_MS", "3600000")];
    let (node, ann, channel) =
        Node::with_channel(serve_options(&[(ENDPOINT, url.as_str()), (ONE_IN, "1")]).env(&limits)).await?;
    let base = &node.base_url;
    post(base, &ann, &channel, None).await?;
    let _held = step("the exporter to connect", collector.accept()).await??;
    // The exporter now waits for an hour. Every post is acknowledged meanwhile, until both queues have overflowed.
    eventually("both queues to overflow", async || {
        post(base, &ann, &channel, None).await?;
        Ok(counted(&node, "over_limit").await? > 0 && counted(&node, "queue_full").await? > 0)
    })
    .await?;
    assert_eq!(counted(&node, "exported").await? + counted(&node, "failed").await?, 0);
    assert_eq!(node.stop().await?, 0, "the pending export does not hold up a shutdown");
    Ok(())
}

#[tokio::test]
async fn headers_are_sent_and_an_overloaded_collector_is_tried_three_times() -> Result<()> {
    let collector = MockServer::start(|_| MockServer::status(503)).await?;
    let folder = ScratchDir::new()?;
    let file = folder.file("headers");
    let url = format!("{}otlp", collector.url);
    std::fs::write(&file, "X-Api-Key: öffne dich\r\n\n")?;
    let env = [(ENDPOINT, url.as_str()), (ONE_IN, "1"), ("WAGGLE_TRACES__HEADERS_FILE", file.as_str())];
    let (node, ann, channel) = Node::with_channel(serve_options(&env)).await?;
    post(&node.base_url, &ann, &channel, None).await?;
    eventually("the export to fail", async || Ok(counted(&node, "failed").await? == 1)).await?;
    let requests = collector.take();
    assert_eq!(requests.len(), 3);
    assert!(requests.iter().all(|sent| sent.path == "/otlp" && sent.headers["x-api-key"] == "öffne dich"));
    Ok(())
}

#[tokio::test]
async fn invalid_settings_are_named() -> Result<()> {
    let folder = ScratchDir::new()?;
    let headers = format!("traces.headers_file={}", folder.write("headers", "hunter2\n")?);
    for (setting, expected) in [
        ("traces.endpoint=localhost:4318", "traces.endpoint: expected an http(s) URL"),
        ("traces.endpoint=http://ada:hunter2@127.0.0.1:1", "put credentials into traces.headers_file"),
        ("traces.per_second_max=0", "is not between 1 and 2000"),
        (headers.as_str(), "line 1 of traces.headers_file"),
    ] {
        let error =
            failed_start(&["serve", "--set", setting], &[(ENDPOINT, "http://127.0.0.1:1")]).await?.stderr;
        assert!(error.contains(expected) && !error.contains("hunter2"), "{error}");
    }
    Ok(())
}

#[test]
fn only_a_well_formed_traceparent_is_used() {
    let parse = |header: &str| TraceParent::parse(header).map(|parent| (parent.span_id, parent.is_sampled));
    assert_eq!(parse(&format!("00-{TRACE}-{CALLER}-03")), Some((0x00f0_67aa_0ba9_02b7, true)));
    assert_eq!(parse(&format!("01-{TRACE}-{CALLER}-02-later")), Some((0x00f0_67aa_0ba9_02b7, false)));
    for invalid in [
        String::new(),
        format!("ff-{TRACE}-{CALLER}-01"),
        format!("00-{TRACE}-{CALLER}-01-later"),
        format!("00-{TRACE}-{CALLER}-+1"),
        format!("00-{}-{CALLER}-01", TRACE.to_uppercase()),
        format!("00-{:032}-{CALLER}-01", 0),
        format!("00-{TRACE}-{:016}-01", 0),
    ] {
        assert_eq!(parse(&invalid), None, "{invalid}");
    }
}

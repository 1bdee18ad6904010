//! Autobahn's WebSocket conformance cases, against the real gateway in its echo mode.
//!
//! `tests/run` installs the runner and names its Python in `WAGGLE_CONFORMANCE_PYTHON`. The cases with messages of many
//! megabytes run only if `WAGGLE_ALL_CONFORMANCE_CASES` is set.

use crate::fixtures::local_node::me;
use crate::prelude::*;
use actors::node::Node;
use actors_store::memory::MemoryStore;
use cells_http::{Config, Gateway};
use cells_machine::{Machine, Threads};
use std::process::{Command, Stdio};
use tokio::net::TcpListener;

const RUNNER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/conformance/cases.py");
/// The cases for compression, which the gateway does not offer.
const COMPRESSION_CASES: [&str; 2] = ["12.*", "13.*"];
const LARGE_CASES: &str = "9.*";
/// The size of the largest message in any case.
const MESSAGE_BYTES_MAX: usize = 16 << 20;
/// The time after which the runner is ended, in seconds.
const RUNNER_TIMEOUT_S: &str = "900";

#[test]
fn the_gateway_passes_autobahn() {
    let python =
        std::env::var_os("WAGGLE_CONFORMANCE_PYTHON").expect("`tests/run session` installs the runner");
    let has_all = std::env::var_os("WAGGLE_ALL_CONFORMANCE_CASES").is_some();
    let machine = Machine::start(Threads::default()).unwrap();
    let config = match has_all {
        true => Config { frame_bytes_max: MESSAGE_BYTES_MAX, ..Config::default() },
        false => Config::default(),
    };
    let address = machine.block_on(async {
        let host = machine.host();
        let store = Arc::new(MemoryStore::new());
        let node = Node::start(host.clone(), store.clone(), store, Default::default(), me()).await.unwrap();
        let gateway = Gateway::new(host.clone(), config, Arc::new(String::new));
        gateway.open_in_echo_mode(node);
        let (bound, address) = tokio::sync::oneshot::channel();
        host.spawn("listener", async move {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            bound.send(listener.local_addr().unwrap()).unwrap();
            gateway.listen(listener).await;
        });
        address.await.unwrap()
    });
    let mut runner = Command::new("timeout");
    runner.args([RUNNER_TIMEOUT_S, &python.to_string_lossy(), RUNNER, &format!("ws://{address}/rtm/echo")]);
    runner.args(COMPRESSION_CASES).args((!has_all).then_some(LARGE_CASES)).stderr(Stdio::inherit());
    let output = runner.output().expect("the runner starts");
    assert!(output.status.success(), "the runner ended with {}", output.status);

    let lines = String::from_utf8(output.stdout).unwrap();
    let verdicts: Vec<Value> = lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let passes = |verdict: &Value| ["OK", "NON-STRICT", "INFORMATIONAL"].iter().any(|label| verdict == label);
    let failed: Vec<_> =
        verdicts.iter().filter(|case| !passes(&case["messages"]) || !passes(&case["close"])).collect();
    assert!(failed.is_empty(), "{} cases failed: {failed:#?}", failed.len());
    assert_eq!(verdicts.len(), if has_all { 301 } else { 247 });
    let lenient = verdicts.iter().filter(|case| case["messages"] == "NON-STRICT");
    println!(
        "passed, but not strictly: {:?}",
        lenient.map(|case| case["case"].to_string()).collect::<Vec<_>>()
    );
}

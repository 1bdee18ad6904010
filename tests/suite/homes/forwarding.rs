//! Gateways of several storing regions, which forward requests to each other over in-memory streams.

use super::{World, region};
use crate::prelude::in_process::*;
use cells_http::Gateway;
use cells_http::forwarding::{PeerRegions, RegionStream};
use cluster::host::Host;
use cluster::node::{NodeId, RegionId};
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio_util::sync::CancellationToken;

const BUFFER_BYTES: usize = 64 * 1024;

struct Network {
    host: Host,
    gateways: BTreeMap<RegionId, Gateway>,
    /// All requests between regions.
    sent: Mutex<String>,
    loses_next_response: AtomicBool,
    cut: CancellationToken,
}

struct Link(Arc<Network>);

impl PeerRegions for Link {
    fn connect(&self, region: RegionId) -> BoxFuture<'_, Result<(RegionStream, CancellationToken), String>> {
        Box::pin(async move {
            if self.0.cut.is_cancelled() {
                return Err("cut".to_owned());
            }
            let (near, from) = duplex(BUFFER_BYTES);
            let (to, far) = duplex(BUFFER_BYTES);
            self.0.gateways[&region].serve_forwarded(Box::new(far));
            let network = self.0.clone();
            self.0.host.spawn("link", async move { _ = network.pass(from, to).await });
            Ok((Box::new(near) as RegionStream, self.0.cut.clone()))
        })
    }
    fn is_own_node(&self, _: &NodeId) -> bool {
        false
    }
}

impl Network {
    fn of(world: &World, names: &[&str]) -> Arc<Self> {
        let gateway = |name: &&str| {
            let gateway = Gateway::new(world.context(name).host, Default::default(), Arc::new(String::new));
            gateway.open(world.node(name));
            (region(name), gateway)
        };
        let host = world.context("a").host;
        let gateways = names.iter().map(gateway).collect();
        let network = Arc::new(Self {
            host,
            gateways,
            sent: Default::default(),
            loses_next_response: Default::default(),
            cut: Default::default(),
        });
        for (own, gateway) in &network.gateways {
            let peers = network.gateways.keys().filter(|other| *other != own).cloned().collect();
            gateway.forward_to(peers, Arc::new(Link(network.clone())));
        }
        network
    }

    async fn pass(&self, mut from: DuplexStream, mut to: DuplexStream) -> Option<()> {
        loop {
            let mut request = Vec::new();
            let mut response = Vec::new();
            let read = tokio::select! {
                read = from.read_buf(&mut request) => read,
                read = to.read_buf(&mut response) => read,
            };
            if read.ok()? == 0 || (!response.is_empty() && self.loses_next_response.swap(false, Relaxed)) {
                return None;
            }
            self.sent.lock().push_str(&String::from_utf8_lossy(&request));
            to.write_all(&request).await.and(from.write_all(&response).await).ok()?;
        }
    }

    /// Calls a method with a form, as a client that states a false address.
    async fn call(&self, at: &str, method: &str, form: &str) -> Value {
        self.request(at, &format!("POST /api/{method}"), "", form).await
    }

    async fn request(&self, at: &str, target: &str, headers: &str, form: &str) -> Value {
        let (mut client, server) = duplex(BUFFER_BYTES);
        let gateway = self.gateways[&region(at)].clone();
        self.host.spawn("client", gateway.serve(Box::new(server) as RegionStream, [192, 0, 2, 7].into()));
        let request = format!(
            "{target} HTTP/1.1\r\n{headers}connection: close\r\nwaggle-forwarded-for: 192.0.2.99\r\n\
             content-type: application/x-www-form-urlencoded\r\ncontent-length: {}\r\n\r\n{form}",
            form.len()
        );
        client.write_all(request.as_bytes()).await.unwrap();
        let mut response = String::new();
        client.read_to_string(&mut response).await.unwrap();
        serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap()
    }

    fn count(&self, text: &str) -> usize {
        self.sent.lock().matches(text).count()
    }
}

#[tokio::test(start_paused = true)]
async fn a_home_is_looked_up_once_and_its_loss_makes_no_token_invalid() {
    let world = World::start(2).await;
    let team = world.team("a", "acme").await;
    let own = world.team("b", "bravo").await;
    let network = Network::of(&world, &["a", "b"]);
    let token = format!("token={}", team.token);
    for _ in 0..3 {
        assert_eq!(network.call("b", "auth.test", &token).await["team"], "acme");
        assert_eq!(network.call("b", "auth.test", "token=xoxp-unknown").await["error"], "invalid_auth");
    }
    let counts = ["POST /region/", "POST /api/", "192.0.2.7", "192.0.2.99", "xoxp-unknown"];
    assert_eq!(counts.map(|text| network.count(text)), [2, 3, 3, 0, 0]);
    assert_eq!(world.context("b").store.workspace(&team.id).await.unwrap(), None);

    network.cut.cancel();
    sleep(Duration::from_millis(1)).await;
    for _ in 0..2 {
        assert_eq!(network.call("b", "auth.test", &token).await["error"], "service_unavailable");
    }
    assert_eq!(network.call("b", "auth.test", &format!("token={}", own.token)).await["team"], "bravo");
}

#[tokio::test(start_paused = true)]
async fn a_call_whose_response_is_lost_is_repeated_only_if_that_is_safe() {
    let world = World::start(2).await;
    let team = world.team("a", "acme").await;
    let network = Network::of(&world, &["a", "b"]);
    let form = format!("token={}&channel={}&text=once", team.token, team.channel);
    network.call("b", "auth.test", &form).await;
    network.loses_next_response.store(true, Relaxed);
    assert_eq!(network.call("b", "chat.postMessage", &form).await["ok"], true);
    assert_eq!(world.texts("a", &team).await, ["once"]);
    network.loses_next_response.store(true, Relaxed);
    assert_eq!(network.call("b", "auth.revoke", &form).await["error"], "internal_error");
    assert_eq!(["chat.postMessage", "auth.revoke"].map(|method| network.count(method)), [2, 1]);
}

#[tokio::test(start_paused = true)]
async fn posts_in_all_regions_succeed_once_while_the_workspace_moves_and_returns() {
    let world = World::start_with(3, |config, _| config.api_rate_factor = 0).await;
    let team = world.team("a", "acme").await;
    let network = Network::of(&world, &["a", "b", "c"]);
    let is_done = AtomicBool::new(false);
    let posted = Mutex::new(Vec::new());
    let post = async |at: &str| {
        while !is_done.load(Relaxed) {
            let text = format!("{at}{}", posted.lock().len());
            let form = format!("token={}&channel={}&text={text}", team.token, team.channel);
            let answer = network.call(at, "chat.postMessage", &form).await;
            assert_eq!(answer["ok"], true, "{text}: {answer}");
            posted.lock().push(text);
            sleep(Duration::from_millis(130)).await;
        }
    };
    let moves = async {
        for (from, to) in [("a", "b"), ("b", "a")] {
            world.operate(from, "workspace.move", json!({ "workspace": team.id.as_str(), "to": to })).await;
            let has_moved = async || {
                let row = world.operate(to, "workspace.home", json!({ "workspace": team.id.as_str() })).await;
                row["home"] == to && row["state"] == "none"
            };
            world.until("the move", has_moved).await;
        }
        is_done.store(true, Relaxed);
    };
    Box::pin(join(join_all(["a", "b", "c"].map(|at| Box::pin(post(at)))), moves)).await;
    let mut stored = world.texts("a", &team).await;
    let mut posted = posted.into_inner();
    stored.sort();
    posted.sort();
    assert_eq!(stored, posted);
}

#[tokio::test(start_paused = true)]
async fn a_restarted_home_opens_no_public_link_until_its_standby_answers() {
    let (world, team) = World::with_standby("async").await;
    world.cut("a", "b");
    sleep(Duration::from_secs(1)).await;
    world.restart("a").await;
    let network = Network::of(&world, &["a", "b"]);
    let link = format!("GET /files-pub/{}-F1/secret", team.id);
    assert_eq!(network.request("a", &link, "", "").await["error"], "service_unavailable");
    world.heal("a", "b");
    let is_served = async || network.request("a", &link, "", "").await["error"] == "file_not_found";
    world.until("the standby's answer", is_served).await;
}

#[tokio::test(start_paused = true)]
async fn a_call_that_a_balancer_repeats_waits_for_the_failover_and_takes_effect_once() {
    let world = World::start(2).await;
    let team = world.team("a", "acme").await;
    let network = Network::of(&world, &["a", "b"]);
    world.add_standby("a", &team, "b", "sync").await;
    let form = format!("token={}&channel={}&text=once", team.token, team.channel);
    let headers = "waggle-await-home: 1\r\nidempotency-key: first\r\n";
    let call = async |at: &str, method: &str| {
        network.request(at, &format!("POST /api/{method}"), headers, &form).await
    };
    let first = call("a", "chat.postMessage").await;
    world.cut("a", "b");
    network.cut.cancel();
    assert_eq!(call("b", "chat.postMessage").await["error"], "internal_error");
    assert_eq!(call("b", "auth.revoke").await["error"], "service_unavailable");
    let failover = async {
        sleep(Duration::from_secs(15)).await;
        world.operate("b", "region.failover", json!({ "from": "a" })).await
    };
    let (repeated, _) = Box::pin(join(call("b", "chat.postMessage"), failover)).await;
    assert!(repeated["ok"] == true && repeated["ts"] == first["ts"], "{repeated}");
    assert_eq!(world.texts("b", &team).await, ["once"]);
}

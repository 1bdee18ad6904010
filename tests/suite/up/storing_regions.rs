//! Two storing regions of real processes, whose clients all connect to the wrong one.

use crate::prelude::*;
use bytes::Bytes;
use cells_machine::{Machine, Threads};
use cells_transport::credentials::{CertificateAuthority, Credentials};
use cells_transport::storing_regions::{ClientStream, ForwardedClients, RegionLinks};
use cluster::node::{BootId, CellId, Node as Me, NodeId, RegionId};
use futures::{FutureExt, future::ready};

/// Returns a URL's path at another address, as if both had one host name.
fn at(base_url: &str, url: &str) -> String {
    format!("{base_url}{}", url.splitn(4, '/').last().unwrap_or_default())
}

pub(super) async fn admin(region: &Value, words: &str) -> Result<String> {
    let operator = region["operator"].as_str().context("an operator socket")?;
    waggle_ok(&Vec::from_iter(["admin", "--node", operator].into_iter().chain(words.split(' '))), &[]).await
}

async fn use_sockets(wrong: &str, ann: &TestUser, channel: &str) -> Result<()> {
    let rtm = http::api(&format!("{wrong}api/"), "rtm.connect", &ann.token, &json!({})).await?;
    let mut rtm = RawSocket::greeted(&at(&http::socket_url(wrong, ""), &string(&rtm["url"])?)).await?;
    for token_in_hello in [false, true] {
        let options = ClientOptions::new(http::socket_url(wrong, "connect"), ann.token.clone());
        let client = connected(ClientOptions { token_in_hello, ..options }).await?;
        client.post(channel, &token_in_hello.to_string(), &KeyGenerator::default().make()).await?;
        let mut message = rtm.until_type("message").await?;
        // The join is delivered too if it reaches the user's log after the socket has opened.
        if !token_in_hello && message["subtype"] == "channel_join" {
            message = rtm.until_type("message").await?;
        }
        assert_eq!(message["text"], token_in_hello.to_string());
    }
    Ok(())
}

/// Uploads and downloads a file that is too large to be buffered.
async fn transfer_file(wrong: &str, ann: &TestUser) -> Result<()> {
    let api = format!("{wrong}api/");
    let content = b"0123456789\0".repeat(120_000);
    let wanted = json!({ "filename": "a.bin", "length": content.len() });
    let target = http::api(&api, "files.getUploadURLExternal", &ann.token, &wanted).await?;
    let url = at(wrong, target["upload_url"].as_str().context("an upload URL")?);
    assert_eq!(http::send("POST", &url, &[], content.clone()).await?.text(), "OK - 1320000");
    let files = json!({ "files": [{ "id": target["file_id"] }] });
    let done = http::api(&api, "files.completeUploadExternal", &ann.token, &files).await?;
    let url = at(wrong, done["files"][0]["url_private"].as_str().context("a file URL")?);
    let read = http::get_as(&ann.token, &url, &[]).await?;
    assert!(read.body == content, "status {}", read.status);
    assert_eq!(http::get(&url).await?.status, 401);
    Ok(())
}

/// Signs one browser in to a workspace of each region.
async fn use_browser(wrong: &str, regions: &Value) -> Result<()> {
    let mut browser = Browser::at(wrong);
    admin(&regions[1], "workspace create bravo").await?;
    admin(&regions[1], "user create --workspace bravo ann").await?;
    assert_eq!(browser.ok("info", json!({})).await?["workspace"], Value::Null);
    for (index, name) in [(1, "bravo"), (0, WORKSPACE)] {
        let link = admin(&regions[index], &format!("user link --workspace {name} ann")).await?;
        browser.ok("link/confirm", json!({ "code": link.rsplit('/').next() })).await?;
        let session = browser.ok("boot", json!({})).await?;
        assert_eq!(session["team"]["name"], name);
        let options = ClientOptions::new(http::socket_url(wrong, "connect"), string(&session["token"])?);
        connected(ClientOptions { token_in_hello: true, ..options }).await?;
    }
    let form = json!({ "workspace": WORKSPACE, "name": "ann", "password": "a long password of ann" });
    browser.ok("password", form.clone()).await?;
    browser.ok("signin", form).await?;
    let listed = browser.ok("workspaces", json!({})).await?;
    assert_eq!([0, 1].map(|index| listed["workspaces"][index]["team"]["name"].clone()), [WORKSPACE, "bravo"]);
    Ok(())
}

#[tokio::test]
async fn every_kind_of_client_is_served_in_the_wrong_region() -> Result<()> {
    let serve = serve_options(&[]).up(1).args(&["--storing-regions", "2", "--region-rtt-ms", "2"]);
    let home = Node::open(serve).await?;
    let regions = &home.ready["regions"];
    assert_eq!(regions[1]["processes"], json!(["region-2-store", "region-2-node-1"]));
    let wrong = regions[1]["base_url"].as_str().context("a second region")?;
    let ann = home.person("ann").await?;
    let channel = home.channel("talk", &[&ann]).await?;
    Box::pin(use_sockets(wrong, &ann, &channel)).await?;
    Box::pin(transfer_file(wrong, &ann)).await?;
    Box::pin(use_browser(wrong, regions)).await?;

    let scim = admin(&regions[0], "scim create-token --workspace acme").await?;
    let users = http::get_as(&scim, &format!("{wrong}scim/v2/Users"), &[]).await?;
    assert_eq!(users.status, 200, "{}", users.text());
    assert_eq!(http::get(&format!("{wrong}region/v1")).await?.status, 404);
    Ok(())
}

#[tokio::test]
async fn mistakes_in_the_settings_stop_the_start() -> Result<()> {
    let data = ScratchDir::new()?;
    std::fs::write(data.path().join("storing-region"), "dublin")?;
    let folder = data.path().display().to_string();
    let peer = "serve --set replication.peers";
    for (words, expected) in [
        (format!("{peer}=127.0.0.1:1"), "expected REGION=HOST:PORT"),
        (format!("{peer}=region-1=127.0.0.1:1"), "lists only this node's region"),
        (format!("{peer}=b=127.0.0.1:1"), "replication.credentials:"),
        (format!("{peer}=b=127.0.0.1:1 --set replication.credentials=c"), "replication.listen:"),
        (
            format!("up --storing-regions 2 --set files.folder={folder}"),
            "--region-set region-2:files.folder=",
        ),
        ("up --storing-regions 2 --region-set region-3:log.filter=warn".into(), "must start with one of"),
        (format!("{peer}=b=127.0.0.1:1 --set replication.witnesses=b"), "must be neither region-1 nor b"),
        (format!("{peer}=b=127.0.0.1:1 --set replication.witnesses=c"), "write NAME=HOST:PORT"),
        ("serve --set replication.witnesses=c=127.0.0.1:1".into(), "requires replication.peers"),
        ("serve --set replication.async_failover_loss_s=5".into(), "must be 0, or at least 15"),
        ("serve --role witness,store".into(), "a witness has no other role"),
        ("serve --role witness".into(), "a witness needs replication.listen"),
        ("serve".into(), "belongs to dublin"),
    ] {
        let args = Vec::from_iter(words.split(' ').chain(["--listen", "0", "--data", &folder]));
        assert_refused(waggle_ok(&args, &[]).await, &[expected]);
    }
    Ok(())
}

struct NoClients;

impl ForwardedClients for NoClients {
    fn is_ready(&self) -> bool {
        false
    }
    fn serve(&self, _: ClientStream) {}
}

#[test]
fn only_a_channels_certificate_of_a_listed_region_calls_every_service() {
    let machine = Machine::start(Threads { shards: 1, workers: 2, blocking_max: 1 }).unwrap();
    machine.block_on(async {
        let host = machine.host();
        let region = |name: &str| RegionId::parse(name).unwrap();
        let (authority, root) = CertificateAuthority::generate(host.now_us()).unwrap();
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let start = |own: &str, role: &str, peer: &str, listener| {
            let id = NodeId::parse(&format!("{own}-{role}")).unwrap();
            let issued = authority.issue(&id, None, &[role.to_owned()], host.now_us(), 1).unwrap();
            let credentials = Credentials::from_pem(&root.certificate, &issued).unwrap();
            let me = Me { id, boot: BootId(1), cell: CellId::parse(own).unwrap() };
            let peers = vec![(region(peer), address.clone())];
            RegionLinks::start(&host, (&me, &region(own)), listener, &credentials, peers, Arc::new(NoClients))
                .unwrap()
        };
        let server = start("a", "channels", "b", Some(listener));
        server.serve(
            Some(Box::new(|from, service, _| ready(Ok(format!("{from} {service}").into())).boxed())),
            &["read"],
        );
        let gateway = start("b", "gateway", "a", None);
        for (caller, to, service, expected) in [
            (start("b", "channels", "a", None), "a", "ship", "b ship"),
            (gateway.clone(), "a", "read", "b read"),
            (gateway, "a", "ship", "lacks the role channels"),
            (start("c", "channels", "a", None), "a", "ship", "replication.peers lacks the region"),
            (server, "b", "ship", "is in the region a"),
        ] {
            let answer = caller.call(&region(to), service, Bytes::new()).await;
            assert!(format!("{answer:?}").contains(expected), "{answer:?}");
        }
    });
}

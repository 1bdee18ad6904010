//! Who may use the operator console, on which nodes, and what the audit log records. Its pages are tested in Chromium.

use super::remote::Operator;
use super::{add_node, audit_log};
use crate::prelude::*;

/// Sends a request as the page of the server at `url` does.
async fn call(url: &str, path: &str, cookie: &str, body: Value) -> Result<HttpReply> {
    Browser { cookie: cookie.to_owned(), ..Browser::at(url) }.post(path, body).await
}

async fn operate(url: &str, cookie: &str, verb: &str, args: Value) -> Result<HttpReply> {
    call(url, "console/run", cookie, json!({ "verb": verb, "args": args })).await
}

async fn link_key(node: &Node, name: &str) -> Result<String> {
    let link = node.admin(&["console", "link", "--name", name]).await?;
    let key = link.strip_prefix(&format!("{}console/#/signin/", node.base_url));
    Ok(key.with_context(|| format!("the link is {link}"))?.to_owned())
}

async fn use_link(url: &str, key: &str) -> Result<HttpReply> {
    call(url, "console/sign-in", "", json!({ "key": key })).await
}

fn cookie_of(reply: &HttpReply) -> Result<String> {
    let header = reply.header("set-cookie").with_context(|| format!("no cookie in {}", reply.text()))?;
    Ok(header.split(';').next().unwrap_or_default().to_owned())
}

async fn sign_in(node: &Node, name: &str) -> Result<String> {
    cookie_of(&use_link(&node.base_url, &link_key(node, name).await?).await?)
}

async fn status(url: &str, cookie: &str) -> Result<u16> {
    let reply = operate(url, cookie, "cluster.health", json!({})).await?;
    ensure!(reply.status != 200 || reply.json()?["result"]["troubles"].is_array(), "{}", reply.text());
    Ok(reply.status)
}

/// Returns the entries that were made through the console, oldest first.
async fn console_entries(node: &Node) -> Result<Vec<String>> {
    let entries = audit_log(&node.operator).await?;
    let line =
        |entry: &Value| ["who", "verb", "outcome"].map(|key| entry[key].as_str().unwrap_or("?")).join(" ");
    Ok(entries.iter().filter(|entry| entry["via"] == "console").map(line).collect())
}

#[tokio::test]
async fn only_an_operator_on_the_consoles_own_page_is_served() -> Result<()> {
    let node = Node::acme(&[]).await?;
    let url = node.base_url.as_str();
    let ann = node.person("ann").await?;
    assert!(node.get("console/").await?.text().contains("/console.js"));
    let user_link = node.operate("user link ann").await?;
    let code = user_link.rsplit('/').next().context("a code")?;
    assert_eq!(use_link(url, code).await?.status, 401);
    let user = cookie_of(&call(url, "link/confirm", "", json!({ "code": code })).await?)?;
    let key = link_key(&node, "ada").await?;
    let entry = key.split('-').next().context("a timestamp")?;
    let renamed = user.replace("waggle_session", "waggle_console");
    let others = [ann.token.clone(), key.clone(), format!("{entry}-"), format!("{}-0", i64::MAX)];
    let others = others.map(|value| format!("waggle_console={value}"));
    for cookie in [String::new(), user, renamed].into_iter().chain(others) {
        let refused = operate(url, &cookie, "audit.list", json!({})).await?;
        assert!(refused.status == 401 && refused.text().contains("waggle admin console link"), "{cookie}");
    }
    assert_eq!(use_link(url, &format!("{entry}-{:064}", 0)).await?.status, 401);

    let signed_in = use_link(url, &key).await?;
    let attributes = signed_in.header("set-cookie").unwrap_or_default();
    let cookie = cookie_of(&signed_in)?;
    assert!(attributes.contains("HttpOnly") && attributes.contains("SameSite=Strict"), "{attributes}");
    let session = cookie.trim_start_matches("waggle_console=");
    assert_eq!([use_link(url, &key).await?.status, use_link(url, session).await?.status], [401, 401]);
    let sign_out = format!("{url}web/console/sign-out");
    let with_cookie = ("cookie", cookie.as_str());
    for headers in [vec![with_cookie], vec![with_cookie, ("origin", "http://127.0.0.1:1")]] {
        assert_eq!(http::send("POST", &sign_out, &headers, b"{}".to_vec()).await?.status, 403);
    }
    assert_eq!(http::send("GET", &sign_out, &[with_cookie], Vec::new()).await?.status, 405);
    assert_eq!(call(url, "console/run", &cookie, json!([])).await?.status, 400);
    for verb in ["token.create", "console.link", "user.link", "archive.history", ""] {
        let args = json!({ "workspace": WORKSPACE, "user": "ann" });
        assert_eq!(operate(url, &cookie, verb, args).await?.status, 403, "{verb}");
    }
    assert_eq!(status(url, &cookie).await?, 200);
    let log = Value::from(audit_log(&node.operator).await?).to_string();
    for secret in [key.as_str(), session].map(|key| key.rsplit('-').next().unwrap_or(key)) {
        assert!(!log.contains(secret) && !log.contains(&actors_access::auth::hash(secret)), "{log}");
    }
    assert_eq!(console_entries(&node).await?, ["ada console.sign_in done"]);
    Ok(())
}

#[tokio::test]
async fn a_session_outlasts_a_restart_until_it_is_revoked_and_sees_no_message_text() -> Result<()> {
    let (node, ann, channel) = Node::with_channel(serve_options(&[])).await?;
    let ts = node.post(&ann.token, &channel, "confidential").await?["ts"].take();
    let ada = sign_in(&node, "ada").await?;
    let bo = sign_in(&node, "bo").await?;
    let node = node.restart().await?;
    let url = node.base_url.as_str();
    let shown =
        operate(url, &ada, "channel.show", json!({ "workspace": WORKSPACE, "channel": "tea" })).await?;
    assert_eq!(shown.json()?["result"]["messages"][0]["ts"], ts);
    assert!(!shown.text().contains("confidential"));
    let missing = operate(url, &bo, "user.show", json!({ "workspace": WORKSPACE, "user": "nobody" })).await?;
    assert_eq!(missing.json()?["error"], "there is no user \"nobody\"");
    assert_eq!(console_entries(&node).await?[2..], ["ada channel.show done", "bo user.show refused"]);

    let unused = link_key(&node, "ada").await?;
    assert_eq!(node.admin(&["console", "revoke", "--name", "ada"]).await?, r#"{"sessions_ended":1}"#);
    assert_eq!([status(url, &ada).await?, use_link(url, &unused).await?.status], [401, 401]);
    assert_eq!(status(url, &bo).await?, 200);
    node.admin(&["console", "revoke"]).await?;
    assert_eq!(status(url, &bo).await?, 401);
    let refused = node.admin(&["console", "link", "--name", "a\nb"]).await;
    assert_refused(refused, &["status: 2:", "printable characters"]);
    Ok(())
}

#[tokio::test]
async fn one_link_opens_one_session_that_every_node_accepts_even_while_the_store_is_frozen() -> Result<()> {
    let cluster = Node::serve(serve_options(&[]).up(2)).await?;
    cluster.until_healthy().await?;
    let urls = [cluster.member_urls(), vec![cluster.base_url.clone()]].concat();
    let key = link_key(&cluster, "ada").await?;
    let replies = try_join_all(urls.iter().chain(&urls).map(|url| Box::pin(use_link(url, &key)))).await?;
    let mut statuses: Vec<u16> = replies.iter().map(|reply| reply.status).collect();
    statuses.sort_unstable();
    assert_eq!(statuses, [200, 401, 401, 401, 401, 401]);
    let cookie = replies.iter().find_map(|reply| cookie_of(reply).ok()).context("a cookie")?;
    for url in &urls {
        assert_eq!(status(url, &cookie).await?, 200, "{url}");
    }

    let bo = Operator::new(&cluster, "bo").await?;
    bo.run("admin console link --name ada").await?.assert_exit(2, &["name in the certificate"]);
    assert_eq!(bo.ok("admin console link --json").await?.parse::<Value>()?["name"], "bo");

    cluster.signal_node("store", libc::SIGSTOP)?;
    let during =
        tokio::join!(Box::pin(status(&urls[0], &cookie)), Box::pin(status(&urls[0], "waggle_console=1-0")));
    cluster.signal_node("store", libc::SIGCONT)?;
    assert_eq!([during.0?, during.1?], [200, 500]);
    cluster.until_healthy().await?;
    assert_eq!(call(&urls[0], "console/sign-out", &cookie, json!({})).await?.status, 200);
    assert_eq!([status(&urls[0], &cookie).await?, status(&urls[1], &cookie).await?], [401, 401]);
    let mut entries = console_entries(&cluster).await?;
    entries.retain(|entry| entry != "ada console.sign_in refused");
    assert_eq!(entries, ["ada console.sign_in done", "ada console.sign_out done"]);
    Ok(())
}

#[tokio::test]
async fn a_node_that_accepts_no_clients_serves_the_console_and_plans_a_drain() -> Result<()> {
    let cluster = Node::serve(serve_options(&[]).up(1)).await?;
    let inner = add_node(&cluster, "inner", "channels").await?;
    assert_eq!(inner.get("console/").await?.status, 200);
    let cookie = cookie_of(&use_link(&inner.base_url, &link_key(&cluster, "ada").await?).await?)?;
    let args = json!({ "target": "inner", "dry_run": true });
    let plan = operate(&inner.base_url, &cookie, "cluster.drain", args).await?.json()?;
    assert_eq!(plan["result"]["order"]["target"], "inner", "{plan}");
    Ok(())
}

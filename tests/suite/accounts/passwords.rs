//! Passwords: signing in, changing one, the limit on guesses, and where hashes must not appear.

use crate::fixtures::browser::{PASSWORD, code, link, member};
use crate::prelude::*;

fn credentials(name: &str, password: &str) -> Value {
    json!({ "name": name, "password": password })
}

#[tokio::test]
async fn a_password_signs_in_and_changing_it_ends_the_other_sessions() -> Result<()> {
    let node = Node::start().await?;
    node.operate("user create --email Ann@example.org ann").await?;
    let mut by_link = Browser::signed_in(&node, "ann").await?;
    assert_eq!(by_link.error("password", json!({ "password": "short" })).await?, "400 password_too_short");
    let long = json!({ "password": "x".repeat(257) });
    assert_eq!(by_link.error("password", long).await?, "400 password_too_long");
    by_link.ok("password", json!({ "password": "caf\u{e9} au lait" })).await?;

    let mut laptop = Browser::at(&node.base_url);
    for name in ["ann", " @Ann ", "ann@EXAMPLE.org"] {
        let session = laptop.ok("signin", credentials(name, "cafe\u{301} au lait")).await?;
        assert_fields(&session, json!({ "/user/name": "ann", "needs_current_password": true }));
    }
    assert_eq!(laptop.count("sessions").await?, 2, "a sign-in replaces the browser's session");

    by_link.ok("password", json!({ "password": "forgotten, so reset" })).await?;
    assert_eq!(laptop.error("token", json!({})).await?, "401 not_signed_in");
    laptop.ok("signin", credentials("ann", "forgotten, so reset")).await?;
    for current in [json!(null), json!("caf\u{e9} au lait")] {
        let change = json!({ "password": PASSWORD, "current": current });
        assert_eq!(laptop.error("password", change).await?, "400 wrong_password");
    }
    by_link.token().await.context("a refused change ends no session")?;
    for _repeated_by_a_load_balancer in 0..2 {
        laptop.ok("password", json!({ "password": PASSWORD, "current": "forgotten, so reset" })).await?;
    }
    assert_eq!(by_link.error("token", json!({})).await?, "401 not_signed_in");
    laptop.token().await?;

    assert_eq!(by_link.ok("info", json!({})).await?["workspace"], "demo");
    node.admin(&["workspace", "create", "other"]).await?;
    assert_eq!(by_link.ok("info", json!({})).await?["workspace"], Value::Null);
    let to = |workspace: &str| json!({ "workspace": workspace, "name": "ann", "password": PASSWORD });
    assert_eq!(by_link.error("signin", to("other")).await?, "400 invalid_credentials");
    by_link.ok("signin", to("demo")).await?;
    Ok(())
}

#[tokio::test]
async fn a_new_workspace_takes_no_name_by_which_people_sign_in() -> Result<()> {
    let node = Node::start().await?;
    let mut ann = member(&node, "ann").await?;
    ann.ok("password", json!({ "password": PASSWORD })).await?;
    node.admin(&["workspace", "rename", "--workspace", "demo", "Команда"]).await?;

    for name in ["demo", "Demo", "команда"] {
        assert_refused(node.admin(&["workspace", "create", name]).await, &["name_taken"]);
    }
    for name in ["Demo!", "株式会社"] {
        let id = node.admin(&["workspace", "create", name]).await?.trim().to_lowercase();
        let listed = node.admin(&["workspace", "list"]).await?;
        assert!(listed.lines().any(|line| line.contains(name) && line.contains(&id)), "{listed}");
    }

    for workspace in ["demo", "DEMO", "Команда", "команда"] {
        ann.ok("signin", json!({ "workspace": workspace, "name": "ann", "password": PASSWORD })).await?;
    }
    Ok(())
}

#[tokio::test]
async fn failures_and_limits_are_the_same_with_and_without_an_account() -> Result<()> {
    let node = Node::start().await?;
    for name in ["ann", "gone"] {
        member(&node, name).await?.ok("password", json!({ "password": PASSWORD })).await?;
    }
    node.operate("user deactivate gone").await?;
    let attempt = async |name: &str, password: &str| {
        Browser::at(&node.base_url).post("signin", credentials(name, password)).await
    };
    let mut bodies = BTreeSet::new();
    for (name, password) in
        [("ann", "wrong"), ("gone", PASSWORD), ("admin", ""), ("nobody", PASSWORD), ("", "")]
    {
        let replies = try_join_all((0..12).map(|_| attempt(name, password))).await?;
        let (checked, limited): (Vec<_>, Vec<_>) = replies.iter().partition(|reply| reply.status == 400);
        // The limit refills by one attempt in 12 s, and a test step may take 60 s.
        assert!((5..=10).contains(&checked.len()), "{name}: {} attempts were checked", checked.len());
        assert!(limited.iter().all(|reply| reply.status == 429 && reply.header("retry-after").is_some()));
        bodies.extend(replies.iter().map(|reply| reply.text()));
    }
    assert_eq!(bodies.len(), 2, "{bodies:?}");
    member(&node, "bob").await?.ok("password", json!({ "password": PASSWORD })).await?;
    assert_eq!(attempt("bob", PASSWORD).await?.status, 200, "other names are not limited");
    Ok(())
}

#[tokio::test]
async fn no_credential_reaches_an_event_stream_an_export_or_the_log() -> Result<()> {
    let (node, mut admin) = with_admin().await?;
    let live = admin.socket().await?;
    let session = admin.ok("token", json!({})).await?;
    admin.ok("password", json!({ "password": PASSWORD })).await?;
    let invitation = admin.ok("invitations/create", json!({ "note": "a private note" })).await?;
    let cursors = admin.ok("boot", json!({})).await?["cursors"].clone();
    let mut options = ClientOptions::new(node.url(), text(&session["token"]));
    options.cursors = [0, 1].map(|at| (text(&cursors[at]["channel"]), 0)).into();
    let replayed = step("connecting", Client::connect(options)).await??;

    let mut seen = String::new();
    for cursor in cursors.as_array().context("cursors")? {
        let log = text(&cursor["channel"]);
        let tail = cursor["seq"].as_u64().context("a seq")?;
        for client in [&live, &replayed] {
            step("the events", client.applied(&log, tail)).await??;
            seen += &format!("{:?}{:?}", client.events(&log), client.range(&log, 0, 500).await?);
        }
        assert_eq!(replayed.events(&log).len() as u64, tail, "positions stay dense");
    }
    let export = node.data.root().join("export.zip");
    node.admin(&["export", "--workspace", "demo", &export.display().to_string()]).await?;
    seen += &unpacked(&export)?;
    // Open sockets would make the node wait out its drain window.
    live.close();
    replayed.close();
    let data = node.data.clone();
    assert_eq!(node.stop().await?, 0);
    seen += &data.log_tail(1 << 20);

    let stored = String::from_utf8_lossy(&std::fs::read(data.path().join("store.redb"))?).into_owned();
    for stored_only in ["$argon2id$", "a private note", "Test/1", &text(&invitation["id"])] {
        assert!(stored.contains(stored_only) && !seen.contains(stored_only), "{stored_only}");
    }
    let url = text(&invitation["url"]);
    let cookie = admin.cookie.split_once('=').context("a cookie")?.1;
    let secret = code(&url).split_once('-').context("a code")?.1;
    for nowhere in [PASSWORD, secret, cookie, &text(&session["token"])] {
        assert!(!stored.contains(nowhere) && !seen.contains(nowhere), "{nowhere}");
    }
    Ok(())
}

#[tokio::test]
async fn a_new_password_ends_older_links_and_reactivation_revives_no_credential() -> Result<()> {
    let node = Node::start().await?;
    let mut ann = member(&node, "ann").await?;
    let older = link(&node, "ann").await?;
    let mut other = Browser::at(&node.base_url);
    ann.ok("password", json!({ "password": PASSWORD })).await?;
    assert_eq!(other.error("link/confirm", json!({ "code": code(&older) })).await?, "400 invalid_link");

    let unused = link(&node, "ann").await?;
    let invitation = ann.ok("invitations/create", json!({})).await?;
    for verb in ["deactivate", "reactivate"] {
        node.admin(&["user", verb, "--workspace", "demo", "ann"]).await?;
    }
    assert_eq!(ann.error("token", json!({})).await?, "401 not_signed_in");
    assert_eq!(other.error("signin", credentials("ann", PASSWORD)).await?, "400 invalid_credentials");
    assert_eq!(other.error("link/confirm", json!({ "code": code(&unused) })).await?, "400 invalid_link");
    let invitation = json!({ "code": code(&text(&invitation["url"])) });
    assert_eq!(other.error("invitation/check", invitation).await?, "400 invalid_invitation");
    let mut back = Browser::signed_in(&node, "ann").await?;
    assert_eq!(back.count("sessions").await?, 1);
    Ok(())
}

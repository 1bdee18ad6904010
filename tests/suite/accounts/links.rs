//! One-time sign-in links, and the link of the first start.

use crate::fixtures::browser::{code, link};
use crate::prelude::*;
use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;
use tests::harness::binary;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

#[tokio::test]
async fn the_first_link_signs_in_and_is_offered_until_it_is_used_but_never_logged() -> Result<()> {
    let node = Node::start().await?;
    let data = node.data.clone();
    let file = node.data.path().join("sign-in-link");
    let first = std::fs::read_to_string(&file)?;
    assert!(first.starts_with(&format!("{}signin/", node.base_url)), "{first}");
    assert_eq!(std::fs::metadata(&file)?.permissions().mode() & 0o777, 0o600);
    assert!(!node.ready.to_string().contains(code(&first)));
    let node = node.restart().await?;
    let second = std::fs::read_to_string(&file)?;
    assert!(second.starts_with(&node.base_url), "a restart offers a link at its own address: {second}");
    let mut browser = Browser::at(&node.base_url);
    let session = browser.confirm(&second).await?;
    assert_eq!((&session["user"]["name"], &session["team"]["name"]), (&json!("admin"), &json!("demo")));
    let node = node.restart().await?;
    assert!(!file.exists(), "the administrator has signed in");
    browser.moved_to(&node.base_url).token().await.context("the session survives a restart")?;
    assert_eq!(node.stop().await?, 0);
    let log = data.log_tail(1 << 20);
    assert!(!log.is_empty());
    assert!(!log.contains(code(&first)) && !log.contains(code(&second)), "{log}");
    Ok(())
}

#[tokio::test]
async fn serve_and_up_print_a_working_link_on_a_terminal() -> Result<()> {
    for command in [&["serve"][..], &["up", "--nodes", "1"]] {
        let data = ScratchDir::new()?;
        let mut terminal = tokio::process::Command::new("python3");
        terminal
            .args(["-c", "import pty, sys; pty.spawn(sys.argv[1:])"])
            .arg(binary("waggle")?)
            .args(command);
        terminal.args(["--listen", "127.0.0.1:0", "--data"]).arg(data.path());
        let mut terminal =
            terminal.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
        let mut lines = BufReader::new(terminal.stdout.take().context("it is piped")?).lines();
        let link = loop {
            let line = step("the banner", lines.next_line()).await??.context("a line with the link")?;
            if let Some(link) = line.strip_prefix("  sign in ") {
                break link.trim().to_owned();
            }
        };
        let mut browser = Browser::at(link.split_once("signin/").context("a sign-in link")?.0);
        assert_eq!(browser.confirm(&link).await?["user"]["name"], "admin");
        let ctrl_c = [3];
        terminal.stdin.as_mut().context("it is piped")?.write_all(&ctrl_c).await?;
        while step("the process to stop", lines.next_line()).await??.is_some() {}
    }
    Ok(())
}

#[tokio::test]
async fn opening_a_link_does_not_use_it_and_confirming_does() -> Result<()> {
    let node = Node::start().await?;
    let link = link(&node, "admin").await?;
    let mut browser = Browser::at(&node.base_url);
    let body = json!({ "code": code(&link) });
    for _ in 0..2 {
        let page = node.get(&format!("signin/{}", code(&link))).await?;
        assert_eq!((page.status, page.header("set-cookie")), (200, None));
        assert_eq!(browser.ok("link/check", body.clone()).await?["user"]["name"], "admin");
    }
    assert_eq!(browser.error("token", json!({})).await?, "401 not_signed_in");
    let confirmed = browser.post("link/confirm", body.clone()).await?;
    assert_contains(confirmed.header("set-cookie").context("a cookie")?, &["; HttpOnly", "; SameSite=Lax"]);
    assert_eq!(confirmed.header("cache-control"), Some("no-store"));
    assert_eq!(node.ok("auth.test", &browser.token().await?, json!({})).await?["user"], "admin");
    for action in ["link/check", "link/confirm"] {
        assert_eq!(Browser::at(&node.base_url).error(action, body.clone()).await?, "400 invalid_link");
    }
    Ok(())
}

#[tokio::test]
async fn invalid_links_and_users_who_cannot_sign_in_are_refused() -> Result<()> {
    let node = Node::start().await?;
    let ann = node.operate("user create ann").await?;
    node.operate("user create --bot robo").await?;
    let for_ann = link(&node, "ann").await?;
    let for_admin = link(&node, "admin").await?;
    let parts: Vec<&str> = code(&for_admin).split('-').collect();
    let swapped = format!("{}-{ann}-{}", parts[0], parts[2]);
    let cut = &code(&for_admin)[..40];
    let mut browser = Browser::at(&node.base_url);
    for code in [json!(""), json!(null), json!(7), json!("--"), json!("é-é-é"), json!(swapped), json!(cut)]
    {
        let refusal = browser.error("link/confirm", json!({ "code": code })).await?;
        assert_eq!(refusal, "400 invalid_link", "{code}");
    }
    node.operate("user deactivate ann").await?;
    assert_eq!(browser.error("link/confirm", json!({ "code": code(&for_ann) })).await?, "400 invalid_link");
    for (name, reason) in [("robo", "is a bot"), ("ann", "is deactivated"), ("nobody", "there is no user")] {
        assert_refused(link(&node, name).await, &[reason]);
    }
    for _ in 0..10 {
        link(&node, "admin").await?;
    }
    let oldest = json!({ "code": code(&for_admin) });
    let refusal = browser.error("link/check", oldest).await?;
    assert_eq!(refusal, "400 invalid_link", "a user has ten links at most");
    Ok(())
}

//! Which requests the cookie authenticates: only those of the site's own pages, and only on the routes for it.

use crate::fixtures::browser::{code, link, member};
use crate::prelude::*;
use futures::{SinkExt, StreamExt};
use tungstenite::client::IntoClientRequest;

/// Returns origins that resemble `SCHEME://HOST` but are not the same.
fn similar_origins(scheme: &str, host: &str) -> Vec<String> {
    let hosts = [
        "other.example".to_owned(),
        "xn--cht-8cd.example".to_owned(),
        format!("{host}.other.example"),
        format!("{host}@other.example"),
        format!("other.example@{host}"),
        format!("other.example/{host}"),
        format!("other.example#{host}"),
        format!("sub.{host}"),
        format!("x{host}"),
        format!("{host}0"),
        format!("{host}."),
        format!("{host}/"),
        format!("{host}:1"),
        format!("{host}, {scheme}://other.example"),
        host[..host.len() - 1].to_owned(),
        String::new(),
    ];
    let mut all: Vec<String> =
        hosts.iter().flat_map(|host| [format!("http://{host}"), format!("https://{host}")]).collect();
    all.extend(["ws", "wss", "ftp", "file", "chrome-extension"].map(|scheme| format!("{scheme}://{host}")));
    all.extend(["null", "*", "", host].map(str::to_owned));
    all
}

#[tokio::test]
async fn cookie_routes_refuse_other_origins() -> Result<()> {
    let (node, mut browser) = with_admin().await?;
    let host = browser.origin().trim_start_matches("http://").to_owned();
    let body = format!("code={}&password=chosen+by+another+site", code(&link(&node, "admin").await?));
    let origins = similar_origins("http", &host);
    assert!(origins.len() >= 40);
    for origin in origins.iter().map(Some).chain([None]) {
        let mut headers = vec![("content-type", "application/x-www-form-urlencoded")];
        headers.extend(origin.map(|origin| ("origin", origin.as_str())));
        for action in ["token", "signout", "password", "link/confirm"] {
            let reply = browser.send("POST", &format!("web/{action}"), &headers, &body).await?;
            assert_eq!((reply.status, reply.header("set-cookie")), (403, None), "{action} from {origin:?}");
            assert_eq!(reply.header("access-control-allow-origin"), None);
        }
    }
    for method in ["GET", "OPTIONS"] {
        let reply = browser.send(method, "web/token", &[("origin", browser.origin())], "").await?;
        assert_eq!((reply.status, reply.header("access-control-allow-origin")), (405, None));
    }
    assert_eq!(browser.ok("token", json!({})).await?["has_password"], false, "nothing was changed");
    assert_eq!(browser.error("nothing", json!({})).await?, "404 not_found");
    assert_eq!(browser.error("token", json!([])).await?, "400 json_not_object");
    browser.cookie = format!("theme=dünkel; {}; other", browser.cookie);
    browser.token().await.context("other cookies do no harm")?;
    browser.cookie = "waggle_session=damaged".into();
    assert_eq!(browser.error("token", json!({})).await?, "401 not_signed_in");
    Ok(())
}

#[tokio::test]
async fn behind_an_https_proxy_the_cookie_is_secure_and_plain_origins_are_refused() -> Result<()> {
    let node = Node::demo(&["actors.public_url=https://chat.example/"]).await?;
    let browser = Browser::at(&text(&node.ready["nodes"][0]["base_url"]));
    let path = format!("web/link/confirm?code={}", code(&link(&node, "admin").await?));
    for origin in similar_origins("https", "chat.example").into_iter().chain(["http://chat.example".into()]) {
        let reply = browser.send("POST", &path, &[("host", "chat.example"), ("origin", &origin)], "").await?;
        assert_eq!(reply.status, 403, "{origin}");
    }
    // This proxy does not forward the `Host` header.
    let reply = browser.send("POST", &path, &[("origin", "https://chat.example")], "").await?;
    let cookie = reply.header("set-cookie").context("a cookie")?;
    assert!(cookie.starts_with("__Host-") && cookie.contains("; Secure"), "{cookie}");
    Ok(())
}

#[tokio::test]
async fn the_api_and_the_socket_ignore_the_cookie() -> Result<()> {
    let (node, browser) = with_admin().await?;
    let reply = browser.send("POST", "api/auth.test", &[("origin", browser.origin())], "").await?;
    assert_eq!(reply.json()?["error"], "not_authed");

    let mut request = node.url().into_client_request()?;
    let headers = [
        ("cookie", &*browser.cookie),
        ("origin", browser.origin()),
        ("sec-websocket-protocol", "waggle.v1.json"),
    ];
    for (name, value) in headers {
        request.headers_mut().insert(name, value.parse()?);
    }
    let (mut socket, _) = tokio_tungstenite::connect_async(request).await?;
    socket.send(r#"{"id":"1","hello":{}}"#.into()).await?;
    let answer = step("an answer", socket.next()).await?.context("a frame")??;
    assert!(answer.to_text()?.contains("not_authed"), "{answer}");
    Ok(())
}

#[tokio::test]
async fn the_cookie_downloads_only_the_users_files_and_only_for_own_pages() -> Result<()> {
    let node = Node::start().await?;
    let mut ann = member(&node, "ann").await?;
    let bob = member(&node, "bob").await?;
    let token = ann.token().await?;
    let slot =
        node.ok("files.getUploadURLExternal", &token, json!({ "filename": "a.html", "length": 8 })).await?;
    http::send("POST", &text(&slot["upload_url"]), &[], b"<b>a</b>".into()).await?;
    node.ok("files.completeUploadExternal", &token, json!({ "files": [{ "id": slot["file_id"] }] })).await?;
    let url = text(
        &node.ok("files.info", &token, json!({ "file": slot["file_id"] })).await?["file"]["url_private"],
    );
    let address = url.split_once("/files-pri/").context("a file's URL")?.1;
    let path = format!("web/files/{address}");

    let file = ann.send("GET", &path, &[("sec-fetch-site", "same-origin")], "").await?;
    assert_eq!((file.status, file.text().as_str()), (200, "<b>a</b>"));
    assert!(file.header("content-disposition").is_some_and(|value| value.starts_with("attachment")));
    assert_eq!(file.header("cross-origin-resource-policy"), Some("same-origin"));
    for header in [("sec-fetch-site", "cross-site"), ("sec-fetch-site", "same-site"), ("origin", "null")] {
        assert_eq!(ann.send("GET", &path, &[header], "").await?.status, 403, "{header:?}");
    }
    assert_eq!(bob.send("GET", &path, &[], "").await?.status, 404);
    assert_eq!(node.get(&path).await?.status, 401);
    assert_eq!(ann.send("GET", &format!("files-pri/{address}"), &[], "").await?.status, 401);
    ann.clone().ok("signout", json!({})).await?;
    assert_eq!(ann.send("GET", &path, &[], "").await?.status, 401);
    Ok(())
}

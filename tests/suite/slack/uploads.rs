//! File uploads and downloads over real HTTP: each upload style that clients use, rejected uploads, and the state after
//! a crash.

use crate::prelude::*;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

const MULTIPART: &str = "multipart/form-data; boundary=xyz";

/// Starts a node, and returns its administrator in #general.
async fn start(settings: &[&str]) -> Result<(Node, Author)> {
    let node = Node::demo(settings).await?;
    let admin = Author::in_general(&node, "admin").await?;
    Ok((node, admin))
}

/// Requests a file at exactly the URL that the API has returned.
async fn get(url: &Value, token: &str, headers: &[(&str, &str)]) -> Result<HttpReply> {
    http::get_as(token, &string(url)?, headers).await
}

fn parts(disposition: &str, bytes: &[u8]) -> Vec<u8> {
    let text = "--xyz\r\nContent-Disposition: form-data; name=\"filename\"\r\n\r\nx\r\n";
    let head = format!("{text}--xyz\r\nContent-Disposition: form-data; {disposition}\r\n\r\n");
    [head.as_bytes(), bytes, b"\r\n--xyz--\r\n"].concat()
}

#[tokio::test]
async fn every_upload_encoding_round_trips() -> Result<()> {
    let (node, admin) = start(&[]).await?;
    let contents = sample_bytes(3_000_000);
    let cases = [
        ("application/x-www-form-urlencoded", contents.clone()),
        ("application/octet-stream", contents.clone()),
        ("image/png", contents.clone()),
        (MULTIPART, parts("name=\"body\"; filename=\"Untitled\"", &contents)),
        (MULTIPART, parts("name=\"file\"; filename=\"a.bin\"", &contents)),
    ];
    for (kind, body) in cases {
        let (url, id) = admin.reserve(&node, "a \u{fc}.bin", contents.len()).await?;
        let reply = http::send("POST", &url, &[("content-type", kind)], body).await?;
        assert_eq!((reply.status, reply.text()), (200, format!("OK - {}", contents.len())), "{kind}");
        let file = admin.complete(&node, &id).await?;
        assert_fields(&file, json!({ "size": contents.len(), "name": "a \u{fc}.bin" }));
        let reply = get(&file["url_private_download"], &admin.token, &[]).await?;
        assert!(reply.status == 200 && reply.body == contents, "{kind}: {} bytes", reply.body.len());
    }
    Ok(())
}

#[tokio::test]
async fn downloads_are_sandboxed_attachments_and_support_ranges() -> Result<()> {
    let (node, admin) = start(&[]).await?;
    let (url, id) = admin.reserve(&node, "evil.html", 18).await?;
    http::send("POST", &url, &[], b"<script>1</script>".to_vec()).await?;
    let file = admin.complete(&node, &id).await?;
    let reply = get(&file["url_private"], &admin.token, &[]).await?;
    let expected = [
        ("content-type", "text/plain"),
        ("content-disposition", "attachment; filename*=UTF-8''evil.html"),
        ("content-security-policy", "sandbox; default-src 'none'"),
        ("x-content-type-options", "nosniff"),
    ];
    for (name, value) in expected {
        assert_eq!(reply.header(name), Some(value));
    }
    let part = get(&file["url_private"], &admin.token, &[("range", "bytes=1-6")]).await?;
    assert_eq!((part.status, part.text().as_str()), (206, "script"));
    assert_eq!(part.header("content-range"), Some("bytes 1-6/18"));
    assert_eq!(get(&file["url_private"], &admin.token, &[("range", "bytes=18-")]).await?.status, 416);
    let etag = reply.header("etag").context("an ETag")?;
    let weak = format!("W/{etag}");
    for (condition, expected) in [
        (("if-range", etag), (206, "</script>")),
        (("if-match", etag), (206, "</script>")),
        (("if-range", weak.as_str()), (200, "<script>1</script>")),
        (("if-range", "\"other\""), (200, "<script>1</script>")),
        (("if-none-match", weak.as_str()), (304, "")),
    ] {
        let rest = get(&file["url_private"], &admin.token, &[("range", "bytes=9-"), condition]).await?;
        assert_eq!((rest.status, rest.text().as_str()), expected, "{condition:?}");
        assert_eq!(rest.header("etag"), Some(etag));
    }
    assert_eq!(get(&file["url_private"], &admin.token, &[("if-match", "\"other\"")]).await?.status, 412);
    assert_eq!(get(&file["url_private"], "xoxp-nobody", &[("if-none-match", etag)]).await?.status, 401);
    let url = file["url_private"].as_str().context("a URL")?;
    assert_eq!(http::get(url).await?.status, 401, "no token");
    node.ok("files.delete", &admin.token, json!({ "file": id })).await?;
    assert_eq!(get(&file["url_private"], &admin.token, &[]).await?.status, 404);
    Ok(())
}

#[tokio::test]
async fn rejects_oversized_and_repeated_uploads() -> Result<()> {
    let (node, admin) = start(&["files.size_max=1000000"]).await?;
    let (url, _) = admin.reserve(&node, "a.bin", 1_000_000).await?;
    for large in [1_000_001, 3_000_000] {
        let reply = http::send("POST", &url, &[], sample_bytes(large)).await?;
        assert_eq!(reply.status, 413);
        assert_eq!(reply.text(), "the file is larger than 1000000 bytes (files.size_max)\n");
    }
    let no_file = http::send("POST", &url, &[("content-type", MULTIPART)], b"--xyz--\r\n".to_vec()).await?;
    assert_eq!(no_file.status, 400, "{}", no_file.text());
    assert_eq!(http::send("POST", &url, &[], sample_bytes(1_000_000)).await?.status, 200);
    let retry = http::send("POST", &url, &[], sample_bytes(1_000_000)).await?;
    assert_eq!(
        (retry.status, retry.text().as_ref()),
        (200, "OK - 1000000"),
        "the first response may be lost"
    );
    let again = http::send("POST", &url, &[], vec![0; 1_000_000]).await?;
    assert_eq!(again.status, 404, "{}", again.text());
    let uploads = node.data.path().join("files/new");
    let left = std::fs::read_dir(uploads)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let left = left.collect::<Result<Vec<_>>>()?;
    assert_eq!(left.len(), 3, "refused uploads leave no files: {left:?}");
    Ok(())
}

#[tokio::test]
async fn an_upload_must_have_its_declared_length() -> Result<()> {
    let (node, admin) = start(&[]).await?;
    let text = "Grüße 👋";
    let (url, id) = admin.reserve(&node, "a.txt", text.len()).await?;
    for (size, status) in [(text.len() + 1, 413), (200_000, 413), (text.len() - 1, 400), (0, 400)] {
        let multipart = parts("name=\"file\"; filename=\"a.txt\"", &sample_bytes(size));
        for (kind, body) in [("text/plain", sample_bytes(size)), (MULTIPART, multipart)] {
            let reply = http::send("POST", &url, &[("content-type", kind)], body).await?;
            assert_eq!(reply.status, status, "{size} bytes of {kind}");
            assert!(reply.text().contains("the declared length of 12 bytes"), "{}", reply.text());
        }
    }
    assert_eq!(http::send("POST", &url, &[], text.into()).await?.status, 200);
    assert_eq!(get(&admin.complete(&node, &id).await?["url_private"], &admin.token, &[]).await?.text(), text);
    let uploads = node.data.path().join("files/new");
    eventually("an empty folder", async || Ok(std::fs::read_dir(&uploads)?.next().is_none())).await
}

#[tokio::test]
async fn an_upload_that_stops_half_way_leaves_nothing_and_can_be_tried_again() -> Result<()> {
    let (node, admin) = start(&[]).await?;
    let contents = sample_bytes(3_000_000);
    let multipart = parts("name=\"file\"; filename=\"a.bin\"", &contents);
    for (kind, body) in [("application/octet-stream", contents.clone()), (MULTIPART, multipart)] {
        let (url, id) = admin.reserve(&node, "a.bin", contents.len()).await?;
        let (authority, path) = url.trim_start_matches("http://").split_once('/').context("a URL")?;
        let head = format!(
            "POST /{path} HTTP/1.1\r\nhost: {authority}\r\ncontent-type: {kind}\r\ncontent-length: {}\r\n\r\n",
            body.len()
        );
        let mut stream = TcpStream::connect(authority).await?;
        stream.write_all(&[head.as_bytes(), &body[..1_000_000]].concat()).await?;
        drop(stream);
        let args = json!({ "files": [{ "id": id }], "channel_id": admin.channel });
        let early = node.api("files.completeUploadExternal", &admin.token, args).await?;
        assert_eq!(early["error"], "file_not_found", "{kind}: {early}");
        let reply = http::send("POST", &url, &[("content-type", kind)], body).await?;
        assert_eq!((reply.status, reply.text()), (200, format!("OK - {}", contents.len())), "{kind}");
        let file = admin.complete(&node, &id).await?;
        assert!(get(&file["url_private"], &admin.token, &[]).await?.body == contents, "{kind}");
    }
    // The partial data of the first attempts is removed once the node notices that their connections have closed.
    let uploads = node.data.path().join("files/new");
    eventually("an empty folder", async || Ok(std::fs::read_dir(&uploads)?.next().is_none())).await
}

#[tokio::test]
async fn older_clients_upload_in_one_call_with_their_token_before_the_file() -> Result<()> {
    let (node, admin) = start(&["gateway.body_bytes_max=100000"]).await?;
    let field = |name: &str, value: &str| {
        format!("--xyz\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n").into_bytes()
    };
    let contents = sample_bytes(2_000_000);
    let body = |token: &str| {
        let fields = [field("token", token), field("channels", "#general"), field("initial_comment", "look")];
        [fields.concat(), parts("name=\"file\"; filename=\"a.bin\"", &contents)].concat()
    };
    let upload = format!("{}files.upload", node.api_url);
    let reply =
        http::send("POST", &upload, &[("content-type", MULTIPART)], body(&admin.token)).await?.json()?;
    assert_eq!(reply["ok"], true, "{reply}");
    assert!(get(&reply["file"]["url_private"], &admin.token, &[]).await?.body == contents);
    let history = json!({ "channel": admin.channel, "limit": 1 });
    let page = node.ok("conversations.history", &admin.token, history).await?;
    let message = &page["messages"][0];
    assert_eq!((&message["text"], &message["files"][0]["name"]), (&json!("look"), &json!("a.bin")));
    let unknown_user =
        http::send("POST", &upload, &[("content-type", MULTIPART)], body("xoxp-nobody")).await?.json()?;
    assert_eq!(unknown_user["error"], "invalid_auth");
    Ok(())
}

#[tokio::test]
async fn acknowledged_uploads_survive_a_kill() -> Result<()> {
    let (node, admin) = start(&[]).await?;
    let contents = sample_bytes(1_500_000);
    let (url, id) = admin.reserve(&node, "a.bin", contents.len()).await?;
    http::send("POST", &url, &[], contents.clone()).await?;
    admin.complete(&node, &id).await?;
    let (url, later) = admin.reserve(&node, "b.bin", contents.len()).await?;
    http::send("POST", &url, &[], contents.clone()).await?;
    let data = node.kill().await?;
    let node = Node::serve(ServeOptions::default().on(data)).await?;
    let file = node.ok("files.info", &admin.token, json!({ "file": id })).await?["file"].clone();
    assert!(get(&file["url_private"], &admin.token, &[]).await?.body == contents);
    let file = admin.complete(&node, &later).await?;
    assert!(
        get(&file["url_private"], &admin.token, &[]).await?.body == contents,
        "completed after the crash"
    );
    Ok(())
}

#[tokio::test]
async fn every_node_of_a_cluster_has_every_file() -> Result<()> {
    let node = Node::serve(ServeOptions::default().up(2)).await?;
    let admin = Author::in_general(&node, "admin").await?;
    let urls = node.member_urls();
    let (url, id) = admin.reserve(&node, "a.bin", 10).await?;
    let path = url.strip_prefix(&node.base_url).context("the cluster's URL")?;
    let reply = http::send("POST", &format!("{}{path}", urls[0]), &[], sample_bytes(10)).await?;
    assert_eq!(reply.status, 200, "{}", reply.text());
    let file = admin.complete(&node, &id).await?;
    let url = file["url_private"].as_str().context("a URL")?;
    let path = url.strip_prefix(&node.base_url).context("the cluster's URL")?;
    for at in urls {
        assert_eq!(get(&json!(format!("{at}{path}")), &admin.token, &[]).await?.body, sample_bytes(10));
    }
    Ok(())
}

#[tokio::test]
async fn a_message_id_posts_once_even_if_the_file_is_uploaded_again() -> Result<()> {
    let (node, admin) = start(&[]).await?;
    let complete = async |key: &str| {
        let (url, id) = admin.reserve(&node, "a.txt", 1).await?;
        http::send("POST", &url, &[], b"a".to_vec()).await?;
        let args = json!({ "files": [{ "id": id }], "channel_id": admin.channel, "client_msg_id": key });
        node.api("files.completeUploadExternal", &admin.token, args).await
    };
    assert_eq!(complete("first").await?["ok"], true);
    assert_eq!(complete("first").await?["error"], "idempotency_key_reused");
    assert_eq!(complete("not a key").await?["error"], "invalid_idempotency_key");
    let history = admin.history(&node, &admin.channel).await?;
    assert_eq!(history.iter().filter(|message| message["files"].is_array()).count(), 1);
    Ok(())
}

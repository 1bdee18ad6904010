//! Link previews. Every link leads to a site on loopback that the test starts.

use crate::fixtures::browser::member;
use crate::prelude::*;
use std::io::Read;

/// An image of one pixel.
const GIF: &[u8] = b"GIF89a\x01\0\x01\0\x80\0\0\0\0\0\xff\xff\xff,\0\0\0\0\x01\0\x01\0\0\x02\x02D\x01\0;";

fn gzip(plain: impl Read) -> std::io::Result<Vec<u8>> {
    let mut packed = Vec::new();
    flate2::read::GzEncoder::new(plain, flate2::Compression::fast()).read_to_end(&mut packed)?;
    Ok(packed)
}

fn respond(path: &str, request: &str) -> std::io::Result<Box<dyn tokio::io::AsyncRead + Send + Unpin>> {
    let html = "200 OK\r\ncontent-type: text/html; charset=utf-8";
    let gif = "200 OK\r\ncontent-type: image/gif";
    let binary = "200 OK\r\ncontent-type: application/octet-stream";
    let packed = "200 OK\r\ncontent-encoding: gzip";
    let packed_html = format!("{html}\r\ncontent-encoding: GZIP");
    let (head, body) = match path {
        "/picky" if !request.contains("accept: text/html") => ("406 Not Acceptable", Vec::new()),
        "/picky" => (html, b"<title>Picky</title><meta property=og:image content=bucket>".to_vec()),
        "/bucket" if !request.contains("text/html") => (binary, GIF.to_vec()),
        "/untyped" => (packed, gzip(GIF)?),
        "/endless.zip" => (binary, b"PK".to_vec()),
        "/packed" => (&*packed_html, gzip(&b"<title>Packed</title>"[..])?),
        "/bomb" => {
            let late =
                Read::take(std::io::repeat(b' '), 2 << 20).chain(&b"<meta name=og:title content=Late>"[..]);
            (&*packed_html, gzip(b"<title>Early</title>".chain(late))?)
        }
        "/video" => (html, b"<link rel=alternate type=application/json+oembed href=video.json>".to_vec()),
        "/video.json" => (
            binary,
            br#"{"title": "Q&amp;A <b>", "author_name": false, "width": "1", "thumbnail_url": "bucket"}"#
                .to_vec(),
        ),
        "/private" => (html, b"<title>Own</title><link type=application/json+oembed href=denied>".to_vec()),
        "/short" => ("302 Found\r\nlocation: /tea/page", Vec::new()),
        "/loop" => ("302 Found\r\nlocation: /loop", Vec::new()),
        "/missing" => ("404 Not Found\r\ncontent-type: text/html", b"<title>Missing</title>".to_vec()),
        "/tea/page" => {
            (html, b"<title>Tea <!channel></title><meta property=og:image content=cup.gif>".to_vec())
        }
        "/huge.gif" => (gif, [&GIF[..6], &[0xff; 4][..], &GIF[10..]].concat()),
        _ if path.contains(".gif") => (gif, GIF.to_vec()),
        _ => (html, format!("<title>{path}</title>").into_bytes()),
    };
    let head = format!("HTTP/1.1 {head}\r\nconnection: close\r\n\r\n");
    let response = std::io::Cursor::new([head.into_bytes(), body].concat());
    if path.starts_with("/endless") {
        return Ok(Box::new(tokio::io::AsyncReadExt::chain(response, tokio::io::repeat(b' '))));
    }
    Ok(Box::new(response))
}

/// A node on which Ann posts and Bob reads, and the site.
struct Chat {
    node: Node,
    ann: Browser,
    bob: Browser,
    site: MockServer,
}

impl Chat {
    async fn start(settings: &[&str]) -> Result<Self> {
        let site = MockServer::raw(respond).await?;
        let node = Node::demo(settings).await?;
        let ann = member(&node, "ann").await?;
        let bob = member(&node, "bob").await?;
        Ok(Self { node, ann, bob, site })
    }

    /// Calls a `chat` method as Ann, with the site's URL for each `$` in the text. Returns the message's id.
    async fn call(&mut self, method: &str, mut args: Value, words: &str) -> Result<Value> {
        args["text"] = words.replace('$', self.site.origin()).into();
        let reply = self.node.ok(&format!("chat.{method}"), &self.ann.token().await?, args).await?;
        Ok(json!({ "channel": reply["channel"], "ts": reply["ts"] }))
    }

    async fn post(&mut self, words: &str) -> Result<Value> {
        self.call("postMessage", json!({ "channel": "general" }), words).await
    }

    /// Returns the titles that Bob sees, each followed by `+` if it has a JPEG.
    async fn shown(&mut self, message: &Value) -> Result<String> {
        let complete = async || {
            let reply = self.bob.ok("previews/list", message.clone()).await?;
            Ok((reply["pending"] == false).then_some(reply))
        };
        let reply = eventually("fetching previews", complete).await?;
        let titles = elements(&reply["previews"]).map(|preview| {
            let has_jpeg = text(&preview["image"]["url"]).starts_with("data:image/jpeg;base64,/9j/");
            text(&preview["title"]) + if has_jpeg { "+" } else { "" }
        });
        Ok(titles.collect::<Vec<_>>().join(" "))
    }

    /// Returns the site's requests since the last call, sorted.
    fn requests(&self) -> String {
        let mut paths = Vec::from_iter(self.site.take().into_iter().map(|request| request.path));
        paths.sort();
        paths.join(" ")
    }
}

#[tokio::test]
async fn previews_are_fetched_once_and_follow_their_message() -> Result<()> {
    let mut chat = Chat::start(&["previews.private=true"]).await?;
    chat.post("nobody reads $/unread").await?;
    let message = chat.post("$/short, <$/a?b&c|this>, $/short#again and `$/code`").await?;
    for requests in ["/a?b&c /short /tea/cup.gif /tea/page", ""] {
        assert_eq!(chat.shown(&message).await?, "Tea <!channel>+ /a?b&c");
        assert_eq!(chat.requests(), requests);
    }
    let mut removal = message.clone();
    removal["url"] = format!("{}/a?b&c", chat.site.origin()).into();
    assert_eq!(chat.bob.error("previews/remove", removal.clone()).await?, "400 cant_update_message");
    chat.ann.ok("previews/remove", removal).await?;
    assert_eq!(chat.shown(&message).await?, "Tea <!channel>+");
    for (words, shown) in [("$/a?b&c $/new", "/new"), ("none", ""), ("$/a?b&c", "/a?b&c")] {
        chat.call("update", message.clone(), words).await?;
        assert_eq!(chat.shown(&message).await?, shown);
    }
    chat.call("delete", message.clone(), "").await?;
    assert_eq!(chat.bob.error("previews/list", message).await?, "400 message_not_found");

    chat.node.operate("settings set link_previews nobody").await?;
    let message = chat.post("$/short $/off").await?;
    assert_eq!([chat.shown(&message).await?, chat.requests()], ["", "/new"]);
    Ok(())
}

#[tokio::test]
async fn previews_respect_the_limits_and_the_unfurl_arguments() -> Result<()> {
    let mut chat = Chat::start(&["previews.private=true"]).await?;
    let attachments = json!([{ "from_url": format!("{}/app", chat.site.origin()), "text": "by an app" }]);
    for (mut args, words, shown, requests) in [
        (json!({}), "$/1 $/2 $/3 $/4 $/5 $/6", "/1 /2 /3 /4 /5", "/1 /2 /3 /4 /5"),
        (json!({}), "$/loop $/missing", "", "/loop /loop /loop /loop /loop /loop /missing"),
        (json!({}), "$/endless $/endless.gif $/huge.gif", "/endless", "/endless /endless.gif /huge.gif"),
        (json!({ "unfurl_links": false }), "$/a $/a.gif", "+", "/a.gif"),
        (json!({ "unfurl_media": false }), "$/b $/b.gif", "/b", "/b"),
        (json!({ "attachments": attachments }), "$/app", "", ""),
    ] {
        args["channel"] = "general".into();
        let message = chat.call("postMessage", args, "soon").await?;
        chat.call("update", message.clone(), words).await?;
        assert_eq!([chat.shown(&message).await?, chat.requests()], [shown, requests]);
    }
    Ok(())
}

#[tokio::test]
async fn previews_negotiate_decompress_recognise_images_and_use_oembed() -> Result<()> {
    let mut chat = Chat::start(&["previews.private=true"]).await?;
    for (words, shown, requests) in [
        ("$/picky $/untyped $/endless.zip", "Picky+ +", "/bucket /endless.zip /picky /untyped"),
        ("$/packed $/bomb", "Packed Early", "/bomb /packed"),
        ("$/video $/private", "Q&A <b>+ Own", "/bucket /denied /private /video /video.json"),
    ] {
        let message = chat.post(words).await?;
        assert_eq!([chat.shown(&message).await?, chat.requests()], [shown, requests]);
    }
    Ok(())
}

#[tokio::test]
async fn previews_of_private_addresses_need_their_own_setting() -> Result<()> {
    for settings in [&["outbound.private=true"][..], &["previews.private=true", "previews.enabled=false"]] {
        let mut chat = Chat::start(settings).await?;
        let message = chat.post("$/page $/image.gif").await?;
        assert_eq!([chat.shown(&message).await?, chat.requests()], ["", ""]);
    }
    Ok(())
}

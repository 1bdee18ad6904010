//! The web client's files, as the binary serves them.

use crate::prelude::*;
use std::io::Read;

#[tokio::test]
async fn the_bundle_is_served_compressed_with_validators_and_a_strict_policy() -> Result<()> {
    let node = Node::start().await?;
    let browser = Browser::at(&node.base_url);
    let bundle = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cells/web/dist");
    for (name, kind) in [("index.html", "text/html"), ("app.js", "text/javascript"), ("app.css", "text/css")]
    {
        let expected = std::fs::read(bundle.join(name))?;
        let plain = node.get(name).await?;
        assert!(plain.body == expected && plain.header("content-encoding").is_none(), "{name}");
        assert!(plain.header("content-type").is_some_and(|value| value.starts_with(kind)), "{name}");
        let compressed = browser.send("GET", name, &[("accept-encoding", "br, gzip;q=0.5")], "").await?;
        let mut unpacked = Vec::new();
        flate2::read::GzDecoder::new(&compressed.body[..]).read_to_end(&mut unpacked)?;
        assert!(unpacked == expected && compressed.header("content-encoding") == Some("gzip"), "{name}");
        assert!(browser.send("GET", name, &[("accept-encoding", "gzip;q=0")], "").await?.body == expected);

        let known = format!("\"other\", {}", plain.header("etag").context("an ETag")?);
        let cached = browser.send("GET", name, &[("if-none-match", &known)], "").await?;
        assert_eq!((cached.status, cached.body.len()), (304, 0));
        assert_eq!(browser.send("GET", name, &[("if-none-match", "\"other\"")], "").await?.status, 200);
    }
    let index = node.get("index.html").await?;
    for path in ["", "signin", "signin/x", "invite/x", "client/C1/thread/1.2", "archives/C1/p1?thread_ts=1.2"]
    {
        let page = node.get(path).await?;
        assert!(page.status == 200 && page.body == index.body, "{path}");
        let policy = page.header("content-security-policy").context("a policy")?;
        assert!(policy.starts_with("default-src 'none'; script-src 'self';") && !policy.contains("unsafe"));
        assert!(policy.contains("frame-ancestors 'none'") && policy.contains("connect-src 'self' ws: wss:"));
    }
    for path in ["missing.js", "../package.json", "%2e%2e/package.json", "dist/app.js"] {
        assert_eq!(node.get(path).await?.status, 404, "{path}");
    }
    Ok(())
}

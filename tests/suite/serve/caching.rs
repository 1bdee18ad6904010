//! What each route tells caches.

use crate::fixtures::browser::member;
use crate::prelude::*;
use cells_http::route::Route;

/// An address of each route that needs no file.
const PATHS: &[&str] = &[
    "api/auth.test",
    "services/T1/B1/a.png",
    "respond/T1/U1/1/a.png",
    "upload/v1/T1-F1/a.png",
    "files-pri/T1-F1/a.png",
    "files-pub/T1-F1/a.png",
    "oauth/v2/authorize",
    "unsubscribe/T1/U1/a.png",
    "rtm/a.png",
    "app/a.png",
    "connect",
    "",
    "signin/a.png",
    "app.js",
    "web/boot",
    "web/console/session",
    "web/files/T1-F1/a.png",
    "healthz",
    "readyz",
    "metrics",
    "scim/v2/Users",
    "no/such/route",
];

/// Returns whether a route's responses may be the same for all. A new route needs a line here and in [`PATHS`].
fn is_public(route: Route<'_>) -> bool {
    match route {
        Route::Home | Route::SignIn(_) | Route::Asset(_) | Route::PublicFile(_) => true,
        Route::Api(_) | Route::Webhook(_) | Route::Respond(_) | Route::Upload(_) | Route::File(_) => false,
        Route::Authorize | Route::Unsubscribe(_) | Route::Rtm(_) | Route::App(_) | Route::Connect => false,
        Route::Web(_) | Route::WebFile(_) | Route::Health | Route::Ready | Route::Metrics => false,
        Route::Unknown => false,
    }
}

fn check(what: &str, route: Route<'_>, reply: &HttpReply) {
    let control = reply.header("cache-control").unwrap_or_default();
    let vary: Vec<&str> =
        reply.headers.iter().filter(|(name, _)| name == "vary").map(|(_, value)| value.as_str()).collect();
    let context = format!("{what}: status {}, {control:?}, {vary:?}", reply.status);
    let expected = match route {
        _ if reply.status >= 400 || what.starts_with("OPTIONS") => "no-store",
        Route::Home | Route::SignIn(_) | Route::Asset(_) => "no-cache",
        Route::WebFile(_) => "private, max-age=300",
        _ => "no-store",
    };
    assert!(control.ends_with(expected), "{context}");
    assert_eq!(vary.contains(&"*"), expected == "no-store", "{context}");
    if !is_public(route) {
        let named: Vec<_> = vary.iter().filter(|line| **line != "*").collect();
        assert!(named.len() == 1 && named[0].starts_with("authorization, cookie"), "{context}");
    }
}

#[tokio::test]
async fn every_response_that_depends_on_credentials_says_so() -> Result<()> {
    let node = Node::start().await?;
    let mut ann = member(&node, "ann").await?;
    let author = Author::in_new_channel(&node, &ann.token().await?, "board").await?;
    let file = author.upload(&node, "a.png", b"content".to_vec()).await?;
    let address = string(&file["url_private"])?.split("files-pri/").nth(1).context("an address")?.to_owned();
    let files = [format!("files-pri/{address}"), format!("web/files/{address}")];

    let bearer = format!("Bearer {}", author.token);
    let origin = ("origin", ann.origin());
    let callers: [&[(&str, &str)]; 4] = [
        &[],
        &[("authorization", &bearer), origin],
        &[("cookie", &ann.cookie)],
        &[("cookie", &ann.cookie), origin],
    ];
    let mut served = BTreeSet::new();
    for path in PATHS.iter().copied().chain(files.iter().map(String::as_str)) {
        for method in ["GET", "HEAD", "POST", "OPTIONS"] {
            for headers in callers {
                let reply =
                    http::send(method, &format!("{}{path}", node.base_url), headers, Vec::new()).await?;
                check(&format!("{method} /{path}"), Route::of(path), &reply);
                served.extend((reply.status == 200).then_some(path));
            }
        }
    }
    assert!(files.iter().all(|path| served.contains(path.as_str())), "{served:?}");
    Ok(())
}

//! Chooses the URL at which a client connects.

use actors_channel::config::Config;
use actors_context::placement::Placement;
use proto::id::{UserId, WorkspaceId};
use std::sync::Arc;

#[test]
fn falls_back_to_the_cluster_url() {
    let of = |public_url: &str| {
        let config = Config { public_url: public_url.to_owned(), ..Config::default() };
        let workspace = WorkspaceId::parse("T0000000001");
        let user = UserId::parse("U0000000001");
        Placement::new(Arc::new(config), None, true).socket_url(&workspace.unwrap(), &user.unwrap(), "rtm/x")
    };
    assert_eq!(of("https://chat.example/"), "wss://chat.example/rtm/x");
    assert_eq!(of("http://chat.example:8065/"), "ws://chat.example:8065/rtm/x");
    assert_eq!(of(""), "", "not known before the node listens");
}

#[test]
fn drain_url_never_points_only_to_this_node() {
    let config = Arc::new(Config { public_url: "http://a/".into(), ..Config::default() });
    let of =
        |url_covers_cluster| Placement::new(config.clone(), None, url_covers_cluster).drain_url("connect");
    assert_eq!([of(true), of(false)], ["ws://a/connect", ""]);
}

//! Preferred gateways: all nodes name the same gateway for a user, and name another if it dies.

use crate::prelude::*;

const NODES: usize = 3;
const PEOPLE: usize = 12;

/// Returns the URL that `rtm.connect` returns at a node.
async fn rtm_url(url: &str, token: &str) -> Result<String> {
    string(&http::ok(url, "rtm.connect", token, json!({})).await?["url"])
}

/// Waits until all `asked` nodes name the same preferred gateway for a user and it satisfies `is_fit`. Returns its
/// name.
async fn agreed_gateway<'a>(
    all: &BTreeMap<String, String>,
    queried: impl Iterator<Item = &'a String> + Clone,
    token: &str,
    is_acceptable: impl Fn(&str) -> bool,
) -> Result<String> {
    let agreed = async || {
        let mut answers = BTreeSet::new();
        for url in queried.clone() {
            answers.insert(gateway_of_url(all, &rtm_url(url, token).await?));
        }
        Ok(answers.pop_first().flatten().filter(|preferred| answers.is_empty() && is_acceptable(preferred)))
    };
    eventually("all nodes to name the same preferred gateway", agreed).await
}

/// Returns the gateway to which a URL leads. Returns `None` for the cluster's URL, which a node uses until it knows of
/// a gateway.
fn gateway_of_url(gateways: &BTreeMap<String, String>, url: &str) -> Option<String> {
    let leads = |own: &str| url.starts_with(&http::socket_url(own, ""));
    Some(gateways.iter().find(|(_, own)| leads(own))?.0.clone())
}

/// Checks that another node directs RTM and native clients to the preferred gateway. Returns the open connections.
async fn connect_at_another_node(
    all: &BTreeMap<String, String>,
    token: &str,
    preferred: &String,
) -> Result<impl Sized + use<>> {
    let (_, queried) = all.iter().find(|(name, _)| *name != preferred).context("another node")?;
    let socket = RawSocket::greeted(&rtm_url(queried, token).await?).await?;
    let native = client_at(queried, token).await?;
    let named = gateway_of_url(all, &native.home());
    assert_eq!(named.as_ref(), Some(preferred), "native clients get the same preferred gateway");
    Ok((socket, native))
}

#[tokio::test]
async fn nodes_agree_on_the_preferred_gateway_and_replace_a_dead_one() -> Result<()> {
    let node = Node::up_healthy(NODES, &[]).await?;
    let all = BTreeMap::from_iter(node.members().into_iter().map(|member| (member.name, member.url)));
    let users = node.people("person", PEOPLE).await?;
    let mut homes = Vec::new();
    for person in &users {
        homes.push((person, agreed_gateway(&all, all.values(), &person.token, |_| true).await?));
    }
    let dead = homes[0].1.clone();
    ensure!(homes.iter().any(|(_, preferred)| *preferred != dead), "all {PEOPLE} users prefer {dead}");

    let (ann, ann_gateway) = &homes[0];
    let _connections = connect_at_another_node(&all, &ann.token, ann_gateway).await?;

    node.kill_nodes(&[&dead]).await?;
    let left: Vec<&String> = all.iter().filter(|(name, _)| **name != dead).map(|(_, url)| url).collect();
    for (person, before) in &homes {
        if *before == dead {
            agreed_gateway(&all, left.iter().copied(), &person.token, |preferred| preferred != dead).await?;
            continue;
        }
        for url in &left {
            let now = gateway_of_url(&all, &rtm_url(url, &person.token).await?);
            ensure!(
                now.as_ref() == Some(before),
                "a user moved to {now:?} although their preferred gateway {before} is up"
            );
        }
    }

    let again = StartingNode::spawn(node.again(&dead))?;
    // There is no pause between the calls, in which the node could become ready.
    let open = async {
        while gateway_of_url(&all, &rtm_url(left[0], &ann.token).await?).as_ref() != Some(&dead) {}
        http::get(&format!("{}readyz", all[&dead])).await
    };
    let ready = step("the restarted node to be the preferred gateway again", open).await??;
    assert_eq!(ready.status, 200, "a node was advertised before it was ready: {ready:?}");
    assert_eq!(again.ready().await?.stop().await?, 0);
    agreed_gateway(&all, left.iter().copied(), &ann.token, |preferred| preferred != dead).await?;
    Ok(())
}

#[tokio::test]
async fn external_clients_get_the_clusters_public_url() -> Result<()> {
    let node = Node::open(serve_options(&[]).up(2).set(&["actors.public_url=http://chat.example/"])).await?;
    let ann = node.person("ann").await?;
    let url = rtm_url(&node.base_url, &ann.token).await?;
    ensure!(url.starts_with("ws://chat.example/rtm/"), "{url}");
    Ok(())
}

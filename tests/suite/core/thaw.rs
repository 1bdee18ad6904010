//! What the sessions of a node that has stood still cost the store.

use super::counts::Counts;
use super::rig::{Rig, user_id};
use actors::command::{Command, Verb};
use actors::context::Context;
use actors::tickets::Login;
use proto::v1::TokenKind;

const SESSIONS: usize = 400;

#[test]
fn sessions_of_a_node_that_thaws_look_their_logins_up_together_and_go_on() {
    let counts = Counts::default();
    Rig::run_behind(Rig::config(), &counts, async |rig| {
        let channel = rig.channel("general", &["ann"]).await;
        let issue = Verb::IssueToken { hash: "h".into(), kind: TokenKind::User, scopes: Vec::new() };
        let own = Context::user(&rig.workspace, &user_id("ann"));
        rig.context.execute(own, Command::system("", issue)).await.unwrap();
        let mut clients = Vec::new();
        for _ in 0..SESSIONS {
            clients.push(rig.welcomed_as(Login { token_hash: "h".into(), ..rig.login("ann") }, &[]).await);
        }
        counts.take();
        rig.thaw().await;
        let seq = rig.posts("ann", &channel, "awake").await.seq;
        for client in &mut clients {
            client.events(&channel, seq).await;
        }
        let reads = counts.take();
        assert!(reads.contains_key("arrivals"), "nobody has looked: {reads:?}");
        assert!(reads.values().sum::<usize>() <= SESSIONS / 4, "{reads:?}");
    });
}

//! The store reads that sessions cause when their node resumes from a process pause.

use crate::prelude::in_process::*;
use actors_access::auth::confirm;
use actors_model::login::Login;

const SESSIONS: u64 = 400;

#[test]
fn sessions_revalidate_logins_in_batches_after_a_pause() {
    let counts = ReadCounter::default();
    let config = Config { sessions_per_user_max: SESSIONS as usize, ..LocalNode::config() };
    LocalNode::run_with_hook(config, &counts, async |node| {
        let channel = node.channel_of("general", &["ann"]).await;
        node.system(node.user_log("ann"), user_token_op("h", &[])).await.unwrap();
        let mut clients = Vec::new();
        for _ in 0..SESSIONS {
            clients.push(node.welcomed_as(Login { token_hash: "h".into(), ..node.login("ann") }, &[]).await);
        }
        counts.take();
        node.resume_after_pause().await;
        let seq = node.post_as("ann", &channel, "awake").await.seq;
        for client in &mut clients {
            client.events(&channel, seq).await;
        }
        let reads = counts.take();
        assert!(reads.contains_key("logins"), "no login was revalidated: {reads:?}");
        assert!(reads.values().sum::<u64>() <= SESSIONS / 4, "{reads:?}");
    });
}

#[test]
fn login_of_a_deactivated_user_is_invalid_regardless_of_the_token() {
    LocalNode::run(async |node| {
        let logins = ["", "without a row"].map(|hash| Login { token_hash: hash.into(), ..node.login("ann") });
        for (is_over, expected) in [(false, Ok(())), (true, Err(Refusal::Named("token_revoked")))] {
            let fields = vec![("deactivated".to_owned(), is_over.to_string())];
            let change = Command::system("", Operation::ChangeUser { user: user_id("ann"), fields });
            node.context.execute(Context::workspace(&node.workspace), change).await.unwrap();
            for login in &logins {
                let checked = confirm(&node.context, login).await.map(drop);
                assert_eq!(checked, expected, "{:?}", login.token_hash);
            }
        }
    });
}

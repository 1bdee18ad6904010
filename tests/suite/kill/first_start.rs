//! If the first start on an empty directory is killed at any moment, the next start completes the initialization.

use super::{Victim, timed_start};
use crate::prelude::*;
use cluster::host::Entropy;

/// The number of empty directories to test.
const DIRECTORIES: usize = 4;
/// The number of starts per directory that are killed before they are ready.
const KILLS: usize = 3;

#[tokio::test]
async fn a_first_start_that_is_killed_at_any_moment_is_finished_by_the_next() -> Result<()> {
    let rng = Entropy::from_u64(3);
    let (node, start_us) = timed_start(&ServeOptions::default(), Arc::new(ScratchDir::new()?)).await?;
    node.kill().await?;
    for _ in 0..DIRECTORIES {
        let mut victim = Victim { serve: ServeOptions::default(), rng: rng.clone(), start_us };
        let node = victim.restart(Arc::new(ScratchDir::new()?), KILLS).await?;
        let token = node.token("admin").await.context("the workspace demo and its admin")?;
        for name in ["general", "random"] {
            let again = node.admin(&["channel", "create", "--workspace", "demo", name]).await;
            let refusal = again.expect_err("the channel already exists").to_string();
            assert!(refusal.contains("name_taken"), "{refusal}");
        }
        let client = client_at(&node.base_url, &token).await?;
        let channels = step("the admin is in general and random", client.following(2)).await??;
        let key = KeyGenerator::default().make();
        step("the first ack", client.post(&channels[0], "the first message", &key)).await??;
        node.kill().await?;
    }
    Ok(())
}

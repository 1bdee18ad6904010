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
            assert_refused(node.operate(&format!("channel create {name}")).await, &["name_taken"]);
        }
        let client = client_at(&node.base_url, &token).await?;
        let channels = step("the admin is in general and random", client.following(2)).await??;
        acked(&client, &channels[0], "the first message").await?;
        node.kill().await?;
    }
    Ok(())
}

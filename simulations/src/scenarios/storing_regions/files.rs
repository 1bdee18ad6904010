//! Stores and removes file content during an episode, and compares the regions' file storages afterwards.

use super::fixture::Fixture;
use crate::harness::operations::workspace;
use crate::invariants::{durability, liveness};
use crate::world::report::Checked;
use std::time::Duration;

const CHANGE_INTERVAL: Duration = Duration::from_secs(3);

/// Repeats a change in random regions until one acknowledges it.
async fn change(fixture: &Fixture, name: &str, is_removal: bool) -> Checked {
    let deadline = fixture.deadline();
    loop {
        let blob = name.to_owned();
        // No upload reaches the second region before it has the workspace, because it knows no token.
        let has_copy = matches!(fixture.regions[1].store().workspace(&workspace()).await, Ok(Some(_)));
        let result = fixture.call(usize::from(has_copy && fixture.rng.chance(1, 2)), move |node| {
            let blobs = node.context.files.store().expect("it was opened at the start").blobs.clone();
            Box::pin(async move {
                if is_removal {
                    blobs.remove(&blob).await
                } else {
                    blobs.keep(&blob, "image".into()).await.map(drop)
                }
            })
        });
        match Box::pin(result).await {
            Some(Ok(())) => return Ok(()),
            failed => {
                deadline.retry(liveness::timed_out(&format!("changing {name} gives {failed:?}"))).await?
            }
        }
    }
}

/// Runs until the users have stopped and both regions have the same content.
pub(super) async fn run(fixture: &Fixture) -> Checked {
    let mut kept = Vec::new();
    while !fixture.history.lock().is_over {
        let name = format!("kept/{}-emoji-{:x}/png", workspace(), fixture.rng.next_u64());
        change(fixture, &name, false).await?;
        kept.push(name);
        fixture.world.count("homes.files", 1);
        if fixture.rng.chance(1, 2) {
            let name = kept.swap_remove(fixture.rng.below(kept.len() as u64) as usize);
            change(fixture, &name, true).await?;
        }
        fixture.world.sleep(CHANGE_INTERVAL).await;
    }
    let stored = |region: usize| -> Vec<String> {
        fixture.regions[region].blobs.names().into_iter().filter(|name| name.starts_with("kept/")).collect()
    };
    let deadline = fixture.deadline();
    while stored(0) != stored(1) {
        deadline
            .retry(liveness::timed_out(&format!("the regions store {:?} and {:?}", stored(0), stored(1))))
            .await?;
    }
    // No row refers to this content, so a returned region does not hand it over.
    let may_lose = !fixture.history.lock().loss_windows.is_empty();
    kept.retain(|name| !stored(0).contains(name));
    durability::INVARIANT.check(may_lose || kept.is_empty(), || format!("the content {kept:?} is lost"))
}

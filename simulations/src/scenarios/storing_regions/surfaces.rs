//! The [generated workload](crate::surfaces) during the episodes of two storing regions, in the workspace that moves.

use super::fixture::{Fixture, NAMES, Options};
use super::users;
use crate::fold::losses::Losses;
use crate::harness::operations::workspace;
use crate::scenarios::Settings;
use crate::surfaces::{self, Client, Installation, Site};
use crate::world::World;
use crate::world::report::Checked;
use futures::future::try_join;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

struct Regions {
    fixture: Arc<Fixture>,
    /// The region that the client takes for the home. During a failover, both may claim that.
    home: AtomicUsize,
}

impl Installation for Regions {
    fn sites(&self) -> Vec<Site> {
        let regions = self.fixture.regions.iter();
        regions
            .map(|region| Site {
                nodes: region.running(&self.fixture.world),
                store: Some(region.store()),
                blobs: region.blobs.clone(),
            })
            .collect()
    }

    fn home(&self, name: &str) -> usize {
        if name == workspace().as_str() { self.home.load(Relaxed) } else { 0 }
    }

    fn operator(&self) -> &'static str {
        "regions_operator"
    }

    fn variables(&self) -> BTreeMap<String, String> {
        let home = self.home.load(Relaxed);
        let all = [("home", NAMES[home]), ("standby", NAMES[1 - home]), ("node", "none")];
        all.map(|(name, value)| (name.to_owned(), value.to_owned())).into()
    }

    fn dump(&self) -> String {
        self.fixture.regions.iter().map(|region| region.dump()).collect()
    }
}

pub(in crate::scenarios) async fn run(world: World, _: Settings) -> Checked {
    let run = async {
        // The workload adds about a hundred logs, which a recovery visits one by one.
        let options =
            Options { step_timeout: 4 * super::STEP_TIMEOUT, notes_cuts: true, ..Options::default() };
        let fixture = Fixture::start(&world, super::EPISODES as usize, options);
        let channels = Box::pin(users::start(&fixture)).await?;
        let regions = Arc::new(Regions { fixture: fixture.clone(), home: AtomicUsize::new(0) });
        let mut client = Client::new(&world, regions.clone(), Some(workspace().to_string()));
        client.expect_faults().await;
        let cases = async {
            while !fixture.history.lock().is_over {
                let asked = fixture.rng.below(2) as usize;
                if fixture
                    .try_order(asked, "workspace.home", json!({}))
                    .await
                    .is_ok_and(|row| row["home"] == NAMES[asked])
                {
                    regions.home.store(asked, Relaxed);
                }
                client.draw().await?;
            }
            Ok(())
        };
        let (home, ()) = try_join(Box::pin(super::run_checked_episode(&fixture, &channels)), cases).await?;
        regions.home.store(home, Relaxed);
        client.sweep(false).await?;
        let losses = {
            let history = fixture.history.lock();
            Losses { failovers: history.failovers.clone(), report: history.report.clone() }
        };
        client.finish(&losses).await
    };
    surfaces::bounded(&world, Box::pin(run)).await
}

//! Orphaned changes of credentials, and deletions of files, people and workspaces.

use super::{isolate, promote, replicated, report_after_return, run};
use crate::homes::{Team, World};
use crate::prelude::in_process::*;
use actors_files::FileLimits;
use actors_files::memory::MemoryBlobs;
use actors_files::pipeline::PipelineOptions;
use proto::v1::{Credential, ItemKind};

fn credential(value: &str) -> Option<What> {
    (!value.is_empty()).then(|| What::Credential(Credential { data: value.into(), ..Credential::default() }))
}

#[tokio::test(start_paused = true)]
async fn changed_passwords_and_second_factors_return_unless_the_new_home_has_changed_them() {
    let (world, team) = Box::pin(replicated()).await;
    // The values before the outage, in the old home, in the new home, and after the return. An empty one is absent.
    let cases = [
        (team.user.clone(), "password", ["old", "changed", "old", "changed"]),
        (user_id("bob"), "password", ["old", "", "old", ""]),
        (user_id("eve"), "password", ["old", "changed", "newer", "newer"]),
        (user_id("eve"), "totp", ["", "enrolled", "", "enrolled"]),
        (user_id("eve"), "used:code", ["", "used", "", "used"]),
    ];
    for (step, region) in ["a", "a", "b"].into_iter().enumerate() {
        for (user, id, values) in &cases {
            let verb = match (values[0], credential(values[step])) {
                ("", None) => continue,
                (_, None) => Operation::Drop { kind: ItemKind::Credential, id: (*id).to_owned() },
                (_, Some(what)) => keep_op(id, what, PutCondition::Either),
            };
            run(&world.context(region), &LogId::of_user(&team.id, user), Command::system("", verb)).await;
        }
        match step {
            0 => isolate(&world, &team).await,
            1 => promote(&world).await,
            _ => assert_eq!(report_after_return(&world, &team).await, ["itemKept conflict"]),
        }
    }
    for (user, id, values) in &cases {
        let item =
            world.store("b").item(&LogId::of_user(&team.id, user), ItemKind::Credential, id).await.unwrap();
        assert_eq!(item.and_then(|item| item.what), credential(values[3]), "{id} of {user}");
    }
}

/// Texts that the events of an [`Outage`] hold at its start.
const STORED_TEXTS: [&str; 4] = ["secret plan", "\"bob\"", "minutes", "acme"];

/// Two isolated regions that both have a post by Bob and a file by Ann.
struct Outage {
    world: World,
    team: Team,
    file: String,
    blobs: [MemoryBlobs; 2],
}

impl Outage {
    async fn start() -> Self {
        let (world, team) = Box::pin(replicated()).await;
        let a = world.context("a");
        let blobs = <[MemoryBlobs; 2]>::default();
        for (region, blobs) in ["a", "b"].into_iter().zip(&blobs) {
            let limits = FileLimits { size_max: 1024, upload_ms: 15_000 };
            world.open_files(region, blobs, limits, PipelineOptions::default());
        }
        run(&a, &team.log(), Command::by(&user_id("bob"), post_op("secret plan"))).await;
        let file = world.upload(&team, b"content", json!({ "title": "minutes" })).await;
        let outage = Self { world, team, file, blobs };
        outage.world.until("the copy of the file", async || outage.copies() == 2).await;
        let events = outage.events().await;
        assert!(STORED_TEXTS.iter().all(|text| events.contains(text)), "{events}");
        isolate(&outage.world, &outage.team).await;
        outage
    }

    fn copies(&self) -> usize {
        self.blobs.iter().filter(|blobs| blobs.names().iter().any(|name| name.starts_with("kept/"))).count()
    }

    async fn until_deleted(&self, region: &str) {
        let context = self.world.context(region);
        let is_done =
            async || actors_deletion::list(&context, None).await.unwrap().iter().any(|it| it.finished_us > 0);
        self.world.until("the deletion", is_done).await;
    }

    /// Returns the workspace's events as text, once both regions have the same.
    async fn events(&self) -> String {
        let Self { world, team, .. } = self;
        let mut events = Vec::new();
        world.assert_same("a", "b", &team.id).await;
        for log in world.rows("b", &team.id).await.keys() {
            events.extend(world.store("b").log(log, 0, 1000).await.unwrap().events);
        }
        format!("{events:?}")
    }

    async fn recover(&self) {
        promote(&self.world).await;
        report_after_return(&self.world, &self.team).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_deleted_file_leaves_both_regions() {
    let outage = Box::pin(Outage::start()).await;
    let Outage { world, team, .. } = &outage;
    let args = json!({ "file": outage.file });
    world.ok("a", team, "files.delete", args.clone()).await;
    outage.recover().await;
    assert_eq!(outage.copies(), 0);
    assert_eq!(world.api("b", &team.token, "files.info", args).await["error"], "file_not_found");
    let args = json!({ "channel": team.channel.as_str() });
    let history = world.api("b", &team.token, "conversations.history", args).await;
    assert!(history["ok"] == true && !history.to_string().contains("minutes"), "{history}");
}

#[tokio::test(start_paused = true)]
async fn an_erased_person_leaves_both_regions() {
    let outage = Box::pin(Outage::start()).await;
    let a = outage.world.context("a");
    let id = &outage.team.id;
    let bob = user_id("bob");
    Box::pin(actors_access::deactivation::deactivate(&a, id, &bob)).await.unwrap();
    let subject = actors_deletion::Subject::User { user: bob.clone(), messages: true, files: true };
    Box::pin(actors_deletion::start(&a, id, &subject, vec!["bob".to_owned()])).await.unwrap();
    outage.until_deleted("a").await;
    outage.recover().await;
    outage.until_deleted("b").await;
    assert!(outage.world.store("b").user(id, &bob).await.unwrap().unwrap().erased);
    let events = outage.events().await;
    assert!(!events.contains("secret plan") && !events.contains("\"bob\""), "{events}");
    assert_eq!(outage.copies(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_deleted_workspace_leaves_both_regions() {
    let outage = Box::pin(Outage::start()).await;
    let Outage { world, team, .. } = &outage;
    world.on_acme("a", "workspace.delete", json!({ "confirm": "acme" })).await;
    outage.until_deleted("a").await;
    outage.recover().await;
    outage.until_deleted("b").await;
    assert_eq!(world.try_post("b", team, "late").await["error"], "account_inactive");
    world.until("the removal of the content", async || outage.copies() == 0).await;
    let events = outage.events().await;
    for text in STORED_TEXTS {
        assert!(!events.contains(text), "{text} is in {events}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_channel_that_became_private_is_private_before_its_posts_return() {
    let (world, team) = Box::pin(replicated()).await;
    let a = world.context("a");
    let b = world.context("b");
    let mut logs = Vec::new();
    for name in ["shipped", "old", "new"] {
        let made = world.api("a", &team.token, "conversations.create", json!({ "name": name })).await;
        let log = LogId::of_conversation(&team.id, &made["channel"]["id"].str().parse().unwrap());
        if name == "old" {
            isolate(&world, &team).await;
        }
        let args = json!({ "workspace": "acme", "channel": name });
        actors_admin::run(&a, "channel.make_private", &args).await.unwrap();
        run(&a, &log, Command::by(&team.user, post_op("secret"))).await;
        logs.push(log);
    }
    promote(&world).await;
    let report = report_after_return(&world, &team).await;
    assert!(report.iter().all(|entry| entry.ends_with("no_effect")), "{report:?}");
    for log in &logs {
        assert_eq!(super::posts(&b, log).await.0, ["secret"]);
        let events = b.store.log(log, 0, 10).await.unwrap().events;
        assert!(actors_model::privacy::is_change(&events[1]), "{events:?}");
        let join = Box::pin(b.execute(log.clone(), Command::by(&user_id("eve"), Operation::Join))).await;
        assert_eq!(join.unwrap_err().code(), "channel_not_found");
    }
    let search = json!({ "query": "secret", "include_public": true });
    let eve =
        actors_admin::run(&b, "token.create", &json!({ "workspace": "acme", "user": "eve" })).await.unwrap();
    assert_eq!(world.api("b", eve["token"].str(), "search.messages", search).await["messages"]["total"], 0);
}

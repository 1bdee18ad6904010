//! Follow-ups whose results reached the standby, while the events that caused them did not.

use super::{isolate, promote, replicated, report_after_return, run};
use crate::prelude::in_process::*;

#[tokio::test(start_paused = true)]
async fn of_two_equal_scheduled_messages_only_the_unshipped_one_is_posted_again() {
    let (world, team) = Box::pin(replicated()).await;
    let a = world.store("a");
    let b = world.store("b");
    let log = team.log();
    let post_at = world.context("a").host.now_us() / 1_000_000 + 30;
    for _ in 0..2 {
        let args = json!({ "channel": team.channel.as_str(), "text": "timed", "post_at": post_at });
        world.ok("a", &team, "chat.scheduleMessage", args).await;
    }
    isolate(&world, &team).await;
    world.until("the timers in a", async || world.texts("a", &team).await.len() == 2).await;
    let next = next_append(&b, &log, None).await;
    let events = a.log(&log, next.tail, 1).await.unwrap().events;
    let epoch = events[0].epoch;
    let us = events[0].us;
    let views = vec![ViewWrite::Message(a.message(&log, us).await.unwrap().unwrap())];
    b.append(Append { epoch, followed: next.tail, events, views, ..next }).await.unwrap();
    assert_eq!(world.texts("b", &team).await, ["timed"]);

    promote(&world).await;
    let own = LogId::of_user(&team.id, &team.user);
    world.until("the timers in b", async || b.due(&own).await.unwrap().dues.is_empty()).await;
    assert_eq!(world.texts("b", &team).await, ["timed", "timed"]);
    assert_eq!(report_after_return(&world, &team).await, ["posted fired_again"]);
    assert_eq!(world.texts("b", &team).await, ["timed", "timed"]);
}

#[tokio::test(start_paused = true)]
async fn joins_leaves_and_renames_take_effect_at_seqs_that_another_log_has_seen() {
    let (world, team) = Box::pin(replicated()).await;
    let a = world.context("a");
    let b = world.context("b");
    let log = team.log();
    let channel = &team.channel;
    let bob = user_id("bob");
    let eve = user_id("eve");
    let listing = LogId::of_workspace(&team.id);
    run(&a, &log, Command::by(&eve, Operation::Leave)).await;
    world.assert_same("a", "b", &team.id).await;
    let next = a.store.head(&listing).await.unwrap().unwrap().1.tail + 1;
    let rename = Operation::Rename { name: "lost".into(), by: String::new() };
    let cut = run(&a, &log, Command::system(format!("ws:{next}"), rename)).await.seq;
    let joined =
        Operation::NoteJoined { channel: channel.clone(), seq: cut + 9, kind: ConversationKind::Public };
    let left = Operation::NoteLeft { channel: channel.clone(), seq: cut + 1 };
    run(&a, &LogId::of_user(&team.id, &eve), Command::system("", joined)).await;
    run(&a, &LogId::of_user(&team.id, &bob), Command::system(format!("left:{channel}:{}", cut + 1), left))
        .await;
    isolate(&world, &team).await;
    promote(&world).await;
    sleep(Duration::from_secs(5)).await;

    for (user, left) in [(&bob, true), (&eve, false), (&bob, false), (&eve, true)] {
        let seq =
            run(&b, &log, Command::by(user, if left { Operation::Leave } else { Operation::Join })).await.seq;
        let is_noted = async || {
            let rows = b.store.joined(&team.id, user, None, 10).await.unwrap().rows;
            rows.iter().any(|(id, row)| id == channel && row.left == left && row.seq.max(row.left_seq) == seq)
        };
        world.until("the user's log to follow", is_noted).await;
    }
    let rename = Operation::RenameConversation { channel: channel.clone(), name: "kept".into() };
    assert_eq!(run(&b, &listing, Command::system("", rename)).await.seq, next);
    let is_renamed = async || b.store.conversation(&team.id, channel).await.unwrap().unwrap().name == "kept";
    world.until("the new name", is_renamed).await;
}

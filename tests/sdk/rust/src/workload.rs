//! A mixed workload. Users list, post, edit, react and share files while an app listens, and the server is stopped
//! three times.
//!
//! The test stops the server each time this program prints "halfway". At the end, the program compares the history with
//! what the server acknowledged.

use crate::retry::next_page;
use crate::socket_mode::{SocketModeApp, report};
use crate::worker::{ExpectedMessage, Worker};
use crate::{Failure, Slack, connector, token};
use serde_json::json;
use slack_morphism::prelude::*;
use std::collections::BTreeSet;
use std::{env::var, sync::Arc, time::Duration};
use tokio::sync::mpsc;

/// The number of server restarts.
const RESTARTS: usize = 3;
/// The number of rounds that each user performs per restart.
const ROUNDS: usize = 4;
/// The interval for polling the events that the app has received.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Runs the workload with the users in `SLACK_PEOPLE`, which lists a token and a channel for each. Exits when stdin
/// closes.
pub async fn work() -> Result<(), Failure> {
    let slack = Arc::new(SlackClient::new(connector()?));
    let (app, listener) = SocketModeApp::open(slack.clone()).await?;
    let members = var("SLACK_PEOPLE")?;
    let members: Vec<&str> = members.split_whitespace().collect();
    let mut workers = Vec::new();
    for (number, person) in members.chunks(2).enumerate() {
        workers.push(Worker::new(slack.clone(), person[0], format!("worker {number}"), person[1]).await?);
    }
    for number in 0..RESTARTS {
        workers = work_through_restart(&slack, workers, number * ROUNDS..(number + 1) * ROUNDS).await?;
    }
    report(json!("worked"));
    tokio::task::spawn_blocking(|| std::io::read_to_string(std::io::stdin())).await??;
    compare(&workers, &app).await?;
    listener.shutdown().await;
    Ok(())
}

/// Runs the rounds around one restart. Listings that start before the restart are paged to their end after it.
async fn work_through_restart(
    slack: &Slack,
    workers: Vec<Worker>,
    rounds: std::ops::Range<usize>,
) -> Result<Vec<Worker>, Failure> {
    let token = token("SLACK_BOT_TOKEN")?;
    let session = slack.open_session(&token);
    let mut channels = SlackApiConversationsListRequest::new().with_limit(200).scroller();
    let mut users = SlackApiUsersListRequest::new().with_limit(200).scroller();
    let mut rooms = next_page(&mut *channels, &session).await?.channels;
    let mut members = next_page(&mut *users, &session).await?.members;
    let all = workers.len() * ROUNDS;
    let half = all / 2;
    let (done, mut each) = mpsc::channel(all);
    let working: Vec<_> =
        workers.into_iter().map(|worker| tokio::spawn(worker.work(rounds.clone(), done.clone()))).collect();
    drop(done);
    for _ in 0..half {
        each.recv().await.ok_or("all workers stopped early")?;
    }
    report(json!("halfway"));
    while channels.has_next() {
        rooms.extend(next_page(&mut *channels, &session).await?.channels);
    }
    while users.has_next() {
        members.extend(next_page(&mut *users, &session).await?.members);
    }
    let rooms: Vec<_> = rooms.into_iter().filter_map(|channel| channel.name).collect();
    let members: Vec<_> = members.into_iter().filter_map(|person| person.name).collect();
    report(json!({ "listed": { "channels": rooms, "users": members } }));
    let mut workers = Vec::new();
    for worker in working {
        workers.push(worker.await??);
    }
    Ok(workers)
}

/// Checks the history. Acknowledged messages appear once, unacknowledged ones at most once, and nothing else appears.
/// The app must have received all of them.
async fn compare(workers: &[Worker], app: &SocketModeApp) -> Result<(), Failure> {
    let mut history = Vec::new();
    let mut read = BTreeSet::new();
    for worker in workers {
        if read.insert(worker.channel()) {
            history.extend(worker.history().await?);
        }
    }
    while !app_received_all(&history, app) {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    history.sort();
    let total = history.len();
    // Messages in different channels may have the same timestamp.
    let posted: BTreeSet<(String, ExpectedMessage)> =
        workers.iter().flat_map(|worker| worker.posted.clone()).collect();
    let shared: BTreeSet<ExpectedMessage> = workers.iter().flat_map(|worker| worker.shared.clone()).collect();
    let (found, others): (Vec<_>, Vec<_>) = history.into_iter().partition(|one| posted.contains(one));
    let messages = found.len();
    assert_eq!(
        found,
        posted.into_iter().collect::<Vec<_>>(),
        "stored messages must equal acknowledged messages"
    );
    let others: Vec<ExpectedMessage> = others.into_iter().map(|(_, message)| message).collect();
    let (mut found, others): (Vec<_>, Vec<_>) = others.into_iter().partition(|one| shared.contains(one));
    found.sort();
    let files = found.len();
    assert_eq!(found, shared.into_iter().collect::<Vec<_>>(), "stored files must equal acknowledged files");
    let unanswered: BTreeSet<&String> = workers.iter().flat_map(|worker| &worker.unanswered).collect();
    let texts: BTreeSet<&String> = others.iter().map(|one| &one.text).collect();
    assert!(
        texts.len() == others.len() && texts.is_subset(&unanswered),
        "duplicate or unexpected messages: {others:#?}"
    );
    report(json!({ "compared": { "all": total, "messages": messages, "files": files } }));
    Ok(())
}

fn app_received_all(history: &[(String, ExpectedMessage)], app: &SocketModeApp) -> bool {
    let received = app.received();
    history
        .iter()
        .all(|(ts, posted)| received.texts.get(ts).is_some_and(|texts| texts.contains(&posted.text)))
}

//! An owner deletes a channel, erases a person and deletes the workspace, while that person or the owner posts.

use super::administration::{CHECK, Request, Round, command, text, undisturbed};
use crate::invariants::{deletion, durability};
use crate::world::report::Violation;
use actors_access::auth;
use actors_context::Context;
use actors_model::command::{Command, Operation};
use actors_store::LogId;
use futures::future::join;
use proto::v1::Content;
use serde_json::{Value, json};
use std::time::Duration;

/// The name of each thing that is deleted. It is also the text of the messages that must go with it.
pub(super) const WORKSPACE: &str = "marked-workspace";
const CHANNEL: &str = "marked-channel";
const PERSON: &str = "marked-person";
/// Number of posts before a deletion, and during it.
const POSTS: usize = 12;
/// A fault strikes within this time after the request, which is about as long as the job takes.
const JOB_SPAN: Duration = Duration::from_millis(600);
/// An accepted deletion must finish within this time.
const FINISHED_WITHIN: Duration = Duration::from_secs(300);
const SEARCH_INTERVAL: Duration = Duration::from_secs(2);

fn post<'a>(token: &'a str, log: &'a LogId, text: &'a str) -> Box<Request<'a>> {
    Box::new(move |context| {
        let content = Content { text: text.to_owned(), ..Content::default() };
        let post =
            Operation::Post { content, thread_us: 0, reply_broadcast: false, client_msg_id: String::new() };
        Box::pin(async move {
            let me = auth::identify(&context, token).await.map_err(|refusal| refusal.to_string())?;
            let done = Box::pin(context.execute(log.clone(), Command::by(&me.login.user, post))).await;
            done.map(|done| done.us.into()).map_err(|refusal| refusal.to_string())
        })
    })
}

async fn channel(round: &Round, name: &str) -> Result<LogId, Violation> {
    let id = text(&round.operate("channel.create", json!({ "name": name })).await?["id"]);
    for user in ["first", "second", PERSON] {
        round.operate("channel.join", json!({ "channel": id, "user": user })).await?;
    }
    Ok(Context::conversation(&round.workspace, &id.parse().expect("a node generates valid ids")))
}

pub(super) async fn run(round: &Round, owner: &str) -> Result<(), Violation> {
    let (user, token) = round.person(PERSON, "member").await?;
    let (marked, other) = (channel(round, CHANNEL).await?, channel(round, "other").await?);
    let steps = [
        ("channel.delete", json!({ "channel": CHANNEL, "confirm": CHANNEL }), post(owner, &marked, CHANNEL)),
        (
            "user.erase",
            json!({ "user": user, "messages": true, "confirm": PERSON }),
            post(&token, &other, PERSON),
        ),
        ("workspace.delete", json!({ "confirm": WORKSPACE }), post(owner, &other, WORKSPACE)),
    ];
    let bystander = format!("{WORKSPACE} keeps this");
    undisturbed("a post", round.at_any(&*post(owner, &other, &bystander)).await)?;
    for (verb, args, post) in &steps {
        durability::INVARIANT.check(round.database.dump().contains(&bystander), || {
            format!("a deletion before {verb} removed another person's message from another channel")
        })?;
        Box::pin(delete(round, owner, (verb, args), &**post)).await?;
    }
    Ok(())
}

async fn delete(
    round: &Round,
    owner: &str,
    (verb, args): (&str, &Value),
    post: &Request<'_>,
) -> Result<(), Violation> {
    let (world, marker) = (&round.fixture.world, text(&args["confirm"]));
    for _ in 0..POSTS {
        undisturbed("a post", round.at_any(post).await)?;
    }
    let request = command(owner, verb, args.clone());
    round.disturb(&Context::workspace(&round.workspace), JOB_SPAN);
    let posts = async {
        for _ in 0..POSTS {
            world.count("messages", u64::from(round.at_any(post).await.is_ok()));
        }
    };
    let (mut answer, ()) = join(round.at_any(&*request), posts).await;
    round.calm().await;
    // The second request fails if the first one was accepted after all. The search decides either way.
    if answer.is_err() {
        answer = round.at_any(&*request).await;
    }
    let until = world.now() + FINISHED_WITHIN;
    while round.database.dump().contains(&marker) {
        deletion::INVARIANT.check(world.now() < until, || {
            let dump = round.database.dump();
            let after: String = dump.split(&marker).nth(1).unwrap_or_default().chars().take(80).collect();
            format!("{verb} gave {answer:?}, and a row still holds {marker:?}, before {after:?}")
        })?;
        world.sleep(SEARCH_INTERVAL).await;
    }
    let late = round.at_all(post).await;
    Violation::unless(late.iter().all(Result::is_err), CHECK, || {
        format!("a post succeeds after {verb}: {late:?}")
    })?;
    world.count("administration.deletions", 1);
    Ok(())
}

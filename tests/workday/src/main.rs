//! People at work, for `tests/benches/workday.py`. Each sends the frames and requests that the web client would.
//!
//! The program reads one [`Command`] per line of JSON, and answers each with one line. It runs on one thread, and uses
//! no code of the server, so that it can drive any release.
#![allow(clippy::disallowed_methods, reason = "a load generator runs in real time, outside the simulator")]

mod actions;
mod badges;
mod frames;
mod http;
mod office;
mod page;
mod refresher;
mod report;
mod seed;
mod socket;

use anyhow::{Context, Result};
use office::{Office, Pace, WebClient};
use serde::Deserialize;
use serde_json::{Value, to_value};

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Command {
    /// Signs in the people of each workspace, and creates their conversations and their past. Returns the roster.
    Seed { port: u16, workspaces: Vec<Vec<seed::SignInLink>> },
    /// Connects the people of a roster.
    Open { port: u16, roster: seed::Roster, client: WebClient },
    /// Has everyone post in each of their channels, so that all connections have their colleagues' profiles.
    Introduce {},
    /// Sets what people do from now on.
    Pace(Pace),
    /// Posts in one channel, each message after the acknowledgement of the last.
    Sequence { posts: usize },
    /// Stops the actions, and waits for all replies and deliveries.
    Finish {},
    /// Returns what has happened since the last report.
    Report {},
}

async fn run(command: Command, opened: &mut Option<&'static Office>) -> Result<Value> {
    let office = opened.context("nobody is connected; send `open` first");
    match command {
        Command::Seed { port, workspaces } => return Ok(to_value(seed::create(port, &workspaces).await?)?),
        Command::Report {} => return Ok(to_value(office?.tally.take().report())?),
        Command::Open { port, roster, client } => *opened = Some(Office::open(port, roster, client).await?),
        Command::Introduce {} => office?.introduce().await?,
        Command::Pace(pace) => office?.set_pace(pace)?,
        Command::Sequence { posts } => office?.post_in_sequence(posts).await?,
        Command::Finish {} => office?.finish().await?,
    }
    Ok(Value::Null)
}

async fn serve() -> Result<()> {
    let mut office = None;
    while let Some(line) = tokio::task::spawn_blocking(|| std::io::stdin().lines().next()).await? {
        let command = serde_json::from_str(&line?).context("the line is not a command")?;
        println!("{}", Box::pin(run(command, &mut office)).await?);
    }
    Ok(())
}

fn main() -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    tokio::task::LocalSet::new().block_on(&runtime, serve())
}

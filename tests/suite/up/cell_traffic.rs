//! Traffic between cells: a workspace's messages stay in its home cell, and reach each other cell once.

use crate::prelude::*;

pub(super) const POSTS: u64 = 20;
const MESSAGES: &str = "waggle_cell_messages_total";
pub(super) const COPIES: &str = "waggle_cell_event_copies_total";

/// A count for each sending cell and receiving cell.
type Counts = BTreeMap<(String, String), u64>;

/// Returns the nonzero values of a metric on these nodes. Series with a `kind` count only if it is `kind`.
pub(super) async fn counts(members: &[Process], metric: &str, kind: &str) -> Result<Counts> {
    let mut counts = Counts::new();
    for member in members {
        for (series, value) in metrics::series(&metrics::page(&member.url).await?, metric) {
            let label =
                |name: &str| Some(series.split(&format!("{name}=\"")).nth(1)?.split('"').next()?.to_owned());
            if value > 0.0 && label("kind").is_none_or(|found| found == kind) {
                *counts.entry(label("from").zip(label("to")).context("two cells")?).or_default() +=
                    value as u64;
            }
        }
    }
    Ok(counts)
}

/// Returns the counts that have grown, each with its increase.
pub(super) fn increase(before: &Counts, mut after: Counts) -> Counts {
    after.iter_mut().for_each(|(pair, count)| *count -= before.get(pair).unwrap_or(&0));
    after.retain(|_, count| *count > 0);
    after
}

fn pair(from: &str, to: &str) -> (String, String) {
    (from.to_owned(), to.to_owned())
}

/// Posts through `writer`, and checks that each reader receives all posts once and in order.
pub(super) async fn post(writer: &Client, readers: &[&Client], channel: &str) -> Result<()> {
    let mut seqs = Vec::new();
    for number in 0..POSTS {
        seqs.push(acked(writer, channel, &number.to_string()).await?.seq);
    }
    for reader in readers {
        step("a subscriber to receive all messages", reader.applied(channel, seqs[seqs.len() - 1])).await??;
        let received = reader.events(channel).into_iter().map(|event| event.seq);
        assert_eq!(received.filter(|seq| *seq >= seqs[0]).collect::<Vec<_>>(), seqs);
    }
    Ok(())
}

#[tokio::test]
async fn messages_stay_in_the_home_cell_and_cross_once_to_each_cell_with_subscribers() -> Result<()> {
    let cells = Node::cells(3, 2).await?;
    let (ann, channel) = cells.person_in("ann", "tea").await?;
    let home = cells.home_of("tea").await?;
    let all = cells.members();
    let at_home = subscribers(&cells.members_of(&home), &ann).await?;

    let before = counts(&all, MESSAGES, "channels").await?;
    let store_before = counts(&all, MESSAGES, "store").await?;
    for writer in &at_home {
        post(writer, &at_home.iter().collect::<Vec<_>>(), &channel).await?;
    }
    let sent = increase(&before, counts(&all, MESSAGES, "channels").await?);
    assert_eq!(sent.keys().collect::<Vec<_>>(), [&pair(&home, &home)], "{sent:?}");
    assert!(sent[&pair(&home, &home)] >= 4 * POSTS, "commands, responses and events are counted: {sent:?}");
    let stored = increase(&store_before, counts(&all, MESSAGES, "store").await?);
    assert!(stored[&pair(&home, "store")] >= 2 * POSTS, "appends are counted separately: {stored:?}");

    let away: Vec<Process> = all.iter().filter(|member| member.cell != home).cloned().collect();
    let elsewhere = subscribers(&away, &ann).await?;
    let before = counts(&all, COPIES, "").await?;
    post(&at_home[0], &at_home.iter().chain(&elsewhere).collect::<Vec<_>>(), &channel).await?;
    // One copy for each cell's second gateway, and one from the home cell to each other cell.
    let expected =
        all.iter().flat_map(|member| [pair(&member.cell, &member.cell), pair(&home, &member.cell)]);
    let expected: Counts = expected.map(|pair| (pair, POSTS)).collect();
    // A node counts a copy just after it has sent it.
    let counted = async || {
        let copies = increase(&before, counts(&all, COPIES, "").await?);
        Ok((copies.values().sum::<u64>() >= expected.values().sum::<u64>()).then_some(copies))
    };
    assert_eq!(eventually("the copies to be counted", counted).await?, expected);

    // Freeze the bridge of one cell and kill that of the other. The remaining gateways miss nothing.
    let mut readers = Vec::new();
    let mut bridges = Vec::new();
    for (members, clients) in away.chunks(2).zip(elsewhere.chunks(2)) {
        let passed_on = async |at: usize| {
            counts(&members[at..=at], COPIES, "").await.map(|sent| sent.into_values().max())
        };
        let bridge = usize::from(passed_on(1).await? > passed_on(0).await?);
        bridges.push(members[bridge].pid);
        readers.push(&clients[1 - bridge]);
    }
    send_signal(bridges[0], libc::SIGKILL)?;
    send_signal(bridges[1], libc::SIGSTOP)?;
    let posted = post(&at_home[0], &readers, &channel).await;
    send_signal(bridges[1], libc::SIGCONT)?;
    posted
}

//! The contract that every search engine must meet.

use actors_search::condition::Condition;
use actors_search::document::{Document, tag};
use actors_search::index::{Change, Hit, Index, Order, Request};
use actors_search::memory::MemoryIndex;
use actors_search::words;
use actors_store::LogId;
use cells_machine::{Machine, Threads};
use cells_search::embedded::EmbeddedIndex;
use cluster::host::{Entropy, Host};
use proto::id::{ConversationId, WorkspaceId};

const VOCABULARY: [&str; 8] = ["tea", "team", "green", "Café", "北", "京", "ไม่", "❤"];

pub(super) fn workspace(number: u8) -> WorkspaceId {
    WorkspaceId::parse(&format!("T{number}")).unwrap()
}

pub(super) fn channel(number: u64) -> ConversationId {
    ConversationId::parse(&format!("C{number}")).unwrap()
}

pub(super) fn change(us: u64, version: u64, text: Option<&str>) -> Change {
    let channel = channel(us % 3);
    let document = text.map(|text| Document::of_parts(&channel, us, "UANN", &[text.to_owned()]));
    Change { workspace: workspace(1), channel, us, version, document }
}

pub(super) fn phrase(text: &str) -> Condition {
    Condition::Phrase(words::texts(text))
}

pub(super) async fn found(index: &dyn Index, condition: Condition, order: Order) -> Vec<u64> {
    let hits =
        index.search(Request { workspace: workspace(1), condition, order, limit: 1000 }).await.unwrap();
    assert_eq!(hits.total, hits.hits.len());
    hits.hits.iter().map(|hit| hit.us).collect()
}

/// Runs the whole contract on an index, which it clears.
pub(super) fn check(open: impl FnOnce(Host) -> Box<dyn Index>) {
    let machine = Machine::start(Threads { shards: 1, workers: 1, blocking_max: 2 }).unwrap();
    let index = &*open(machine.host());
    machine.block_on(Box::pin(async {
        index.clear().await.unwrap();
        agrees_with_the_definition(index).await;
        index.clear().await.unwrap();
        rare_words_are_found_only_in_the_named_conversations(index).await;
        index.clear().await.unwrap();
        newest_version_wins_in_any_order(index).await;
        index.clear().await.unwrap();
        cursors_move_only_from_where_they_are(index).await;
        ranks_and_removes(index).await;
    }));
}

fn random_condition(rng: &Entropy, depth: u32) -> Condition {
    let word = || VOCABULARY[rng.below(VOCABULARY.len() as u64) as usize];
    let parts = || (0..rng.below(4)).map(|_| random_condition(rng, depth - 1)).collect();
    match rng.below(if depth == 0 { 5 } else { 9 }) {
        0 => phrase(word()),
        1 => phrase(&format!("{} {}", word(), word())),
        2 => Condition::Prefix(["te", "team", "ca", "北", "x"][rng.below(5) as usize].into()),
        3 => {
            Condition::AnyTag((0..rng.below(3)).map(|_| tag::conversation(&channel(rng.below(4)))).collect())
        }
        4 => Condition::Time(rng.below(200)..[rng.below(200), u64::MAX][rng.below(2) as usize]),
        5 => Condition::All(parts()),
        6 => Condition::Any(parts()),
        _ => random_condition(rng, depth - 1).negated(),
    }
}

async fn agrees_with_the_definition(index: &dyn Index) {
    let rng = Entropy::from_u64(7);
    let text = || (0..rng.below(6)).map(|_| VOCABULARY[rng.below(8) as usize]).collect::<Vec<_>>().join(" ");
    let changes: Vec<Change> = (1..200).map(|us| change(us, us, Some(&text()))).collect();
    let other_tenant = changes.iter().map(|change| Change { workspace: workspace(2), ..change.clone() });
    index.apply(changes.iter().cloned().chain(other_tenant).collect(), Vec::new()).await.unwrap();
    assert_eq!(index.count().await.unwrap(), 398);
    for round in 0..150 {
        let condition = random_condition(&rng, 3);
        let order = [Order::Oldest, Order::Newest][round % 2];
        let documents = changes.iter().filter_map(|change| change.document.as_ref());
        let mut expected: Vec<Hit> =
            documents.filter(|document| condition.matches(document)).map(Hit::from).collect();
        if order == Order::Newest {
            expected.reverse();
        }
        let request = Request { workspace: workspace(1), condition, order, limit: 20 };
        let hits = index.search(request.clone()).await.unwrap();
        assert_eq!(
            (hits.total, &hits.hits[..]),
            (expected.len(), &expected[..expected.len().min(20)]),
            "{request:?}"
        );
    }
}

async fn rare_words_are_found_only_in_the_named_conversations(index: &dyn Index) {
    let changes = (1..=9).map(|us| change(us, us, Some(if us <= 4 { "green tea" } else { "tea" })));
    index.apply(changes.collect(), Vec::new()).await.unwrap();
    let scope = Condition::AnyTag((1..50).map(|number| tag::conversation(&channel(number))).collect());
    for (word, expected) in [("green", vec![1, 2, 4]), ("tea", vec![1, 2, 4, 5, 7, 8]), ("walrus", vec![])] {
        let condition = Condition::All(vec![phrase(word), scope.clone()]);
        assert_eq!(found(index, condition, Order::Oldest).await, expected, "{word}");
    }
}

async fn newest_version_wins_in_any_order(index: &dyn Index) {
    // Message 2n is posted, edited and edited again. Message 2n + 1 is posted, edited and deleted.
    let orders = [[1, 2, 3], [1, 3, 2], [2, 1, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]];
    let step = |first_us: u64, at: usize| {
        let of_pair = move |(pair, order): (u64, [u64; 3])| {
            let us = first_us + 2 * pair;
            let version = order[at];
            let text = if version == 3 { "final" } else { "draft" };
            [change(us, version, Some(text)), change(us + 1, version, (version < 3).then_some(text))]
        };
        (0..).zip(orders).flat_map(of_pair).collect::<Vec<_>>()
    };
    for at in [0, 1, 2, 0] {
        index.apply(step(0, at), Vec::new()).await.unwrap();
    }
    index.apply((0..3).flat_map(|at| step(12, at)).collect(), Vec::new()).await.unwrap();
    assert_eq!(found(index, phrase("final"), Order::Oldest).await, (0..24).step_by(2).collect::<Vec<_>>());
    assert_eq!(index.count().await.unwrap(), 12);
}

async fn cursors_move_only_from_where_they_are(index: &dyn Index) {
    let logs = [1, 2].map(|number| LogId::of_conversation(&workspace(number), &channel(1))).to_vec();
    for ((from, to), expected) in [((0, 5), 5), ((0, 3), 5), ((5, 9), 9), ((5, 7), 9)] {
        index.apply(Vec::new(), vec![(logs[0].clone(), from, to)]).await.unwrap();
        assert_eq!(index.cursors(logs.clone()).await.unwrap(), [expected, 0]);
    }
    assert_eq!(index.count().await.unwrap(), 0, "a cursor is no message");
    index.clear().await.unwrap();
    index.apply(Vec::new(), vec![(logs[0].clone(), 9, 12)]).await.unwrap();
    assert_eq!(index.cursors(logs).await.unwrap(), [0, 0]);
}

async fn ranks_and_removes(index: &dyn Index) {
    let texts =
        ["a long note that mentions tea once among many other words", "tea tea", "coffee", "some green tea"];
    index
        .apply((1..).zip(texts).map(|(us, text)| change(us, 1, Some(text))).collect(), Vec::new())
        .await
        .unwrap();
    assert_eq!(found(index, phrase("tea"), Order::Relevance).await, [2, 4, 1]);
    assert_eq!(found(index, Condition::tag(tag::message(&channel(1), 4)), Order::Oldest).await, [4]);
    index.remove(workspace(2), Condition::All(Vec::new())).await.unwrap();
    index.remove(workspace(1), Condition::Time(0..3)).await.unwrap();
    assert_eq!(found(index, phrase("tea"), Order::Oldest).await, [4]);
    index.apply(vec![change(1, 2, Some("tea"))], Vec::new()).await.unwrap();
    assert_eq!(found(index, phrase("tea"), Order::Oldest).await, [1, 4]);
}

#[test]
fn embedded_index_meets_the_contract() {
    let folder = tempfile::tempdir().unwrap();
    check(|host| Box::new(EmbeddedIndex::new(host, folder.path().join("search"))));
}

#[test]
fn embedded_index_keeps_few_and_many_cursors_across_restarts() {
    let folder = tempfile::tempdir().unwrap();
    let machine = Machine::start(Threads { shards: 1, workers: 1, blocking_max: 2 }).unwrap();
    let open = || EmbeddedIndex::new(machine.host(), folder.path().join("search"));
    let logs: Vec<LogId> =
        (0..2500).map(|number| LogId::of_conversation(&workspace(1), &channel(number))).collect();
    let mut expected = vec![0; logs.len()];
    machine.block_on(Box::pin(async {
        for (round, moved) in (1..).zip([3, logs.len(), 5, logs.len(), 0]) {
            let index = open();
            assert_eq!(index.cursors(logs.clone()).await.unwrap(), expected);
            let moves = logs.iter().zip(&expected).take(moved).map(|(log, from)| (log.clone(), *from, round));
            index.apply(vec![change(round, 1, Some("tea"))], moves.collect()).await.unwrap();
            index.remove(workspace(2), phrase("tea")).await.unwrap();
            expected[..moved].fill(round);
            assert_eq!(index.cursors(logs.clone()).await.unwrap(), expected);
            assert_eq!(index.count().await.unwrap(), round);
        }
    }));
}

#[test]
fn embedded_index_remembers_the_deletion_of_a_message_from_the_future() {
    let folder = tempfile::tempdir().unwrap();
    let machine = Machine::start(Threads { shards: 1, workers: 1, blocking_max: 2 }).unwrap();
    let index = EmbeddedIndex::new(machine.host(), folder.path().join("search"));
    let us = 2 * machine.host().now_us();
    for change in [change(us, 2, None), change(us, 1, Some("tea"))] {
        machine.block_on(index.apply(vec![change], Vec::new())).unwrap();
    }
    assert_eq!(machine.block_on(index.count()), Ok(0));
}

#[test]
fn memory_index_meets_the_contract() {
    check(|_| Box::new(MemoryIndex::new(false)));
}

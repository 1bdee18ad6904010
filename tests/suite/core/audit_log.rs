//! Several nodes append to the audit log at once, over a store that loses replies.

use crate::prelude::in_process::*;
use actors_admin::audit::{self, Action, AuditLog, Caller, Outcome};
use actors_store::BUCKET_ROWS;

/// Applies every fifth append to the audit log, but reports an unknown outcome.
#[derive(Clone, Default)]
struct LostReplies(Arc<AtomicUsize>);

impl StoreHook for LostReplies {
    fn append(&self, append: &Append, store: &Arc<dyn Store>) -> AppendOverride {
        let is_lost = append.log == audit::log_id() && self.0.fetch_add(1, Relaxed).is_multiple_of(5);
        let append = append.clone();
        let store = store.clone();
        async move {
            if !is_lost {
                return None;
            }
            store.append(append).await.unwrap();
            Some(Err(StoreError::Unknown("the reply was lost".into())))
        }
        .boxed()
    }
}

fn action(number: u64) -> Action {
    Action::new(Caller::system("test"), "n1", "some.verb", &json!({ "number": number }))
}

async fn entries(store: &dyn Store) -> Vec<Value> {
    let mut entries = Vec::new();
    let mut before = None;
    loop {
        let page = audit::page(store, before, 100).await.unwrap();
        entries.extend(page["entries"].array().iter().cloned());
        let Some(next) = page["next"].as_str() else { return entries };
        before = Some(next.parse().unwrap());
    }
}

#[test]
fn racing_writers_record_each_action_once_across_a_bucket_boundary() {
    const WRITERS: u64 = 90;
    const ROUNDS: u64 = 25;
    const { assert!(2 * WRITERS * ROUNDS > BUCKET_ROWS) };
    LocalNode::run_with_hook(LocalNode::config(), &LostReplies::default(), async |node| {
        let nodes = [(); 3].map(|()| AuditLog::new(node.context.host.clone(), node.store.clone()));
        let write = async |writer: u64| {
            let log = &nodes[writer as usize % nodes.len()];
            for round in 0..ROUNDS {
                let entry = log.begin(action(writer * ROUNDS + round)).await.unwrap();
                log.finish(entry, Outcome::Done, &Value::Null).await.unwrap();
            }
        };
        join_all((0..WRITERS).map(write)).await;
        let entries = entries(&*node.store).await;
        assert!(entries.iter().all(|entry| entry["outcome"] == "done"));
        let mut numbers: Vec<_> =
            entries.iter().filter_map(|entry| entry["args"]["number"].as_u64()).collect();
        numbers.sort_unstable();
        assert_eq!(numbers, (0..WRITERS * ROUNDS).collect::<Vec<_>>());
        let (bucket, head) = node.store.head(&audit::log_id()).await.unwrap().unwrap();
        assert_eq!((bucket, head.tail), (1, 2 * WRITERS * ROUNDS));
    });
}

#[test]
fn an_interrupted_action_is_listed_with_an_unknown_outcome() {
    LocalNode::run(async |node| {
        let log = AuditLog::new(node.context.host.clone(), node.store.clone());
        log.begin(action(1)).await.unwrap();
        log.record(action(2), Outcome::Done).await.unwrap();
        assert_eq!(column(&entries(&*node.store).await.into(), "outcome"), ["done", "unknown"]);
    });
}

#[test]
fn a_deletion_finds_a_former_name_without_reading_other_workspaces_entries() {
    let reads = ReadCounter::default();
    LocalNode::run_with_hook(LocalNode::config(), &reads, async |node| {
        let log = AuditLog::new(node.context.host.clone(), node.store.clone());
        let of = |verb: &str, args: Value| Action::new(Caller::system("test"), "n1", verb, &args);
        let created = log.begin(of("workspace.create", json!({ "name": "former" }))).await.unwrap();
        log.finish(created, Outcome::Done, &json!({ "id": node.workspace.as_str() })).await.unwrap();
        let by_name = of("user.create", json!({ "workspace": "former", "name": "formerly" }));
        for action in [by_name.clone().in_workspace(node.workspace.clone()), by_name] {
            log.record(action, Outcome::Done).await.unwrap();
        }
        let forget = async || {
            reads.take();
            Box::pin(actors_audit::forget_workspace(&node.context, &node.workspace)).await.unwrap();
            reads.take()["messages"]
        };
        forget().await;
        let left = entries(&*node.store).await;
        assert!(left.len() == 3 && !json!(left).to_string().contains("former"), "{left:?}");

        let alone = forget().await;
        let (other, _) = node.user_of_other_workspace().await;
        for number in 0..=actors_store::READ_ROWS_MAX as u64 {
            log.record(action(number).in_workspace(other.clone()), Outcome::Done).await.unwrap();
        }
        assert_eq!(forget().await, alone);
    });
}

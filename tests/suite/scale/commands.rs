//! Runs every operator command, with the arguments in `commands.txt`.

use super::installation::Running;
use crate::prelude::in_process::*;

pub(super) async fn run_all(node: &Running, token: &str) {
    let posted = node.api("chat.postMessage", token, json!({ "channel": "tea", "text": "hello" })).await;
    let uploaded = node.api("files.upload", token, json!({ "content": "text", "filename": "a.txt" })).await;
    let link = format!("tea/{}", posted["ts"].str());
    let mut results = json!({ "post": posted, "upload": uploaded, "link": link });
    let mut missing: BTreeSet<&str> =
        actors::node::commands::descriptions().map(|command| command.verb).collect();
    let mut surprises = Vec::new();
    let table =
        std::fs::read_to_string(crate::released::repository_path("tests/suite/scale/commands.txt")).unwrap();
    for line in table.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let mut words = line.trim_start_matches(['!', '-']).split(' ');
        let verb = words.next().unwrap();
        missing.remove(verb);
        if line.starts_with('-') {
            continue;
        }
        let mut args = json!({ "workspace": "acme" });
        for (name, value) in words.map(|word| word.split_once('=').unwrap()) {
            args[name] = match value.starts_with('/') {
                true => results.pointer(value).cloned().unwrap_or_default(),
                false => serde_json::from_str::<Value>(value).unwrap_or_else(|_| value.into()),
            };
        }
        let result = node.node.operate(verb, &args).await;
        if result.is_err() != line.starts_with('!') {
            surprises.push(format!("{line}: {result:?}"));
        }
        results[verb] = result.unwrap_or_default();
        node.record(verb).await;
    }
    assert!(
        missing.is_empty() && surprises.is_empty(),
        "commands.txt lacks {missing:?}\n{}",
        surprises.join("\n")
    );
}

//! Adds the background jobs to `waggle cluster status`: one line for each job, whichever nodes run it.

use super::list;
use crate::cli::table::{cell, span, table};
use serde_json::Value;
use std::collections::BTreeMap;

/// Formats the jobs of these nodes, to follow their table. Nodes of an earlier release report none.
pub(super) fn summary(nodes: &[Value]) -> String {
    let mut by_name = BTreeMap::<String, Vec<(String, Value)>>::new();
    for node in nodes {
        for job in list(&node["jobs"]) {
            by_name.entry(cell(&job["name"])).or_default().push((cell(&node["node"]), job));
        }
    }
    if by_name.is_empty() {
        return String::new();
    }
    let head = ["JOB", "EVERY", "NODES", "RUNS", "FAILURES", "LAST RUN", "STATE"];
    format!("\n\n{}", table(&head, by_name.into_iter().map(|(name, jobs)| row(name, &jobs)).collect()))
}

fn row(name: String, jobs: &[(String, Value)]) -> Vec<String> {
    let numbers = |key: &'static str| jobs.iter().filter_map(move |(_, job)| job[key].as_u64());
    let every =
        numbers("interval_ms").min().map_or_else(|| "on demand".to_owned(), |ms| span(ms.div_ceil(1000)));
    let last = numbers("finished_ms_ago")
        .min()
        .map_or_else(|| "-".to_owned(), |ms| format!("{} ago", span(ms / 1000)));
    let failing: Vec<_> = jobs.iter().filter(|(_, job)| !job["error"].is_null()).collect();
    let state = match failing.first() {
        Some((_, job)) => {
            let nodes: Vec<&str> = failing.iter().map(|(node, _)| node.as_str()).collect();
            format!("failing on {}: {}", nodes.join(", "), cell(&job["error"]))
        }
        None if jobs.iter().any(|(_, job)| job["is_running"] == true) => "running".to_owned(),
        None => "waiting".to_owned(),
    };
    let [runs, failures] = ["runs", "failures"].map(|key| numbers(key).sum::<u64>().to_string());
    vec![name, every, jobs.len().to_string(), runs, failures, last, state]
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_job_has_one_line_that_names_the_nodes_on_which_it_fails() {
        let job = |error: Value| {
            json!({
                "name": "retention", "interval_ms": 60_000, "runs": 2, "failures": 1, "finished_ms_ago": 3000,
                "error": error,
            })
        };
        let nodes = [
            json!({ "node": "a", "jobs": [job(Value::Null)] }),
            json!({ "node": "b", "jobs": [job("disk\u{1b} full".into())] }),
            json!({ "node": "old" }),
        ];
        let text = summary(&nodes);
        let line = text.lines().last().unwrap().split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(line.starts_with("retention 1m00s 2 4 2 3s ago failing on b: disk"), "{text}");
        assert!(!text.contains('\u{1b}'));
        assert_eq!(summary(&nodes[2..]), "");
    }
}

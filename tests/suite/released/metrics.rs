//! Released metric names, types and labels.

use super::{product_source, recorded_lines};
use crate::prelude::*;

#[tokio::test]
async fn common_released_metrics_are_exported_with_their_types_and_labels() -> Result<()> {
    let node = Node::start().await?;
    let token = node.token("admin").await?;
    node.ok("chat.postMessage", &token, json!({ "channel": "general", "text": "hello" })).await?;
    let scrape = node.get("/metrics").await?.text();
    assert!(scrape.contains("# HELP waggle_api_calls_total "), "API calls have no description in:\n{scrape}");
    for line in recorded_lines("series.txt")? {
        let words: Vec<&str> = line.split(' ').collect();
        let [name, kind, labels @ ..] = &words[..] else { bail!("expected a name and a type: {line}") };
        assert!(scrape.contains(&format!("# TYPE {name} {kind}\n")), "no {kind} named {name} in:\n{scrape}");
        for label in labels {
            let prefix = format!("{name}{{");
            let key = format!("{label}=\"");
            let found = scrape.lines().any(|sample| sample.starts_with(&prefix) && sample.contains(&key));
            assert!(found, "{name} has no label {label} in:\n{scrape}");
        }
    }
    Ok(())
}

/// Most metrics appear only after a rare event, so this test looks for their names in the source.
#[test]
fn all_released_metrics_are_still_named_in_the_source() -> Result<()> {
    let source = product_source()?;
    let mut missing = recorded_lines("metrics.txt")?;
    missing.retain(|name| {
        let literal = format!("\"{name}\"");
        source.match_indices(literal.as_str()).all(|(start, _)| ends_with_description_macro(&source[..start]))
    });
    assert!(missing.is_empty(), "released metrics are no longer recorded: {missing:?}");
    Ok(())
}

/// A name that is only passed to a `describe_*!` macro is not exported.
fn ends_with_description_macro(source: &str) -> bool {
    let macros = ["describe_counter!(", "describe_gauge!(", "describe_histogram!("];
    macros.into_iter().any(|name| source.trim_end().ends_with(name))
}

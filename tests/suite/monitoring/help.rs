//! The source, the catalogue of metrics, the rules, the dashboard and the runbook agree with each other.

use super::{catalogue, dashboard_queries, shipped};
use crate::prelude::*;
use crate::released::{product_source, repository_path};

/// Returns the name and the macro of every metric that the source records. A name is a literal or a constant.
fn recorded(source: &str) -> Result<BTreeSet<(String, &'static str)>> {
    let mut metrics = BTreeSet::new();
    for kind in ["counter", "gauge", "histogram"] {
        for call in source.split(&format!("{kind}!(")).skip(1) {
            let argument = call.split([',', ')']).next().unwrap_or_default().trim();
            let literal = match argument.strip_prefix('"') {
                Some(literal) => Some(literal),
                None => source.split_once(&format!("const {argument}: &str = \"")).map(|(_, value)| value),
            };
            let literal = literal
                .with_context(|| format!("the metric name {argument} is not a literal or a constant"))?;
            metrics.insert((literal.split('"').next().unwrap_or_default().to_owned(), kind));
        }
    }
    Ok(metrics)
}

#[test]
fn every_metric_in_the_source_has_a_help_line_of_its_type() -> Result<()> {
    let recorded = recorded(&product_source()?)?;
    let catalogue = catalogue()?;
    assert!(recorded.len() > 100 && recorded.contains(&("ws_handshakes_pending".to_owned(), "gauge")));
    let mut listed = BTreeSet::new();
    for (name, (kind, help)) in &catalogue {
        assert!(help.ends_with('.') && help.contains(' '), "the description of {name} is not a sentence");
        listed.insert((name.clone(), if kind == "summary" { "histogram" } else { kind.as_str() }));
    }
    let missing: Vec<_> = recorded.iter().filter(|metric| !listed.contains(*metric)).collect();
    let unused: Vec<_> =
        listed.iter().filter(|metric| !recorded.iter().any(|other| other == *metric)).collect();
    assert!(
        missing.is_empty() && unused.is_empty(),
        "metrics.txt lacks {missing:?}, and must not list {unused:?}"
    );
    Ok(())
}

/// Returns the values of a key in a YAML file.
fn values<'a>(text: &'a str, key: &str) -> Vec<&'a str> {
    text.lines()
        .filter_map(|line| line.trim_start_matches([' ', '-']).strip_prefix(key))
        .map(str::trim)
        .collect()
}

#[test]
fn rules_and_dashboard_use_only_metrics_that_exist() -> Result<()> {
    let rules = shipped("rules.yml")?;
    let catalogue = catalogue()?;
    let records = values(&rules, "record:");
    let queries: Vec<String> = dashboard_queries()?.into_iter().map(|(_, query)| query).collect();
    let text = format!("{rules} {}", queries.join(" "));
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && !"_:".contains(letter));
    let names: BTreeSet<&str> = words
        .filter(|word| ["waggle_", "waggle:", "ws_"].iter().any(|start| word.starts_with(start)))
        .collect();
    assert!(names.len() > 30, "{names:?}");
    for name in names {
        let histogram = ["_bucket", "_sum", "_count"].iter().find_map(|suffix| name.strip_suffix(suffix));
        let is_series =
            histogram.and_then(|name| catalogue.get(name)).is_some_and(|(kind, _)| kind == "histogram");
        assert!(
            is_series || catalogue.contains_key(name) || records.contains(&name),
            "{name} does not exist"
        );
    }
    Ok(())
}

#[test]
fn every_alert_has_a_runbook_entry_a_rule_test_and_a_panel() -> Result<()> {
    let rules = shipped("rules.yml")?;
    let tests = shipped("rules.test.yml")?;
    let dashboard = shipped("dashboard.json")?;
    let runbook = std::fs::read_to_string(repository_path("docs/operating/alerts.md"))?;
    let alerts = values(&rules, "alert:");
    let links = values(&rules, "runbook_url:");
    assert!(alerts.len() >= 11 && alerts.len() == links.len(), "{alerts:?} {links:?}");
    for (alert, link) in alerts.into_iter().zip(links) {
        let anchor = format!("docs/operating/alerts.md#{}", alert.to_lowercase());
        assert!(link.contains(&anchor), "{alert} links to {link}");
        assert!(runbook.contains(&format!("\n## {alert}\n")), "{alert} has no runbook entry");
        assert!(tests.contains(&anchor), "no test expects {alert} to fire");
        assert!(dashboard.contains(alert), "no panel names {alert}");
    }
    Ok(())
}

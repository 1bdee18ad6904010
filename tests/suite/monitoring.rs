//! Metrics, and the shipped Prometheus rules, Alertmanager configuration and Grafana dashboard.

mod help;
mod prometheus;
mod scrape;

use crate::prelude::*;
use crate::released::repository_path;

const FOLDER: &str = "cells/config/monitoring";

/// Reads a shipped monitoring file.
fn shipped(name: &str) -> Result<String> {
    std::fs::read_to_string(repository_path(FOLDER).join(name)).with_context(|| format!("{FOLDER}/{name}"))
}

/// Returns the type and description of each metric in the catalogue, by name.
fn catalogue() -> Result<BTreeMap<String, (String, String)>> {
    let mut metrics = BTreeMap::new();
    for line in shipped("metrics.txt")?.lines().filter(|line| !line.starts_with('#')) {
        let (name, rest) = line.split_once(' ').with_context(|| format!("no type in {line:?}"))?;
        let (kind, help) = rest.split_once(' ').with_context(|| format!("no description in {line:?}"))?;
        let earlier = metrics.insert(name.to_owned(), (kind.to_owned(), help.to_owned()));
        assert!(earlier.is_none(), "{name} is listed twice");
    }
    Ok(metrics)
}

/// Returns each panel's title with each of its queries. The dashboard's variables select everything.
fn dashboard_queries() -> Result<Vec<(String, String)>> {
    let dashboard: Value = serde_json::from_str(&shipped("dashboard.json")?)?;
    let mut queries = Vec::new();
    for panel in dashboard["panels"].as_array().context("the dashboard's panels")? {
        for target in elements(&panel["targets"]) {
            let query = target["expr"].as_str().context("a target's query")?;
            let query = query.replace("$region", ".*").replace("$cell", ".*");
            queries.push((panel["title"].as_str().context("a panel's title")?.to_owned(), query));
        }
    }
    Ok(queries)
}

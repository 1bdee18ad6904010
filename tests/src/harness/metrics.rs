//! Reads metrics in Prometheus's text format.

use super::{Node, eventually, http};
use anyhow::{Result, ensure};
use std::fmt::Debug;
use std::ops::RangeBounds;

/// Returns the metrics page of the node at this URL.
pub async fn page(base_url: &str) -> Result<String> {
    let reply = http::get(&format!("{base_url}metrics")).await?;
    ensure!(reply.status == 200, "{base_url}metrics returned {}: {}", reply.status, reply.text());
    Ok(reply.text())
}

/// Returns the labels and the value of each series of a metric. A name with all its labels selects one series.
pub fn series<'a>(page: &'a str, name: &str) -> Vec<(&'a str, f64)> {
    let lines = page.lines().filter_map(|line| line.strip_prefix(name));
    let samples = lines.filter(|rest| rest.starts_with(['{', ' '])).filter_map(|rest| rest.rsplit_once(' '));
    samples.map(|(labels, value)| (labels, value.parse().expect("a sample is a number"))).collect()
}

/// Adds up the series whose labels contain all these texts. Returns `None` if there are none.
pub fn sum(page: &str, name: &str, labels: &[&str]) -> Option<f64> {
    let matching =
        series(page, name).into_iter().filter(|(own, _)| labels.iter().all(|label| own.contains(label)));
    matching.map(|(_, value)| value).reduce(|sum, next| sum + next)
}

/// Returns that sum for the node at this URL, or 0 if it has no such series yet.
pub async fn read(base_url: &str, name: &str, labels: &[&str]) -> Result<f64> {
    Ok(sum(&page(base_url).await?, name, labels).unwrap_or(0.0))
}

/// Returns the sum over all series of a metric on the nodes at these URLs.
pub async fn total(urls: &[String], name: &str) -> Result<usize> {
    let mut total = 0;
    for url in urls {
        total += read(url, name, &[]).await? as usize;
    }
    Ok(total)
}

/// Waits until the sum over all series of a metric is in a range.
pub async fn until(base_url: &str, name: &str, range: impl RangeBounds<f64> + Debug) -> Result<()> {
    let what = format!("{name} to be in {range:?}");
    eventually(&what, async || Ok(range.contains(&read(base_url, name, &[]).await?))).await
}

impl Node {
    /// Returns the sum over all series of a metric.
    pub async fn metric(&self, name: &str) -> Result<f64> {
        read(&self.base_url, name, &[]).await
    }

    /// Waits until that sum is in a range.
    pub async fn until_metric(&self, name: &str, range: impl RangeBounds<f64> + Debug) -> Result<()> {
        until(&self.base_url, name, range).await
    }
}

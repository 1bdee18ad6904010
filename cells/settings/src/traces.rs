//! The `[traces]` settings.

use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use url::Url;

/// The path of OTLP's trace service, which is used if the endpoint has none.
const TRACES_PATH: &str = "/v1/traces";
/// The largest allowed `traces.per_second_max`.
const PER_SECOND_MAX: usize = 2000;

/// Settings for the export of traces. Unknown keys are errors.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// URL of an OpenTelemetry collector's OTLP/HTTP receiver, such as http://127.0.0.1:4318. If it has no path,
    /// /v1/traces is added. If empty, no traces are exported.
    pub endpoint: String,
    /// One post in this many is traced. A post with a traceparent header follows that header instead. 0 traces
    /// only those.
    pub sample_one_in: u64,
    /// Maximum number of posts that a node traces per second, from 1 to 2000.
    pub per_second_max: usize,
    /// The collector must respond within this time, in ms.
    pub timeout_ms: u64,
    /// File with headers for the collector, such as its API key. Each line has the form Name: value.
    pub headers_file: PathBuf,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            endpoint: Default::default(),
            sample_one_in: 1000,
            per_second_max: 100,
            timeout_ms: 5000,
            headers_file: Default::default(),
        }
    }
}

impl Config {
    /// Validates the settings.
    pub fn check(&self) -> Result<(), String> {
        if !(1..=PER_SECOND_MAX).contains(&self.per_second_max) {
            return Err(format!(
                "traces.per_second_max: {} is not between 1 and {PER_SECOND_MAX}",
                self.per_second_max
            ));
        }
        if self.timeout_ms == 0 {
            return Err("traces.timeout_ms: must be at least 1".to_owned());
        }
        if self.endpoint.is_empty() { Ok(()) } else { self.url().map(drop) }
    }

    /// Returns the URL to which traces are posted.
    pub fn url(&self) -> Result<String, String> {
        let url = Url::parse(&self.endpoint).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let mut url = url.ok_or("traces.endpoint: expected an http(s) URL, such as http://127.0.0.1:4318")?;
        if !url.username().is_empty() || url.password().is_some() {
            return Err(
                "traces.endpoint: put credentials into traces.headers_file, not into the URL".to_owned()
            );
        }
        if url.path() == "/" {
            url.set_path(TRACES_PATH);
        }
        Ok(url.into())
    }
}

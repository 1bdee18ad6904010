//! Released configuration keys. A node refuses to start with an unknown key, so starting proves that all resolve.

use super::fixture_path;
use crate::prelude::*;
use toml::{Table, Value};

/// Returns each released `section.key` with its default, except that the node gets this directory and a free port.
fn released_settings(data: &ScratchDir) -> Result<Vec<(String, String)>> {
    let sections: Table = toml::from_str(&fs::read_to_string(fixture_path("settings.toml"))?)?;
    let mut settings = Vec::new();
    for (section, keys) in &sections {
        for (key, default) in keys.as_table().context("expected a section")? {
            let name = format!("{section}.{key}");
            let value = match (name.as_str(), default) {
                ("node.data", _) => data.path().display().to_string(),
                ("gateway.listen", _) => "127.0.0.1:0".to_owned(),
                (_, Value::String(text)) => text.clone(),
                (_, other) => other.to_string(),
            };
            settings.push((name, value));
        }
    }
    Ok(settings)
}

async fn start_and_stop(serve: ServeOptions) -> Result<()> {
    assert_eq!(Node::serve(serve).await?.stop().await?, 0);
    Ok(())
}

#[tokio::test]
async fn released_keys_are_accepted_in_a_file() -> Result<()> {
    // The harness overrides the file's data directory and port with flags.
    let args = vec!["--config".to_owned(), fixture_path("settings.toml").display().to_string()];
    start_and_stop(ServeOptions { args, ..ServeOptions::default() }).await
}

#[tokio::test]
async fn released_keys_are_accepted_as_flags() -> Result<()> {
    let data = Arc::new(ScratchDir::new()?);
    let args =
        released_settings(&data)?.iter().map(|(name, value)| format!("--set={name}={value}")).collect();
    start_and_stop(ServeOptions { args, data: Some(data), ..ServeOptions::default() }).await
}

#[tokio::test]
async fn released_keys_are_accepted_as_environment_variables() -> Result<()> {
    let data = Arc::new(ScratchDir::new()?);
    let mut env = Vec::new();
    for (name, value) in released_settings(&data)? {
        env.push((format!("WAGGLE_{}", name.replace('.', "__").to_uppercase()), value));
    }
    start_and_stop(ServeOptions { env, data: Some(data), ..ServeOptions::default() }).await
}

/// Covers the enumerated values that are not defaults.
#[tokio::test]
async fn released_values_are_accepted() -> Result<()> {
    for setting in ["node.bootstrap=none", "log.format=text", "log.format=json", "actors.gateway_url=own"] {
        start_and_stop(ServeOptions { args: vec![format!("--set={setting}")], ..ServeOptions::default() })
            .await?;
    }
    Ok(())
}

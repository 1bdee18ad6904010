//! Settings as people type them.

use crate::prelude::*;
use cells_config::{Settings, Sources, load};
use std::env;
use toml::{Table, Value};

/// Each setting with a spelling, and the TOML value that it means.
const SPELLINGS: &[(&str, &str, &str)] = &[
    ("actors.public_url", "http://127.0.0.1:8065", "'http://127.0.0.1:8065/'"),
    ("actors.public_url", " HTTPS://chat.example.com// ", "'https://chat.example.com/'"),
    ("network.no_proxy", ".corp.example, 10.0.0.0/8", "['.corp.example', '10.0.0.0/8']"),
    ("actors.public_url", "https://bücher.example", "'https://xn--bcher-kva.example/'"),
    ("actors.gateway_url", "Own", "'own'"),
    ("cassandra.url", "Cassandra://db1, db2:9042/chat/", "'cassandra://db1,db2:9042/chat'"),
    ("notifications.smtp_url", "SMTPS://mail.example.com\r", "'smtps://mail.example.com'"),
    ("notifications.smtp_connections_max", " 5", "5"),
    ("events.kafka", "a:9092, b:9092,", "'a:9092,b:9092'"),
    ("gateway.listen", "9000", "'127.0.0.1:9000'"),
    ("gateway.listen", ":9000", "'0.0.0.0:9000'"),
    ("gateway.listen", "0.0.0.0", "'0.0.0.0:8065'"),
    ("gateway.listen", "::1", "'[::1]:8065'"),
    ("gateway.listen", "http://localhost:9000/", "'localhost:9000'"),
    ("gateway.metrics_listen", "localhost:9165", "'127.0.0.1:9165'"),
    ("cluster.listen", "7001", "'127.0.0.1:7001'"),
    ("cluster.advertise", "a1.example.com", "'a1.example.com:7000'"),
    ("cluster.seeds", "[::1]:7001", "['[::1]:7001']"),
    ("cluster.seeds", "a1, b1:7001", "['a1:7000', 'b1:7001']"),
    ("files.scanner", "clamav", "'clamav:3310'"),
    ("files.scanner", "unix:///run/clamd.ctl", "'/run/clamd.ctl'"),
    ("gateway.trusted", "10.0.0.1, [::1]", "['10.0.0.1', '::1']"),
    ("node.roles", "Gateway, CHANNELS,store", "['gateway', 'channels', 'store']"),
    ("node.name", " 7 ", "'7'"),
    ("log.format", "JSON", "'json'"),
    ("outbound.private", "Yes", "true"),
    ("outbound.private", "1", "true"),
    ("search.enabled", "OFF", "false"),
    ("actors.sessions_max", " 1_000 ", "1000"),
    ("storage.cache_bytes", "64 MiB", "67108864"),
    ("files.size_max", "2gb", "2000000000"),
    ("node.drain_window_ms", "2s", "2000"),
    ("files.cdn_url_seconds", "5min", "300"),
    ("actors.retention_hours", "90d", "2160"),
];

/// Each setting with a value that is ambiguous or wrong, and a part of the error.
const MISTAKES: &[(&str, &str, &str)] = &[
    ("actors.public_url", "chat.example.com", "such as https://"),
    ("actors.public_url", "https://chat.example.com?a=b", "without a query"),
    ("actors.public_url", "https://example.com/chat", "has a path"),
    ("network.proxy_url", "proxy.example:3128", "http://HOST:PORT"),
    ("network.proxy_url", "socks5://proxy.example", "http://HOST:PORT"),
    ("network.proxy_url", "http://ann:secret@proxy.example", "proxy_password_file"),
    ("network.no_proxy", "search.example:9200", "without a scheme or a port"),
    ("network.no_proxy", "10.0.0.0/33", "a range such as"),
    ("gateway.listen", "80650", "HOST:PORT"),
    ("gateway.listen", "https://chat.example.com", "HOST:PORT"),
    ("gateway.metrics_listen", "127.0.0.1", "HOST:PORT"),
    ("cluster.seeds", "a1:7000 b1:7000", "HOST:PORT"),
    ("gateway.trusted", "proxy.example", "invalid IP address"),
    ("gateway.trusted", "10.0.0.0/33", "a range such as"),
    ("gateway.trusted", "0.0.0.0/0", "every client"),
    ("outbound.private", "maybe", "true or false"),
    ("actors.sessions_max", "1,000", "whole number"),
    ("actors.sessions_max", "1.000", "whole number"),
    ("actors.sessions_max", "-1", "integer `-1`"),
    ("storage.cache_bytes", "64M", "MiB"),
    ("storage.cache_bytes", "9999999999 TiB", "whole number"),
    ("actors.retention_hours", "6m", "h, d, w, y"),
    ("actors.retention_hours", "30min", "h, d, w, y"),
    ("notifications.smtp_connections_max", "0", "between 1 and 256"),
    ("notifications.smtp_connections_max", "-1", "integer `-1`"),
    ("log.format", "xml", "`auto`, `text`, `json`"),
];

/// Loads one setting of a cluster node from a file, a variable, a quoted variable and a flag.
fn from_each_source(name: &str, text: &str) -> Result<[Result<Table, String>; 4]> {
    let scratch = ScratchDir::new()?;
    let file = scratch.root().join("a.toml");
    let typed = scratch.root().join("b.toml");
    let cluster = "cluster.credentials = 'c'\r\n".to_owned()
        + if name == "cluster.listen" { "" } else { "cluster.listen = '127.0.0.1:7000'\r\n" };
    fs::write(&file, &cluster)?;
    let value = text.parse::<i64>().map_or_else(|_| Value::from(text), Value::from);
    fs::write(&typed, format!("\u{feff}{cluster}{name} = {value}\r\n"))?;
    let variable = format!("WAGGLE_{}", name.replace('.', "__").to_uppercase());
    let base = || Sources { file: Some(file.clone()), ..Sources::default() };
    let sources = [
        Sources { file: Some(typed), ..base() },
        Sources { environment: vec![(variable.clone(), text.to_owned())], ..base() },
        Sources { environment: vec![(variable, format!("\"{text}\""))], ..base() },
        Sources { sets: vec![format!("{name}={text}")], ..base() },
    ];
    Ok(sources.map(|sources| Settings::load(sources).map(as_table).map_err(|error| error.to_string())))
}

fn as_table(settings: Settings) -> Table {
    let mut table = Table::try_from(settings.base).unwrap();
    for (section, added) in Table::try_from(settings.added).unwrap() {
        let keys = table.entry(section).or_insert_with(|| Table::new().into());
        keys.as_table_mut().unwrap().extend(added.as_table().unwrap().clone());
    }
    table
}

fn value_of<'a>(settings: &'a Table, name: &str) -> Result<&'a Value> {
    let (section, key) = name.split_once('.').context("SECTION.KEY")?;
    // A serialized configuration has the released name of this section.
    let keys = settings.get(section).or_else(|| settings.get("courier").filter(|_| section == "outbound"));
    keys.and_then(|keys| keys.get(key)).with_context(|| format!("{name} is not a setting"))
}

#[test]
fn every_source_accepts_the_usual_spellings() -> Result<()> {
    let home = Value::from(env::home_dir().context("a home directory")?.join("a").display().to_string());
    let home = home.to_string();
    let paths = ["node.data", "gateway.tls_cert", "search.password_file", "files.folder"];
    for (name, text, expected) in SPELLINGS.iter().copied().chain(paths.map(|name| (name, "~/a", &*home))) {
        for loaded in from_each_source(name, text)? {
            let loaded = loaded.map_err(anyhow::Error::msg)?;
            assert_eq!(*value_of(&loaded, name)?, expected.parse::<Value>()?, "{name} = {text:?}");
        }
    }
    Ok(())
}

#[test]
fn an_error_names_the_setting_and_what_it_takes() -> Result<()> {
    for (name, text, expected) in MISTAKES {
        for loaded in from_each_source(name, text)? {
            let error = loaded.err().with_context(|| format!("{name} = {text:?} was accepted"))?;
            let is_named = error.to_lowercase().replace("__", ".").contains(name);
            assert!(is_named && error.contains(expected), "{name} = {text:?}: {error}");
        }
    }
    Ok(())
}

#[test]
fn an_added_key_shares_its_section_and_is_never_ignored() -> Result<()> {
    let sets = ["notifications.smtp_connections_max=5", "notifications.push=off"];
    let sources = || Sources { sets: sets.map(String::from).into(), ..Sources::default() };
    let settings = Settings::load(sources())?;
    assert_eq!((settings.added.notifications.smtp_connections_max, settings.notifications.push), (5, false));
    assert!(load(sources()).unwrap_err().to_string().contains("smtp_connections_max is set"));
    let [misspelled, ..] = from_each_source("notifications.smtp_connections", "3")?;
    assert!(misspelled.unwrap_err().contains("`smtp_connections_max`"));
    Ok(())
}

#[tokio::test]
async fn a_local_cluster_keeps_added_settings_in_its_files() -> Result<()> {
    let args = ["--set", "notifications.smtp_oauth_client_secret_file=secret"];
    let node = Node::serve(ServeOptions::default().args(&args).up(1)).await?;
    let file = Some(node.data.path().join("node-1/waggle.toml"));
    let added = Settings::load(Sources { file, ..Sources::default() })?.added;
    let secret = added.notifications.smtp_oauth_client_secret_file;
    assert!(secret.is_absolute() && secret.ends_with("secret"), "{secret:?}");
    Ok(())
}

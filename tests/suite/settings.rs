//! Settings as people type them.

use crate::prelude::*;
use cells_config::{Config, Sources};
use std::env;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::process::Stdio;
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
    ("gateway.trusted", "proxy.example", "an IP address"),
    ("gateway.trusted", "10.0.0.0/33", "a range such as"),
    ("gateway.trusted", "0.0.0.0/0", "every client"),
    ("outbound.private", "maybe", "true or false"),
    ("actors.sessions_max", "1,000", "whole number"),
    ("actors.sessions_max", "1.000", "whole number"),
    ("actors.sessions_max", "-1", "not negative"),
    ("storage.cache_bytes", "64M", "MiB"),
    ("storage.cache_bytes", "9999999999 TiB", "whole number"),
    ("actors.retention_hours", "6m", "h, d, w, y"),
    ("actors.retention_hours", "30min", "h, d, w, y"),
    ("notifications.smtp_connections_max", "0", "between 1 and 256"),
    ("notifications.smtp_connections_max", "-1", "not negative"),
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
    Ok(sources.map(|sources| Config::load(sources).map(as_table).map_err(|error| error.to_string())))
}

fn as_table(settings: Config) -> Table {
    Table::try_from(settings).unwrap()
}

fn value_of<'a>(settings: &'a Table, name: &str) -> Result<&'a Value> {
    let (section, key) = name.split_once('.').context("SECTION.KEY")?;
    settings.get(section).and_then(|keys| keys.get(key)).with_context(|| format!("{name} is not a setting"))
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

/// Any setting may be given a secret by mistake, in any state of quoting.
#[test]
fn no_error_repeats_the_text_of_a_setting() -> Result<()> {
    const SECRET: &str = "hunter2";
    let texts =
        ["hunter2", "hunter2 !", "hunter2:x", "https://hunter2/a?b", "a=hunter2", "cassandra://hunter2:x/A"];
    let urls = [
        "postgres://a:hunter2@b:x/c",
        "mysql://a:hunter2@b:x/c",
        "postgres://b/c?hunter2=hunter2",
        "s3://hunter2 !",
    ];
    let file = ScratchDir::new()?;
    let path = file.root().join("waggle.toml");
    let defaults: Table = toml::from_str(cells_config::EXPLAINED)?;

    let mut leaks = Vec::new();
    let mut refused = 0;
    for (section, keys) in &defaults {
        for (key, default) in keys.as_table().context("a section")? {
            let mut lines = vec![
                SECRET.to_owned(),
                format!("'{SECRET}"),
                format!("'{SECRET}'"),
                format!("{{ a = '{SECRET}' }}"),
            ];
            if default.is_str() || default.is_array() {
                lines.extend(texts.iter().chain(&urls).map(|text| format!("'{text}'")));
            }
            for line in lines {
                let cluster =
                    if section == "cluster" && key != "credentials" { "credentials = 'c'" } else { "" };
                fs::write(&path, format!("[{section}]\n{cluster}\n{key} = {line}\n"))?;
                let Err(error) = Config::load(Sources { file: Some(path.clone()), ..Sources::default() })
                else {
                    continue;
                };
                refused += 1;
                leaks
                    .extend(Some(format!("{section}.{key}: {error}")).filter(|error| error.contains(SECRET)));
            }
        }
    }
    assert!(
        leaks.is_empty() && refused > 1000,
        "{refused} errors, of which these leak:\n{}",
        leaks.join("\n")
    );

    for set in [
        "cdn_secret=hunter2",
        "files.cdn_secret:hunter2==",
        "postgres://a:hunter2@b.c/d?sslmode=disable",
        "postgres.url postgres://a:hunter2@b/d?sslmode=disable",
    ] {
        let sets = vec!["log.filter=warn".to_owned(), set.to_owned()];
        let error = Config::load(Sources { sets, ..Sources::default() }).unwrap_err();
        assert_eq!(error.to_string(), "--set number 2 is not SECTION.KEY=VALUE");
    }
    Ok(())
}

#[tokio::test]
async fn a_secret_in_the_wrong_place_is_not_printed() -> Result<()> {
    const URL: &str = "postgres://a:hunter2@127.0.0.1/b?sslmode";
    let variable = format!("WAGGLE_POSTGRES__URL:{URL}");
    let cases: [(&[&str], &str, &str); 8] = [
        (&["serve", "--set", "files.cdn_secret", "hunter2"], "A", "as one argument"),
        (&["serve", "--set", "files.cdn_secret=", "hunter2"], "A", "as one argument"),
        (&["serve", URL], "A", "--store"),
        (&["admin", "store", URL], "A", "--store"),
        (&["admin", "store", "migrate", URL], "A", "--store"),
        (&["serve", "--config", URL], "A", "--store"),
        (&["serve", "--store", "hunter2"], "A", "postgres://, mysql:// or cassandra://"),
        (&["serve"], &variable, "WAGGLE_POSTGRES__URL: is not a known setting"),
    ];
    for (args, variable, expected) in cases {
        let refusal = waggle_ok(args, &[(variable, "disable")]).await.unwrap_err().to_string();
        assert!(refusal.contains(expected) && !refusal.contains("hunter2"), "{args:?}: {refusal}");
    }
    Ok(())
}

#[test]
fn a_value_without_quotes_is_not_repeated_and_the_error_asks_for_them() -> Result<()> {
    let scratch = ScratchDir::new()?;
    let file = scratch.root().join("waggle.toml");
    let numbers = [19, 20, 36, 43].map(|digits| "9".repeat(digits));
    let others = ["127.0.0.1:80", "yes", "True", "0xffffffffffffffffff", "a b", "é"];
    for value in numbers.iter().map(String::as_str).chain(others) {
        fs::write(&file, format!("[files]\ncdn_secret = {value}\n"))?;
        let error = Config::load(Sources { file: Some(file.clone()), ..Sources::default() }).unwrap_err();
        let advice = "line 2: put the value in quotes, unless it is true, false or a plain number of at most 18 digits";
        assert!(error.to_string().ends_with(advice), "{value}: {error}");
    }
    Ok(())
}

#[test]
fn a_variable_with_one_underscore_is_refused_unless_its_setting_is_given() -> Result<()> {
    let load = |variable: &str, sets| {
        let environment = vec![(variable.to_owned(), "hunter2".to_owned())];
        Config::load(Sources { environment, sets, ..Sources::default() })
    };
    for (section, keys) in &as_table(Config::default()) {
        for key in keys.as_table().context("a section")?.keys() {
            let [wrong, right] = ["_", "__"].map(|gap| format!("WAGGLE_{section}{gap}{key}").to_uppercase());
            let error = load(&wrong, Vec::new()).unwrap_err().to_string();
            assert!(error.starts_with(&format!("{wrong} sets nothing: write {right},")), "{error}");
        }
    }

    assert_eq!(load("WAGGLE_NODE_NAME", vec!["node.name=a".to_owned()])?.node.name, "a");
    // Kubernetes sets such variables for each service.
    load("WAGGLE_GATEWAY_PORT", Vec::new())?;
    Ok(())
}

/// Each setting that names a file with a secret, and the settings with which a node reads it. `PEM` is a certificate.
const SECRET_FILES: [(&str, &str); 14] = [
    ("bus.password_file", "bus.url=redis://127.0.0.1:1"),
    (
        "cassandra.key_file",
        "cassandra.url=cassandra://127.0.0.1:1/a cassandra.ca_file=PEM \
         cassandra.certificate_file=PEM",
    ),
    ("cassandra.password_file", "cassandra.url=cassandra://127.0.0.1:1/a cassandra.username=a"),
    ("events.key_file", "events.kafka=127.0.0.1:1 events.tls=true events.certificate_file=PEM"),
    ("events.password_file", "events.kafka=127.0.0.1:1 events.username=a"),
    ("gateway.tls_key", "gateway.tls_cert=PEM"),
    ("mysql.password_file", "mysql.url=mysql://a@127.0.0.1:1/a"),
    ("network.proxy_password_file", "network.proxy_url=http://127.0.0.1:1 network.proxy_username=a"),
    ("notifications.smtp_oauth_client_secret_file", "MAIL OAUTH"),
    (
        "notifications.smtp_oauth_refresh_token_file",
        "MAIL OAUTH notifications.smtp_oauth_client_secret_file=PEM",
    ),
    ("notifications.smtp_password_file", "MAIL"),
    ("postgres.password_file", "postgres.url=postgres://a@127.0.0.1:1/a"),
    ("search.password_file", "search.url=http://127.0.0.1:1 search.username=a"),
    ("traces.headers_file", "traces.endpoint=http://127.0.0.1:1"),
];
const MAIL: &str = "notifications.smtp_url=smtps://127.0.0.1:1 notifications.from=a@example.com \
                    notifications.smtp_username=a";
const OAUTH: &str =
    "notifications.smtp_oauth_token_url=https://127.0.0.1:1 notifications.smtp_oauth_client_id=a";

#[tokio::test]
async fn a_secret_in_place_of_its_file_is_not_printed() -> Result<()> {
    let defaults: Table = toml::from_str(cells_config::EXPLAINED)?;
    let mut secrets = BTreeSet::new();
    for (section, keys) in &defaults {
        let is_secret = |key: &&String| {
            let is_file = key.ends_with("_file") || *key == "tls_key";
            is_file && !["ca_file", "certificate_file"].contains(&key.as_str())
        };
        let keys = keys.as_table().context("a section")?.keys().filter(is_secret);
        secrets.extend(keys.map(|key| format!("{section}.{key}")));
    }
    assert_eq!(Vec::from_iter(secrets), SECRET_FILES.map(|(setting, _)| setting));

    for (setting, others) in SECRET_FILES {
        let scratch = ScratchDir::new()?;
        let pem = scratch.write("a.pem", &rcgen::generate_simple_self_signed([])?.cert.pem())?;
        let others = others.replace("MAIL", MAIL).replace("OAUTH", OAUTH).replace("PEM", &pem);
        let sets = format!("{others} {setting}=hunter2");
        // A standalone node uses no bus.
        let command: &[_] = if setting.starts_with("bus.") { &["up", "--nodes", "1"] } else { &["serve"] };
        let mut node = tokio::process::Command::new(tests::harness::binary("waggle")?)
            .args(command)
            .args(["--listen", "127.0.0.1:0", "--data", &arg(&scratch.path())])
            .args(sets.split(' ').flat_map(|set| ["--set", set]))
            .stdout(Stdio::null())
            .stderr(fs::File::create(scratch.file("errors"))?)
            .kill_on_drop(true)
            .spawn()?;

        // Some of these stop the node, and others are logged at each attempt to connect.
        let errors = || fs::read_to_string(scratch.file("errors"));
        let has_failed = async || Ok(errors()?.contains(setting) && errors()?.contains("No such file"));
        eventually(setting, has_failed).await.with_context(|| errors().unwrap_or_default())?;
        node.kill().await?;
        assert!(!errors()?.contains("hunter2"), "{}", errors()?);
    }
    Ok(())
}

/// The commands that read settings. Each of these lines fails after that, for a reason of its own.
const SETTINGS_READERS: [&str; 7] = [
    "serve --set node.roles=cook",
    "up --set node.roles=cook",
    "admin store check --set node.roles=cook",
    "admin store migrate --set node.roles=cook",
    "admin store mark-restored a --set node.roles=cook",
    "admin store copy --from a --to b --set node.roles=cook",
    "admin restore a.zip --set node.roles=cook",
];

#[tokio::test]
async fn a_variable_that_is_not_utf_8_matters_only_if_it_is_a_setting() -> Result<()> {
    let scratch = ScratchDir::new()?;
    let latin_1 = OsStr::from_bytes(b"caf\xe9");
    let cases = [
        (OsStr::new("PS1"), "node.roles: unknown role"),
        (latin_1, "node.roles: unknown role"),
        (OsStr::new("WAGGLE_NODE__NAME"), "invalid value of WAGGLE_NODE__NAME: it is not UTF-8"),
    ];
    for line in SETTINGS_READERS {
        for (name, expected) in cases {
            let mut command = tokio::process::Command::new(tests::harness::binary("waggle")?);
            let output =
                command.args(line.split(' ')).env(name, latin_1).current_dir(scratch.root()).output().await?;
            let error = utf8(&output.stderr);
            assert!(
                output.status.code() == Some(1) && error.contains(expected),
                "{line} with {name:?}: {error}"
            );
        }
    }
    Ok(())
}

#[tokio::test]
async fn a_client_uses_a_data_directory_whose_name_is_not_utf_8() -> Result<()> {
    let mut command = tokio::process::Command::new(tests::harness::binary("waggle")?);
    command.args(["admin", "workspace", "list"]).env("WAGGLE_DATA", OsStr::from_bytes(b"caf\xe9"));
    let error = command.output().await?.stderr;
    assert!(utf8(&error).contains("cannot connect to a node at caf"), "{}", utf8(&error));
    Ok(())
}

#[tokio::test]
async fn a_local_cluster_keeps_the_mail_settings_in_its_files() -> Result<()> {
    let args = ["--set", "notifications.smtp_oauth_client_secret_file=secret"];
    let node = Node::serve(ServeOptions::default().args(&args).up(1)).await?;
    let file = Some(node.data.path().join("node-1/waggle.toml"));
    let settings = Config::load(Sources { file, ..Sources::default() })?;
    let secret = settings.notifications.smtp_oauth_client_secret_file;
    assert!(secret.is_absolute() && secret.ends_with("secret"), "{secret:?}");
    Ok(())
}

//! Reads the sources of settings, and merges them.

use super::{Config, ConfigError, DATA_VARIABLE, EXPLAINED, database, spelling};
use cells_machine::text_file;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use toml::{Table, Value, de::DeTable};

/// Environment variables that start with this prefix and contain `__` are settings.
const PREFIX: &str = "WAGGLE_";
/// The prefix of the variables with the keys of an S3 bucket.
const S3_PREFIX: &str = "AWS_";
/// What is said about an unknown section or key.
pub(super) const UNKNOWN: &str = "not a known setting; `waggle config --explain` lists all settings, and \
                                  docs/operating/upgrading.md the renamed ones";

/// The sources of settings, in increasing order of precedence.
#[derive(Debug, Default)]
pub struct Sources {
    /// The file that `--config` names.
    pub file: Option<PathBuf>,
    /// The result of [`environment`].
    pub environment: Vec<(String, String)>,
    /// The flags, each as its name, section, key and value.
    pub flags: Vec<(&'static str, &'static str, &'static str, String)>,
    /// `--set section.key=value`.
    pub sets: Vec<String>,
}

/// Returns the process's variables that can hold settings. Those of other programs need not be UTF-8.
pub fn environment() -> Result<Vec<(String, String)>, ConfigError> {
    let mut variables = Vec::new();
    for (name, value) in std::env::vars_os() {
        let name = name.to_string_lossy().into_owned();
        if name == DATA_VARIABLE
            || name.starts_with(S3_PREFIX)
            || setting_of(&name).is_some()
            || misspelt_setting_of(&name).is_some()
        {
            let value = value.into_string();
            let value = value
                .map_err(|_| ConfigError::Value(printable(&name).to_owned(), "it is not UTF-8".to_owned()))?;
            variables.push((name, value));
        }
    }
    Ok(variables)
}

impl Sources {
    /// Returns the settings before their validation.
    pub(super) fn merge(self) -> Result<Config, ConfigError> {
        let mut table = match &self.file {
            Some(path) => read(&spelling::expand_home(path))?,
            None => Table::new(),
        };

        // The file's data directory overrides `WAGGLE_DATA`, so restarting a cluster node from its file uses that
        // node's data.
        let has_data = table.get("node").is_some_and(|node| node.get("data").is_some());
        let data =
            self.environment.iter().find(|(name, value)| name == DATA_VARIABLE && !value.trim().is_empty());
        if let Some((name, value)) = data.filter(|_| !has_data) {
            set_value(&mut table, name, "node", "data", value)?;
        }
        for (name, value) in &self.environment {
            if let Some((section, key)) = setting_of(name) {
                set_value(&mut table, printable(name), &section, &key, value)?;
            }
        }

        for (flag, section, key, value) in self.flags {
            let values =
                if flag == "--store" { database::urls(&value)?.into() } else { vec![(section, &*value)] };
            for (section, value) in values {
                set_value(&mut table, flag, section, key, value)?;
            }
        }

        for (number, set) in (1_u32..).zip(self.sets) {
            let split = set.split_once('=').and_then(|(name, value)| Some((name.split_once('.')?, value)));
            // After a mistyped `=`, the name includes a part of the value, so it must not be printed.
            let Some(((section, key), value)) =
                split.filter(|((section, key), _)| is_word(section) && is_word(key))
            else {
                return Err(ConfigError::Senseless(format!(
                    "--set number {number} is not SECTION.KEY=VALUE"
                )));
            };
            let plain = |word: &str| word.trim().to_lowercase().replace('-', "_");
            set_value(&mut table, &format!("--set {section}.{key}"), &plain(section), &plain(key), value)?;
        }

        let given = names_in(&table);
        // A script may use such a name for its own purpose, and pass the value on.
        for (name, _) in &self.environment {
            if let Some(setting) = misspelt_setting_of(name).filter(|setting| !given.contains(setting)) {
                let meant = setting.replace('.', "__").to_uppercase();
                return Err(ConfigError::Senseless(format!(
                    "{name} sets nothing: write {PREFIX}{meant}, with two underscores after the section"
                )));
            }
        }
        Ok(Config { given, ..parse(table).map_err(ConfigError::Senseless)? })
    }
}

fn is_word(text: &str) -> bool {
    text.trim().bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
}

/// Returns a variable's name for an error. After a mistyped `=`, it includes a part of the value.
fn printable(name: &str) -> &str {
    name.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_')
        .map_or(name, |end| &name[..name.ceil_char_boundary(end + 1)])
}

/// Returns the settings of a table, as `section.key`.
fn names_in(table: &Table) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for (section, keys) in table {
        names.extend(keys.as_table().into_iter().flatten().map(|(key, _)| format!("{section}.{key}")));
    }
    names
}

fn parse(table: Table) -> Result<Config, String> {
    table.try_into().map_err(|error: toml::de::Error| {
        // Serde quotes the value before it says what it expected.
        match error.message().rsplit_once(", expected ") {
            Some((_, expected)) => format!("expected {expected}"),
            None => error.message().to_owned(),
        }
    })
}

/// Returns the section and key that an environment variable names, if it is a setting.
fn setting_of(variable: &str) -> Option<(String, String)> {
    let (section, key) = variable.strip_prefix(PREFIX)?.split_once("__")?;
    Some((section.to_lowercase(), key.to_lowercase()))
}

/// Returns the setting, as `section.key`, that a variable would name if it had two underscores after the section.
fn misspelt_setting_of(variable: &str) -> Option<String> {
    let name = variable.strip_prefix(PREFIX)?.to_lowercase();
    let (section, key) = name.split_once('_')?;
    default_of(&defaults(), section, key).map(|_| format!("{section}.{key}"))
}

/// Reads the file. An error has the number of its line.
fn read(path: &Path) -> Result<Table, ConfigError> {
    if path.to_string_lossy().contains(":/") && !path.exists() {
        return Err(ConfigError::Senseless(
            "--config takes a file; a database's URL follows --store".to_owned(),
        ));
    }
    let text = text_file::read(path).map_err(|e| ConfigError::Unreadable(path.to_owned(), e))?;
    let wrong = |offset: usize, why: String| {
        let line = text.bytes().take(offset).filter(|byte| *byte == b'\n').count() + 1;
        ConfigError::File(path.to_owned(), format!("line {line}: {why}"))
    };
    // The error's own text would quote the line.
    let mut table: Table = toml::from_str(&text).map_err(|error| {
        let offset = error.span().map_or(0, |span| span.start);
        wrong(
            offset,
            format!("{}{}", syntax_error(&text, offset, error.message()), text_file::syntax_hint(&text)),
        )
    })?;

    let defaults = defaults();
    for (section, keys) in &mut table {
        let at = |key: Option<&str>, why: String| {
            let name = key.map_or_else(|| section.clone(), |key| format!("{section}.{key}"));
            wrong(offset_of(&text, section, key).unwrap_or(0), format!("{name}: {why}"))
        };
        if !defaults.contains_key(section) {
            return Err(at(None, UNKNOWN.to_owned()));
        }
        let keys = keys.as_table_mut().ok_or_else(|| at(None, format!("expected a section, [{section}]")))?;
        for (key, value) in keys {
            *value = checked(&defaults, section, key, value).map_err(|why| at(Some(key), why))?;
        }
    }
    Ok(table)
}

/// Describes a syntax error. For a value without quotes, the parser guesses a type, and may repeat the value.
fn syntax_error<'a>(text: &str, offset: usize, message: &'a str) -> &'a str {
    let start = text[..text.floor_char_boundary(offset)].rfind('\n').map_or(0, |end| end + 1);
    let line = text[start..].lines().next().unwrap_or_default();
    let is_in_bare_value = line.split_once('=').is_some_and(|(key, value)| {
        offset > start + key.len() && !value.trim_start().starts_with(['"', '\'', '[', '{'])
    });
    if is_in_bare_value || message.starts_with("invalid type") {
        return "put the value in quotes, unless it is true, false or a plain number of at most 18 digits";
    }
    message
}

/// Returns the position of a section, or of one of its keys.
fn offset_of(text: &str, section: &str, key: Option<&str>) -> Option<usize> {
    let file = DeTable::parse(text).ok()?;
    let keys = file.get_ref().get(section)?;
    Some(key.map_or(Some(keys), |key| keys.get_ref().get(key))?.span().start)
}

pub(super) fn defaults() -> Table {
    toml::from_str(EXPLAINED).expect("a test verifies that default.toml parses")
}

fn default_of<'a>(defaults: &'a Table, section: &str, key: &str) -> Option<&'a Value> {
    defaults.get(section)?.get(key)
}

/// Returns a setting's value in its canonical spelling. Fails if the setting is unknown or cannot have that value.
fn checked(defaults: &Table, section: &str, key: &str, value: &Value) -> Result<Value, String> {
    let default = default_of(defaults, section, key).ok_or(UNKNOWN)?;
    let value = spelling::canonical(section, key, value, default)?;

    let keys = Table::from_iter([(key.to_owned(), value.clone())]);
    parse(Table::from_iter([(section.to_owned(), Value::Table(keys))]))?;
    Ok(value)
}

/// Sets one value in `table`, parsing it as the type of the setting's default.
fn set_value(table: &mut Table, name: &str, section: &str, key: &str, text: &str) -> Result<(), ConfigError> {
    let defaults = defaults();
    let default = default_of(&defaults, section, key).ok_or_else(|| ConfigError::Unknown(name.to_owned()))?;
    let value = checked(&defaults, section, key, &spelling::from_text(text, default))
        .map_err(|why| ConfigError::Value(name.to_owned(), why))?;

    let section = table.entry(section).or_insert_with(|| Value::Table(Table::new()));
    let keys = section.as_table_mut().expect("the file's sections were validated as tables");
    keys.insert(key.to_owned(), value);
    Ok(())
}

//! The released names of renamed sections and keys. Every source of settings accepts them.

use toml::{Table, Value};

/// The released and the current name of each renamed section.
const SECTIONS: [(&str, &str); 1] = [("courier", "outbound")];
/// The section, released name and current name of each renamed key.
const KEYS: [(&str, &str, &str); 2] =
    [("actors", "app_wish_ms", "app_interaction_ttl_ms"), ("actors", "trace_hops_max", "trace_spans_max")];

/// Returns the current section and key of a setting that is given under either name.
pub(super) fn current_name<'a>(section: &'a str, key: &'a str) -> (&'a str, &'a str) {
    let section = SECTIONS.iter().find(|(old, _)| *old == section).map_or(section, |(_, new)| new);
    let renamed = KEYS.iter().find(|(within, old, _)| (*within, *old) == (section, key));
    (section, renamed.map_or(key, |(_, _, new)| new))
}

/// Gives all sections and keys of a file their current names. Fails if the file uses both names for one of them.
pub(super) fn use_current_names(file: &mut Table) -> Result<(), String> {
    for (old, new) in SECTIONS {
        rename(file, old, new)?;
    }
    for (section, old, new) in KEYS {
        if let Some(Value::Table(keys)) = file.get_mut(section) {
            rename(keys, old, new)?;
        }
    }
    Ok(())
}

fn rename(table: &mut Table, old: &str, new: &str) -> Result<(), String> {
    let Some(value) = table.remove(old) else { return Ok(()) };
    match table.insert(new.to_owned(), value) {
        None => Ok(()),
        Some(_) => {
            Err(format!("`{old}` is the old name of `{new}`, and the file has both; use only `{new}`"))
        }
    }
}

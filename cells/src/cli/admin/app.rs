//! Reads the manifests of `waggle admin app`, and formats its results.

use crate::cli::table;
use cells_machine::text_file;
use cells_machine::text_file::NO_BREAK_SPACE;
use serde_json::Value;
use std::path::Path;

/// Reads a manifest in JSON or YAML. JSON is tried first, because the YAML parser rejects some of its escapes.
pub(super) fn read_manifest(path: &str) -> Result<Value, String> {
    let text = text_file::read(Path::new(path)).map_err(|error| error.to_string())?;
    let hint = text_file::syntax_hint(&text);
    let json_error = match serde_json::from_str(&text) {
        Ok(manifest) => return Ok(manifest),
        Err(error) => error,
    };
    let is_json = text.trim_start().starts_with(['{', '/']);
    let why = match serde_norway::from_str::<Value>(&text) {
        Ok(manifest) => match misread_key(&manifest) {
            None => return Ok(manifest),
            Some(key) => format!("{key:?} is not a valid key"),
        },
        Err(error) => error.to_string(),
    };
    Err(if is_json {
        format!("the manifest is not valid JSON: {json_error}{hint}")
    } else {
        format!("the manifest is neither valid YAML nor valid JSON: {why}{hint}")
    })
}

/// Finds a key into which the YAML parser has merged a `//` comment or a no-break space. The server would ignore it as
/// an unknown field.
fn misread_key(value: &Value) -> Option<&str> {
    match value {
        Value::Array(items) => items.iter().find_map(misread_key),
        Value::Object(fields) => fields.iter().find_map(|(key, value)| {
            let is_misread = key.starts_with("//") && key.contains('"') || key.contains(NO_BREAK_SPACE);
            if is_misread { Some(key.as_str()) } else { misread_key(value) }
        }),
        _ => None,
    }
}

/// Formats the result's environment variables as `NAME=value` lines, for a shell or a `.env` file.
pub(super) fn environment(result: &Value) -> Option<String> {
    let named = result["environment"].as_object()?;
    let line = |(name, value): (&String, &Value)| format!("{name}={}", value.as_str().unwrap_or_default());
    Some(named.iter().map(line).collect::<Vec<_>>().join("\n"))
}

/// Formats the result of `app list` as a table. The JSON field `told` becomes the column `DELIVERY`.
pub(super) fn listing(result: &Value) -> Option<String> {
    let mut apps = result["apps"].as_array()?.clone();
    for app in apps.iter_mut().filter_map(Value::as_object_mut) {
        let Some(value) = app.remove("told") else { continue };
        let delivery = match value.as_str() {
            Some("by its connections") => "Socket Mode".into(),
            Some("what is wanted of it alone") => "HTTP, interactions only".into(),
            _ => value, // the app's request URL
        };
        app.insert("delivery".to_owned(), delivery);
    }
    Some(table::listing(&apps))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_listing_says_how_each_app_receives_events() {
        let apps = ["by its connections", "what is wanted of it alone", "https://app.example/events"]
            .map(|delivery| json!({ "name": "bot", "told": delivery }));
        assert_eq!(
            listing(&json!({ "apps": apps })).unwrap(),
            "NAME  DELIVERY\nbot   Socket Mode\nbot   HTTP, interactions only\nbot   https://app.example/events"
        );
    }
}

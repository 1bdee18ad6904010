//! Rewrites a message's links to one of its files. Links in code and in an app's own data are included.

use proto::v1::Content;

/// The part of a file's URL that precedes its workspace and id.
pub const URL_PATH: &str = "/files-pri/";
/// The last segment of a link whose file name was removed. A download ignores that segment.
const NO_NAME: &str = "file";

/// Removes a file's name from the links to it. They still lead to the file.
pub fn remove_name(content: &mut Content, id: &str) {
    rewrite(content, id, &|address, path| match path.rsplit_once('/') {
        Some((folder, _)) => format!("{address}{URL_PATH}{folder}/{NO_NAME}"),
        None => format!("{address}{URL_PATH}{path}"),
    });
}

/// Makes the links to a file start with this address, which has no trailing slash.
pub fn set_address(content: &mut Content, id: &str, address: &str) {
    rewrite(content, id, &|_, path| format!("{address}{URL_PATH}{path}"));
}

/// Builds a link from the parts before and after [`URL_PATH`] of the link that it replaces.
type Replacement<'a> = &'a dyn Fn(&str, &str) -> String;

fn rewrite(content: &mut Content, id: &str, replacement: Replacement<'_>) {
    let parts = [&mut content.text, &mut content.blocks, &mut content.attachments];
    for part in parts.into_iter().chain(&mut content.removed_previews).filter(|part| part.contains(id)) {
        *part = rewritten(part, id, replacement);
    }
}

fn rewritten(text: &str, id: &str, replacement: Replacement<'_>) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once(URL_PATH) {
        let path = leading_path(after);
        let named = path.split('/').next().and_then(|names| names.split_once('-'));
        if let Some(address) = trailing_address(before)
            && named.is_some_and(|(_, file)| file == id)
        {
            out.push_str(&before[..before.len() - address.len()]);
            out.push_str(&replacement(address, path));
        } else {
            out.extend([before, URL_PATH, path]);
        }
        rest = &after[path.len()..];
    }
    out + rest
}

/// Returns the path at the start of a text, without a full stop or an emphasis mark that may follow it.
fn leading_path(text: &str) -> &str {
    let end = text.find(|c: char| !c.is_ascii_alphanumeric() && !"-._/".contains(c)).unwrap_or(text.len());
    text[..end].trim_end_matches(['.', '_'])
}

/// Returns the scheme and host at the end of a text. An earlier release also allowed a path there.
fn trailing_address(text: &str) -> Option<&str> {
    let (before, host) = text.rsplit_once("://")?;
    let scheme = ["https", "http"].into_iter().find(|scheme| before.ends_with(scheme))?;
    let is_host = host.chars().all(|c| c.is_alphanumeric() || "-._:/[]".contains(c));
    is_host.then(|| &text[before.len() - scheme.len()..])
}

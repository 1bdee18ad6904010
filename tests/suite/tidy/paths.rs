//! Finds the paths in Rust code, such as `a::b::C`, and expands the groups in `use` declarations.

/// A path in Rust code.
#[derive(Debug)]
pub struct CodePath<'a> {
    /// The byte offset of the last segment.
    pub at: usize,
    /// The segments, including those of the enclosing `use` groups.
    pub segments: Vec<&'a str>,
    /// The name that the path has after an import: the name after `as`, or the last segment.
    pub name: &'a str,
    /// The inline modules that enclose the path, outermost first.
    pub modules: Vec<&'a str>,
    /// Whether the path is part of a `use` declaration.
    pub is_import: bool,
}

/// What an opening brace starts.
enum Block<'a> {
    Module(&'a str),
    /// A `use` group, with the segments that precede it.
    Group(Vec<&'a str>),
    Other,
}

/// Returns the paths with at least two segments. The code must have no comments or literals (see `rust::code`).
pub fn paths(code: &str) -> Vec<CodePath<'_>> {
    let tokens = tokens(code);
    let token = |index: usize| tokens.get(index).map_or("", |(_, text)| *text);
    let mut found = Vec::new();
    let mut blocks = Vec::new();
    let mut segments = Vec::new();
    let mut is_import = false;
    for (index, &(at, text)) in tokens.iter().enumerate() {
        let before = |distance: usize| index.checked_sub(distance).map_or("", token);
        match text {
            "use" | ";" => is_import = text == "use",
            "{" if before(1) == "::" => blocks.push(Block::Group(segments.clone())),
            "{" if before(2) == "mod" => blocks.push(Block::Module(before(1))),
            "{" => blocks.push(Block::Other),
            "}" => _ = blocks.pop(),
            _ if (text == "*" || text.starts_with(is_word_char)) && text != "as" && before(1) != "as" => {
                if before(1) != "::" {
                    segments = if let Some(Block::Group(prefix)) = blocks.last() {
                        prefix.clone()
                    } else {
                        Vec::new()
                    };
                }
                segments.push(text);
                if token(index + 1) != "::" && segments.len() > 1 {
                    let name = if token(index + 1) == "as" { token(index + 2) } else { text };
                    let modules = blocks.iter().filter_map(Block::module).collect();
                    found.push(CodePath { at, segments: segments.clone(), name, modules, is_import });
                }
            }
            _ => {}
        }
    }
    found
}

impl<'a> Block<'a> {
    fn module(&self) -> Option<&'a str> {
        if let Self::Module(name) = self { Some(name) } else { None }
    }
}

/// Splits code into words, `::` and single characters, each with its byte offset.
fn tokens(code: &str) -> Vec<(usize, &str)> {
    let mut found = Vec::new();
    let mut rest = code.trim_start();
    while let Some(first) = rest.chars().next() {
        let word = rest.find(|c| !is_word_char(c)).unwrap_or(rest.len());
        let length = if rest.starts_with("::") { 2 } else { word.max(first.len_utf8()) };
        found.push((code.len() - rest.len(), &rest[..length]));
        rest = rest[length..].trim_start();
    }
    found
}

fn is_word_char(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

#[test]
fn expands_groups_and_tracks_inline_modules() {
    let code = "use a::{b::{C as D, E}, f::*};\nmod m { fn g() { h::i(j as u8); } }\nk::L";
    let describe = |path: &CodePath| {
        format!("{:?} {} {} {}", path.modules, path.segments.join("::"), path.name, path.is_import)
    };
    let expected = [
        "[] a::b::C D true",
        "[] a::b::E E true",
        "[] a::f::* * true",
        r#"["m"] h::i i false"#,
        "[] k::L L false",
    ];
    assert_eq!(paths(code).iter().map(describe).collect::<Vec<_>>(), expected);
}

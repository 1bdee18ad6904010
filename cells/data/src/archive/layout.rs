//! Sorts an archive's entries by their paths, and matches its folders to the listed conversations. Pure.
//!
//! Paths are bytes, because their encoding is unknown. The export may be inside other folders. An Enterprise Grid
//! export has further lists and folders under `teams/NAME/`. The root and each such team are *scopes*.

use super::{ArchiveError, encoding};
use actors_model::archive::{ConversationList, ORG_USERS, USERS, days};
use actors_model::names;
use std::collections::{BTreeMap, BTreeSet};

/// The folder that holds the workspaces of an Enterprise Grid export.
const TEAMS: &[u8] = b"teams/";
/// The folder that holds the contents of files, as `ID/NAME`.
pub(super) const UPLOADS: &str = "__uploads";
/// Files that operating systems add to folders, in lower case. macOS also adds files that start with `._`.
const SYSTEM_FILES: [&str; 3] = [".ds_store", "thumbs.db", "desktop.ini"];

/// The entry that holds one day of a conversation's messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct DayFile {
    /// The start of the day.
    pub(super) from_us: u64,
    pub(super) entry: usize,
}

/// A folder with day files.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Folder {
    pub(super) scope: usize,
    /// The path within the scope.
    pub(super) name: Vec<u8>,
}

/// The role of every file in an archive. Files are identified by their entry numbers.
#[derive(Debug, Default)]
pub(super) struct Layout {
    /// The team's name for each scope. The first scope is the root, and its name is empty.
    pub(super) teams: Vec<String>,
    /// The lists of users, the root's first.
    pub(super) user_lists: Vec<usize>,
    /// The lists of conversations as (scope, kind of list, entry), in import order.
    pub(super) lists: Vec<(usize, ConversationList, usize)>,
    pub(super) folders: BTreeMap<Folder, Vec<DayFile>>,
    /// The number of files that an operating system added.
    pub(super) system_files: usize,
    /// All other files.
    pub(super) others: Vec<usize>,
}

/// An entry's path, split before the file name.
struct EntryPath<'a> {
    entry: usize,
    /// The directory as written. In Shift JIS, Big5 and GBK, the byte of a backslash can be half of a character.
    written: &'a [u8],
    /// The same directory with forward slashes. It is empty or ends with a slash.
    directory: Vec<u8>,
    /// The file name in lower case.
    file: String,
}

impl<'a> EntryPath<'a> {
    fn new(entry: usize, mut path: &'a [u8]) -> Self {
        while let [b'/' | b'\\', rest @ ..] | [b'.', b'/' | b'\\', rest @ ..] = path {
            path = rest;
        }
        let end = path.iter().rposition(|byte| matches!(byte, b'/' | b'\\')).map_or(0, |at| at + 1);
        let (written, file) = path.split_at(end);
        let directory = written.iter().map(|byte| if *byte == b'\\' { b'/' } else { *byte }).collect();
        Self { entry, written, directory, file: String::from_utf8_lossy(file).to_ascii_lowercase() }
    }
    fn is_in(&self, folder: &[u8]) -> bool {
        self.directory.split(|byte| *byte == b'/').any(|part| part == folder)
    }
    fn is_system_file(&self) -> bool {
        self.is_in(b"__MACOSX") || self.file.starts_with("._") || SYSTEM_FILES.contains(&self.file.as_str())
    }
    /// An uploaded file can have the name of a list or of a day.
    fn is_upload(&self) -> bool {
        self.directory.rsplit(|byte| *byte == b'/').nth(2) == Some(UPLOADS.as_bytes())
    }
    fn is_user_list(&self) -> bool {
        self.file == USERS || self.file == ORG_USERS
    }
    fn list(&self) -> Option<ConversationList> {
        ConversationList::ALL.into_iter().find(|list| list.file() == self.file)
    }
}

impl Layout {
    /// Sorts the entries with these paths. Fails unless they hold exactly one export.
    pub(super) fn new(paths: &[Vec<u8>]) -> Result<Self, ArchiveError> {
        let mut layout = Self::default();
        let mut files = Vec::new();
        for path in paths.iter().enumerate().map(|(entry, path)| EntryPath::new(entry, path)) {
            if path.file.is_empty() {
                continue; // a directory
            }
            if path.is_system_file() {
                layout.system_files += 1;
            } else if path.is_in(b"..") || path.is_upload() {
                layout.others.push(path.entry);
            } else {
                files.push(path);
            }
        }

        let scopes = scopes(&files)?;
        let team = |scope: &&[u8]| {
            let name = scope.get(scopes[0].len() + TEAMS.len()..).unwrap_or_default();
            String::from_utf8_lossy(name).trim_end_matches('/').to_owned()
        };
        layout.teams = scopes.iter().map(team).collect();

        let mut user_lists = Vec::new();
        for path in &files {
            // Scopes are sorted, so the last one that contains a file is the innermost.
            let Some(scope) = scopes.iter().rposition(|scope| path.directory.starts_with(scope)) else {
                layout.others.push(path.entry);
                continue;
            };
            match (&path.written[scopes[scope].len()..], path.list(), days::start(&path.file)) {
                ([], Some(list), _) => layout.lists.push((scope, list, path.entry)),
                ([], ..) if path.is_user_list() => user_lists.push((scope, path.entry)),
                ([name @ .., _], _, Some(from_us)) => {
                    let days = layout.folders.entry(Folder { scope, name: name.to_vec() }).or_default();
                    days.push(DayFile { from_us, entry: path.entry });
                }
                _ => layout.others.push(path.entry),
            }
        }

        user_lists.sort_unstable();
        layout.user_lists = user_lists.into_iter().map(|(_, entry)| entry).collect();
        layout.lists.sort_by_key(|(scope, list, _)| (*scope, *list as u8));
        Ok(layout)
    }
}

/// Returns the number of folders around a file, and whether it is one of Slack's lists. Returns `None` for a directory
/// and for a file that an operating system added.
pub(super) fn depth(path: &[u8]) -> Option<(usize, bool)> {
    let path = EntryPath::new(0, path);
    let depth = path.directory.iter().filter(|byte| **byte == b'/').count();
    let is_list = path.is_user_list() || path.list().is_some();
    (!path.file.is_empty() && !path.is_system_file()).then_some((depth, is_list))
}

/// Returns the directories of the export's scopes, the root first.
fn scopes<'a>(files: &'a [EntryPath<'_>]) -> Result<Vec<&'a [u8]>, ArchiveError> {
    let lists = files.iter().filter(|path| path.is_user_list() || path.list().is_some());
    let directories: BTreeSet<&[u8]> = lists.map(|path| path.directory.as_slice()).collect();
    let roots: BTreeSet<&[u8]> = directories.iter().copied().map(root_of).collect();
    let root = roots.iter().copied().min_by_key(|root| root.len()).ok_or(ArchiveError::NoArchive)?;
    if let Some(other) = roots.iter().find(|other| !other.starts_with(root)) {
        let [root, other] = [root, other].map(String::from_utf8_lossy);
        return Err(ArchiveError::unusable(format!(
            "{root} and {other} are separate exports; import one at a time"
        )));
    }
    let teams = directories.into_iter().filter(|directory| *directory != root && root_of(directory) == root);
    Ok(std::iter::once(root).chain(teams).collect())
}

/// Returns a directory without a final `teams/NAME/`.
fn root_of(directory: &[u8]) -> &[u8] {
    let starts_part = |at: &usize| *at == 0 || directory[at - 1] == b'/';
    let is_team = |at: &usize| directory[*at..].strip_prefix(TEAMS).is_some_and(|team| !team.is_empty());
    (0..directory.len()).rev().filter(starts_part).find(is_team).map_or(directory, |at| &directory[..at])
}

/// The ids and names under which conversations are listed. Conversations are identified by their positions.
#[derive(Debug, Default)]
pub(super) struct ConversationIndex {
    pub(super) ids: BTreeMap<String, usize>,
    exact: BTreeMap<(usize, String), BTreeSet<usize>>,
    folded: BTreeMap<(usize, String), BTreeSet<usize>>,
}

impl ConversationIndex {
    /// Records that a scope lists a conversation under this name.
    pub(super) fn add_name(&mut self, scope: usize, name: &str, conversation: usize) {
        self.exact.entry((scope, name.to_owned())).or_default().insert(conversation);
        self.folded.entry((scope, names::fold(name))).or_default().insert(conversation);
    }

    /// Returns the conversation of each folder, or the reason why it has none. An ambiguous folder has none, because a
    /// wrong guess could show private messages to other users.
    pub(super) fn assign(&self, folders: &[&Folder]) -> Vec<Result<usize, &'static str>> {
        let mut assigned = vec![Err("folder_not_listed"); folders.len()];
        let mut with_folder = BTreeSet::new();
        for rule in [Rule::Id, Rule::Name, Rule::FoldedName, Rule::OtherEncoding] {
            let open =
                folders.iter().zip(&mut assigned).filter(|(_, found)| **found == Err("folder_not_listed"));
            for (folder, found) in open {
                let mut candidates = self.candidates(folder, rule);
                if candidates.len() > 1 || rule == Rule::OtherEncoding {
                    *found = if candidates.is_empty() { *found } else { Err("folder_ambiguous") };
                    candidates.retain(|conversation| !with_folder.contains(conversation));
                }
                if let (Some(only), 1) = (candidates.first(), candidates.len()) {
                    *found = Ok(*only);
                }
            }
            with_folder.extend(assigned.iter().flatten().copied());
        }
        assigned
    }

    fn candidates(&self, folder: &Folder, rule: Rule) -> BTreeSet<usize> {
        let name = String::from_utf8_lossy(&folder.name);
        let folded =
            |name: &str| self.folded.get(&(folder.scope, names::fold(name))).cloned().unwrap_or_default();
        match rule {
            Rule::Id => name.rsplit(['/', '\\']).take(1).filter_map(|id| self.ids.get(id).copied()).collect(),
            Rule::Name => self.exact.get(&(folder.scope, name.into_owned())).cloned().unwrap_or_default(),
            Rule::FoldedName => folded(&name),
            Rule::OtherEncoding => {
                encoding::readings(&folder.name).iter().flat_map(|name| folded(name)).collect()
            }
        }
    }
}

/// The ways to match a folder, from the most certain to the least.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Rule {
    Id,
    Name,
    /// The name in another letter case or Unicode form.
    FoldedName,
    OtherEncoding,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn layout(paths: &[&[u8]]) -> Result<Layout, ArchiveError> {
        Layout::new(&paths.iter().map(|path| path.to_vec()).collect::<Vec<_>>())
    }
    fn folder(scope: usize, name: &[u8]) -> Folder {
        Folder { scope, name: name.to_vec() }
    }

    #[test]
    fn every_entry_has_a_role() {
        let layout = layout(&[
            b"./top/",
            b"./top/org_users.json",
            b"top\\Channels.JSON",
            b"top\\\x95\x5c\\2024-03-01.json",
            b"top/teams/north/groups.json",
            b"top/teams/north/sales/2024-03-01.json",
            b"__MACOSX/top/._users.json",
            b"top/canvases.json",
            b"top/../x/2024-03-01.json",
            b"notes.txt",
        ])
        .unwrap();
        assert_eq!(layout.teams, ["", "north"]);
        assert_eq!((layout.user_lists, layout.system_files, layout.others), (vec![1], 1, vec![8, 7, 9]));
        assert_eq!(layout.lists, [(0, ConversationList::Channels, 2), (1, ConversationList::Groups, 4)]);
        assert_eq!(
            layout.folders.into_keys().collect::<Vec<_>>(),
            [folder(0, b"\x95\x5c"), folder(1, b"sales")]
        );
    }

    #[test]
    fn refuses_two_exports_side_by_side() {
        let error = layout(&[b"a/users.json", b"b/users.json"]).unwrap_err().to_string();
        assert!(error.contains("a/ and b/ are separate exports"), "{error}");
    }

    #[test]
    fn a_folder_belongs_to_one_conversation_or_to_none() {
        let mut index = ConversationIndex::default();
        index.ids.insert("D1".into(), 9);
        for (at, name) in ["caf\u{e9}", "表", "twice", "twice", "public"].into_iter().enumerate() {
            index.add_name(0, name, at);
        }
        for (folder, expected) in [
            (folder(1, b"D1"), Ok(9)),
            (folder(0, "Cafe\u{301}".as_bytes()), Ok(0)),
            (folder(0, b"\x95\x5c"), Ok(1)),
            (folder(0, b"twice"), Err("folder_ambiguous")),
            (folder(1, b"public"), Err("folder_not_listed")),
        ] {
            assert_eq!(index.assign(&[&folder]), [expected], "{folder:?}");
        }
    }
}

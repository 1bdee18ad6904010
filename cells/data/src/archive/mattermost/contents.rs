//! Finds the entries that the paths in an export's lines stand for. A path is only ever looked up among the archive's
//! own entries, so it cannot leave the archive. Pure.

use crate::archive::{encoding, layout};
use actors_model::names;
use std::collections::BTreeMap;

/// The folder to which the paths of a server's export are relative.
const DATA: &str = "data/";

/// The files beside an export's lines.
pub(in crate::archive) struct Contents {
    /// The entries by their paths, relative to the folder with the lines.
    entries: BTreeMap<String, usize>,
    /// Whether each entry is a file that no path has named so far.
    unused: Vec<bool>,
}

fn normalize(path: &str) -> String {
    let parts: Vec<&str> = path.split(['/', '\\']).filter(|part| !matches!(*part, "" | ".")).collect();
    names::compose(&parts.join("/"))
}

impl Contents {
    pub(in crate::archive) fn new(paths: &[Vec<u8>], lines: usize) -> Self {
        let own = normalize(&String::from_utf8_lossy(&paths[lines]));
        let folder = &own[..own.rfind('/').map_or(0, |at| at + 1)];
        let unused: Vec<bool> = paths
            .iter()
            .enumerate()
            .map(|(entry, path)| entry != lines && layout::depth(path).is_some())
            .collect();
        let relative = |path: &str| normalize(path).strip_prefix(folder).map(str::to_owned);
        let files = || paths.iter().enumerate().filter(|(entry, _)| unused[*entry]);
        let mut entries: BTreeMap<String, usize> = files()
            .filter_map(|(entry, path)| Some((relative(&String::from_utf8_lossy(path))?, entry)))
            .collect();
        // A program that packed or unpacked the archive may have changed the encoding of the names.
        for (entry, path) in files().filter(|(_, path)| !path.is_ascii()) {
            for reading in encoding::readings(path).iter().filter_map(|reading| relative(reading)) {
                entries.entry(reading).or_insert(entry);
            }
        }
        Self { entries, unused }
    }

    pub(in crate::archive) fn find(&mut self, path: &str) -> Option<usize> {
        let path = normalize(path);
        // Older servers wrote the paths of their own disks.
        let below_data = path.rfind(&format!("/{DATA}")).map_or("", |at| &path[at + 1..]);
        let candidates = [&format!("{DATA}{path}"), &path, below_data];
        let entry = *candidates.into_iter().find_map(|path| self.entries.get(path))?;
        self.unused[entry] = false;
        Some(entry)
    }

    pub(in crate::archive) fn count_unused(&self) -> u64 {
        self.unused.iter().filter(|is_unused| **is_unused).count() as u64
    }
}

//! The known surviving mutants in `survivors.txt`, each with the reason why no test kills it.

use crate::mutate::Mutant;
use anyhow::{Context, bail, ensure};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

/// The list's file name, in this tool's directory. Each line has the form `PART FILE FUNCTION: MUTATION: REASON`. A
/// suffix `#2` on the function selects the second identical mutation in it. A leading `#` starts a comment.
pub const LIST: &str = "survivors.txt";

/// The reasons, by mutant name.
#[derive(Debug)]
pub struct KnownSurvivors(BTreeMap<String, String>);

impl KnownSurvivors {
    /// Reads the list of this workspace.
    pub fn read(root: &Path, parts: &[&str]) -> anyhow::Result<Self> {
        let path = root.join("tests/mutants").join(LIST);
        let text = fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
        Self::parse(&text, parts).with_context(|| path.display().to_string())
    }

    fn parse(text: &str, parts: &[&str]) -> anyhow::Result<Self> {
        let mut known = BTreeMap::new();
        let lines = (1..).zip(text.lines().map(str::trim));
        for (number, line) in lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
            let (name, reason) = entry(line, parts).with_context(|| format!("line {number}: {line:?}"))?;
            ensure!(known.insert(name, reason).is_none(), "line {number}: {line:?} is a duplicate");
        }
        Ok(Self(known))
    }

    /// Returns whether the list has a reason for this mutant.
    pub fn contains(&self, mutant: &Mutant) -> bool {
        self.0.contains_key(&mutant.name())
    }

    /// Prints a part's survivors with their reasons, and the list entries that are obsolete. Returns the number of
    /// unlisted survivors.
    pub fn report(&self, part: &str, tried: &BTreeMap<u32, Mutant>, survivors: &BTreeSet<u32>) -> usize {
        let mut unlisted = 0;
        for mutant in survivors.iter().map(|number| &tried[number]) {
            let reason = self.0.get(&mutant.name());
            unlisted += usize::from(reason.is_none());
            println!("survived: {mutant}: {}", reason.map_or("unlisted", String::as_str));
        }
        let survived = |(number, mutant): (&u32, &Mutant)| (mutant.name(), survivors.contains(number));
        let survived: BTreeMap<String, bool> = tried.iter().map(survived).collect();
        for name in self.0.keys().filter(|name| name.split(' ').next() == Some(part)) {
            match survived.get(name) {
                Some(true) => {}
                Some(false) => println!("listed but now killed; remove this entry: {name}"),
                None => println!("listed but no longer exists; remove this entry: {name}"),
            }
        }
        unlisted
    }
}

/// Parses a line into the mutant's name and the reason.
fn entry(line: &str, parts: &[&str]) -> anyhow::Result<(String, String)> {
    let mut fields = line.splitn(3, ": ");
    let (Some(location), Some(what), Some(reason)) = (fields.next(), fields.next(), fields.next()) else {
        bail!("expected PART FILE FUNCTION: MUTATION: REASON");
    };
    let words: Vec<&str> = location.split(' ').collect();
    let [part, _file, _function] = words[..] else { bail!("{location:?} is not PART FILE FUNCTION") };
    ensure!(parts.contains(&part), "unknown part; valid parts are {parts:?}");
    Ok((format!("{location}: {what}"), reason.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_entries_and_reports_invalid_lines_by_number() {
        let list = "# why\n\nlog a.rs f#2: || becomes &&: the same: a + b\n";
        let known = KnownSurvivors::parse(list, &["log"]).unwrap();
        assert_eq!(known.0["log a.rs f#2: || becomes &&"], "the same: a + b");
        let wrong =
            ["log a.rs f: > becomes <", "log a.rs f: > becomes <:", "log f: x: y", "views a.rs f: x: y"];
        for line in wrong.map(|line| format!("{list}{line}\n")) {
            let why = format!("{:#}", KnownSurvivors::parse(&line, &["log"]).unwrap_err());
            assert!(why.starts_with("line 4: "), "{why}");
        }
        let twice = KnownSurvivors::parse(&list.repeat(2), &["log"]).unwrap_err().to_string();
        assert!(twice.starts_with("line 6: "), "{twice}");
    }
}

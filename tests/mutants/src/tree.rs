//! Creates and builds a copy of the workspace that contains all mutants.

use crate::mutate::Mutant;
use anyhow::{Context, ensure};
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    ops::Range,
    path::{Path, PathBuf},
    process::Command,
};

/// The maximum number of build rounds. Each round removes the mutants that do not compile.
const ROUNDS_MAX: u32 = 12;
/// The environment variable that selects a mutant at run time.
pub const CHOOSES: &str = "WAGGLE_MUTANT";

/// The packages whose tests, binaries and examples are built. `tests` enables the same features as the workspace.
const PACKAGES: [&str; 12] = [
    "cluster",
    "actors-store",
    "actors-model",
    "actors-slack",
    "actors-channel",
    "actors-session",
    "actors-api",
    "actors",
    "cells",
    "cells-client",
    "simulations",
    "tests",
];
/// The filter for the store contract tests. Of the mutated parts, they exercise only the fence.
pub const STORE_CONTRACT: &str = "store_contract::";
/// The groups of the integration suite to run: those that need at most one server, and the two that give a session a
/// home region or a journal.
const SUITE: [&str; 6] =
    ["core::", STORE_CONTRACT, "native::", "slack::", "homes::serving::", "up::write_behind::"];
/// Leaves out the tests that need a database server.
const NO_DATABASE: &str = "--skip=cassandra::";
/// The test program that bounds allocations. It is slow, and does not check behaviour.
const COSTS: &str = "costs";
/// Files that are never mutated, because a normal build does not run their code.
const NOT_MUTATED: [&str; 2] = ["tests.rs", "injected_bugs.rs"];

/// The file that receives the selector module. All mutated crates depend on its crate.
const SELECTOR_FILE: &str = "proto/src/lib.rs";
/// The source of the module that tells a mutant whether it is selected.
const SELECTOR_SOURCE: &str = r#"
/// Selects the active mutant.
pub mod mutation {
    use std::sync::LazyLock;
    static CHOSEN: LazyLock<u32> =
        LazyLock::new(|| std::env::var("CHOOSES").ok().and_then(|text| text.parse().ok()).unwrap_or(0));
    /// Returns whether the mutant with this number is selected.
    #[inline]
    pub fn is(number: u32) -> bool {
        *CHOSEN == number
    }
}
"#;

/// The mutated copy of the workspace.
pub struct Tree {
    root: PathBuf,
    originals: PathBuf,
}

/// A test program and its arguments.
pub type Binary = (PathBuf, Vec<String>);
pub type Binaries = Vec<Binary>;

impl Tree {
    /// Copies the files that git tracks into `target/mutants/tree`.
    pub fn copy(originals: &Path) -> anyhow::Result<Self> {
        let root = originals.join("target/mutants/tree");
        let listed = Command::new("git").args(["ls-files"]).current_dir(originals).output()?;
        ensure!(listed.status.success(), "git ls-files failed");
        for file in String::from_utf8(listed.stdout)?.lines() {
            let from = originals.join(file);
            let to = root.join(file);
            if !from.is_file()
                || fs::read(&to).is_ok_and(|there| fs::read(&from).is_ok_and(|new| new == there))
            {
                continue;
            }
            fs::create_dir_all(to.parent().context("the file has no parent directory")?)?;
            fs::copy(&from, &to)?;
        }
        let lib = root.join(SELECTOR_FILE);
        let text = fs::read_to_string(originals.join(SELECTOR_FILE))?;
        let chooser = SELECTOR_SOURCE.replace("CHOOSES", CHOOSES);
        fs::write(lib, text + &chooser)?;
        Ok(Self { root, originals: originals.to_owned() })
    }

    /// Returns the non-test Rust files at these paths, relative to the workspace.
    pub fn files(&self, places: &[&str]) -> anyhow::Result<Vec<String>> {
        let mut files = BTreeSet::new();
        for relative_path in places {
            let path = self.originals.join(relative_path);
            if path.is_file() {
                files.insert((*relative_path).to_owned());
                continue;
            }
            for entry in fs::read_dir(&path).with_context(|| format!("failed to list {relative_path}"))? {
                let name = entry?.file_name().into_string().unwrap_or_default();
                if name.ends_with(".rs") && !NOT_MUTATED.contains(&name.as_str()) {
                    files.insert(format!("{relative_path}/{name}"));
                }
            }
        }
        Ok(files.into_iter().collect())
    }

    /// Reads a file from the original workspace.
    pub fn source(&self, file: &str) -> anyhow::Result<String> {
        fs::read_to_string(self.originals.join(file)).with_context(|| format!("failed to read {file}"))
    }

    /// Writes all mutants into their files and builds the copy. Mutants that do not compile are removed.
    pub fn build(&self, mutants: &mut BTreeMap<u32, Mutant>) -> anyhow::Result<Binaries> {
        // Collect the files first, so that a file is rewritten even after all its mutants are removed.
        let files: BTreeSet<String> = mutants.values().map(|mutant| mutant.file.clone()).collect();
        for round in 0..ROUNDS_MAX {
            let written = self.write(&files, mutants)?;
            let (is_built, messages) = self.cargo()?;
            if is_built {
                return Ok(binaries(&messages));
            }
            let wrong = non_compiling(&messages, &written);
            eprintln!("round {round}: {} mutants do not compile", wrong.len());
            ensure!(
                !wrong.is_empty(),
                "the copy fails to compile for a reason other than a mutant:\n{}",
                texts(&messages)
            );
            mutants.retain(|number, _| !wrong.contains(number));
        }
        anyhow::bail!("still not compiling after {ROUNDS_MAX} rounds")
    }

    fn cargo(&self) -> anyhow::Result<(bool, Vec<Value>)> {
        let target = self.originals.join("target/mutants/build");
        let output = Command::new("cargo")
            .args(["build", "--tests", "--bins", "--examples"])
            .args(PACKAGES.map(|package| format!("--package={package}")))
            .args(["--locked", "--message-format=json", "--keep-going", "--target-dir"])
            .arg(&target)
            .current_dir(&self.root)
            .stderr(std::process::Stdio::inherit())
            .output()?;
        let lines = String::from_utf8_lossy(&output.stdout).into_owned();
        let messages = lines.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
        Ok((output.status.success(), messages))
    }

    /// Writes the mutants into these files. Returns the positions of the inserted text, by file.
    fn write(&self, files: &BTreeSet<String>, mutants: &BTreeMap<u32, Mutant>) -> anyhow::Result<Insertions> {
        let mut written = Insertions::new();
        for file in files {
            let source = self.source(file)?;
            let mut inserts: Vec<(usize, i64, &str, u32)> = mutants
                .values()
                .filter(|mutant| mutant.file == *file)
                .flat_map(|mutant| {
                    mutant.inserts.iter().map(|(at, order, text)| (*at, *order, text.as_str(), mutant.number))
                })
                .collect();
            inserts.sort();
            let mut text = String::new();
            let mut from = 0;
            let mut places = Vec::new();
            for (at, _, insert, number) in inserts {
                text += &source[from..at];
                from = at;
                places.push((text.len()..text.len() + insert.len(), number));
                text += insert;
            }
            text += &source[from..];
            // Rewriting an unchanged file would make Cargo compile its crate again.
            if fs::read_to_string(self.root.join(file))? != text {
                fs::write(self.root.join(file), text)?;
            }
            written.insert(file.clone(), places);
        }
        Ok(written)
    }
}

/// The byte range and mutant number of each insertion, by file.
type Insertions = BTreeMap<String, Vec<(Range<usize>, u32)>>;

fn texts(messages: &[Value]) -> String {
    let rendered = messages.iter().filter_map(|message| message["message"]["rendered"].as_str());
    rendered.take(3).collect::<Vec<_>>().join("\n")
}

/// Returns the mutants that have a compile error in or between their insertions.
fn non_compiling(messages: &[Value], written: &Insertions) -> BTreeSet<u32> {
    let mut wrong = BTreeSet::new();
    for message in messages.iter().filter(|message| message["message"]["level"] == "error") {
        for span in message["message"]["spans"].as_array().into_iter().flatten() {
            let (Some(file), Some(from), Some(to)) =
                (span["file_name"].as_str(), span["byte_start"].as_u64(), span["byte_end"].as_u64())
            else {
                continue;
            };
            let Some(places) = written.get(file) else { continue };
            let from = from as usize;
            let to = to as usize;
            let inside: Vec<u32> = places
                .iter()
                .filter(|(range, _)| range.start < to && from < range.end)
                .map(|(_, number)| *number)
                .collect();
            if inside.is_empty() {
                // Blame the mutant whose insertions enclose the error most tightly.
                let around = |number: u32| {
                    let mut of =
                        places.iter().filter(|(_, one)| *one == number).map(|(range, _)| range.clone());
                    let first = of.next()?;
                    let last = of.next_back()?;
                    (first.end <= from && to <= last.start).then(|| (last.start - first.end, number))
                };
                let numbers: BTreeSet<u32> = places.iter().map(|(_, number)| *number).collect();
                wrong.extend(numbers.into_iter().filter_map(around).min().map(|(_, number)| number));
            }
            wrong.extend(inside);
        }
    }
    wrong
}

/// Returns the crates' test programs and the simulator, each with its arguments.
fn binaries(messages: &[Value]) -> Binaries {
    let mut found = Binaries::new();
    let mut simulator = None;
    for message in messages.iter().filter(|message| message["reason"] == "compiler-artifact") {
        let Some(program) = message["executable"].as_str() else { continue };
        if message["target"]["name"] == "waggle-sim" {
            simulator = Some(PathBuf::from(program));
        } else if message["profile"]["test"] == true {
            if message["target"]["name"] == "suite" {
                found.extend(
                    SUITE.map(|group| (program.into(), vec![group.to_owned(), NO_DATABASE.to_owned()])),
                );
            } else if message["target"]["name"] != COSTS {
                found.push((program.into(), Vec::new()));
            }
        }
    }
    if let Some(simulator) = simulator {
        for (scenario, seeds) in [("chaos", "1..6"), ("chaos", "7..20"), ("write-behind", "1..1")] {
            let arguments = ["run", "--scenario", scenario, "--messages-min", "1", "--seeds", seeds];
            found.push((simulator.clone(), arguments.map(str::to_owned).to_vec()));
        }
    }
    found
}

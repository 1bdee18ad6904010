//! Mutation testing of Waggle's critical code, with a single build.
//!
//! `cargo mutants` builds once per mutant, which takes half a day for these crates. This tool compiles all mutants into
//! one copy of the workspace, and an environment variable selects one by number at run time. Each mutant then costs
//! only its test time.
//!
//! A mutant is killed if a test or a simulation run fails with it. See `mutate` for the mutations, and `survivors.txt`
//! for why some mutants survive.
//!
//! The arguments are the parts to mutate, by default all. With `WAGGLE_MUTANT_SEED`, the tool tries only a sample of
//! the mutants that are not listed as survivors, and judges the samples of all parts together.

mod mutate;
mod run;
mod survivors;
mod tree;

use anyhow::Context;
use mutate::Mutant;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::{collections::BTreeMap, env, path::PathBuf, time::Duration};

/// The parts to mutate: a name, and paths relative to the workspace.
const PARTS: [(&str, &[&str]); 4] = [
    ("fence", &["cluster/src/ownership/fence", "actors/store/src/fence.rs"]),
    (
        "log",
        &[
            "actors/channel/src/channel/log.rs",
            "actors/channel/src/channel/dedup.rs",
            "actors/channel/src/channel/append.rs",
            "actors/channel/src/channel/replay.rs",
            "actors/store/src/row_keys.rs",
        ],
    ),
    (
        "views",
        &[
            "actors/model/src/conversation.rs",
            "actors/model/src/conversation",
            "actors/model/src/user_log.rs",
            "actors/model/src/workspace_log.rs",
        ],
    ),
    (
        "session",
        &["actors/session/src/session.rs", "actors/session/src/session", "actors/slack/src/native.rs"],
    ),
];
/// The minimum percentage of mutants that must be killed in each part.
const KILLED_MIN: usize = 90;
/// The number of mutants of each part in a sample.
const SAMPLE_SIZE: usize = 8;

/// Selects [`SAMPLE_SIZE`] mutants of each part.
fn sample(mutants: &BTreeMap<u32, Mutant>, seed: &str) -> BTreeMap<u32, Mutant> {
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    let mut shuffled: Vec<&Mutant> = mutants.values().collect();
    shuffled.sort_by_cached_key(|mutant| hasher.hash_one((seed, mutant.name())));
    let mut chosen = BTreeMap::new();
    for (part, _) in PARTS {
        for mutant in shuffled.iter().copied().filter(|mutant| mutant.part == part).take(SAMPLE_SIZE) {
            chosen.insert(mutant.number, mutant.clone());
        }
    }
    chosen
}

fn judge_sample(timed: &[(Duration, tree::Binary)], mutants: &BTreeMap<u32, Mutant>) -> anyhow::Result<()> {
    let all = mutants.len();
    let killed = all - run::all(timed, mutants)?.len();
    println!("{killed} of {all} sampled mutants killed");
    anyhow::ensure!(all > 0 && 100 * killed >= KILLED_MIN * all, "fewer than {KILLED_MIN} % were killed");
    Ok(())
}

fn main() -> anyhow::Result<()> {
    let root = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../..").canonicalize()?;
    let wanted: Vec<String> = env::args().skip(1).collect();
    let parts: Vec<_> =
        PARTS.iter().filter(|(name, _)| wanted.is_empty() || wanted.iter().any(|one| one == name)).collect();
    anyhow::ensure!(!parts.is_empty(), "unknown part; valid parts are {:?}", PARTS.map(|(name, _)| name));
    // Read the list before the build, so that a mistake in it is reported immediately.
    let known = survivors::KnownSurvivors::read(&root, &PARTS.map(|(name, _)| name))?;
    let tree = tree::Tree::copy(&root).context("failed to copy the workspace")?;
    let mut mutants: BTreeMap<u32, Mutant> = BTreeMap::new();
    for (part, paths) in parts {
        for file in tree.files(paths)? {
            let source = tree.source(&file)?;
            let next = mutants.len() as u32 + 1;
            mutants.extend(
                mutate::mutants(part, &file, &source, next)?
                    .into_iter()
                    .map(|mutant| (mutant.number, mutant)),
            );
        }
    }
    let seed = env::var("WAGGLE_MUTANT_SEED").ok();
    if let Some(seed) = &seed {
        mutants.retain(|_, mutant| !known.contains(mutant));
        eprintln!("sampling {} mutants with seed {seed}", mutants.len());
        mutants = sample(&mutants, seed);
    }
    let planned = mutants.len();
    let binaries = tree.build(&mut mutants)?;
    eprintln!("{} of {planned} mutants compile", mutants.len());
    let timed = run::timed(binaries)?;
    if seed.is_some() {
        return judge_sample(&timed, &mutants);
    }
    let mut is_enough = true;
    let mut unlisted = 0;
    for (part, _) in &PARTS {
        let of_part: BTreeMap<u32, Mutant> =
            mutants.extract_if(.., |_, mutant| mutant.part == *part).collect();
        if of_part.is_empty() {
            continue;
        }
        let all = of_part.len();
        let survivors = run::all(&timed, &of_part)?;
        unlisted += known.report(part, &of_part, &survivors);
        let killed = all - survivors.len();
        println!("{part}: {killed} of {all} mutants killed, {} %", 100 * killed / all);
        is_enough &= 100 * killed >= KILLED_MIN * all;
    }
    println!("{unlisted} survivors have no reason in {}", survivors::LIST);
    anyhow::ensure!(is_enough, "a part has fewer than {KILLED_MIN} % of its mutants killed");
    Ok(())
}

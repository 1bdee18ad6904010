//! Runs the tests with each mutant.

use crate::{
    mutate::Mutant,
    tree::{Binaries, Binary, CHOOSES, STORE_CONTRACT},
};
use anyhow::ensure;
use std::{
    collections::{BTreeMap, BTreeSet},
    os::unix::process::CommandExt,
    path::Path,
    process::{Command, Stdio},
    sync::{
         
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    thread,
    time::{Duration, Instant},
};
use parking_lot::{Mutex};

/// The slowdown factor at which a test program is assumed to loop. The mutant then counts as killed.
const SLOWER_MAX: u32 = 5;
/// The minimum timeout for a test program.
const TIMEOUT_MIN: Duration = Duration::from_secs(20);

/// Times each test program without a mutant and sorts them fastest first, because fast tests kill most mutants.
pub fn timed(binaries: Binaries) -> anyhow::Result<Vec<(Duration, Binary)>> {
    let mut timed = Vec::new();
    for (program, arguments) in binaries {
        let began = Instant::now();
        ensure!(
            passes(&program, &arguments, 0, Duration::from_secs(600)),
            "{program:?} fails without a mutant"
        );
        timed.push((began.elapsed(), (program, arguments)));
    }
    timed.sort();
    Ok(timed)
}

/// Runs the tests with each mutant of a part, and returns the survivors.
pub fn all(timed: &[(Duration, Binary)], part: &str, mutants: &BTreeMap<u32, Mutant>) -> BTreeSet<u32> {
    let concerns = |(_, (_, arguments)): &&(Duration, Binary)| {
        let of_engines = arguments.iter().any(|argument| argument == STORE_CONTRACT);
        !of_engines || part == "fence"
    };
    let timed: Vec<_> = timed.iter().filter(concerns).collect();
    let numbers: Vec<u32> = mutants.keys().copied().collect();
    let (next, survivors) = (AtomicUsize::new(0), Mutex::new(BTreeSet::new()));
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(2, usize::from) {
            scope.spawn(|| {
                while let Some(number) = numbers.get(next.fetch_add(1, Relaxed)) {
                    let survives = timed.iter().all(|(took, (program, arguments))| {
                        passes(program, arguments, *number, (*took * SLOWER_MAX).max(TIMEOUT_MIN))
                    });
                    if survives {
                        eprintln!("survives: {}", mutants[number]);
                        survivors.lock().insert(*number);
                    }
                }
            });
        }
    });
    survivors.into_inner()
}

fn passes(program: &Path, arguments: &[String], number: u32, patience: Duration) -> bool {
    let child = Command::new(program)
        .args(arguments)
        .env(CHOOSES, number.to_string())
        .current_dir(program.parent().unwrap_or(Path::new(".")))
        // Otherwise proptest saves failures beside the nearest source file of that name, which is in the real
        // workspace.
        .env("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "true")
        .env("RUST_BACKTRACE", "0")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        // Use a new process group, so that the nodes that a test starts can be killed with it.
        .process_group(0)
        .spawn();
    let Ok(mut child) = child else { return false };
    let until = Instant::now() + patience;
    loop {
        match child.try_wait() {
            Ok(Some(status)) => return status.success(),
            Ok(None) if Instant::now() < until => thread::sleep(Duration::from_millis(10)),
            _ => {
                let group = format!("-{}", child.id());
                let _ = Command::new("kill").args(["-KILL", "--", &group]).status();
                let _ = child.wait();
                return false;
            }
        }
    }
}

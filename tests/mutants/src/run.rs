//! Runs the tests with each mutant.

use crate::{
    mutate::Mutant,
    tree::{Binaries, Binary, CHOOSES, STORE_CONTRACT},
};
use anyhow::bail;
use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs,
    os::unix::process::CommandExt,
    path::Path,
    process::{Command, Stdio},
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
    thread,
    time::{Duration, Instant},
};

/// The slowdown factor at which a test program is assumed to loop. The mutant then counts as killed.
const SLOWER_MAX: u32 = 5;
/// The minimum timeout for a test program.
const TIMEOUT_MIN: Duration = Duration::from_secs(20);

/// Times each test program without a mutant and sorts them fastest first, because fast tests kill most mutants.
pub fn timed(binaries: Binaries) -> anyhow::Result<Vec<(Duration, Binary)>> {
    let mut timed = Vec::new();
    for (program, arguments) in binaries {
        let began = Instant::now();
        if let Some(output) = failure(&program, &arguments, 0, Duration::from_secs(600))? {
            bail!("{program:?} {arguments:?} fails without a mutant:\n{output}");
        }
        timed.push((began.elapsed(), (program, arguments)));
    }
    timed.sort();
    Ok(timed)
}

/// Runs the tests with each mutant, and returns the survivors.
pub fn all(timed: &[(Duration, Binary)], mutants: &BTreeMap<u32, Mutant>) -> anyhow::Result<BTreeSet<u32>> {
    let queue: Vec<&Mutant> = mutants.values().collect();
    let next = AtomicUsize::new(0);
    let work = || {
        let mut survivors = Vec::new();
        while let Some(mutant) = queue.get(next.fetch_add(1, Relaxed)) {
            if survives(timed, mutant)? {
                eprintln!("survives: {mutant}");
                survivors.push(mutant.number);
            }
        }
        anyhow::Ok(survivors)
    };
    thread::scope(|scope| {
        let cores = thread::available_parallelism().map_or(2, usize::from);
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(work)).collect();
        let mut survivors = BTreeSet::new();
        for worker in workers {
            survivors.extend(worker.join().expect("a worker does not panic")?);
        }
        anyhow::Ok(survivors)
    })
}

fn survives(timed: &[(Duration, Binary)], mutant: &Mutant) -> anyhow::Result<bool> {
    for (took, (program, arguments)) in timed {
        let applies = mutant.part == "fence" || !arguments.iter().any(|argument| argument == STORE_CONTRACT);
        let timeout = (*took * SLOWER_MAX).max(TIMEOUT_MIN);
        if applies && failure(program, arguments, mutant.number, timeout)?.is_some() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Runs a test program with a mutant, until its first failed test. Returns its output unless it passes.
fn failure(
    program: &Path,
    arguments: &[String],
    number: u32,
    timeout: Duration,
) -> anyhow::Result<Option<String>> {
    // A killed program cannot remove its temporary files.
    let scratch = env::temp_dir().join(format!("mutant-{}-{number}", std::process::id()));
    fs::create_dir_all(&scratch)?;
    let log = scratch.join("output");
    let output = || fs::read(&log).map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    let mut child = Command::new(program)
        .env("TMPDIR", &scratch)
        .args(arguments)
        .env(CHOOSES, number.to_string())
        .current_dir(program.parent().unwrap_or(Path::new(".")))
        // Otherwise proptest saves failures beside the nearest source file of that name, which is in the real
        // workspace.
        .env("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "true")
        .env("RUST_BACKTRACE", "0")
        .stdin(Stdio::null())
        .stdout(fs::File::create(&log)?)
        .stderr(Stdio::null())
        // Use a new process group, so that the nodes that a test starts can be killed with it.
        .process_group(0)
        .spawn()?;
    let until = Instant::now() + timeout;
    while child.try_wait()?.is_none() {
        // Without a mutant, the program finishes so that it prints the cause of a failure.
        if Instant::now() >= until || (number != 0 && output()?.contains(" ... FAILED")) {
            Command::new("kill").args(["-KILL", "--", &format!("-{}", child.id())]).status()?;
            break;
        }
        thread::sleep(Duration::from_millis(20));
    }
    let failure = if child.wait()?.success() { None } else { Some(output()?) };
    let _ = fs::remove_dir_all(&scratch); // A node that is still ending may write to it.
    Ok(failure)
}

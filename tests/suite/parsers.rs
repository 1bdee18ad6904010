//! Seeded property tests of the parsers. Each module has valid `samples` and a `check` that takes any bytes. These
//! tests give it damaged samples, and the fuzz targets in `tests/fuzz` give it whatever libFuzzer finds.
//!
//! `WAGGLE_PARSER_SEED` and `WAGGLE_PARSER_CASES` replace the seed and the number of inputs per parser.

mod archives;
mod cursors;
mod frames;
mod golden;
mod gossip;
mod links;
mod mrkdwn;
mod queries;
mod records;
mod scim;

use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::{RngSeed, TestRunner};
use std::cell::Cell;
use std::path::Path;

const SEED: u64 = 1;
const CASES: u64 = 2000;
const EDITS_MAX: usize = 6;
/// Maximum length of a piece that an edit removes, repeats or copies.
const PIECE_BYTES_MAX: usize = 24;

/// One change to a sample.
#[derive(Debug, Clone)]
enum Edit {
    Set(u8),
    Insert(u8),
    Remove(usize),
    Repeat(usize, usize),
    /// Inserts a piece of a sample. This supplies the format's keywords.
    Splice(Index, Index, usize),
    /// Makes the byte the start of the largest protobuf integer.
    LargestInteger,
    Truncate,
}

impl Edit {
    fn any() -> impl Strategy<Value = Self> {
        let length = || 1..=PIECE_BYTES_MAX;
        let splice = (any::<Index>(), any::<Index>(), length());
        prop_oneof![
            3 => any::<u8>().prop_map(Self::Set),
            2 => any::<u8>().prop_map(Self::Insert),
            2 => length().prop_map(Self::Remove),
            1 => (length(), 1..40_usize).prop_map(|(length, times)| Self::Repeat(length, times)),
            4 => splice.prop_map(|(sample, from, length)| Self::Splice(sample, from, length)),
            1 => Just(Self::LargestInteger),
            1 => Just(Self::Truncate),
        ]
    }

    fn apply(&self, input: &[u8], at: usize, samples: &[Vec<u8>]) -> Vec<u8> {
        let piece = |of: &[u8], from: usize, length: usize| of[from..of.len().min(from + length)].to_vec();
        let (inserted, removed) = match *self {
            Self::Set(byte) => (vec![byte], 1),
            Self::Insert(byte) => (vec![byte], 0),
            Self::Remove(length) => (Vec::new(), length),
            Self::Repeat(length, times) => (piece(input, at, length).repeat(times), 0),
            Self::Splice(sample, from, length) => {
                let sample = sample.get(samples);
                (piece(sample, from.index(sample.len() + 1), length), 0)
            }
            Self::LargestInteger => ([&[0xff_u8; 9][..], &[1_u8][..]].concat(), 1),
            Self::Truncate => (Vec::new(), input.len()),
        };
        [&input[..at], &inserted[..], &input[input.len().min(at + removed)..]].concat()
    }
}

fn setting(name: &str, default: u64) -> u64 {
    let text = std::env::var_os(name).map(|text| text.to_string_lossy().into_owned());
    text.map_or(default, |text| text.parse().unwrap_or_else(|_| panic!("{name} must be a number")))
}

/// Checks the samples and damaged copies of them. A failure shows the smallest input that was found.
fn run(samples: fn(&Path) -> Vec<Vec<u8>>, check: fn(&[u8]) -> bool) {
    let samples = samples(&Path::new(env!("CARGO_MANIFEST_DIR")).join(".."));
    let valid = samples.iter().filter(|sample| check(sample)).count();
    assert!(2 * valid >= samples.len(), "only {valid} of {} samples are accepted", samples.len());
    let seed = setting("WAGGLE_PARSER_SEED", SEED);
    let cases = setting("WAGGLE_PARSER_CASES", CASES);
    let config = ProptestConfig {
        cases: u32::try_from(cases).expect("WAGGLE_PARSER_CASES fits in 32 bits"),
        rng_seed: RngSeed::Fixed(seed),
        failure_persistence: None,
        ..ProptestConfig::default()
    };
    let edits = prop::collection::vec((any::<Index>(), Edit::any()), 1..=EDITS_MAX);
    let damaged = (any::<Index>(), edits).prop_map(|(sample, edits)| {
        let apply = |input: Vec<u8>, (at, edit): (Index, Edit)| {
            edit.apply(&input, at.index(input.len() + 1), &samples)
        };
        bytes::Bytes::from(edits.into_iter().fold(sample.get(&samples).clone(), apply))
    });
    let accepted = Cell::new(0);
    let outcome = TestRunner::new(config).run(&damaged, |input| {
        accepted.set(accepted.get() + u64::from(check(&input)));
        Ok(())
    });
    outcome.unwrap_or_else(|failure| panic!("seed {seed}: {failure}"));
    let accepted = accepted.get();
    assert!(cases / 100 < accepted && accepted < cases, "{accepted} of {cases} inputs were accepted");
}

macro_rules! property_tests {
    ($($parser:ident)+) => {$(
        #[test]
        fn $parser() {
            run($parser::samples, $parser::check);
        }
    )+};
}

property_tests!(archives cursors frames gossip links mrkdwn queries records scim);

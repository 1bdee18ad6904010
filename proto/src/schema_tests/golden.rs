//! Golden samples. `golden/CATEGORY/KIND.txt` holds one message as JSON and, after a `---` line, its bytes in hex as an
//! older build wrote them. Each must still convert to the other.
//!
//! To add a sample, run this test. It writes the missing file and fails once; review the file and commit it. To replace
//! a sample, delete it and run the test again. Do that only if the old bytes may change their meaning, and explain why
//! in the commit.

use super::schema::{Schema, ValuePicker};
use super::{MessageCodec, kinds};
use std::collections::BTreeSet;
use std::{fs, path::Path, path::PathBuf};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/golden");
const SEPARATOR: &str = "\n---\n";

/// Sets every field to a value that identifies the field. It picks the requested variant of the top-level oneof, and
/// the first variant of nested ones.
struct Sample {
    chosen: usize,
    depth: usize,
    counter: u64,
}

impl ValuePicker for Sample {
    fn count(&mut self, _: &str, repeated: bool) -> usize {
        1 + usize::from(repeated)
    }
    fn variant(&mut self, _: &str, _: &[&str]) -> Option<usize> {
        self.depth += 1;
        Some(if self.depth == 1 { self.chosen } else { 0 })
    }
    fn number(&mut self, field: &str) -> u64 {
        self.counter += 1;
        match field {
            _ if field.ends_with("us") => 1_795_305_169_000_000 + self.counter,
            "seq" | "epoch" | "tail" => self.counter,
            "fingerprint" | "body_hash" | "boot" => u64::MAX - self.counter,
            _ => 2 * self.counter + 1,
        }
    }
    fn text(&mut self, field: &str) -> String {
        self.counter += 1;
        match field {
            "channel" => "C0EAQDV4Z01".to_owned(),
            "user" | "sender" | "members" | "users" => "U061F7AUR01".to_owned(),
            "text" => "Grüße 👋 \"to\" <you>\n".to_owned(),
            _ => format!("{field} {}", self.counter),
        }
    }
}

/// Returns the samples that must exist, as (file, index of the message type, index of its oneof variant).
fn expected(schema: &Schema, kinds: &[MessageCodec]) -> Vec<(PathBuf, usize, usize)> {
    let mut samples = Vec::new();
    for (at, kind) in kinds.iter().enumerate() {
        let mut variants = schema.variants(kind.message);
        if variants.is_empty() {
            variants.push(kind.message);
        }
        for (chosen, name) in variants.iter().enumerate() {
            samples.push((Path::new(FOLDER).join(kind.category).join(format!("{name}.txt")), at, chosen));
        }
    }
    samples
}

fn hex(bytes: &[u8]) -> String {
    bytes.chunks(32).map(hex::encode).collect::<Vec<_>>().join("\n")
}

fn pretty(json: &str) -> String {
    let value: serde_json::Value = serde_json::from_str(json).expect("the encoder writes JSON");
    serde_json::to_string_pretty(&value).expect("a value has a JSON form")
}

fn sample(kind: &MessageCodec, bytes: &[u8]) -> String {
    let json = (kind.to_json)(bytes).expect("a sample has a JSON form");
    format!("{}{SEPARATOR}{}\n", pretty(&json), hex(bytes))
}

/// Returns a description of the mismatch in a stored sample, if there is one.
fn differs(kind: &MessageCodec, stored: &str) -> Option<String> {
    let Some((json, bytes)) = stored.split_once(SEPARATOR) else {
        return Some("the separator line --- is missing".to_owned());
    };
    let digits: Vec<u32> = bytes.chars().filter_map(|c| c.to_digit(16)).collect();
    let bytes: Vec<u8> =
        digits.chunks(2).map(|pair| pair.iter().fold(0, |byte, d| (byte << 4) | *d as u8)).collect();
    match ((kind.to_json)(&bytes), (kind.from_json)(json)) {
        (Err(why), _) => Some(format!("its bytes no longer parse: {why}")),
        (_, Err(why)) => Some(format!("its JSON no longer parses: {why}")),
        (Ok(now), _) if pretty(&now) != json => Some(format!("its bytes now mean\n{}", pretty(&now))),
        (_, Ok(now)) if now != bytes => Some(format!("its JSON is now encoded as\n{}", hex(&now))),
        _ => None,
    }
}

#[test]
fn old_bytes_and_old_json_mean_what_they_meant() {
    let schema = Schema::load();
    let kinds = kinds();
    let mut problems = Vec::new();
    for (file, kind, chosen) in expected(&schema, &kinds) {
        let kind = &kinds[kind];
        if let Ok(stored) = fs::read_to_string(&file) {
            problems.extend(differs(kind, &stored).map(|why| format!("{}: {why}", file.display())));
            continue;
        }
        let bytes = kind.generate(&schema, &mut Sample { chosen, depth: 0, counter: 0 });
        let new = sample(kind, &(kind.reencode)(&bytes).expect("a sample parses"));
        fs::create_dir_all(file.parent().expect("a sample path has a parent folder"))
            .expect("golden/ is writable");
        fs::write(&file, &new).expect("golden/ is writable");
        problems
            .push(format!("{} was missing and has been written; review it and commit it", file.display()));
    }
    assert!(problems.is_empty(), "{}", problems.join("\n\n"));
}

#[test]
fn every_golden_sample_belongs_to_a_kind_of_message() {
    let known: BTreeSet<PathBuf> =
        expected(&Schema::load(), &kinds()).into_iter().map(|(file, _, _)| file).collect();
    for category in kinds().iter().map(|kind| kind.category).collect::<BTreeSet<_>>() {
        for entry in fs::read_dir(Path::new(FOLDER).join(category)).expect("the folder of samples") {
            let file = entry.expect("a readable folder").path();
            assert!(known.contains(&file), "{} has no message: was one removed or renamed?", file.display());
        }
    }
}

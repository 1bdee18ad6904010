//! Connects the checks in `tests/suite/parsers`, which the property tests share, to libFuzzer.

#[cfg(feature = "archives")]
#[path = "../../suite/parsers/archives.rs"]
pub mod archives;
#[path = "../../suite/parsers/cursors.rs"]
pub mod cursors;
#[path = "../../suite/parsers/frames.rs"]
pub mod frames;
#[path = "../../suite/parsers/golden.rs"]
mod golden;
#[path = "../../suite/parsers/gossip.rs"]
pub mod gossip;
#[path = "../../suite/parsers/links.rs"]
pub mod links;
#[path = "../../suite/parsers/mrkdwn.rs"]
pub mod mrkdwn;
#[path = "../../suite/parsers/queries.rs"]
pub mod queries;
#[path = "../../suite/parsers/records.rs"]
pub mod records;
#[path = "../../suite/parsers/scim.rs"]
pub mod scim;

use std::path::Path;
use std::{env, fs};

/// Writes a parser's samples into the folder that `WAGGLE_CORPUS` names, if it is set.
pub fn write_corpus(samples: fn(&Path) -> Vec<Vec<u8>>) {
    let Some(folder) = env::var_os("WAGGLE_CORPUS") else { return };
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    for (number, sample) in samples(&repository).iter().enumerate() {
        fs::write(Path::new(&folder).join(format!("sample-{number}")), sample)
            .expect("the corpus is writable");
    }
}

/// Defines the fuzz target for one parser's module.
#[macro_export]
macro_rules! target {
    ($parser:ident) => {
        libfuzzer_sys::fuzz_target!(init: $crate::write_corpus($crate::$parser::samples), |input: &[u8]| {
            $crate::$parser::check(input);
        });
    };
}

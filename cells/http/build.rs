//! Lists the files of the web client's committed bundle, so that the binary can embed them without Node.js.

use std::{env, error::Error, fmt::Write, fs, io, path::Path};

const BUNDLE: &str = "../web/dist";

/// Appends the paths of the files in a folder of the bundle and below it.
fn list(folder: &str, names: &mut Vec<String>) -> io::Result<()> {
    for entry in fs::read_dir(format!("{BUNDLE}/{folder}"))? {
        let entry = entry?;
        let name = format!("{folder}{}", entry.file_name().to_string_lossy());
        if entry.file_type()?.is_dir() { list(&format!("{name}/"), names)? } else { names.push(name) }
    }
    Ok(())
}

#[allow(
    clippy::disallowed_methods,
    reason = "cargo passes the output directory to a build script in the environment"
)]
fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed={BUNDLE}");
    let mut names = Vec::new();
    list("", &mut names)
        .map_err(|error| format!("cannot read the web client's bundle in {BUNDLE}: {error}"))?;
    names.sort();
    let mut table = String::new();
    for name in names {
        let path = format!("/{BUNDLE}/{name}");
        writeln!(table, "({name:?}, include_bytes!(concat!(env!(\"CARGO_MANIFEST_DIR\"), {path:?}))),")?;
    }
    Ok(fs::write(Path::new(&env::var("OUT_DIR")?).join("bundle.rs"), format!("&[\n{table}]\n"))?)
}

//! Builds documents for tests of the file pipeline, and reads its state from a node.

use super::installation::Installation;
use crate::prelude::*;
use flate2::{Compression, write::ZlibEncoder};
use std::io::Write;

/// Returns a file that `tests/golden/files/make.py` has made.
pub(super) fn sample(name: &str) -> Result<Vec<u8>> {
    Ok(std::fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("golden/files").join(name))?)
}

/// Returns a PDF file whose page has this content stream, compressed `layers` times.
pub(super) fn pdf(content: &[u8], layers: usize) -> Result<Vec<u8>> {
    let mut stream = content.to_vec();
    for _ in 0..layers {
        let mut encoder = ZlibEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(&stream)?;
        stream = encoder.finish()?;
    }
    let head = format!("<</Length {}/Filter[{}]>>stream\n", stream.len(), "/FlateDecode".repeat(layers));
    let objects: [&[u8]; 5] = [
        b"<</Type/Catalog/Pages 2 0 R>>",
        b"<</Type/Pages/Kids[3 0 R]/Count 1>>",
        b"<</Type/Page/Parent 2 0 R/MediaBox[0 0 612 792]/Resources<</Font<</F1 4 0 R>>>>/Contents 5 0 R>>",
        b"<</Type/Font/Subtype/Type1/BaseFont/Helvetica/Encoding/WinAnsiEncoding>>",
        &[head.as_bytes(), &stream, b"\nendstream"].concat(),
    ];
    let mut file = b"%PDF-1.4\n".to_vec();
    let mut table = "xref\n0 6\n0000000000 65535 f \n".to_owned();
    for (number, object) in (1..).zip(objects) {
        table += &format!("{:010} 00000 n \n", file.len());
        file.extend([format!("{number} 0 obj\n").as_bytes(), object, b"\nendobj\n"].concat());
    }
    table += &format!("trailer\n<</Size 6/Root 1 0 R>>\nstartxref\n{}\n%%EOF\n", file.len());
    file.extend(table.as_bytes());
    Ok(file)
}

/// Returns the number of stored contents in a data directory, without thumbnails.
pub(super) fn stored_contents(data: &Path) -> usize {
    let folders = std::fs::read_dir(data.join("files/kept")).into_iter().flatten().flatten();
    folders.filter(|folder| folder.path().join("whole").exists()).count()
}

/// Waits until a node has finished the jobs that it has started.
pub(super) async fn until_processed(node: &Node) -> Result<()> {
    node.until_metric("waggle_file_jobs", 0.0..=0.0).await
}

impl Installation {
    /// Returns the sorted names of the files that a query finds, and of the files in the messages that it finds.
    pub(super) async fn find_files(&self, node: &Node, query: &str) -> Result<[Vec<String>; 2]> {
        let found = node.ok("search.all", &self.token, json!({ "query": query })).await?;
        let shown = elements(&found["messages"]["matches"]).flat_map(|message| elements(&message["files"]));
        let files = elements(&found["files"]["matches"]).map(|file| string(&file["name"]));
        let mut names: [Vec<String>; 2] = [
            files.collect::<Result<_>>()?,
            shown.map(|file| file["name"].as_str().unwrap_or("").into()).collect(),
        ];
        names.iter_mut().for_each(|names| names.sort());
        Ok(names)
    }

    /// Asserts that a query finds exactly these files, and their messages.
    pub(super) async fn assert_found(&self, node: &Node, query: &str, names: &[&str]) -> Result<()> {
        assert_eq!(self.find_files(node, query).await?, [names, names], "{query}");
        Ok(())
    }
}

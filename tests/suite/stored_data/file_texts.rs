//! Search in the text of files, and files that are built to exhaust their reader.

use super::documents::{pdf, sample, until_processed};
use super::installation::Installation;
use super::{options, scratch, start};
use crate::prelude::*;

/// Returns documents in each format, with a query that finds only that one.
fn samples() -> Result<Vec<(&'static str, Vec<u8>, &'static str)>> {
    let page =
        b"BT /F1 12 Tf 72 720 Td (quarterly) Tj 0 -14 Td [(fore) 20 (cast) -300 (r\\351sum\\351)] TJ ET";
    let word = b"<w:document><w:p><w:r><w:t>un</w:t></w:r><w:r><w:t>broken R&amp;D</w:t></w:r></w:p>\
                 <w:p><w:delText>struck</w:delText><w:t>budget</w:t></w:p></w:document>";
    let sheet = br#"<row><c t="s"><v>77777</v></c><c><f>struck()</f><v>4711</v></c></row>"#;
    let strings = b"<sst><si><t>north</t></si><si><t>south</t></si></sst>";
    let notes =
        b"<text:p>walnut<text:note><text:note-citation>1</text:note-citation><text:note-body><text:p>aside\
                  </text:p></text:note-body></text:note>quince<text:note-ref>1</text:note-ref> almond\
                  <office:annotation><dc:creator>Ann</dc:creator></office:annotation></text:p>";
    let marked = b"<w:t>hazel</w:t><w:footnoteReference w:customMarkFollows='1'/><w:t>a</w:t>";
    let utf16 = "\u{feff}Gr\u{fc}\u{df}e aus K\u{f6}ln".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let long = format!("{} midway {} beyond", "filler ".repeat(20_000), "filler ".repeat(20_000));
    Ok(vec![
        ("a.pdf", pdf(page, 1)?, "\"quarterly forecast resume\""),
        ("a.docx", zip_of(&[("word/document.xml", word)])?, "\"unbroken r d budget\""),
        (
            "a.xlsx",
            zip_of(&[("xl/worksheets/sheet1.xml", sheet), ("xl/sharedStrings.xml", strings)])?,
            "south 4711",
        ),
        ("a.pptx", zip_of(&[("ppt/slides/slide1.xml", b"<a:p><a:t>roadmap</a:t></a:p>")])?, "roadm*"),
        ("a.odt", zip_of(&[("content.xml", b"<text:p>open<text:s/>minutes</text:p>")])?, "minutes"),
        ("notes.odt", zip_of(&[("content.xml", notes)])?, "walnut aside quince almond"),
        ("notes.docx", zip_of(&[("word/document.xml", marked)])?, "hazel"),
        ("utf16.ps1", utf16, "koln"),
        ("latin.csv", b"caf\xe9;cr\xe8me".to_vec(), "creme"),
        ("build", b"\x1b[31mtimeout\x1b[0m in step 3".to_vec(), "timeout"),
        ("export", br#"{"city": "Z\u00fcrich\nharbour"}"#.to_vec(), "\"Zürich harbour\""),
        ("hebrew.pdf", sample("hebrew.pdf")?, "\"השרת Waggle Cluster עלה\" בְּרוּכִים"),
        ("arabic.pdf", sample("arabic.pdf")?, "\"السلام عليكم\" مَرْحَبًا"),
        ("asian.pdf", sample("asian.pdf")?, "会議 董事会批准"),
        ("latin.pdf", sample("latin.pdf")?, "\"workflow efficiently\" customer-facing long-running"),
        ("long.txt", long.into_bytes(), "midway"),
    ])
}

#[tokio::test]
async fn files_are_found_by_their_text_until_they_are_deleted() -> Result<()> {
    let data = scratch()?;
    let node = Node::serve(options(&data, &[])).await?;
    let installation = Installation::new(&node).await?;
    let mut files = Vec::new();
    for (name, content, _) in samples()? {
        files.push(installation.upload(&node, name, content).await?);
    }
    let own = json!({ "content": "confidential", "filename": "own.txt" });
    node.ok("files.upload", &installation.token, own).await?;
    until_processed(&node).await?;
    for (name, _, query) in samples()? {
        installation.assert_found(&node, query, &[name]).await?;
    }
    for query in ["struck", "77777", "beyond", "a.odt -minutes"] {
        installation.assert_found(&node, query, &[]).await?;
    }
    assert_eq!(installation.find_files(&node, "confidential").await?, [vec!["own.txt"], vec![]]);
    let eve = node.person("eve").await?.token;
    assert_eq!(node.ok("search.files", &eve, json!({ "query": "confidential" })).await?["files"]["total"], 0);

    installation.call(&node, "files.delete", json!({ "file": files[0]["id"] })).await?;
    installation.assert_found(&node, "quarterly", &[]).await?;
    node.stop().await?;
    let rows = super::copies::tables(&data.path())?;
    let is_stored = |word: &[u8]| {
        rows.values().flatten().any(|(_, value)| value.windows(word.len()).any(|part| part == word))
    };
    assert!(is_stored(b"roadmap") && !is_stored(b"quarterly"), "the text leaves the log too");
    Ok(())
}

#[tokio::test]
async fn previews_are_decoded_and_downloads_are_not() -> Result<()> {
    let (node, installation) = start(&scratch()?, &[]).await?;
    let content = b"-- \x1b[1mGr\xf6\xdfe\x1b[0m der Tabelle\r\nSELECT 1;".to_vec();
    let file = installation.upload(&node, "text", content.clone()).await?;
    let text = "-- Größe der Tabelle\nSELECT 1;";
    let info = installation.call(&node, "files.info", json!({ "file": file["id"] })).await?;
    assert_eq!([&info["content"], &info["file"]["preview"]], [text; 2]);
    assert_eq!(installation.download(&node, &file["url_private"]).await?, content);
    let url = string(&file["url_private"])?.replace("/text", "/text/name").into();
    assert_eq!(installation.download(&node, &url).await?, text);
    assert_eq!(installation.get(&node, &url, &[("range", "bytes=3-9")]).await?.text(), "Größe");
    Ok(())
}

#[tokio::test]
async fn bombs_and_damaged_files_are_stored_without_text_or_thumbnails() -> Result<()> {
    let (node, installation) = start(&scratch()?, &[]).await?;
    // The header claims 4 billion pixels.
    let mut image = crate::slack::photos::png();
    image[16..24].copy_from_slice(&[0, 0, 0xff, 0xff, 0, 0, 0xff, 0xff]);
    let entities = b"<!DOCTYPE d [<!ENTITY a 'laugh'><!ENTITY b '&a;&a;&a;&a;'>]><p>&b;</p>";
    let bombs = [
        ("inflating.pdf", pdf(&vec![b' '; 40 << 20], 2)?),
        // Each operand takes about 100 bytes of memory, so this stream is small but exceeds the child's limit.
        ("greedy.pdf", pdf(&b"0 ".repeat(8 << 20), 2)?),
        ("cut.pdf", b"%PDF-1.4\n1 0 obj".to_vec()),
        ("cut.docx", b"PK\x03\x04\0".to_vec()),
        (
            "inflating.docx",
            zip_of(&[("word/document.xml", &[&b"<p a='"[..], &vec![b'a'; 40 << 20]].concat())])?,
        ),
        ("entities.odt", zip_of(&[("content.xml", entities)])?),
        ("huge.png", image),
    ];
    for (name, content) in bombs {
        let file = installation.upload(&node, name, content.clone()).await?;
        assert!(file["thumb_64"].is_null());
        assert_eq!(installation.download(&node, &file["url_private"]).await?, content, "{name}");
    }
    installation.upload(&node, "after.pdf", pdf(b"BT /F1 9 Tf (survivor) Tj ET", 1)?).await?;
    until_processed(&node).await?;
    assert_eq!(node.metric("waggle_file_texts_total{result=\"unreadable\"}").await?, 5.0);
    assert!(node.get("metrics").await?.text().contains("\nwaggle_thumbnail_queue_depth 0"));
    installation.assert_found(&node, "laugh", &[]).await?;
    installation.assert_found(&node, "survivor", &["after.pdf"]).await
}

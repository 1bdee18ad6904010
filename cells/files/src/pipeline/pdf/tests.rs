//! The text of files from LibreOffice, and of pages in the styles of other writers.

use super::text;
use lopdf::{Document, Object, Stream, dictionary};
use unicode_bidi::{BidiClass, bidi_class};

#[test]
fn paragraphs_from_libreoffice_are_read_as_written() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/golden/files");
    let is_vowel_mark = |c| bidi_class(c) == BidiClass::NSM && ('\u{590}'..'\u{900}').contains(&c);
    for line in std::fs::read_to_string(format!("{folder}/texts.tsv")).unwrap().lines() {
        let (name, paragraph) = line.split_once('\t').unwrap();
        let read = text(&std::fs::read(format!("{folder}/{name}.pdf")).unwrap()).unwrap();
        let paragraph = paragraph.replace(is_vowel_mark, "");
        assert!(read.replace('-', "").contains(&paragraph.replace('-', "")), "{paragraph} in {read}");
        assert!(
            paragraph.split(' ').all(|word| read.contains(word)),
            "the compounds of {paragraph} in {read}"
        );
    }
}

/// Returns a file whose page shows this text, and inherits its fonts and a form that draws itself.
fn file(content: &str) -> Vec<u8> {
    let mut document = Document::new();
    let composite = |cmap: &str| {
        dictionary! { "Type" => "Font", "Encoding" => cmap, "DescendantFonts" => vec![dictionary! {}.into()] }
    };
    let names: Vec<Object> = vec![1.into(), "f_f_i".into(), "unknown".into(), "uni0107".into()];
    let fonts = dictionary! {
        "Plain" => dictionary! { "Type" => "Font", "BaseFont" => "Helvetica" },
        "Named" => dictionary! { "Type" => "Font", "Encoding" => dictionary! { "Differences" => names } },
        "Jis" => composite("90ms-RKSJ-H"),
        "Ucs" => composite("UniGB-UCS2-H"),
        "Unmapped" => composite("Identity-H"),
    };
    let matrix = [1, 0, 0, 1, 0, 50].map(Object::from).to_vec();
    let form = dictionary! { "Subtype" => "Form", "Matrix" => matrix };
    let form = document.add_object(Stream::new(form, b"BT (stamp) Tj ET /Form Do".to_vec()));
    let resources = dictionary! { "Font" => fonts, "XObject" => dictionary! { "Form" => form } };
    let content = Stream::new(dictionary! {}, format!("BT /Plain 10 Tf 12 TL {content} ET").into_bytes());
    let content = document.add_object(content);
    let pages = document.new_object_id();
    let page =
        document.add_object(dictionary! { "Type" => "Page", "Parent" => pages, "Contents" => content });
    let tree = dictionary! { "Type" => "Pages", "Kids" => vec![page.into()], "Resources" => resources };
    document.set_object(pages, tree);
    let root = document.add_object(dictionary! { "Type" => "Catalog", "Pages" => pages });
    document.trailer.set("Root", root);
    let mut bytes = Vec::new();
    document.save_to(&mut bytes).unwrap();
    bytes
}

#[test]
fn glyphs_become_words() {
    for (content, expected) in [
        ("(ill) Tj 9.5 0 Td (WW) Tj ET BT 28.4 0 Td (W) Tj", "ill WWW"),
        ("0 1 -1 0 0 0 Tm [(side) 20 (ways) -300 (text)] TJ", "sideways text"),
        ("3 Tc (SPACED TITLE) Tj", "SPACED TITLE"),
        ("[(need) -300 (a) -300 (C) -300 (library)] TJ", "need a C library"),
        ("(bold) Tj 0.3 0 Td (bold) Tj", "bold"),
        ("(note) Tj /Plain 6 Tf 19.5 4 Td (1) Tj", "note 1"),
        ("[(f\\310) 444 (ur)] TJ", "fu\u{308}r"),
        ("(\\256le) Tj /Named 10 Tf (o\\001ce \\003) '", "file office ć"),
        ("(a) Tj /Span <</ActualText (ct)>> BDC (#) Tj EMC (ion) Tj", "action"),
        ("(page) Tj ET /Form Do BT", "page stamp"),
        ("/Jis 10 Tf <4189ef> Tj /Ucs 10 Tf <8b70> ' /Unmapped 10 Tf <0041> Tj", "A会議"),
        (
            "(see the infra-) Tj (structure plan now) '",
            "see the infrastructure plan now\nthe infra-structure plan",
        ),
        ("(OPS-) Tj (1234 -) ' (5) '", "OPS-1234 - 5"),
        ("(bud-) Tj (7) ' (Header) ' (get) '", "bud-7 Header get\nbudget"),
    ] {
        assert_eq!(text(&file(content)).unwrap(), expected, "{content}");
    }
}

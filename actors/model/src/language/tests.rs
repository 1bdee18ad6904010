//! Checks the choice of a language, and each catalogue against the source.

use super::Language::{self, Chinese, English, French, German, Japanese, Portuguese, Spanish};
use crate::time_zone::Zone;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;

/// The folders whose code writes to people, relative to this crate.
const SOURCES: [&str; 5] =
    ["src/follow_ups.rs", "../accounts/src", "../notifications/src", "../sso/src", "../../cells/http/src"];
/// Those whose errors the administration pages show.
const ERROR_SOURCES: [&str; 4] = ["../accounts/src", "../admin/src", "../apps/src", "../sso/src"];
/// Each plural category of a count below this needs a form. The `many` of round millions may be left to `other`.
const COUNTS_CHECKED: u64 = 1000;
const DAYS: [&str; 2] = ["a day", "{count} days"];

fn entries() -> impl Iterator<Item = (Language, &'static str, &'static Value)> {
    Language::ALL.into_iter().filter(|language| *language != English).flat_map(|language| {
        let texts = language.texts().as_object().expect("a catalogue is valid JSON");
        texts.iter().map(move |(english, entry)| (language, english.as_str(), entry))
    })
}

fn placeholders(text: &str) -> BTreeSet<&str> {
    text.split('{').skip(1).map(|part| part.split_once('}').map_or(part, |(name, _)| name)).collect()
}

/// Returns the code in a folder and below it, with each string that continues on the next line joined.
fn code_in(path: &Path) -> String {
    if path.is_dir() {
        return path.read_dir().unwrap().map(|entry| code_in(&entry.unwrap().path())).collect();
    }
    std::fs::read_to_string(path).unwrap().split("\\\n").map(str::trim_start).collect()
}

#[test]
fn every_form_has_the_placeholders_of_the_english_text_and_no_markup() {
    for (language, english, entry) in entries() {
        let forms = entry.as_object().map_or_else(|| vec![entry], |forms| forms.values().collect());
        for form in forms {
            let form = form.as_str().unwrap();
            assert_eq!(placeholders(form), placeholders(english), "{language:?}: {form}");
            // Pages do not escape their own texts.
            assert!(!form.is_empty() && !form.contains(['<', '>', '&', '"']), "{language:?}: {form}");
        }
    }
}

#[test]
fn a_text_with_a_count_has_the_forms_of_its_language() {
    for (language, english, entry) in entries() {
        assert_eq!(entry.is_object(), english.contains("{count}"), "{language:?}: {english}");
        let Some(forms) = entry.as_object() else { continue };
        let needed: BTreeSet<&str> = (0..COUNTS_CHECKED).map(|count| language.category(count)).collect();
        let mut present: BTreeSet<&str> = forms.keys().map(String::as_str).collect();
        present.insert(language.category(super::MILLION));
        let mut allowed = needed.clone();
        allowed.insert(language.category(super::MILLION));
        assert!(needed.iter().all(|category| forms.contains_key(*category)), "{language:?}: {english}");
        assert_eq!(present, allowed, "{language:?}: {english}");
    }
}

#[test]
fn no_text_is_unused() {
    let top = Path::new(env!("CARGO_MANIFEST_DIR"));
    let code: String = SOURCES.iter().map(|folder| code_in(&top.join(folder))).collect();
    for (language, english, _) in entries() {
        let literal = format!("\"{}\"", english.replace('\n', "\\n"));
        assert!(code.contains(&literal), "{language:?} translates a text that no code has: {literal}");
    }
}

#[test]
fn each_error_is_in_the_code_and_in_every_catalogue() {
    let top = Path::new(env!("CARGO_MANIFEST_DIR"));
    let code: String = ERROR_SOURCES.iter().map(|folder| code_in(&top.join(folder))).collect();
    let errors = |language: Language| language.catalogue()["errors"].as_object().unwrap();
    for format in errors(German).keys() {
        assert!(code.contains(&format!("\"{format}\"")), "no code has the error {format:?}");
    }
    for language in Language::ALL.into_iter().filter(|language| *language != English) {
        assert!(errors(language).keys().eq(errors(German).keys()), "{language:?}");
        for (format, text) in errors(language) {
            assert!(
                placeholders(text.as_str().unwrap()).is_subset(&placeholders(format)),
                "{language:?}: {text}"
            );
            assert_eq!(language.error(format), *text, "{language:?} takes this for another error");
        }
    }
}

#[test]
fn an_error_keeps_its_values_and_its_cause_is_translated() {
    for (english, german) in [
        (
            "the workspace has 5000 emoji; remove one first",
            "Der Workspace hat 5000 Emojis. Entferne zuerst eines.",
        ),
        (
            "A bind password needs a bind DN. Nothing was changed.",
            "Ein Bind-Passwort braucht einen Bind-DN. Es wurde nichts geändert.",
        ),
        ("{why} broke. Nothing was changed.", "{why} broke. Es wurde nichts geändert."),
        ("the workspace has burnt down", "the workspace has burnt down"),
    ] {
        assert_eq!(German.error(english), german);
        assert_eq!(English.error(english), english);
    }
}

#[test]
fn plural_categories_follow_cldr() {
    let categories =
        |language: Language| [0, 1, 2, 1_000_000].map(|count| language.category(count)).join(" ");
    let expected = [
        "other one other other",
        "other one other other",
        "other one other many",
        "one one other many",
        "one one other many",
        "other other other other",
        "other other other other",
    ];
    assert_eq!(Language::ALL.map(categories), expected);
    assert_eq!([1, 7].map(|count| English.plural(DAYS, count, &[])), ["a day", "7 days"]);
    assert_eq!([1, 7].map(|count| Spanish.plural(DAYS, count, &[])), ["1 día", "7 días"]);
    assert_eq!(Spanish.plural(DAYS, 1_000_000, &[]), "1000000 días");
    assert_eq!(Japanese.plural(DAYS, 1, &[]), "1日");
}

#[test]
fn a_missing_text_is_english_and_a_value_stays_text() {
    assert_eq!(French.text("Cancel"), "Annuler");
    assert_eq!(French.text("Not translated"), "Not translated");
    assert_eq!(French.plural(["{count} bee", "{count} bees"], 0, &[]), "0 bees");
    assert_eq!(German.fill("{a}, {b}, {c} {", &[("a", "{b}"), ("b", "{a}")]), "{b}, {a}, {c} {");
}

#[test]
fn the_best_accepted_language_is_chosen() {
    for (header, expected) in [
        ("", English),
        ("*", English),
        ("de-AT", German),
        ("it, PT-pt;q=0.8, en;q=0.5", Portuguese),
        ("en;q=0.5, ja", Japanese),
        ("en-GB, fr", English),
        ("fr;q=0, es;q=x, de;q=NaN", English),
        ("zh", Chinese),
        ("zh-Hans-HK", Chinese),
        ("zh-TW,zh;q=0.9,en-US;q=0.8,en;q=0.7", English),
        ("zh;q=0.9, zh-HK, ja;q=0.5", Japanese),
        ("zh-TW,zh-CN;q=0.9,zh;q=0.8", Chinese),
        ("zh-TW, zh-Hant, es-419;q=0.1", Spanish),
    ] {
        assert_eq!(Language::accepted(header), expected, "{header}");
    }
    for language in Language::ALL {
        assert_eq!(Language::of_preference(&format!("\"{}\"", language.locale())), Some(language));
    }
    assert_eq!(["null", "\"\"", "7"].map(Language::of_preference), [None; 3]);
}

#[test]
fn a_time_has_the_order_of_its_language() {
    let times =
        [English, German, French, Japanese].map(|language| Zone::UTC.format(language, 86_400_000_000));
    assert_eq!(times, ["Fri 2 Jan, 00:00 UTC", "02.01., 00:00 UTC", "02/01, 00:00 UTC", "1月2日 00:00 UTC"]);
}

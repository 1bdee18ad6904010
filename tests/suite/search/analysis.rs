//! Text as people write it: other scripts, word forms and technical terms. Every engine must find the same.

use super::Team;
use crate::prelude::*;
use actors_search::condition::Condition;
use actors_search::document::Document;
use actors_search::highlight::highlight;
use actors_search::query::{Query, Term};
use actors_search::words::language::Language;
use proto::id::ConversationId;

/// A query, a text that it finds with the match in brackets, and a text that it does not find.
type Case = (&'static str, &'static str, &'static str);

const CASES: &[Case] = &[
    ("회의", "[회의]가 취소되었습니다", "사회 의견"),
    ("배포를", "긴급[배포]는 끝", "배가 고프다"),
    ("مرحبا", "[مرحـــبا] بالجميع", "شكرا"),
    ("كتاب", "[كِتَابٌ]", "كاتب"),
    ("ＳＤＫ", "サーバー[SDK]の件", "sd k"),
    ("GRÖSSE", "die [Größe]", "grose"),
    ("won't", "it [won’t] start", "we won"),
    ("deploy", "[deployed] two [Deploys]", "deplore"),
    ("libraries", "the [library]", "liberty"),
    ("shipping", "[ship], it [ships]", "shipyard"),
    ("\"merged\"", "[merged] it", "merge merges"),
    ("lunch -meeting", "[lunch] at noon", "lunch meetings"),
    ("«green tea»", "[green tea], please", "tea that is green"),
    ("--force", "push `[--force]` first", "brute force"),
    ("--dry-run", "_[--dry-run]_", "a dry-run"),
    ("\"-rf\"", "rm [-rf]", "rf noise"),
    ("rebase -\"--onto\"", "[rebase] onto it", "rebase --onto it"),
    ("C++", "we write [C++]17", "we write C or F#"),
    ("c#", "in [C#].", "plan c #2"),
    (".NET", "ASP[.NET] and [.net]", "Done. Net result"),
    ("/etc/hosts", "edit web:[/etc/hosts].", "etc, hosts"),
    ("main.rs", "src/[main.rs]:7", "main rs"),
    ("D:\\Temp", "in [d:\\temp]\\x", "d temp"),
    ("v1.2.3", "[1.2.3]-rc1", "1.2.30 10.1.2.3 1.2.3.4 1 2 3"),
    ("3.11", "[v3.11.4]", "3.110 2.3.11"),
    ("10.0.0.1", "at [10.0.0.1]:80", "10.0.0.12"),
    ("192.168.1.*", "[192.168.1.7]", "192.168.10.7"),
    ("fe80::1", "[fe80::1]", "fe80 1"),
    ("ada@example.org", "<mailto:ada@example.org|ada@example.org>", "ada example.org"),
    ("https://a.example/x?y=1", "<https://a.example/x?y=1>", "<https://a.example/x?y=12>"),
    ("max_age", "set [MAX_AGE]=5", "max age"),
    ("timeout", "read_[timeout]_ms", "time out"),
    ("OPS-12", "fixes [OPS-12].", "OPS-123, ops 12"),
    ("#481", "PR [#481]", "481 rows"),
    ("#lobby", "see <#C1|lobby>", "the lobby"),
    ("std::vec", "[std::vec]::IntoIter", "std vec"),
    ("from::parse", "[From::parse]", "from parse"),
    ("roll-back", "[roll back]", "back roll"),
];

const OTHER_LANGUAGES: &[(&str, Case)] = &[
    ("de", ("Haus", "zwei [Häuser]", "Hase")),
    ("fr", ("terminer", "[terminées]", "terme")),
    ("es", ("reunion", "las [reuniones]", "unión")),
    ("pt", ("informação", "[informações]", "forma")),
    ("ru", ("новый", "[Новая] и [новой]", "ноябрь")),
    ("tr", ("kitap", "[KİTAPLARI]", "kira")),
    ("el", ("δρόμος", "οι [δρόμοι]", "δράμα")),
    ("ar", ("كتاب", "[الكتاب]", "باب")),
    ("none", ("deploy", "[deploy]", "deploys")),
];

fn unmarked(text: &str) -> String {
    text.replace(['[', ']'], "")
}

/// Returns whether a case holds without any engine.
fn holds(language: &str, (query, marked, other): (&str, &str, &str)) -> bool {
    let query =
        Query::parse(query, 0, &actors_model::time_zone::Zone::UTC, Language::parse(language).unwrap())
            .unwrap();
    let condition = |term| if let Term::Condition(condition) = term { condition } else { panic!("{term:?}") };
    let excluded = query.excluded.into_iter().map(condition).map(Condition::negated);
    let all = Condition::All(query.required.into_iter().map(condition).chain(excluded).collect());
    let channel = ConversationId::parse("C1").unwrap();
    let matches = |text| all.matches(&Document::of_parts(&channel, 1, "U1", &[unmarked(text)]));
    let shown = highlight(&unmarked(marked), &all).replace('\u{e000}', "[").replace('\u{e001}', "]");
    matches(marked) && !matches(other) && shown == marked
}

#[test]
fn queries_match_and_mark_what_people_mean() {
    let all = CASES.iter().map(|case| ("en", *case)).chain(OTHER_LANGUAGES.iter().copied());
    assert_eq!(all.filter(|(language, case)| !holds(language, *case)).collect::<Vec<_>>(), []);
    for quotes in "“_”,„_“,”_”,« _ »,»_«,‹_›,「_」,『_』,《_》,＂_＂,〝_〟,‘_’,‚_‘,'_',«_\",“_".split(',')
    {
        let query = quotes.replace('_', "Ann’s tea");
        assert!(holds("en", (&query, "[Ann's tea]", "Ann's teas, tea")), "{query}");
    }
    assert!(holds("en", ("Ann’s cats’ tea", "[tea] of [Ann's] [cat]", "tea")));
    assert!(holds("en", ("「会議」「予算」", "[予算]の[会議]", "会議")));
}

/// Runs the cases on the recent events and on the index, which has this many messages so far.
pub(super) async fn check_cases(team: &Team, indexed: usize) -> Result<()> {
    let channel = team.node.channel("cases", &[&team.ann]).await?;
    team.control("pause").await?;
    let mut expected = Vec::new();
    for (_, marked, other) in CASES {
        expected.push(team.post(&team.ann, &channel, &unmarked(marked)).await?);
        team.post(&team.ann, &channel, other).await?;
    }
    for _ in 0..2 {
        for ((query, ..), ts) in CASES.iter().zip(&expected) {
            let found = team.search(&format!("in:cases {query}")).await?["messages"].take();
            assert_eq!((&found["total"], &found["matches"][0]["ts"]), (&json!(1), ts), "{query}");
        }
        team.control("resume").await?;
        team.until_indexed(1, indexed + 2 * CASES.len()).await?;
    }
    Ok(())
}

#[tokio::test]
async fn the_index_and_the_recent_events_agree() -> Result<()> {
    check_cases(&Team::of(Node::acme(&[]).await?).await?, 0).await
}

/// Changes the language of a cluster of two nodes back and forth, and returns the cluster.
pub(super) async fn check_change_of_language(env: &[(&str, &str)]) -> Result<Team> {
    let team = Team::of(Node::up(2, env).await?).await?;
    let Team { node, ann, tea, .. } = &team;
    let set = async |name: &str| node.operate(&format!("settings set language {name}")).await;
    let shown = node.operate("settings show").await?;
    assert!(shown.contains(" german") && shown.lines().all(|line| line.len() <= 80), "{shown}");
    assert!(set("klingon").await.expect_err("no stemmer").to_string().contains("german"));
    team.post(ann, tea, "Häuser deployed").await?;
    let ts = team.post(ann, tea, "Häusern deploys").await?;
    team.call(ann, "chat.delete", json!({ "channel": tea, "ts": ts })).await?;
    for (language, expected) in [("de", [1, 0]), ("english", [0, 1])] {
        let counts =
            async || anyhow::Ok([team.found("haus").await?.len(), team.found("deploy").await?.len()]);
        team.until_indexed(2, 1).await?;
        team.control("pause").await?;
        set(language).await?;
        eventually("the nodes to learn of the change without a search", async || {
            Ok(team.control("status").await?.iter().any(|node| node["conversations_behind"] != 0))
        })
        .await?;
        assert_eq!(counts().await?, expected, "before indexing in {language}");
        team.control("resume").await?;
        team.until_indexed(2, 1).await?;
        team.control("pause").await?;
        assert_eq!(counts().await?, expected, "after indexing in {language}");
        let nodes = team.control("status").await?;
        assert!(
            nodes.iter().all(|node| node["conversations_behind"] == 0),
            "the index has answered: {nodes:?}"
        );
        team.control("resume").await?;
    }
    Ok(team)
}

#[tokio::test]
async fn a_change_of_language_applies_to_old_messages() -> Result<()> {
    Box::pin(check_change_of_language(&[])).await.map(drop)
}

use super::*;
use actors_store::ListPage;

fn ids(text: &str) -> Vec<ConversationId> {
    text.split_whitespace().map(|id| ConversationId::parse(id).unwrap()).collect()
}
fn listed(text: &str, more: bool) -> ListPage<ConversationId, ()> {
    ListPage { rows: ids(text).into_iter().map(|id| (id, ())).collect(), more }
}
fn merged(limit: usize, lists: &[(&str, bool)]) -> (Vec<ConversationId>, Option<ConversationId>) {
    let mut walk = PageMerger::new(limit);
    lists.iter().for_each(|(text, more)| walk.take(&listed(text, *more), |_, ()| true));
    walk.finish()
}

#[test]
fn merges_lists_in_id_order() {
    assert_eq!(merged(9, &[("C1 C4", false), ("C2 D1", false)]), (ids("C1 C2 C4 D1"), None));
    assert_eq!(
        merged(9, &[("C1 C4", false), ("C4 D1", false)]),
        (ids("C1 C4 D1"), None),
        "duplicates are removed"
    );
}

#[test]
fn truncated_list_bounds_the_page() {
    let (page, next) = merged(2, &[("C1 C2", true), ("D1 D2", true)]);
    assert_eq!((page, next), (ids("C1 C2"), Some(ids("C2")[0].clone())));
    let (page, next) = merged(2, &[("C3 C4", true), ("C1 D2", false)]);
    assert_eq!((page, next), (ids("C1 C3"), Some(ids("C3")[0].clone())), "cut by the limit");
}

#[test]
fn pages_cover_the_whole_list() {
    let public = ids("C01 C02 C05 C06 C07");
    let own = ids("C03 C04 D01 D02 G01 G02");
    for limit in 1..12 {
        let mut after: Option<ConversationId> = None;
        let mut all = Vec::new();
        loop {
            let mut walk = PageMerger::new(limit);
            for list in [&public, &own] {
                let rest: Vec<_> = list
                    .iter()
                    .filter(|id| after.as_ref().is_none_or(|after| *id > after))
                    .cloned()
                    .collect();
                let more = rest.len() > limit;
                let rows = rest.into_iter().take(limit).map(|id| (id, ())).collect();
                walk.take(&ListPage { rows, more }, |_, ()| true);
            }
            let (page, next) = walk.finish();
            assert!(page.len() <= limit);
            all.extend(page);
            after = next;
            if after.is_none() {
                break;
            }
        }
        let mut combined = [public.clone(), own.clone()].concat();
        combined.sort_unstable();
        assert_eq!(all, combined, "limit {limit}");
    }
}

#[test]
fn parses_slack_type_names() {
    let named = |types: &[&str]| {
        ConversationKinds::from_names(&types.iter().map(|t| (*t).to_owned()).collect::<Vec<_>>())
    };
    assert_eq!(named(&["im", "public_channel"]).map(|kinds| kinds.includes_private()), Ok(true));
    assert_eq!(named(&["public_channel"]).map(|kinds| kinds.includes_private()), Ok(false));
    assert_eq!(named(&["channels"]).map_err(|failure| failure.code), Err("invalid_types".into()));
}

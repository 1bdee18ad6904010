//! Tests of id parsing, id generation and direct conversation ids.

use super::*;
use proptest::prelude::*;

fn users(ids: &[&str]) -> Vec<UserId> {
    ids.iter().map(|id| UserId::parse(id).expect("a test's user id")).collect()
}

fn workspace(id: &str) -> WorkspaceId {
    WorkspaceId::parse(id).expect("a test's workspace id")
}

#[test]
fn id_parses_only_as_its_own_kind() {
    assert!(UserId::parse("U061F7AUR").is_ok() && UserId::parse("W012A3CDE").is_ok());
    for id in ["C0EAQDV4Z", "G0AKFJBEU", "D0G9QPY56"] {
        assert!(
            ConversationId::parse(id).is_ok()
                && UserId::parse(id).is_err()
                && WorkspaceId::parse(id).is_err()
        );
    }
    let why = UserId::parse("C0EAQDV4Z").map_err(|e| e.to_string());
    assert_eq!(why, Err(r#""C0EAQDV4Z" is not a user id (U…): it has the wrong first letter"#.to_owned()));
}

#[test]
fn rejects_anything_but_upper_case_letters_and_digits() {
    let long = format!("C{}", "A".repeat(ID_BYTES_MAX));
    for text in
        ["", "C", "c0eaqdv4z", "C0eaqdv4z", "C 1", "C1\n", "C1\0", "CÄ", "Ç1", "C١", "🦀", "C-1", &long]
    {
        assert!(ConversationId::parse(text).is_err(), "{text:?}");
    }
    assert!(ConversationId::parse(&long[..ID_BYTES_MAX]).is_ok());
}

#[test]
fn workspace_id_encodes_its_spread() {
    let spreads =
        [Spread::Blocks(0), Spread::Blocks(1), Spread::Blocks(8), Spread::Block(0), Spread::Block(200)];
    let made = spreads.map(|spread| WorkspaceId::new(7, spread));
    let texts = ["T7000000000", "T70000000001", "T70000000008", "T700000000000", "T7000000000C8"];
    assert_eq!(made.each_ref().map(WorkspaceId::as_str), texts);
    assert_eq!(made.map(|id| workspace(id.as_str()).spread()), spreads);
    for foreign in ["T1", "T024BE7LD", "TZZZZZZZZZZ", "TZZZZZZZZZZ9", "TZZZZZZZZZZZZ", "TZZZZZZZZZZ0000"] {
        assert_eq!(workspace(foreign).spread(), Spread::Blocks(0), "{foreign}");
    }
}

#[test]
fn an_error_quotes_no_more_than_an_ids_length() {
    let error = UserId::parse(&"ü".repeat(100_000)).expect_err("not an id");
    assert!(error.to_string().chars().count() < 2 * ID_BYTES_MAX, "{error}");
}

#[test]
fn a_channel_is_a_conversation_a_workspace_or_a_user() {
    for text in ["C0EAQDV4Z", "D0G9QPY56", "ws:T061EG9R6", "user:U061F7AUR"] {
        assert_eq!(ChannelId::parse(text).map(|id| id.to_string()), Ok(text.to_owned()));
    }
    for text in [
        "ws:U061F7AUR",
        "user:T061EG9R6",
        "ws:",
        "user:",
        ":",
        "ws:ws:T1",
        "C1:C1",
        "WS:T061EG9R6",
        "T061EG9R6",
    ] {
        assert!(ChannelId::parse(text).is_err(), "{text:?}");
    }
}

#[test]
fn minted_ids_are_pinned_and_match_slacks_patterns() {
    assert_eq!(mint('C', 0), "C0000000000");
    assert_eq!(mint('U', 35), "UZ000000000");
    assert_eq!(mint('T', u64::MAX), mint('T', u64::MAX % 36u64.pow(10)));
}

#[test]
fn a_direct_id_depends_on_who_is_in_it_not_on_their_order() {
    let t = workspace("T1");
    let [ab, ba, aab] = [["U1", "U2"].as_slice(), &["U2", "U1"], &["U1", "U1", "U2"]].map(users);
    assert_eq!(direct(&t, &ab), direct(&t, &ba));
    assert_eq!(direct(&t, &ab), direct(&t, &aab), "a duplicate member changes nothing");
    assert_ne!(direct(&t, &ab), direct(&t, &users(&["U1", "U3"])));
    assert_ne!(direct(&t, &ab), direct(&workspace("T2"), &ab), "the id depends on the workspace");
    assert_ne!(
        direct(&t, &users(&["U1", "U23"])),
        direct(&t, &users(&["U12", "U3"])),
        "member ids are separated in the hash input"
    );
}

#[test]
fn direct_ids_start_with_d_up_to_two_people_and_with_g_beyond() {
    let t = workspace("T1");
    let letter = |ids: &[&str]| direct(&t, &users(ids)).as_str().chars().next();
    assert_eq!(letter(&["U1"]), Some('D'));
    assert_eq!(letter(&["U1", "U2"]), Some('D'));
    assert_eq!(letter(&["U1", "U2", "U3"]), Some('G'));
    assert_eq!(
        direct(&t, &users(&["U1", "U2"])).as_str(),
        "DGVUS4V5FZH",
        "pinned, because these ids are stored permanently"
    );
}

proptest! {
    #[test]
    fn whatever_is_minted_is_an_id_of_its_kind(random: u64) {
        for letter in ['C', 'G', 'D'] {
            let id = mint(letter, random);
            prop_assert_eq!(id.len(), 1 + ID_RANDOM_CHARS);
            prop_assert!(ConversationId::parse(&id).is_ok(), "{}", id);
        }
        prop_assert!(UserId::parse(&mint('U', random)).is_ok());
        prop_assert!(WorkspaceId::parse(&mint('T', random)).is_ok());
    }
    #[test]
    fn two_numbers_below_the_modulus_never_mint_the_same_id(a in 0..36u64.pow(10), b in 0..36u64.pow(10)) {
        prop_assert_eq!(mint('C', a) == mint('C', b), a == b);
    }
    #[test]
    fn any_text_is_rejected_or_round_trips(text in any::<String>()) {
        if let Ok(id) = ChannelId::parse(&text) {
            prop_assert_eq!(id.to_string(), text);
        }
    }
    #[test]
    fn id_like_text_is_rejected_or_round_trips(text in "(ws:|user:)?[A-Za-z]?[A-Z0-9é]{0,70}") {
        if let Ok(id) = ChannelId::parse(&text) {
            prop_assert_eq!(id.to_string(), text);
        }
    }
    #[test]
    fn every_order_of_the_same_people_is_the_same_conversation(
        (ids, shuffled) in prop::collection::vec("U[A-Z0-9]{1,10}", 1..9)
            .prop_flat_map(|ids| (Just(ids.clone()), Just(ids).prop_shuffle()))
    ) {
        let members = |ids: &[String]| users(&ids.iter().map(String::as_str).collect::<Vec<_>>());
        let t = workspace("T1");
        prop_assert_eq!(direct(&t, &members(&ids)), direct(&t, &members(&shuffled)));
    }
}

#[test]
fn file_id_encodes_owner_and_time_and_sorts_newest_first() {
    let ann = users(&["U061F7AUR01"])[0].clone();
    let us = 1_795_305_169_000_043;
    let file = FileId::new(us, u64::MAX, &ann);
    assert_eq!(FileId::parse(file.as_str()), Ok(file.clone()));
    assert_eq!((file.owner(), file.created_us()), (Some(ann.clone()), 1_795_305_169_000_000));
    assert!(FileId::new(us + 1000, 0, &ann) < file && file < FileId::new(us - 1000, 0, &ann));
    assert_ne!(FileId::new(us, 1, &ann), FileId::new(us, 2, &ann));
    for unusual in ["F12345678", "FZZZZZZZZZZZZZC0EAQDV4Z"] {
        let unusual = FileId::parse(unusual).expect("a file's id");
        assert_eq!((unusual.owner(), unusual.created_us()), (None, 0));
    }
}

proptest! {
    #[test]
    fn ids_are_ordered_as_text(start in "U[AB]{1,17}", one in "[AB]{0,3}", other in "[AB]{0,3}", end in "A{0,9}") {
        let [one, other] = [one, other].map(|middle| format!("{start}{middle}{end}"));
        prop_assert_eq!(users(&[&one]).cmp(&users(&[&other])), one.cmp(&other));
    }
}

//! Tests of messages with attached files.

use super::*;
use crate::conversation::files::{FILES_MAX, share_id};
use actors_store::ViewWrite;
use proto::v1::File;

fn with_files(text: &str, ids: &[&str]) -> Operation {
    let file = |id: &&str| File { id: (*id).to_owned(), name: "plan".into(), ..File::default() };
    let content = Content { files: ids.iter().map(file).collect(), ..content(text) };
    Operation::Post { content, thread_us: 0, reply_broadcast: false, client_msg_id: String::new() }
}

fn drop_file(file: &str, us: Micros) -> Operation {
    Operation::Drop { kind: ItemKind::SharedFile, id: share_id(file, us) }
}

/// Returns the ids and names of a message's files. A deleted file has an empty name.
fn names(fixture: &ConversationFixture, us: Micros) -> Vec<(&str, &str)> {
    let files = &fixture.rows[&us].content.as_ref().unwrap().files;
    files.iter().map(|file| (file.id.as_str(), file.name.as_str())).collect()
}

#[test]
fn files_survive_edits_until_deleted() {
    let mut fixture = ConversationFixture::new(ConversationKind::Public, 3);
    let us = fixture.run_as("UANN", with_files("", &["F1", "F2"])).unwrap();
    fixture.post_filler(6);
    fixture.run_as("UANN", edit(us, "look")).unwrap();
    assert_eq!(names(&fixture, us), [("F1", "plan"), ("F2", "plan")]);
    assert_eq!(
        fixture.run_as("UANN", drop_file("F1", us)),
        Err("no_permission"),
        "only the system can check the file's owner"
    );
    fixture.post_filler(6);
    fixture.system(drop_file("F1", us)).unwrap();
    assert_eq!(names(&fixture, us), [("F1", ""), ("F2", "plan")]);
    for gone in [drop_file("F1", us), drop_file("F3", us), drop_file("F2", 77)] {
        assert_eq!(fixture.system(gone), Err("item_not_found"));
    }
    fixture.run_as("UANN", delete(us)).unwrap();
    assert_eq!(
        fixture.system(drop_file("F2", us)),
        Err("item_not_found"),
        "the file was removed with the message"
    );
}

#[test]
fn file_list_tracks_posts_and_deletions() {
    let mut fixture = ConversationFixture::public();
    let views = |fixture: &mut ConversationFixture, body: Body| {
        let seq = fixture.seq + 1;
        let us = 2_000_000;
        let event = Event { seq, us, sender: "UANN".into(), body: Some(body), ..Event::default() };
        let items = fixture.conversation.apply(&event).views.into_iter().filter_map(|view| match view {
            ViewWrite::Item { id, .. } => Some(format!("+{id}")),
            ViewWrite::ItemGone { id, .. } => Some(format!("-{id}")),
            _ => None,
        });
        items.collect::<Vec<_>>()
    };
    let Operation::Post { content, .. } = with_files("", &["F1", "F2"]) else { panic!("it is a post") };
    let posted = Body::Posted(v1::Posted { content: Some(content), ..v1::Posted::default() });
    assert_eq!(views(&mut fixture, posted), ["+F1:2000000", "+F2:2000000"]);
    let deleted = Body::Deleted(v1::Deleted { target_us: 2_000_000, ..v1::Deleted::default() });
    assert_eq!(views(&mut fixture, deleted), ["-F1:2000000", "-F2:2000000"]);
}

#[test]
fn edit_adds_files_up_to_the_limit_and_deleted_ones_do_not_count() {
    let mut fixture = ConversationFixture::public();
    let ids: Vec<String> = (1..FILES_MAX).map(|number| format!("F{number}")).collect();
    let ids: Vec<&str> = ids.iter().map(String::as_str).collect();
    let us = fixture.run_as("UANN", with_files("", &ids)).unwrap();
    let attach = |id: &str| {
        let files = vec![File { id: id.to_owned(), ..File::default() }];
        Operation::Edit { target_us: us, content: Content { files, ..content("more") } }
    };

    fixture.run_as("UANN", attach("FLAST")).unwrap();
    assert_eq!(fixture.run_as("UANN", attach("FMORE")), Err("too_many_files"));
    assert_eq!(names(&fixture, us).len(), FILES_MAX);

    fixture.conversation.limits.message_edits_max = 10;
    fixture.system(drop_file("F1", us)).unwrap();
    fixture.run_as("UANN", attach("FMORE")).unwrap();
    assert_eq!(names(&fixture, us).len(), FILES_MAX + 1);
}

//! Tests of a deleted conversation.

use super::*;
use crate::deletion::erase;
use proto::v1::Erased;

#[test]
fn deleted_conversation_accepts_only_the_systems_removals() {
    let mut fixture = ConversationFixture::public();
    let us = fixture.run_as("UANN", post("before")).unwrap();
    fixture.run(erase(Erased { closed: true, ..Erased::default() })).unwrap();

    // Both are still members, until the system removes them.
    let kick = || Operation::Kick { user: user("UBOB") };
    for operation in [post("after"), edit(us, "after"), react(us, "wave"), kick()] {
        assert_eq!(fixture.run_as("UANN", operation), Err("channel_not_found"));
    }
    assert_eq!(fixture.system(post("after")), Err("channel_not_found"));

    fixture.system(kick()).unwrap();
    assert_eq!(fixture.row.unwrap().members, 1);
}

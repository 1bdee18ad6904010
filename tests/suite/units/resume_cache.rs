//! Decides whether a client may resume from the cache.

use actors_context::resume_cache::{ResumePosition, ResumeState};
use actors_model::login::Login;
use actors_model::scopes::Scopes;
use proto::id::{ChannelId, UserId, WorkspaceId};

fn channel(name: &str) -> ChannelId {
    ChannelId::parse(name).unwrap()
}

fn resume_state(token_hash: &str) -> ResumeState {
    let login = Login {
        workspace: WorkspaceId::parse("T1").unwrap(),
        user: UserId::parse("UANN").unwrap(),
        token_hash: token_hash.into(),
        scopes: Scopes::Default(&[]),
        bot_id: String::new(),
        app_id: String::new(),
        batches_presence: false,
        is_guest: false,
    };
    let positions = vec![ResumePosition { channel: channel("C1"), since: 5, cursor: 9 }];
    ResumeState { login, own: 3, places: positions }
}

#[test]
fn resumes_only_from_cursors_within_the_previous_session() {
    let resumes = |own: Option<u64>, conversations: &[(&str, u64)]| {
        let own = own.map(|own| (ChannelId::User(UserId::parse("UANN").unwrap()), own));
        let named = conversations.iter().map(|(name, seq)| (channel(name), *seq));
        resume_state("h").can_resume_from(&named.chain(own).collect())
    };
    assert!(resumes(Some(3), &[("C1", 9)]) && resumes(Some(1), &[("C1", 5)]));
    assert!(!resumes(Some(3), &[("C1", 4)]), "the cursor may precede the user's join");
    assert!(
        !resumes(Some(3), &[("C1", 10)]) && !resumes(Some(4), &[("C1", 9)]),
        "the client was connected elsewhere in between"
    );
    assert!(!resumes(Some(3), &[]) && !resumes(None, &[("C1", 9)]), "the client starts without a cursor");
    assert!(!resumes(Some(3), &[("C1", 9), ("C2", 1)]), "the client names an additional conversation");
}

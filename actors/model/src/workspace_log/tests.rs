//! Tests of a workspace's log: the validity and uniqueness of names.

use super::*;
use actors_store::ViewWrite;

struct WorkspaceFixture {
    log: WorkspaceLog,
    seq: u64,
    rows: BTreeMap<ConversationId, ConversationRow>,
}

fn user(name: &str) -> UserId {
    UserId::parse(name).unwrap()
}
fn channel(name: &str) -> ConversationId {
    ConversationId::parse(name).unwrap()
}

impl WorkspaceFixture {
    fn new() -> Self {
        let mut fixture = Self { log: WorkspaceLog::default(), seq: 0, rows: BTreeMap::new() };
        assert_eq!(
            fixture.add_user("UANN", "ann", ""),
            Err("team_not_found"),
            "the workspace must be created first"
        );
        fixture.run(Operation::CreateWorkspace { name: "Test".into(), domain: "test".into() }).unwrap();
        fixture.add_user("UANN", "ann", "ann@example.org").unwrap();
        fixture
    }
    /// Runs a command and returns its event's seq, or 0 if it was a no-op.
    fn run(&mut self, verb: Operation) -> Result<u64, &'static str> {
        match self.log.decide(&Command::system("", verb)) {
            Decision::Append(draft) => {
                self.seq += 1;
                let event = Event { seq: self.seq, us: self.seq, body: Some(draft.body), ..Event::default() };
                for view in self.log.apply(&event).views {
                    if let ViewWrite::Conversation { channel, row } = view {
                        self.rows.insert(channel, row);
                    }
                }
                Ok(self.seq)
            }
            Decision::Nothing(_) => Ok(0),
            Decision::Refuse(refusal) => Err(refusal.code()),
            Decision::Need(need) => {
                panic!("all workspace state is in memory, but the command needs {need:?}")
            }
        }
    }
    fn add_user(&mut self, id: &str, name: &str, email: &str) -> Result<u64, &'static str> {
        self.run(Operation::AddUser {
            user: user(id),
            name: name.into(),
            real_name: String::new(),
            email: email.into(),
            bot_id: String::new(),
            admin: false,
        })
    }
    fn add_conversation(
        &mut self,
        id: &str,
        name: &str,
        kind: ConversationKind,
    ) -> Result<u64, &'static str> {
        let members = vec![user("UANN")];
        self.run(Operation::AddConversation { channel: channel(id), name: name.into(), kind, members })
    }
    fn rename(&mut self, id: &str, name: &str) -> Result<u64, &'static str> {
        self.run(Operation::RenameConversation { channel: channel(id), name: name.into() })
    }
}

const PUBLIC: ConversationKind = ConversationKind::Public;

#[test]
fn a_conversations_name_follows_slacks_rules() {
    let mut fixture = WorkspaceFixture::new();
    let long = "ü".repeat(NAME_CHARS_MAX);
    for (number, name) in ["general", "a", "9-lives_", "日本語", "straße", &long].into_iter().enumerate()
    {
        assert!(fixture.add_conversation(&format!("C{number}"), name, PUBLIC).is_ok(), "{name}");
    }
    let too_long = "x".repeat(NAME_CHARS_MAX + 1);
    let refused = [
        ("", "invalid_name_required"),
        (too_long.as_str(), "invalid_name_maxlength"),
        ("General", "invalid_name_specials"),
        ("two words", "invalid_name_specials"),
        ("a.b", "invalid_name_specials"),
        ("a\nb", "invalid_name_specials"),
        ("Ärger", "invalid_name_specials"),
        ("-_-", "invalid_name_punctuation"),
    ];
    for (name, why) in refused {
        assert_eq!(fixture.add_conversation("C99", name, PUBLIC), Err(why), "{name:?}");
        assert_eq!(fixture.rename("C0", name), Err(why), "{name:?}");
    }
}

#[test]
fn names_are_unique_across_public_and_private_until_released() {
    let mut fixture = WorkspaceFixture::new();
    fixture.add_conversation("C1", "one", ConversationKind::Private).unwrap();
    assert_eq!(fixture.add_conversation("C2", "one", PUBLIC), Err("name_taken"));
    assert_eq!(fixture.add_conversation("C1", "other", PUBLIC), Ok(0), "the same conversation again");
    fixture.add_conversation("C2", "two", PUBLIC).unwrap();
    assert_eq!(fixture.rename("C2", "one"), Err("name_taken"));
    assert_eq!(fixture.rename("C2", "two"), Ok(0));
    assert!(fixture.rename("C1", "three").is_ok());
    assert!(fixture.rename("C2", "one").is_ok(), "it is free now");
    assert_eq!(fixture.add_conversation("C3", "three", PUBLIC), Err("name_taken"));
    assert_eq!(fixture.rename("C9", "nine"), Err("channel_not_found"));
}

#[test]
fn direct_conversations_have_no_names_to_take() {
    let mut fixture = WorkspaceFixture::new();
    for (id, kind) in
        [("D1", ConversationKind::Im), ("D2", ConversationKind::Im), ("G1", ConversationKind::Mpim)]
    {
        assert!(fixture.add_conversation(id, "", kind).is_ok(), "{id}");
    }
}

#[test]
fn imported_conversation_keeps_creation_time_and_needs_unique_name() {
    let mut fixture = WorkspaceFixture::new();
    let mut import = |id: &str, name: &str| {
        let added = v1::ConversationAdded {
            channel: id.into(),
            name: name.into(),
            kind: ConversationKind::Public.into(),
            created_us: 7,
            ..v1::ConversationAdded::default()
        };
        let what = Box::new(Body::ConversationAdded(added));
        fixture.run(Operation::Import { at_us: 0, after_us: 0, what })
    };
    assert!(import("C1", "old").is_ok());
    assert_eq!(import("C1", "old"), Ok(0), "already imported");
    assert_eq!(import("C2", "old"), Err("name_taken"));
    assert_eq!(fixture.rows[&channel("C1")].created_us, 7);
}

#[test]
fn members_must_be_users_of_the_workspace() {
    let mut fixture = WorkspaceFixture::new();
    let members = vec![user("UANN"), user("UEVE")];
    let add =
        Operation::AddConversation { channel: channel("C1"), name: "one".into(), kind: PUBLIC, members };
    assert_eq!(fixture.run(add), Err("user_not_found"));
}

#[test]
fn user_names_and_emails_are_unique_ignoring_case() {
    let mut fixture = WorkspaceFixture::new();
    assert_eq!(fixture.add_user("UBOB", "Ann", ""), Err("name_taken"));
    assert_eq!(fixture.add_user("UBOB", "bob", "ANN@example.org"), Err("email_taken"));
    for name in ["", "a\u{7}b", &"x".repeat(NAME_CHARS_MAX + 1)] {
        assert_eq!(fixture.add_user("UBOB", name, ""), Err("invalid_name"), "{name:?}");
    }
    assert!(fixture.add_user("UBOB", "bob", "").is_ok());
    assert!(fixture.add_user("ULONG", &"ü".repeat(NAME_CHARS_MAX), "").is_ok());
    assert!(fixture.add_user("UEVE", "eve", "").is_ok(), "an empty email address never conflicts");
    assert_eq!(fixture.add_user("UANN", "anything", ""), Ok(0), "the same user again");
}

#[test]
fn user_with_bot_id_is_a_bot() {
    let mut fixture = WorkspaceFixture::new();
    for (id, bot_id) in [("UBOB", ""), ("UBOT", "B1")] {
        let [name, bot_id] = [id.to_lowercase(), bot_id.to_owned()];
        let real_name = String::new();
        let email = String::new();
        let add = Operation::AddUser { user: user(id), name, real_name, email, bot_id, admin: false };
        let Decision::Append(draft) = fixture.log.decide(&Command::system("", add)) else {
            panic!("{id} is new")
        };
        let Body::UserAdded(added) = draft.body else { panic!("a user is added") };
        assert_eq!(added.bot, id == "UBOT");
    }
}

#[test]
fn state_rebuilt_from_views_enforces_the_same_rules() {
    let mut fixture = WorkspaceFixture::new();
    fixture.add_conversation("C1", "one", PUBLIC).unwrap();
    let workspace = Some(WorkspaceRow { name: "Test".into(), ..WorkspaceRow::default() });
    let ann = UserRow { name: "ann".into(), email: "ann@example.org".into(), ..UserRow::default() };
    let rows = fixture.rows.into_iter().collect();
    let log = WorkspaceLog::new(workspace, vec![(user("UANN"), ann)], rows);
    let mut again = WorkspaceFixture { log, seq: fixture.seq, rows: BTreeMap::new() };
    assert_eq!(again.add_conversation("C2", "one", PUBLIC), Err("name_taken"));
    assert_eq!(again.add_user("UBOB", "ann", ""), Err("name_taken"));
    assert_eq!(again.add_user("UBOB", "bob", "ann@example.org"), Err("email_taken"));
    let again = again.run(Operation::CreateWorkspace { name: "Test".into(), domain: "test".into() });
    assert_eq!(again, Ok(0));
}

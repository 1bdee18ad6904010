//! On the in-memory store: closed logs refuse late commands, long logs are emptied, and views still equal their folds.

use crate::core::rig::{Rig, post_op, text_of, user_id};
use actors_deletion::Subject;
use actors_model::command::{Command, Operation};
use actors_model::item_table::PutCondition;
use actors_store::{BUCKET_ROWS, LogId, READ_ROWS_MAX};
use futures::future::join_all;
use proto::id::ConversationId;
use proto::v1::item_row::What;
use proto::v1::{Asked, Credential, Event, ItemKind, ItemRow, TokenKind};
use serde_json::json;
use simulations::fold::compare::{self, Effort};
use simulations::fold::{ConversationFold, UserFold, WorkspaceFold};

const ADDRESS: &str = "bob@example.org";

async fn delete(rig: &Rig, subject: Subject) {
    actors_deletion::attach_file_storage(&rig.context);
    assert_eq!(
        Box::pin(actors_deletion::start(&rig.context, &rig.workspace, &subject, vec![ADDRESS.to_owned()]))
            .await,
        Ok(true)
    );
    let is_done = async || actors_deletion::list(&rig.context, None).await.unwrap()[0].finished_us != 0;
    rig.until("the deletion", is_done).await;
}

async fn events(rig: &Rig, log: &LogId) -> Vec<Event> {
    let mut all: Vec<Event> = Vec::new();
    loop {
        let page = rig.store.log(log, all.last().map_or(0, |last| last.seq), READ_ROWS_MAX).await.unwrap();
        if page.events.is_empty() {
            return all;
        }
        all.extend(page.events);
    }
}

async fn assert_folds(rig: &Rig, channels: &[&str]) {
    let (store, workspace) = (&*rig.store, &rig.workspace);
    for log in channels.iter().map(|channel| rig.log(channel)) {
        let events = events(rig, &log).await;
        let fold = ConversationFold::of(&events).unwrap();
        fold.check_redactions(&events).unwrap();
        compare::conversation(store, &log, &fold, rig.context.host.entropy(), Effort::Exhaustive)
            .await
            .unwrap();
        rig.until("the follow-ups", async || compare::joined(store, &log, &fold).await.is_ok()).await;
    }
    for user in ["ann", "bob"].map(user_id) {
        let fold = UserFold::of(&events(rig, &LogId::of_user(workspace, &user)).await).unwrap();
        compare::user_views(store, workspace, &user, &fold).await.unwrap();
    }
    let fold = WorkspaceFold::of(&events(rig, &LogId::of_workspace(workspace)).await).unwrap();
    compare::workspace_views(store, workspace, &fold).await.unwrap();
}

async fn refusal(rig: &Rig, log: LogId, verb: Operation) -> String {
    rig.context.execute(log, Command::system("", verb)).await.unwrap_err().code().to_owned()
}

#[test]
fn late_commands_are_refused_and_views_equal_their_folds() {
    Rig::run(async |rig| {
        let (tea, kept) =
            (rig.channel("tea", &["ann", "bob"]).await, rig.channel("kept", &["ann", "bob"]).await);
        for channel in [&tea, &kept] {
            rig.post_as("ann", channel, "hers").await;
            rig.post_as("bob", channel, "his").await;
            rig.execute_as("bob", channel, Operation::SetTopic { topic: "his".into() }).await.unwrap();
        }
        let (channel, own) = (ConversationId::parse(&tea).unwrap(), LogId::of_workspace(&rig.workspace));
        let rename = json!({ "workspace": "Test", "name": "New" });
        actors_admin::run(&rig.context, "workspace.rename", &rename).await.unwrap();
        delete(rig, Subject::Channel(channel.clone())).await;
        delete(rig, Subject::User { user: user_id("bob"), messages: true, files: true }).await;
        let again = rig.channel("tea", &["ann"]).await;

        let follow_up = Operation::Rename { name: "late".into(), by: String::new() };
        for verb in [post_op("late"), follow_up, Operation::Invite { user: user_id("ann") }] {
            assert_eq!(refusal(rig, rig.log(&tea), verb).await, "channel_not_found");
        }
        let rename = Operation::RenameConversation { channel, name: "late".into() };
        assert_eq!(refusal(rig, own.clone(), rename.clone()).await, "channel_not_found");
        let change =
            Operation::ChangeUser { user: user_id("bob"), fields: vec![("title".into(), "late".into())] };
        assert_eq!(refusal(rig, own.clone(), change).await, "user_erased");
        let token = Operation::IssueToken { hash: "00".into(), kind: TokenKind::User, scopes: Vec::new() };
        assert_eq!(
            refusal(rig, LogId::of_user(&rig.workspace, &user_id("bob")), token).await,
            "account_inactive"
        );
        Box::pin(assert_folds(rig, &[&tea, &kept, &again])).await;

        delete(rig, Subject::Workspace).await;
        assert_eq!(refusal(rig, own, rename).await, "team_not_found");
        Box::pin(assert_folds(rig, &[&tea, &kept, &again])).await;
    });
}

#[test]
fn a_long_log_and_many_users_take_several_parts() {
    Rig::run(async |rig| {
        let names: Vec<String> = (0..40).map(|number| format!("u{number}")).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        rig.create_workspace(&rig.workspace, &names).await;
        let long = rig.channel("long", &names).await;
        let log = rig.log(&long);
        for _ in 0..2 * BUCKET_ROWS / 128 {
            let post = |_| rig.context.execute(log.clone(), Command::system("", post_op("text")));
            assert!(join_all((0..128).map(post)).await.iter().all(Result::is_ok));
        }
        delete(rig, Subject::Workspace).await;
        let left = events(rig, &log).await;
        assert_eq!(left[0].seq, BUCKET_ROWS + 1);
        assert!(left.iter().filter_map(text_of).all(|text| text.is_empty()));
        let record = &actors_deletion::list(&rig.context, None).await.unwrap()[0];
        assert_eq!((record.visited, record.visits), (85, 85));
    });
}

#[test]
fn a_person_leaves_the_records_of_invitations_provisioning_and_apps() {
    Rig::run(async |rig| {
        let (own, app) =
            (LogId::of_workspace(&rig.workspace), LogId::of_user(&rig.workspace, &user_id("ann")));
        for (id, note, email) in [
            ("invitation:1", String::new(), ADDRESS),
            ("invitation:2", String::new(), "eve@example.org"),
            ("scim-name:1", user_id("bob").to_string(), ADDRESS),
        ] {
            let credential =
                Credential { note, data: json!({ "email": email }).to_string(), ..Credential::default() };
            let item = ItemRow { what: Some(What::Credential(credential)), ..ItemRow::default() };
            let keep = Operation::Keep { id: id.into(), item, when: PutCondition::Absent };
            rig.context.execute(own.clone(), Command::system("", keep)).await.unwrap();
        }
        let asked = Asked { user: user_id("bob").to_string(), payload: ADDRESS.into(), ..Asked::default() };
        rig.context.execute(app.clone(), Command::system("", Operation::Ask(asked))).await.unwrap();
        delete(rig, Subject::User { user: user_id("bob"), messages: false, files: false }).await;
        let items = rig.store.items(&own, ItemKind::Credential, None, READ_ROWS_MAX).await.unwrap();
        let left = format!("{items:?} {:?} {:?}", events(rig, &own).await, events(rig, &app).await);
        assert!(!left.contains(ADDRESS) && items.rows.len() == 1, "{left}");
        Box::pin(assert_folds(rig, &[])).await;
    });
}

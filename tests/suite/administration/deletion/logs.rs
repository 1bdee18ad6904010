//! On the in-memory store: closed logs refuse late commands, long logs are emptied, and views still equal their folds.

use crate::prelude::*;
use actors_deletion::Subject;
use actors_model::command::Operation;
use actors_model::item_table::PutCondition;
use actors_store::{BUCKET_ROWS, LogId, READ_ROWS_MAX};
use proto::id::ConversationId;
use proto::v1::item_row::What;
use proto::v1::{Asked, Credential, ItemKind, ItemRow, TokenKind};
use simulations::fold::compare::{self, Effort};
use simulations::fold::{ConversationFold, UserFold, WorkspaceFold};

const ADDRESS: &str = "bob@example.org";

async fn delete(node: &LocalNode, subject: Subject) {
    actors_deletion::attach_file_storage(&node.context);
    let starting = actors_deletion::start(&node.context, &node.workspace, &subject, vec![ADDRESS.to_owned()]);
    assert_eq!(Box::pin(starting).await, Ok(true));
    let is_done = async || actors_deletion::list(&node.context, None).await.unwrap()[0].finished_us != 0;
    node.until("the deletion", is_done).await;
}

async fn assert_folds(node: &LocalNode, channels: &[&str]) {
    let store = &*node.store;
    let workspace = &node.workspace;
    for log in channels.iter().map(|channel| node.log(channel)) {
        let events = node.events(&log).await;
        let fold = ConversationFold::of(&events).unwrap();
        fold.check_redactions(&events).unwrap();
        compare::conversation(store, &log, &fold, node.context.host.entropy(), Effort::Exhaustive)
            .await
            .unwrap();
        node.until("the follow-ups", async || compare::joined(store, &log, &fold).await.is_ok()).await;
    }
    for user in ["ann", "bob"].map(user_id) {
        let fold = UserFold::of(&node.events(&LogId::of_user(workspace, &user)).await).unwrap();
        compare::user_views(store, workspace, &user, &fold).await.unwrap();
    }
    let fold = WorkspaceFold::of(&node.events(&LogId::of_workspace(workspace)).await).unwrap();
    compare::workspace_views(store, workspace, &fold).await.unwrap();
}

async fn refusal(node: &LocalNode, log: LogId, verb: Operation) -> String {
    node.system(log, verb).await.unwrap_err().code().to_owned()
}

#[test]
fn late_commands_are_refused_and_views_equal_their_folds() {
    LocalNode::run(async |node| {
        let tea = node.channel_of("tea", &["ann", "bob"]).await;
        let kept = node.channel_of("kept", &["ann", "bob"]).await;
        for channel in [&tea, &kept] {
            node.post_as("ann", channel, "hers").await;
            node.post_as("bob", channel, "his").await;
            node.execute_as("bob", channel, Operation::SetTopic { topic: "his".into() }).await.unwrap();
        }
        let channel = ConversationId::parse(&tea).unwrap();
        let own = LogId::of_workspace(&node.workspace);
        let rename = json!({ "workspace": "Test", "name": "New" });
        actors_admin::run(&node.context, "workspace.rename", &rename).await.unwrap();
        delete(node, Subject::Channel(channel.clone())).await;
        delete(node, Subject::User { user: user_id("bob"), messages: true, files: true }).await;
        let again = node.channel_of("tea", &["ann"]).await;

        let follow_up = Operation::Rename { name: "late".into(), by: String::new() };
        for verb in [post_op("late"), follow_up, Operation::Invite { user: user_id("ann") }] {
            assert_eq!(refusal(node, node.log(&tea), verb).await, "channel_not_found");
        }
        let rename = Operation::RenameConversation { channel, name: "late".into() };
        assert_eq!(refusal(node, own.clone(), rename.clone()).await, "channel_not_found");
        let change =
            Operation::ChangeUser { user: user_id("bob"), fields: vec![("title".into(), "late".into())] };
        assert_eq!(refusal(node, own.clone(), change).await, "user_erased");
        let token = Operation::IssueToken { hash: "00".into(), kind: TokenKind::User, scopes: Vec::new() };
        let refused = refusal(node, LogId::of_user(&node.workspace, &user_id("bob")), token).await;
        assert_eq!(refused, "account_inactive");
        Box::pin(assert_folds(node, &[&tea, &kept, &again])).await;

        delete(node, Subject::Workspace).await;
        assert_eq!(refusal(node, own, rename).await, "team_not_found");
        Box::pin(assert_folds(node, &[&tea, &kept, &again])).await;
    });
}

#[test]
fn a_long_log_and_many_users_take_several_parts() {
    LocalNode::run(async |node| {
        let names: Vec<String> = (0..40).map(|number| format!("u{number}")).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        node.create_workspace(&node.workspace, &names).await;
        let long = node.channel_of("long", &names).await;
        let log = node.log(&long);
        for _ in 0..2 * BUCKET_ROWS / 128 {
            let post = |_| node.system(log.clone(), post_op("text"));
            assert!(join_all((0..128).map(post)).await.iter().all(Result::is_ok));
        }
        delete(node, Subject::Workspace).await;
        let left = node.events(&log).await;
        assert_eq!(left[0].seq, BUCKET_ROWS + 1);
        assert!(left.iter().filter_map(text_of).all(|text| text.is_empty()));
        let record = &actors_deletion::list(&node.context, None).await.unwrap()[0];
        assert_eq!((record.visited, record.visits), (85, 85));
    });
}

#[test]
fn a_person_leaves_the_records_of_invitations_provisioning_and_apps() {
    LocalNode::run(async |node| {
        let own = LogId::of_workspace(&node.workspace);
        let app = LogId::of_user(&node.workspace, &user_id("ann"));
        for (id, note, email) in [
            ("invitation:1", String::new(), ADDRESS),
            ("invitation:2", String::new(), "eve@example.org"),
            ("scim-name:1", user_id("bob").to_string(), ADDRESS),
        ] {
            let credential =
                Credential { note, data: json!({ "email": email }).to_string(), ..Credential::default() };
            let item = ItemRow { what: Some(What::Credential(credential)), ..ItemRow::default() };
            let keep = Operation::Keep { id: id.into(), item, when: PutCondition::Absent };
            node.system(own.clone(), keep).await.unwrap();
        }
        let asked = Asked { user: user_id("bob").to_string(), payload: ADDRESS.into(), ..Asked::default() };
        node.system(app.clone(), Operation::Ask(asked)).await.unwrap();
        delete(node, Subject::User { user: user_id("bob"), messages: false, files: false }).await;
        let items = node.store.items(&own, ItemKind::Credential, None, READ_ROWS_MAX).await.unwrap();
        let left = format!("{items:?} {:?} {:?}", node.events(&own).await, node.events(&app).await);
        assert!(!left.contains(ADDRESS) && items.rows.len() == 1, "{left}");
        Box::pin(assert_folds(node, &[])).await;
    });
}

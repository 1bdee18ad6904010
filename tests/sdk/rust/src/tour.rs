//! Calls methods one at a time, through the client's typed function if it has one, and by name otherwise.
//!
//! It reads one JSON line per call, `["chat.postMessage", {"channel": ...}]`, and writes one, `{"own": true, "answer":
//! {...}}`.

use crate::recorder::Recorder;
use crate::{Failure, connector, token};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use slack_morphism::errors::SlackClientError;
use slack_morphism::prelude::*;

type Args = Map<String, Value>;
type Session<'a> = SlackClientSession<'a, Recorder>;

/// Calls methods with the token in `SLACK_TOKEN` until stdin ends.
pub async fn walk() -> Result<(), Failure> {
    let recorder = Recorder::new(connector()?);
    let slack = SlackClient::new(recorder.clone());
    let token = token("SLACK_TOKEN")?;
    let session = slack.open_session(&token);
    for line in std::io::stdin().lines() {
        let (method, args): (String, Args) = serde_json::from_str(&line?)?;
        let done = own(&slack, &session, &method, &args).await;
        let own = done.is_some();
        let done = match done {
            Some(done) => done,
            None => session.http_session_api.http_post::<_, Value>(&method, &args, None).await.map(drop),
        };
        let answer = match done {
            Ok(()) => recorder.last(),
            Err(SlackClientError::ApiError(refused)) => {
                serde_json::from_str(&refused.http_response_body.unwrap_or_default())?
            }
            Err(error) => return Err(format!("{method} {args:?}: {error}").into()),
        };
        println!("{}", json!({ "own": own, "answer": answer }));
    }
    Ok(())
}

/// Converts arguments to the client's request type, which uses lists in place of comma-separated strings.
fn given<T: DeserializeOwned>(args: &Args) -> ClientResult<T> {
    let list = |(name, value): (&String, &Value)| match value.as_str() {
        Some(text) if ["types", "users", "channels"].contains(&name.as_str()) => {
            (name.clone(), text.split(',').collect())
        }
        _ => (name.clone(), value.clone()),
    };
    let args: Args = args.iter().map(list).collect();
    serde_json::from_value(args.into()).map_err(|error| slack_morphism::errors::map_serde_error(error, None))
}

/// Calls a method's typed function with a request built from the arguments.
macro_rules! call {
    ($session:ident.$function:ident($args:ident)) => {
        match given($args) {
            Ok(request) => $session.$function(&request).await.map(drop),
            Err(error) => Err(error),
        }
    };
}

/// Calls a method through its typed function. Returns `None` if the client has none, or if it is faulty.
///
/// Three are faulty: `conversations_unarchive` calls `conversations.setTopic`, `users_identity` expects the response of
/// `users.getPresence`, and `chat_delete_scheduled_message` does not send `scheduled_message_id`.
async fn own(
    slack: &SlackClient<Recorder>,
    session: &Session<'_>,
    method: &str,
    args: &Args,
) -> Option<ClientResult<()>> {
    let (family, name) = method.split_once('.')?;
    match family {
        "chat" => chat(session, name, args).await,
        "conversations" => conversations(session, name, args).await,
        "files" => files(session, name, args).await,
        "users" => users(session, name, args).await,
        _ => others(slack, session, method, args).await,
    }
}

async fn chat(session: &Session<'_>, name: &str, args: &Args) -> Option<ClientResult<()>> {
    Some(match name {
        "appendStream" => call!(session.chat_append_stream(args)),
        "delete" => call!(session.chat_delete(args)),
        "getPermalink" => call!(session.chat_get_permalink(args)),
        "postEphemeral" => call!(session.chat_post_ephemeral(args)),
        "postMessage" => call!(session.chat_post_message(args)),
        "scheduleMessage" => call!(session.chat_schedule_message(args)),
        "scheduledMessages.list" => call!(session.chat_scheduled_messages_list(args)),
        "startStream" => call!(session.chat_start_stream(args)),
        "stopStream" => call!(session.chat_stop_stream(args)),
        "unfurl" => call!(session.chat_unfurl(args)),
        "update" => call!(session.chat_update(args)),
        _ => return None,
    })
}

async fn conversations(session: &Session<'_>, name: &str, args: &Args) -> Option<ClientResult<()>> {
    Some(match name {
        "archive" => call!(session.conversations_archive(args)),
        "close" => call!(session.conversations_close(args)),
        "create" => call!(session.conversations_create(args)),
        "history" => call!(session.conversations_history(args)),
        "info" => call!(session.conversations_info(args)),
        "invite" => call!(session.conversations_invite(args)),
        "join" => call!(session.conversations_join(args)),
        "kick" => call!(session.conversations_kick(args)),
        "leave" => call!(session.conversations_leave(args)),
        "list" => call!(session.conversations_list(args)),
        "members" => call!(session.conversations_members(args)),
        "open" => call!(session.conversations_open(args)),
        "rename" => call!(session.conversations_rename(args)),
        "replies" => call!(session.conversations_replies(args)),
        "setPurpose" => call!(session.conversations_set_purpose(args)),
        "setTopic" => call!(session.conversations_set_topic(args)),
        _ => return None,
    })
}

#[allow(deprecated)] // The tour also covers the deprecated `files.upload`.
async fn files(session: &Session<'_>, name: &str, args: &Args) -> Option<ClientResult<()>> {
    Some(match name {
        "completeUploadExternal" => call!(session.files_complete_upload_external(args)),
        "delete" => call!(session.files_delete(args)),
        "getUploadURLExternal" => call!(session.get_upload_url_external(args)),
        "info" => call!(session.files_info(args)),
        "list" => call!(session.files_list(args)),
        "upload" => call!(session.files_upload(args)),
        _ => return None,
    })
}

async fn users(session: &Session<'_>, name: &str, args: &Args) -> Option<ClientResult<()>> {
    Some(match name {
        "conversations" => call!(session.users_conversations(args)),
        "getPresence" => call!(session.users_get_presence(args)),
        "info" => call!(session.users_info(args)),
        "list" => call!(session.users_list(args)),
        "lookupByEmail" => call!(session.users_lookup_by_email(args)),
        "profile.get" => call!(session.users_profile_get(args)),
        "profile.set" => call!(session.users_profile_set(args)),
        "setPresence" => call!(session.users_set_presence(args)),
        _ => return None,
    })
}

async fn others(
    slack: &SlackClient<Recorder>,
    session: &Session<'_>,
    method: &str,
    args: &Args,
) -> Option<ClientResult<()>> {
    Some(match method {
        "agents.sessions.rename" => call!(session.agents_sessions_rename(args)),
        "agents.sessions.setStatus" => call!(session.agents_sessions_set_status(args)),
        "api.test" => call!(session.api_test(args)),
        "apps.connections.open" => call!(session.apps_connections_open(args)),
        "assistant.threads.setStatus" => call!(session.assistant_threads_set_status(args)),
        "assistant.threads.setSuggestedPrompts" => {
            call!(session.assistant_threads_set_suggested_prompts(args))
        }
        "assistant.threads.setTitle" => call!(session.assistant_threads_set_title(args)),
        "auth.test" => session.auth_test().await.map(drop),
        "bots.info" => call!(session.bots_info(args)),
        "emoji.list" => session.emoji_list().await.map(drop),
        "oauth.v2.access" => call!(slack.oauth2_access(args)),
        "pins.add" => call!(session.pins_add(args)),
        "pins.list" => call!(session.pins_list(args)),
        "pins.remove" => call!(session.pins_remove(args)),
        "reactions.add" => call!(session.reactions_add(args)),
        "reactions.get" => call!(session.reactions_get(args)),
        "reactions.remove" => call!(session.reactions_remove(args)),
        "stars.add" => call!(session.stars_add(args)),
        "stars.remove" => call!(session.stars_remove(args)),
        "team.info" => call!(session.team_info(args)),
        "team.profile.get" => call!(session.team_profile_get(args)),
        "usergroups.list" => call!(session.usergroups_list(args)),
        "usergroups.update" => call!(session.usergroups_update(args)),
        "usergroups.users.list" => call!(session.usergroups_users_list(args)),
        "views.open" => call!(session.views_open(args)),
        "views.publish" => call!(session.views_publish(args)),
        "views.push" => call!(session.views_push(args)),
        "views.update" => call!(session.views_update(args)),
        _ => return None,
    })
}

//! A Socket Mode app. It receives events, handles a slash command, and opens a modal when a button is pressed.
//!
//! It reports the events that the test waits for on stdout, one JSON line each.

use crate::{Failure, Slack, token};
use serde_json::{Value, json};
use slack_morphism::errors::SlackClientError;
use slack_morphism::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

/// The delay before reconnecting, in seconds. The client's default is 30.
const RECONNECT_S: u64 = 1;
const FIELD: &str = "what";

/// The events that the app has received.
#[derive(Default)]
pub struct ReceivedEvents {
    /// The number of connections so far.
    connections: usize,
    /// The texts of each message, including those before an edit, by timestamp.
    pub texts: BTreeMap<String, BTreeSet<String>>,
    /// The connection on which each mention first arrived, by event id.
    mentions: BTreeMap<String, usize>,
}

/// The app's state, shared between callbacks.
#[derive(Clone, Default)]
pub struct SocketModeApp(Arc<Mutex<ReceivedEvents>>);

impl SocketModeApp {
    /// Returns the events received so far.
    pub fn received(&self) -> MutexGuard<'_, ReceivedEvents> {
        self.0.lock().expect("the lock is not poisoned")
    }

    async fn of(states: &SlackClientEventsUserState) -> Self {
        states.read().await.get_user_state::<Self>().expect("the state of this program").clone()
    }

    /// Connects, and reconnects whenever the connection closes.
    pub async fn open(
        slack: Arc<Slack>,
    ) -> Result<(Self, SlackClientSocketModeListener<crate::Connector>), Failure> {
        let app = Self::default();
        let callbacks = SlackSocketModeListenerCallbacks::new()
            .with_hello_events(|_, _, states| on_hello(states))
            .with_push_events(on_event)
            .with_command_events(on_command)
            .with_interaction_events(on_interaction);
        let config = SlackClientSocketModeConfig::new()
            .with_max_connections_count(1)
            .with_reconnect_timeout_in_seconds(RECONNECT_S);
        let environment = SlackClientEventsListenerEnvironment::new(slack)
            .with_error_handler(on_error)
            .with_user_state(app.clone());
        let listener = SlackClientSocketModeListener::new(&config, Arc::new(environment), callbacks);
        listener.listen_for(&token("SLACK_APP_TOKEN")?).await?;
        listener.start().await;
        Ok((app, listener))
    }
}

/// Prints a JSON line for the test.
pub fn report(what: Value) {
    println!("{what}");
}

async fn on_hello(states: SlackClientEventsUserState) {
    let connections = {
        let app = SocketModeApp::of(&states).await;
        let mut received = app.received();
        received.connections += 1;
        received.connections
    };
    report(json!({ "connected": connections }));
}

/// Handles errors. The client acknowledges frames that it cannot parse, and reports them only here. It does not
/// acknowledge an event whose callback fails.
fn on_error(error: Failure, _: Arc<Slack>, _: SlackClientEventsUserState) -> HttpStatusCode {
    if let Some(SlackClientError::ProtocolError(error)) = error.downcast_ref() {
        report(json!({ "unread": error.to_string() }));
    }
    HttpStatusCode::BAD_REQUEST
}

async fn on_event(
    push: SlackPushEventCallback,
    _: Arc<Slack>,
    states: SlackClientEventsUserState,
) -> UserCallbackResult<()> {
    let app = SocketModeApp::of(&states).await;
    let mut received = app.received();
    match push.event {
        SlackEventCallbackBody::Message(event) => {
            let (ts, content) = match event.message {
                Some(changed) => (changed.ts, changed.content),
                None => (event.origin.ts, event.content),
            };
            let text = content.and_then(|content| content.text).unwrap_or_default();
            received.texts.entry(ts.0).or_default().insert(text);
        }
        SlackEventCallbackBody::AppMention(_) => {
            let id = push.event_id.0;
            let connection = received.connections;
            let first = *received.mentions.entry(id.clone()).or_insert(connection);
            report(json!({ "mention": { "id": id, "again": first != connection } }));
            // The test stops the server at this point.
            if first == connection {
                return Err("the mention is left unacknowledged until a later connection".into());
            }
        }
        // An event that this client cannot parse.
        SlackEventCallbackBody::Unknown(event) => report(json!({ "unread": event })),
        _ => {}
    }
    Ok(())
}

async fn on_command(
    command: SlackCommandEvent,
    _: Arc<Slack>,
    _: SlackClientEventsUserState,
) -> UserCallbackResult<SlackCommandEventResponse> {
    let text = format!("{} is live", command.text.unwrap_or_default());
    let button = SlackBlockButtonElement::new(pt!("Edit")).with_action_id("edit".into());
    let buttons = SlackActionsBlock::new(slack_blocks![button]).with_block_id("b".into());
    let content = SlackMessageContent::new().with_text(text).with_blocks(slack_blocks![buttons]);
    Ok(SlackCommandEventResponse::new(content).with_response_type(SlackMessageResponseType::InChannel))
}

async fn on_interaction(
    event: SlackInteractionEvent,
    slack: Arc<Slack>,
    _: SlackClientEventsUserState,
) -> UserCallbackResult<SlackInteractionResponse> {
    let token = token("SLACK_BOT_TOKEN")?;
    let session = slack.open_session(&token);
    match event {
        SlackInteractionEvent::BlockActions(press) => {
            let form = SlackApiViewsOpenRequest::new(press.trigger_id, form());
            let view = session.views_open(&form).await?.view;
            report(json!({ "view": view.state_params.id }));
        }
        SlackInteractionEvent::ViewSubmission(submission) => {
            let state = submission.view.state_params.state;
            let values = state.into_iter().flat_map(|state| state.values).flat_map(|(_, fields)| fields);
            let text = values.filter_map(|(_, field)| field.value).collect::<String>();
            if text.is_empty() {
                let errors = [(FIELD.to_owned(), "say something".to_owned())].into();
                let errors = SlackViewSubmissionErrorsResponse::new(errors);
                return Ok(SlackViewSubmissionResponse::Errors(errors).into());
            }
            let content = SlackMessageContent::new().with_text(format!("now it is {text}"));
            let channel = SlackChannelId::new("#general".to_owned());
            session.chat_post_message(&SlackApiChatPostMessageRequest::new(channel, content)).await?;
        }
        other => report(json!({ "unread": other })),
    }
    Ok(SlackInteractionResponse::Empty)
}

fn form() -> SlackView {
    let element = SlackBlockPlainTextInputElement::new().with_action_id("text".into());
    let field = SlackInputBlock::new(pt!("What"), element.into()).with_block_id(FIELD.into());
    let modal = SlackModalView::new(pt!("Edit"), slack_blocks![field]).with_submit(pt!("Save"));
    SlackView::Modal(modal)
}

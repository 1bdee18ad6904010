//! The buttons and menus of legacy attachments, which apps receive as `interactive_message`.

use crate::block_actions::{ActionContainer, Container};
use crate::{interaction, options};
use actors_api::args::RequiredText;
use actors_api::{ApiResult, Call, access, users};
use actors_slack::failure::Failure;
use actors_slack::json::{Object, object};
use proto::code;
use proto::ts;
use proto::v1::{Asked, AskedKind};
use serde_json::{Value, json};

pub(super) const PAYLOAD_TYPE: &str = "interactive_message";
/// Maximum length of a value, in characters (Slack's limit).
const VALUE_CHARS_MAX: usize = 2000;

actors_api::api_args! {
    /// The arguments of `chat.attachmentAction` and `chat.attachmentSuggestion`.
    pub struct Act<'a> {
        attachment_id: RequiredText<'a>,
        container: Container<'a>,
        name: RequiredText<'a>,
        value: String,
    }
}

/// A user's input to one attachment.
struct Input {
    container: ActionContainer,
    /// The attachment's position, from 1.
    number: usize,
    name: String,
    value: String,
}

fn not_found() -> Failure {
    Failure::named(code::ACTION_NOT_FOUND)
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// `chat.attachmentAction`: the caller pressed a button or selected an option.
pub async fn act(call: &Call) -> ApiResult {
    let args = Act::parse(&call.args);
    let input = Input::read(call, &args).await?;
    let Input { container, name, value, .. } = &input;
    // Several buttons may share a name.
    let action = if input.find("button", |button| input.is_value_of(button)).is_some() {
        json!({ "type": "button", "name": name, "value": value })
    } else {
        input.check_option(call).await?;
        json!({ "type": "select", "name": name, "selected_options": [{ "value": value }] })
    };
    let mut payload = input.payload(call).await?;
    payload.insert("actions".into(), json!([action]));
    if let Some(message) = container.payload_fields.get("message") {
        payload.insert("original_message".into(), message.clone());
    }
    let channel = container.channel.clone();
    let payload = Value::Object(payload).to_string();
    let asked = Asked { kind: AskedKind::Action.into(), channel, payload, ..Asked::default() };
    interaction::submit(call, &container.bot, asked).await?;
    Ok(Object::new())
}

/// `chat.attachmentSuggestion`: returns the options that an external menu offers for `value`.
pub async fn suggest(call: &Call) -> ApiResult {
    let args = Act::parse(&call.args);
    let input = Input::read(call, &args).await?;
    input.find("select", |menu| menu["data_source"] == "external").ok_or_else(not_found)?;
    let mut payload = input.payload(call).await?;
    payload.extend(object(json!({ "name": input.name, "value": input.value })));
    options::request(call, &input.container.bot, input.container.channel, payload).await
}

impl Input {
    #[cluster::boxed]
    async fn read(call: &Call, args: &Act<'_>) -> Result<Self, Failure> {
        let number = args.attachment_id.get()?.parse().ok().filter(|number| *number > 0);
        let number = number.ok_or_else(|| Failure::argument("attachment_id", "must be a position from 1"))?;
        let name = args.name.get()?.to_owned();
        let value = args.value.clone();
        if value.chars().count() > VALUE_CHARS_MAX {
            return Err(Failure::argument(
                "value",
                &format!("must have at most {VALUE_CHARS_MAX} characters"),
            ));
        }
        let container = ActionContainer::find(call, &args.container).await?;
        if container.channel.is_empty() {
            Err(not_found())
        } else {
            Ok(Self { container, number, name, value })
        }
    }

    fn attachment(&self) -> &Value {
        &self.container.content["attachments"][self.number - 1]
    }

    fn find(&self, kind: &str, fits: impl Fn(&Value) -> bool) -> Option<&Value> {
        items(&self.attachment()["actions"])
            .find(|action| action["name"] == self.name && action["type"] == kind && fits(action))
    }

    /// Apps also give numbers and booleans as values.
    fn is_value_of(&self, option: &Value) -> bool {
        match &option["value"] {
            Value::Null => self.value.is_empty(),
            Value::String(text) => *text == self.value,
            other => self.value.parse::<Value>().is_ok_and(|value| value == *other),
        }
    }

    /// Fails unless the named menu offers the value.
    async fn check_option(&self, call: &Call) -> Result<(), Failure> {
        let menu = self.find("select", |_| true).ok_or_else(not_found)?;
        let is_offered = match menu["data_source"].as_str() {
            Some("external") => true,
            Some("users") => return users::require_user(call, &self.value).await.map(drop),
            Some("channels" | "conversations") => call.visible(access::id(&self.value)?).await?.is_some(),
            _ => {
                let lists = items(&menu["option_groups"]).chain([menu]);
                lists.flat_map(|list| items(&list["options"])).any(|option| self.is_value_of(option))
            }
        };
        is_offered.then_some(()).ok_or_else(not_found)
    }

    /// Slack's payload has no `container`. A response finds the original message by it.
    async fn payload(&self, call: &Call) -> ApiResult {
        let ActionContainer { profile, payload_fields: fields, .. } = &self.container;
        let mut payload = interaction::base_payload(call, PAYLOAD_TYPE, profile).await?;
        payload.extend(object(json!({
            "callback_id": self.attachment()["callback_id"].as_str().unwrap_or_default(),
            "attachment_id": self.number.to_string(),
            "action_ts": ts::format(call.context.host.now_us()),
            "message_ts": fields["container"]["message_ts"],
            "container": fields["container"],
            "channel": fields["channel"],
            "is_app_unfurl": false,
        })));
        Ok(payload)
    }
}

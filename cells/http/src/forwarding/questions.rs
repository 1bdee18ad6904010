//! A gateway's own requests to another region: to locate a workspace, and for a browser that has sessions in several.

use super::Forwarder;
use super::locator::Home;
use super::routing_key::RoutingKey;
use crate::proxy::{RequestBody, whole_body};
use crate::{HttpResponse, api, page};
use actors_access::session_key::SessionKey;
use actors_accounts::{overview, sessions};
use actors_slack::failure::Failure;
use actors_slack::json::{Object, object};
use cluster::region::RegionId;
use hyper::{Request, StatusCode};
use proto::code;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::time::Duration;

/// The path of questions. It does not exist for clients.
pub(super) const PATH: &str = "/region/v1";
/// The time for an answer, including that for a new connection.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Question {
    Locate(RoutingKey),
    DescribeSession { cookie: String, channel: String },
    EndSession { cookie: String },
}

fn unavailable() -> Failure {
    Failure::named(code::SERVICE_UNAVAILABLE)
}

impl Forwarder<'_> {
    pub(super) async fn ask(self, region: &RegionId, question: &Question) -> Result<Value, Failure> {
        let body = RequestBody { start: json!(question).to_string().into(), rest: None };
        let request = Request::post(PATH).body(body).expect("the path is valid");
        metrics::counter!("waggle_forwarding_lookups_total").increment(1);
        let sent =
            self.context.host.timeout(ANSWER_TIMEOUT, Box::pin(self.state.connections.send(region, request)));
        let response =
            sent.await.ok().and_then(Result::ok).filter(|response| response.status() == StatusCode::OK);
        response
            .and_then(|response| serde_json::from_slice(&whole_body(&response)?).ok())
            .ok_or_else(unavailable)
    }

    pub(super) async fn answer(self, body: RequestBody) -> HttpResponse {
        let mut lease = cluster::memory::Lease::for_request(&self.gateway.0.host);
        let body = api::read(self.gateway, body, &mut lease).await.unwrap_or_default();
        let Ok(question) = serde_json::from_slice::<Question>(&body) else {
            return page::refusal(StatusCode::BAD_REQUEST, code::INVALID_JSON, None);
        };
        match Box::pin(self.evaluate(&question)).await {
            Ok(answer) => page::json(StatusCode::OK, &answer),
            Err(failure) => page::refusal(StatusCode::SERVICE_UNAVAILABLE, &failure.code, None),
        }
    }

    async fn evaluate(self, question: &Question) -> Result<Value, Failure> {
        Ok(match question {
            Question::Locate(key) => json!(self.matches(key).await?),
            Question::DescribeSession { cookie, channel } => {
                let key = SessionKey::from_cookie(cookie);
                Box::pin(overview::workspaces(self.context, key.as_slice(), channel)).await?.into()
            }
            Question::EndSession { cookie } => {
                let key = SessionKey::from_cookie(cookie);
                sessions::sign_out(self.context, key.as_ref()).await?;
                Value::Null
            }
        })
    }

    async fn ask_home(self, key: &SessionKey, question: Question) -> Result<Value, Failure> {
        match Box::pin(self.locate(&RoutingKey::Token(key.hash()))).await?.home {
            Home::Here => Box::pin(self.evaluate(&question)).await,
            Home::Peer(region) => Box::pin(self.ask(&region, &question)).await,
            Home::Changing => Err(unavailable()),
        }
    }

    /// Like [`overview::workspaces`], in all regions. A session whose home does not answer is left out.
    pub(crate) async fn list_sessions(self, keys: &[SessionKey], channel: &str) -> Object {
        let mut asked = Vec::new();
        for key in keys {
            asked.push(
                self.ask_home(
                    key,
                    Question::DescribeSession { cookie: key.cookie(), channel: channel.into() },
                ),
            );
        }
        let answers = futures::future::join_all(asked).await;
        let listed: Vec<&Value> =
            answers.iter().flatten().filter_map(|answer| answer["workspaces"].get(0)).collect();
        object(json!({ "workspaces": listed }))
    }

    /// Like [`sessions::sign_out`], in any region.
    pub(crate) async fn sign_out(self, key: &SessionKey) -> Result<(), Failure> {
        self.ask_home(key, Question::EndSession { cookie: key.cookie() }).await.map(drop)
    }

    /// Returns the id of a key's workspace, if a region that answers knows it.
    pub(crate) async fn workspace_of(self, key: RoutingKey) -> Option<String> {
        Some(Box::pin(self.locate(&key)).await.ok()?.workspace?.to_string())
    }
}

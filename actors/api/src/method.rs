//! The description of a Web API method: its requirements and its handler. `actors::methods` lists all methods.

use crate::{ApiResult, Call};
use actors_context::Context;
use actors_context::rate_limits::{RateLimited, Tier};
use actors_model::idempotency::Args;
use futures::future::BoxFuture;

/// The function that implements a method.
#[derive(Clone, Copy)]
pub enum MethodHandler {
    /// Needs no token.
    Open(for<'a> fn(&'a Context, &'a Args) -> BoxFuture<'a, ApiResult>),
    /// Needs an authenticated caller.
    Known(for<'a> fn(&'a Call) -> BoxFuture<'a, ApiResult>),
}

/// One method.
#[derive(Clone, Copy)]
pub struct Method {
    /// The method's name in Slack's API.
    pub name: &'static str,
    /// The rate tier.
    pub tier: Tier,
    /// The accepted scopes; any one is sufficient. If empty, no scope is needed.
    pub scopes: &'static [&'static str],
    /// The required arguments. A missing one gives `invalid_arguments`.
    pub required: &'static [&'static str],
    /// Whether app-level tokens may call the method.
    pub apps: bool,
    /// The handler.
    pub run: MethodHandler,
}

impl RateLimited for Method {
    fn rate_limit(&self) -> (&'static str, Tier) {
        (self.name, self.tier)
    }
}

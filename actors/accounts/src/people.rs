//! `/web/people`: the web client's directory of people and apps, which is read from the edge cache.

use crate::args;
use actors_api::{ApiResult, Call};
use actors_edge::edge_cache;
use actors_edge::edge_cache::directory::{Directory, User};
use actors_slack::json;
use serde_json::json;

/// Number of users in a page.
const PAGE_USERS: usize = 100;
/// Maximum number of users that one page examines, including the deactivated ones that it skips.
const EXAMINED_MAX: usize = 10_000;
/// Maximum number of apps that are listed.
const APPS_MAX: usize = 1000;

/// Lists the active users whose handles follow `after`, or with `apps` the active bots.
pub(crate) async fn list(call: &Call) -> ApiResult {
    let args = args::People::parse(&call.args);
    let after = args.after;
    let only_apps = args.apps.get()?;
    let snapshot = edge_cache::current(&call.context, call.workspace()).await?;
    Ok(snapshot.read(|directory| {
        let (users, next) = if only_apps {
            (directory.bots().filter(|(_, row)| !row.deactivated).take(APPS_MAX).collect(), None)
        } else {
            page(directory, &after)
        };
        let users: Vec<_> =
            users.into_iter().map(|(id, row)| crate::first_screen::user(call, id, row)).collect();
        json::object(json!({ "users": users, "next": next }))
    }))
}

/// Returns a page, and the handle after which the next one starts. Handles that differ only in case share a page.
fn page<'a>(directory: &'a Directory, after: &str) -> (Vec<User<'a>>, Option<&'a str>) {
    let mut users = Vec::new();
    let mut last = "";
    for (examined, (handle, user)) in
        directory.users_from(after).skip_while(|(handle, _)| *handle == after).enumerate()
    {
        if (users.len() >= PAGE_USERS || examined >= EXAMINED_MAX) && handle != last {
            return (users, Some(last));
        }
        last = handle;
        if !user.1.deactivated {
            users.push(user);
        }
    }
    (users, None)
}

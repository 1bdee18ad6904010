//! Searches in channels that the caller has not joined, and for people by their full names.

use super::Team;
use crate::prelude::*;

#[test]
fn a_search_covers_unjoined_channels_on_request_and_takes_full_names() {
    Team::test(async |team| {
        let node = team.node;
        let ada = node.person("countess").await;
        node.ok(&ada, "users.profile.set", json!({ "name": "real_name", "value": "Ada Lovelace" })).await;
        node.post(&ada, &node.channel(&ada, "notes").await, "engine").await;
        let total = async |user: &SlackUser, query: &str, include_public: bool| {
            let args = json!({ "query": query, "include_public": include_public });
            node.ok(user, "search.messages", args).await["messages"]["total"].take()
        };
        for (user, query, totals) in [
            (&team.member, "engine", [0, 1]),
            (&team.member, "engine -in:#notes", [0, 0]),
            (&team.guest, "engine", [0, 0]),
            (&team.bot, "engine", [0, 0]),
            (&ada, "from:@ada lovelace engine", [1, 1]),
            (&ada, "from:@Ada Lovelace loom", [0, 0]),
            (&ada, "engine -from:@Ada Lovelace", [0, 0]),
        ] {
            assert_eq!([total(user, query, false).await, total(user, query, true).await], totals, "{query}");
        }
        // A handle is a complete name, unless the caller has opted in.
        node.person("ada").await;
        let query = "from:@Ada Lovelace engine";
        assert_eq!([total(&ada, query, false).await, total(&ada, query, true).await], [0, 1]);
    });
}

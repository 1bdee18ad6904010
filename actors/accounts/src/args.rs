//! The arguments of the actions that need a session.

use actors_api::args::{Flag, RequiredText, TextList, Time};

actors_api::api_args! {
    pub(crate) struct AbsentMembers<'a> {
        pub(crate) channel: RequiredText<'a>,
        pub(crate) users: TextList<'a>,
    }

    pub(crate) struct Code<'a> {
        pub(crate) code: String,
    }

    pub(crate) struct Email<'a> {
        pub(crate) email: String,
    }

    pub(crate) struct Id<'a> {
        pub(crate) id: String,
    }

    pub(crate) struct ImportedLinks<'a> {
        pub(crate) links: TextList<'a>,
    }

    pub(crate) struct Invite<'a> {
        pub(crate) email: String,
        pub(crate) note: String,
        pub(crate) channels: TextList<'a>,
    }

    pub(crate) struct ListDrafts<'a> {
        pub(crate) id: Option<String>,
    }

    pub(crate) struct Passwords<'a> {
        pub(crate) current: String,
        pub(crate) password: String,
    }

    pub(crate) struct People<'a> {
        pub(crate) after: String,
        pub(crate) apps: Flag<false>,
    }

    pub(crate) struct SaveDraft<'a> {
        pub(crate) id: RequiredText<'a>,
        pub(crate) version: RequiredText<'a>,
        pub(crate) content: String,
        pub(crate) saves: TextList<'a>,
    }

    pub(crate) struct Subscription<'a> {
        pub(crate) endpoint: String,
        pub(crate) p256dh: String,
        pub(crate) auth: String,
    }

    pub(crate) struct Thread<'a> {
        pub(crate) channel: RequiredText<'a>,
        pub(crate) thread_ts: Time,
        pub(crate) with_unread: Flag<false>,
    }

    pub(crate) struct Unread<'a> {
        pub(crate) version: String,
    }
}

//! The arguments of the actions that need a session.

actors_api::method_args! {
    AbsentMembers { users: list }
    Code { code: text("") }
    Email { email: text("") }
    Id { id: text("") }
    ImportedLinks { links: list }
    Invite { email: text(""), note: text(""), channels: list }
    ListDrafts { id: text }
    Passwords { current: text(""), password: text("") }
    People { after: text(""), apps: flag(false) }
    SaveDraft { id: required text, version: required text, content: text(""), saves: list }
    Subscription { endpoint: text(""), p256dh: text(""), auth: text("") }
    Thread { thread_ts: time("thread_not_found"), with_unread: flag(false) }
    Unread { version: text("") }
}

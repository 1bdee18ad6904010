//! The reads of [`Store`](crate::Store). The trait, its wrappers, the remote store and its service expand this list.
//!
//! An entry is a trait method whose types are in scope in `lib.rs`. It may have two attributes, in this order:
//!
//! - `#[region(any)]` lets every storing region answer. Without it, the read fails outside its workspace's home region,
//!   and its first argument must be a log or a workspace.
//! - `#[call(Variant, Message { fields })]` is the read's `StoreCall` in `store.proto`, with one field for each
//!   argument. With `one_row_per = keys`, a response must have as many rows as that argument.
//!
//! A new type of result also needs a line in [`results`], and a new type of row needs one in [`rows`].

mod results;
pub(crate) mod rows;

/// Passes the list of reads to a macro.
macro_rules! for_each_read { ($generate:ident) => { $generate! {
    /// Returns the newest bucket and its head, or `None` for an empty log.
    #[region(any)] #[call(Head, StoreGetHead { log })]
    fn head(&self, log: &LogId) -> StoreFuture<Option<(u32, Head)>>;
    /// Returns the newest head of each log, in the order given. Takes one read.
    #[region(any)] #[call(Heads, StoreGetHeads { logs }, one_row_per = logs)]
    fn heads(&self, logs: Vec<LogId>) -> StoreFuture<Vec<Option<Head>>>;
    /// Returns everything that an owner needs to activate a log, with the first page of each list. Takes one read.
    #[call(Waking, StoreGetWaking { log })]
    fn activation_snapshot(&self, log: &LogId) -> StoreFuture<ActivationSnapshot> {
        #[allow(deprecated)]
        self.waking(log)
    }
    /// Returns at most `limit` (capped at [`READ_ROWS_MAX`]) rows after `after`, up to about 1 MiB. Returns at least
    /// one row if any exists.
    #[region(any)] #[call(Log, StoreGetLog { log, after, limit })]
    fn log(&self, log: &LogId, after: u64, limit: usize) -> StoreFuture<LogPage>;
    /// Returns the idempotency keys of a bucket, in seq order.
    #[region(any)] #[call(Keys, StoreGetKeys { log, bucket })]
    fn keys(&self, log: &LogId, bucket: u32) -> StoreFuture<Vec<KeyRecord>>;
    /// Returns the newest `limit` buckets of a log, in ascending order.
    #[region(any)] #[call(Directory, StoreGetDirectory { log, limit })]
    fn directory(&self, log: &LogId, limit: usize) -> StoreFuture<Vec<(u32, BucketRow)>>;
    /// Returns a page of the messages shown in a channel. Takes one read, even across buckets.
    #[region(any)] #[call(Messages, StoreGetMessages { log, range })]
    fn messages(&self, log: &LogId, range: MessageRange) -> StoreFuture<Vec<MessageRow>>;
    /// Returns a page of a thread's replies. Takes one read.
    #[region(any)] #[call(Thread, StoreGetThread { log, parent_us, range })]
    fn thread(&self, log: &LogId, parent_us: Micros, range: MessageRange) -> StoreFuture<Vec<MessageRow>>;
    /// Like [`Self::thread`], or like [`Self::messages`] if `parent_us` is 0, but stops once the rows fill a
    /// [`message_pages::PageSize`]. Use it wherever users decide the size of the rows.
    #[region(any)]
    fn message_page(&self, log: &LogId, parent_us: Micros, range: MessageRange) -> StoreFuture<Vec<MessageRow>> {
        if parent_us == 0 { self.messages(log, range) } else { self.thread(log, parent_us, range) }
    }
    /// Returns the message, or the reply (found through `reply_of`), with this timestamp.
    #[region(any)] #[call(Message, StoreGetMessage { log, us })]
    fn message(&self, log: &LogId, us: Micros) -> StoreFuture<Option<MessageRow>>;
    /// Returns the reactions to all messages in a time range. Takes one read.
    #[region(any)] #[call(Reactions, StoreGetReactions { log, from_us, to_us })]
    fn reactions(&self, log: &LogId, from_us: Micros, to_us: Micros) -> StoreFuture<Vec<ReactionCount>>;
    /// Returns whether the user reacted to the message with this emoji.
    #[region(any)] #[call(Reaction, StoreGetReaction { log, us, name, user })]
    fn reaction(&self, log: &LogId, us: Micros, name: &str, user: &UserId) -> StoreFuture<bool>;
    /// Returns a user's membership of a conversation.
    #[region(any)] #[call(Member, StoreGetMember { log, user })]
    fn member(&self, log: &LogId, user: &UserId) -> StoreFuture<Option<MemberRow>>;
    /// Returns a user's membership of each conversation, in the order given. Takes one read.
    #[region(any)] #[call(Memberships, StoreGetMemberships { workspace, user, channels }, one_row_per = channels)]
    fn memberships(&self, workspace: &WorkspaceId, user: &UserId, channels: Vec<ConversationId>)
        -> StoreFuture<Vec<Option<MemberRow>>>;
    /// Lists a conversation's members by user id.
    #[region(any)] #[call(Members, StoreGetMembers { log, after, limit })]
    fn members(&self, log: &LogId, after: Option<UserId>, limit: usize) -> StoreFuture<ListPage<UserId, MemberRow>>;
    /// Lists a user's conversations by id, including those that the user has left.
    #[region(any)] #[call(Joined, StoreGetJoined { workspace, user, after, limit })]
    fn joined(&self, workspace: &WorkspaceId, user: &UserId, after: Option<ConversationId>, limit: usize)
        -> StoreFuture<ListPage<ConversationId, JoinedRow>>;
    /// Returns a user's read positions.
    #[region(any)] #[call(Marks, StoreGetMarks { workspace, user })]
    fn marks(&self, workspace: &WorkspaceId, user: &UserId) -> StoreFuture<Vec<(ConversationId, MarkRow)>>;
    /// Returns one user of a workspace.
    #[region(any)] #[call(User, StoreGetUser { workspace, user })]
    fn user(&self, workspace: &WorkspaceId, user: &UserId) -> StoreFuture<Option<UserRow>>;
    /// Returns one conversation of a workspace.
    #[region(any)] #[call(Conversation, StoreGetConversation { workspace, channel })]
    fn conversation(&self, workspace: &WorkspaceId, channel: &ConversationId) -> StoreFuture<Option<ConversationRow>>;
    /// Lists a workspace's users by id.
    #[region(any)] #[call(Users, StoreGetUsers { workspace, after, limit })]
    fn users(&self, workspace: &WorkspaceId, after: Option<UserId>, limit: usize)
        -> StoreFuture<ListPage<UserId, UserRow>>;
    /// Lists a workspace's conversations by id.
    #[region(any)] #[call(Conversations, StoreGetConversations { workspace, after, limit })]
    fn conversations(&self, workspace: &WorkspaceId, after: Option<ConversationId>, limit: usize)
        -> StoreFuture<ListPage<ConversationId, ConversationRow>>;
    /// Lists all workspaces by id. Its cost grows with the installation, so requests and periodic jobs do not use it.
    #[region(any)] #[call(Workspaces, StoreGetWorkspaces {})]
    fn workspaces(&self) -> StoreFuture<Vec<(WorkspaceId, WorkspaceRow)>>;
    /// Returns one workspace.
    #[region(any)] #[call(Lookup, StoreLookup { lookup: Some(Lookup::Workspace(id)), limit: 0 })]
    fn workspace(&self, id: &WorkspaceId) -> StoreFuture<Option<WorkspaceRow>> {
        indexes::scan_workspace(self, id.clone())
    }
    /// Returns the workspaces with this name or domain, ignoring case, by id.
    #[region(any)] #[call(Lookup, StoreLookup { lookup: Some(Lookup::WorkspacesNamed(name)), limit: 0 })]
    fn workspaces_named(&self, name: &str) -> StoreFuture<Vec<(WorkspaceId, WorkspaceRow)>> {
        indexes::scan_names(self, name.to_owned())
    }
    /// Lists a page of the workspaces by id.
    #[region(any)] #[call(Lookup, StoreLookup { lookup: Some(Lookup::WorkspacePage(after)), limit })]
    fn workspace_page(&self, after: Option<WorkspaceId>, limit: usize)
        -> StoreFuture<ListPage<WorkspaceId, WorkspaceRow>> {
        indexes::scan_workspace_page(self, after, limit)
    }
    /// Lists a workspace's tokens by hash, including revoked ones.
    #[region(any)] #[call(Lookup, StoreLookup {
        lookup: Some(Lookup::WorkspaceTokens(v1::StoreGetWorkspaceTokens { workspace, after })), limit
    })]
    fn workspace_tokens(&self, workspace: &WorkspaceId, after: Option<String>, limit: usize)
        -> ScanFuture<ListPage<String, TokenRow>> {
        Box::pin(indexes::scan_tokens(self, workspace.clone(), after, limit))
    }
    /// Returns the token with this hash. This lookup takes no workspace, because the token determines the workspace.
    #[region(any)] #[call(Token, StoreGetToken { hash })]
    fn token(&self, hash: &str) -> StoreFuture<Option<TokenRow>>;
    /// Lists the tokens of all workspaces by hash, including revoked ones.
    #[region(any)] #[call(Tokens, StoreGetTokens { after, limit })]
    fn tokens(&self, after: Option<String>, limit: usize) -> StoreFuture<ListPage<String, TokenRow>> {
        Box::pin(std::future::ready(Err(StoreError::Unavailable("this engine cannot list tokens".into()))))
    }
    /// Returns a login snapshot for each token hash, covering the first [`READ_ROWS_MAX`] conversations that the user
    /// has joined. Takes one read, and each snapshot is consistent.
    #[region(any)] #[call(Arrivals, StoreGetArrivals { hashes }, one_row_per = hashes)]
    fn login_snapshots(&self, hashes: Vec<String>) -> StoreFuture<Vec<Option<LoginSnapshot>>> {
        #[allow(deprecated)]
        self.arrivals(hashes)
    }
    /// Like [`Self::login_snapshots`], but an engine that would read each log separately returns only the token and
    /// the user, with `stays.more` set. The session then takes the tails from the owners.
    #[region(any)]
    fn logins(&self, hashes: Vec<String>) -> StoreFuture<Vec<Option<LoginSnapshot>>> {
        self.login_snapshots(hashes)
    }
    /// Returns one item of a log.
    #[region(any)] #[call(Item, StoreGetItem { log, kind, id })]
    fn item(&self, log: &LogId, kind: ItemKind, id: &str) -> StoreFuture<Option<ItemRow>>;
    /// Lists a log's items of one kind by id.
    #[region(any)] #[call(Items, StoreGetItems { log, kind, after, limit })]
    fn items(&self, log: &LogId, kind: ItemKind, after: Option<String>, limit: usize)
        -> StoreFuture<ListPage<String, ItemRow>>;
    /// Returns the log's schedule: when and why its actor must be active. The row is empty if nothing is scheduled.
    #[region(any)] #[call(Due, StoreGetDue { log })]
    fn due(&self, log: &LogId) -> StoreFuture<DueRow>;
    /// Lists the logs that have a schedule, each with its earliest time (0 if the row is damaged), ordered by the log's
    /// name as text.
    #[region(any)] #[call(AllDue, StoreGetAllDue { after, limit })]
    fn all_due(&self, after: Option<LogId>, limit: usize) -> StoreFuture<ListPage<LogId, Micros>>;
    /// Like [`Self::all_due`], for the logs that are due by `until_us` and whose [`row_keys::home_slot`] is one of
    /// `slots`. The order is by slot, and then by name.
    #[region(any)] #[call(Lookup, StoreLookup {
        lookup: Some(Lookup::DueIn(v1::StoreGetDueIn { slots, until_us, after })), limit
    })]
    fn due_in(&self, slots: &BTreeSet<Slot>, until_us: Micros, after: Option<LogId>, limit: usize)
        -> ScanFuture<ListPage<LogId, Micros>> {
        Box::pin(indexes::scan_due(self, slots.clone(), until_us, after, limit))
    }
    /// Returns the newest minute of [`Self::active`] for each of these slots that has one. Further appends may be
    /// recorded under the same minute. Returns `None` if the store does not support [`Self::changed_logs`].
    #[region(any)] #[call(Lookup, StoreLookup {
        lookup: Some(Lookup::NewestChanges(v1::StoreGetNewestChanges { slots })), limit: 0
    })]
    fn newest_changes(&self, slots: &BTreeSet<Slot>) -> StoreFuture<Option<BTreeMap<Slot, u64>>> {
        Box::pin(std::future::ready(Ok(None)))
    }
    /// Lists the rows of [`Self::active`] from the given minute of each slot, by slot, minute and the log's name as
    /// text. `after` is the last row of the previous page. Rows more than [`fence::ACTIVE_MINUTES_MAX`] before their
    /// slot's newest minute may be gone.
    #[region(any)] #[call(Lookup, StoreLookup {
        lookup: Some(Lookup::Changes(v1::StoreGetChanges { starts: from, after })), limit
    })]
    fn changed_logs(&self, from: &BTreeMap<Slot, u64>, after: Option<(ChangeKey, LogId)>, limit: usize)
        -> StoreFuture<ListPage<ChangeKey, LogId>> {
        Box::pin(std::future::ready(Err(StoreError::Unavailable("this engine cannot list changes".into()))))
    }
    /// Returns the channels of a slot that were appended to in a minute (us / 60,000,000). A slot's minutes never
    /// decrease: while the clock is behind the newest recorded minute, channels are recorded under that minute.
    #[region(any)] #[call(Active, StoreGetActive { slot, minute })]
    fn active(&self, slot: Slot, minute: u64) -> StoreFuture<Vec<LogId>>;
    /// Lists the channels appended to in each slot's newest [`fence::LAST_ACTIVE_MINUTES`] recorded minutes, with their
    /// heads. The next owner must check these, however late it starts. At most [`ACTIVE_ROWS_MAX`] per page.
    #[region(any)] #[call(LastActive, StoreGetLastActive { slots, after, limit })]
    fn last_active(&self, slots: &BTreeSet<Slot>, after: Option<LogId>, limit: usize)
        -> StoreFuture<ListPage<LogId, Head>>;
}}}
pub(crate) use for_each_read;

#[cfg(test)]
mod tests;

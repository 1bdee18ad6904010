//! Injected bugs, which the simulator must detect one at a time.
//!
//! They are compiled only under `--cfg planted`, and selected at run time. Without that cfg,
//! [`planted!`](crate::planted!) is `false` and no bug's name appears in the build.

use std::sync::atomic::{AtomicU8, Ordering};

/// The number of the enabled bug, or 0 for none.
static CHOSEN: AtomicU8 = AtomicU8::new(0);

macro_rules! bugs {
    ($($(#[doc = $about:literal])+ $bug:ident: $name:literal breaks $breaks:literal,)+) => {
        /// An injected bug.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        #[repr(u8)]
        pub enum InjectedBug {
            $($(#[doc = $about])+ $bug,)+
        }

        impl InjectedBug {
            /// All bugs.
            pub const ALL: &[Self] = &[$(Self::$bug),+];

            /// Looks up a bug by its name.
            pub fn find(name: &str) -> Option<Self> {
                match name {
                    $($name => Some(Self::$bug),)+
                    _ => None,
                }
            }
            /// Returns the bug's name on the command line.
            pub fn name(self) -> &'static str {
                match self { $(Self::$bug => $name,)+ }
            }
            /// Describes what the code does wrong when the bug is enabled.
            pub fn about(self) -> &'static str {
                match self { $(Self::$bug => concat!($($about),+).trim_start(),)+ }
            }
            /// Returns the rule or invariant that the bug violates.
            pub fn breaks(self) -> &'static str {
                match self { $(Self::$bug => $breaks,)+ }
            }
        }
    };
}

bugs! {
    /// The store applies every claim, regardless of the slot's row.
    ClaimUnconditional: "claim-unconditional" breaks "F1",
    /// A restarted node does not reclaim the slots of its previous incarnation.
    OwnSlotsNotTaken: "own-slots-not-taken" breaks "F1",

    /// A node takes the slots of a peer that no second observer declares dead.
    OneObserver: "one-observer" breaks "F1",
    /// Nodes in a minority take the slots of the nodes that they cannot reach.
    MinorityTakes: "minority-takes" breaks "F1",
    /// A node takes slots from an owner that is up.
    SlotsOfTheLivingTaken: "live-owner-slots-taken" breaks "F1",

    /// A node hands over slots that it does not own.
    OthersSlotsMoved: "others-slots-moved" breaks "F2",
    /// Slots are handed over on every tick, even if they have just arrived.
    SlotsNeverRest: "no-hold-time" breaks "F2",
    /// A node reclaims its slots after reading that another incarnation owns them.
    ClaimsBack: "claims-back" breaks "F2",

    /// A command is acknowledged when it is staged, before its batch is in the store.
    AckBeforeCommit: "ack-before-commit" breaks "F3",
    /// An event is delivered when it is staged, before its batch is in the store.
    DeliverBeforeCommit: "deliver-before-commit" breaks "F3, I3",
    /// A retry that arrives while the first try is in flight is acknowledged immediately.
    RetryAckedEarly: "retry-acked-early" breaks "F3",

    /// The store accepts an append that does not continue the tail, and overwrites existing rows.
    TailUnchecked: "tail-unchecked" breaks "F4",
    /// A batch that was refused because of another owner's rows is acknowledged.
    RefusalTakenForSuccess: "refusal-taken-for-success" breaks "F4, I2",

    /// An append with an unknown outcome is reported as not applied.
    UnknownIsRefused: "unknown-is-refused" breaks "F5",
    /// An append with an unknown outcome is treated as applied.
    UnknownIsApplied: "unknown-is-applied" breaks "F5, I2",
    /// A command whose response was lost is resent under a new key.
    FreshKeyOnResend: "fresh-key-on-resend" breaks "F5, I6",
    /// The engine reports a failed commit as not applied, without checking the disk.
    FailedCommitNotSettled: "failed-commit-not-settled" breaks "F5",
    /// After a lost response, a refusal of the retry is returned as if the first try had no effect.
    RefusalHidesFirstTry: "refusal-hides-first-try" breaks "F5",

    /// A claim counts as confirmed forever, and a replaced node keeps serving.
    StaleReadGrant: "stale-read-grant" breaks "F6",

    /// A reaction is acknowledged and forwarded like a typing event, without being logged.
    ReactionLikeTyping: "reaction-like-typing" breaks "F7, I2",

    /// A message's text is silently truncated to what fits inline in a log row.
    LongTextCut: "long-text-cut" breaks "I2",

    /// An edit also rewrites the key of the original event in the cache of recent events.
    EditRewritesRecent: "edit-rewrites-recent" breaks "I1",

    /// A replay from the store begins one event too late.
    StoreReplaySkipsFirst: "store-replay-skips-first" breaks "I4",
    /// A replay is served from memory although its first event is just older than the cache.
    RecentOffByOne: "recent-off-by-one" breaks "I4",
    /// A live event is sent while older ones are still being read.
    LiveOvertakesReplay: "live-overtakes-replay" breaks "I4",
    /// A relay drops the events that it held for a gap once the gap is closed.
    HeldEventsDropped: "held-events-dropped" breaks "I4",
    /// A relay repairs only the first gap of a log.
    RepairedOnce: "repaired-once" breaks "I4",

    /// An owner writes every batch after its first with the previous epoch, and the store accepts it.
    EpochFalls: "epoch-falls" breaks "I5",
    /// A reloaded log takes timestamps from the clock alone, and the store accepts them.
    TimeGoesBack: "time-goes-back" breaks "timestamps",

    /// The newest bucket's keys are not loaded when a channel is activated.
    KeysNotLoaded: "keys-not-loaded" breaks "F4b, I6",
    /// A bucket's keys are dropped as soon as it is full.
    PreviousKeysDropped: "previous-keys-dropped" breaks "I6",
    /// A known key with a different body is treated as a retry.
    OtherBodyIsRetry: "other-body-is-retry" breaks "I6",

    /// After a refused append the log is reloaded, but the cache of recent events is not cleared.
    RecentKeptOnReload: "recent-kept-on-reload" breaks "I7",
    /// A shard does not track the tail of a subscribed log, so later subscribers get a stale tail.
    StaleTailOfShard: "stale-tail-of-shard" breaks "I7",

    /// A session stays subscribed to a conversation that its user has left.
    LeftStillFollows: "subscribed-after-leave" breaks "I8",
    /// A subscription to a joined conversation starts at the event before the join.
    JoinFollowedEarly: "subscribed-before-join" breaks "I8",
    /// A client's cursor may point to before its user joined.
    CursorBeforeJoin: "cursor-before-join" breaks "I8",
    /// A user who was removed from a conversation may still post there.
    KickedMayPost: "kicked-may-post" breaks "I8",

    /// A relay does not unsubscribe when its last local subscriber leaves.
    NeverUnsubscribes: "never-unsubscribes" breaks "I9",
    /// A gateway subscribes twice when two shards request it concurrently, and receives two copies.
    TwoCopies: "two-copies" breaks "I9",
    /// An owner sends each gateway of another cell its own copy.
    BridgeUnused: "bridge-unused" breaks "I9, cells",
    /// The tails of events that go through a bridge are never announced.
    BridgedTailNotAnnounced: "bridged-tail-not-announced" breaks "liveness, cells",

    /// An edit does not reach the message's row in the view.
    EditNotShown: "edit-not-shown" breaks "I10",
    /// The reactions of a deleted message stay in the view.
    ReactionsOutlive: "reactions-outlive" breaks "I10",
    /// A deleted reply is still counted by its parent.
    ReplyCountKept: "reply-count-kept" breaks "I10",

    /// A reply that is also shown in the channel is not counted as unread.
    BroadcastNotCounted: "broadcast-not-counted" breaks "unread",

    /// The body of a deleted message stays in the log.
    BodyStaysInLog: "body-stays-in-log" breaks "deletion, I1",
    /// The body of a deleted message stays in the cache of recent events.
    BodyStaysInRecent: "body-stays-in-recent" breaks "deletion, I1",
    /// The bodies of a deleted message's edits stay in the log.
    EditedBodyStays: "edited-body-stays" breaks "deletion",

    /// The store's keys omit the workspace, so equal channel ids share one log.
    KeyWithoutWorkspace: "key-without-workspace" breaks "tenants",
    /// A shard looks up typing subscribers by channel alone, without the workspace.
    TypingCrossesTenants: "typing-crosses-tenants" breaks "tenants",

    /// The limiter of a channel's mailbox has no bound.
    GateWithoutBound: "mailbox-unbounded" breaks "limits",
    /// A session may have any number of commands in flight.
    PostsUnbounded: "posts-unbounded" breaks "limits",
    /// A permit for a session's mailbox is never released.
    PlaceLeak: "permit-leak" breaks "limits",

    /// The engine commits without making the commit durable.
    LazyCommit: "lazy-commit" breaks "durability, I2",
    /// The disk's sync does nothing.
    SkippedSync: "skipped-sync" breaks "durability, I2",
    /// A row whose checksum is wrong is served if it can be decoded.
    RotServed: "corrupt-row-served" breaks "checksum, I1",

    /// An append marks the follow-ups of its own events as done.
    FollowedTooSoon: "follow-ups-marked-early" breaks "follow-ups",
    /// A follow-up that is temporarily refused is not retried.
    FollowUpGivesUp: "follow-up-gives-up" breaks "follow-ups",

    /// New tails are never announced to gateways.
    NoTailBeacon: "no-tail-beacon" breaks "liveness",
    /// Commands that need a second row stay parked forever.
    ParkedForGood: "parked-forever" breaks "liveness",
    /// A channel is not notified when one of its background tasks fails.
    PromiseBroken: "task-failure-unreported" breaks "liveness",
    /// A session is not notified that its command was lost, and never resends it.
    LostNotTold: "lost-command-unreported" breaks "liveness",
    /// A gateway does not resubscribe when the link to an owner comes back.
    NotRenewedOnLink: "no-resubscribe-on-link" breaks "liveness",
    /// A gateway does not resubscribe at a slot's new owner.
    NotRenewedOnMove: "no-resubscribe-on-move" breaks "liveness",
    /// A node that takes over slots does not check their recently written channels.
    ActiveNotLookedAt: "active-channels-unchecked" breaks "follow-ups",
    /// A command that another node may have executed is resent under a new key.
    ForwardedAnew: "forward-with-new-key" breaks "F5, I6",
    /// A command is forwarded between nodes without backoff or limit, until one accepts it.
    ForwardLoop: "forward-loop" breaks "routing",
    /// A tail is announced to gateways when its event is staged, before it is in the store.
    BeaconBeforeAppend: "beacon-before-append" breaks "F3",
    /// A resubscribing relay continues from the tail of whichever owner responds, in any epoch.
    RelayTrustsAnyOwner: "relay-trusts-any-owner" breaks "I4",
    /// A connection's commands are executed in arrival order, even if one has overtaken another.
    TurnNotKept: "command-order-ignored" breaks "order",
    /// A command whose response from another node was lost is reported as not executed.
    LostIsRefused: "lost-is-refused" breaks "F5",
    /// A write that could not be sent to a remote store is treated as written.
    UnsentIsApplied: "unsent-is-applied" breaks "F5, I2",
    /// A write whose response from a remote store was lost is treated as not written.
    LostWriteIsRefused: "lost-write-is-refused" breaks "F5",
    /// A slot update replaces the known owner even if its epoch is older.
    OlderNewsWins: "stale-slot-update-wins" breaks "routing",
    /// A node that takes slots does not notify its peers, and no node polls the slot table.
    NewsOfSlotsKept: "slot-updates-not-sent" breaks "routing",
    /// A replay requested by another node omits the first event.
    PeerReplaySkipsFirst: "peer-replay-skips-first" breaks "I4",
    /// A failed channel is not restarted until the next request for it.
    NoEagerRestart: "no-eager-restart" breaks "liveness",

    /// The ring spreads each block over the nodes of all cells.
    RingIgnoresCells: "ring-ignores-cells" breaks "cells",
    /// A drain takes slots only from owners that are connected.
    DrainNeedsOwner: "drain-needs-owner" breaks "drain",
    /// A node that has nothing to claim does not plan again when a drain is ordered.
    PlanIgnoresDrain: "plan-ignores-drain" breaks "drain",
    /// An order is sent to peers but not stored.
    OrderNotStored: "order-not-stored" breaks "drain",
    /// The last cell may be drained.
    LastCellDrained: "last-cell-drained" breaks "drain",
    /// Drained members still count towards the majority.
    DrainedCellVotes: "drained-cell-votes" breaks "F1, drain",
    /// Two nodes of one cell suffice to declare a node of another cell dead.
    CellConfirmsItself: "cell-confirms-itself" breaks "F1, cells",
    /// A node gives up its slots because of a slow link to another cell.
    YieldsToOtherCell: "yields-to-other-cell" breaks "cells",

    /// The Cassandra engine reports a tail without completing the append that wrote it.
    RepairSkipped: "repair-skipped" breaks "cassandra",
    /// The Cassandra engine marks an append as complete before its plain writes are done.
    MarkerBeforeWrites: "marker-before-writes" breaks "cassandra",
    /// The Cassandra engine gives the writes of all appends the same timestamp.
    StampIgnoresTail: "stamp-ignores-tail" breaks "cassandra",
    /// The Cassandra engine reports a conditional write that timed out as not applied.
    SwapTimeoutIsRefused: "swap-timeout-is-refused" breaks "cassandra",
    /// The Cassandra engine returns a snapshot without checking that the head has not moved.
    SnapshotNotRechecked: "snapshot-not-rechecked" breaks "cassandra",
    /// The Cassandra engine takes the redo record of another tail as proof that an append is complete.
    StaleRedoTrusted: "stale-redo-trusted" breaks "cassandra",
    /// The Cassandra engine omits the redactions when it completes an interrupted append.
    RepairKeepsText: "repair-keeps-text" breaks "cassandra",
    /// A read in the Cassandra engine shares a query that was sent before the read began.
    ReadJoinsSentQuery: "read-joins-sent-query" breaks "cassandra",

    /// A read of a shard returns a head that no replica may have.
    VisibleCountsAsDurable: "visible-counts-as-durable" breaks "rows",
    /// A commit on a shard's new primary confirms a read of its old one.
    ConfirmedByAnotherServer: "confirmed-by-another-server" breaks "rows",
    /// A process does not check that a shard still has its commits.
    LostCommitsUnnoticed: "lost-commits-unnoticed" breaks "rows",

    /// In `sync`, an append is acknowledged without the standby's confirmation.
    SyncNotAwaited: "sync-not-awaited" breaks "homes",
    /// A returned region's logs are replaced without recovering their orphaned tails.
    TailsNotRecovered: "tails-not-recovered" breaks "homes",
    /// Confirmed appends stay in the outbox.
    OutboxKept: "outbox-rows-kept" breaks "homes",

    /// A live session stays open after its token was revoked.
    RevokedStaysOpen: "revoked-stays-open" breaks "tokens",
    /// A revoked token still logs in.
    RevokedLogsIn: "revoked-logs-in" breaks "tokens",

    /// Every replay reads the store, even for events that are in memory.
    RecentNotAsked: "recent-cache-bypassed" breaks "reads",

    /// A session does not notify its shard when it ends, and the shard does not check.
    EndNotTold: "session-end-unreported" breaks "leak",
    /// A shard keeps a closed session in the subscriber lists of its logs.
    ListenersLeak: "subscribers-leak" breaks "leak, I9",

    /// A guest may read and join public channels.
    GuestExplores: "guest-explores" breaks "access",
    /// An administrator may do what is reserved for owners.
    AdminOwns: "admin-owns" breaks "access",
    /// A guest sees other users' email addresses.
    GuestSeesEmail: "guest-sees-email" breaks "access",
    /// A deletion leaves its subject's names and items in the logs of the whole workspace.
    ErasureSkipsSharedLogs: "erasure-skips-shared-logs" breaks "erasure",
    /// A deletion leaves its subject's files.
    ErasureSkipsFiles: "erasure-skips-files" breaks "erasure",
    /// A `/me` message is acknowledged without being logged.
    PostLost: "acknowledged-post-lost" breaks "responses",
    /// `token revoke` reports success without revoking the token.
    RevocationLost: "acknowledged-revocation-lost" breaks "responses",
    /// A repeated import does not recognise the channel that the first one has matched by name.
    ImportForgetsDestination: "import-forgets-destination" breaks "access",
    /// A log's follow-ups are recorded as complete although it has had further events since they were.
    LaterFollowUpsRecorded: "later-follow-ups-recorded" breaks "follow-ups",
}

impl InjectedBug {
    /// Enables this bug for the process, in place of any other.
    pub fn enable(self) {
        CHOSEN.store(self as u8 + 1, Ordering::Relaxed);
    }

    /// Returns whether this bug is enabled.
    pub fn is_enabled(self) -> bool {
        CHOSEN.load(Ordering::Relaxed) == self as u8 + 1
    }
}

/// Returns whether any bug is enabled.
pub(crate) fn is_any_enabled() -> bool {
    CHOSEN.load(Ordering::Relaxed) != 0
}

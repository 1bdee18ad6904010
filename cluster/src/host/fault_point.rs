//! Fault points: named locations in the code at which a simulated machine may crash, and the fencing rule of each.
//!
//! They have no effect in production. The simulator counts them, to detect branches of a rule that are never taken. It
//! also crashes nodes at them, to test the state between two steps.

/// A location in the code, named after what has just happened or is about to happen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FaultPoint {
    /// A starting node is about to claim its slots.
    BeforeClaims,
    /// The node has claimed its slots, and nothing else runs yet.
    SlotsClaimed,
    /// A channel is about to read its log.
    BeforeLoad,
    /// The channel has read its log and accepts commands.
    Loaded,
    /// A batch is about to be sent to the store.
    BeforeAppend,
    /// A batch is known to be applied, but has not been acknowledged.
    BetweenAppendAndAck,
    /// The senders have their responses, but subscribers have received nothing yet.
    BetweenAckAndFanOut,
    /// A batch's outcome is unknown, and the same batch is sent again.
    OutcomeUnknown,
    /// A batch was refused because of another owner's rows, and the in-memory state is discarded.
    BatchRefused,
    /// A batch was certainly not written, and its senders are notified.
    NotWritten,
    /// The claim is read again because a log carries a higher epoch.
    VerifyClaim,
    /// Another node owns the slot, and the owner steps down.
    StepDown,
    /// A claim that was not confirmed recently is read again before any response from memory.
    ClaimReread,
    /// Another incarnation of this node owns its slots, and the node stops serving.
    Replaced,
    /// The slot's epoch is raised above that of a log that came from another slot.
    RaiseEpoch,
    /// A batch opens the next bucket of its log.
    BucketOpened,
    /// The keys of a closed bucket are read, for a command older than the deduplication window.
    OldKeysRead,
    /// A follow-up in another log is about to be requested.
    BeforeFollowUp,
    /// The follow-up is done, but the requesting log does not know yet.
    AfterFollowUp,
    /// A gateway has been registered as a subscriber and receives the tail.
    Subscribed,
    /// Events are read from the store for a subscriber that is behind the events in memory.
    ReplayRead,
    /// A transient event is sent without being logged.
    Transient,
    /// A group of jobs is about to be committed.
    StoreCommit,
    /// The group has been committed, but no caller has been notified.
    StoreCommitted,
}

/// A fencing rule, numbered as in the table of [`crate::ownership::fence`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[allow(missing_docs, reason = "the table in the fence module describes each rule")]
pub enum FenceRule {
    F1,
    F2,
    F3,
    F4,
    F4b,
    F5,
    F6,
    F7,
}

impl FaultPoint {
    /// All fault points.
    pub const ALL: &[Self] = &[
        Self::BeforeClaims,
        Self::SlotsClaimed,
        Self::BeforeLoad,
        Self::Loaded,
        Self::BeforeAppend,
        Self::BetweenAppendAndAck,
        Self::BetweenAckAndFanOut,
        Self::OutcomeUnknown,
        Self::BatchRefused,
        Self::NotWritten,
        Self::VerifyClaim,
        Self::StepDown,
        Self::ClaimReread,
        Self::Replaced,
        Self::RaiseEpoch,
        Self::BucketOpened,
        Self::OldKeysRead,
        Self::BeforeFollowUp,
        Self::AfterFollowUp,
        Self::Subscribed,
        Self::ReplayRead,
        Self::Transient,
        Self::StoreCommit,
        Self::StoreCommitted,
    ];

    /// Returns the name used in traces and counters.
    pub fn name(self) -> &'static str {
        match self {
            Self::BeforeClaims => "before claims",
            Self::SlotsClaimed => "slots claimed",
            Self::BeforeLoad => "before load",
            Self::Loaded => "loaded",
            Self::BeforeAppend => "before append",
            Self::BetweenAppendAndAck => "between append and ack",
            Self::BetweenAckAndFanOut => "between ack and fan-out",
            Self::OutcomeUnknown => "outcome unknown",
            Self::BatchRefused => "batch refused",
            Self::NotWritten => "not written",
            Self::VerifyClaim => "verify claim",
            Self::StepDown => "step down",
            Self::ClaimReread => "claim reread",
            Self::Replaced => "replaced",
            Self::RaiseEpoch => "raise epoch",
            Self::BucketOpened => "bucket opened",
            Self::OldKeysRead => "old keys read",
            Self::BeforeFollowUp => "before follow-up",
            Self::AfterFollowUp => "after follow-up",
            Self::Subscribed => "subscribed",
            Self::ReplayRead => "replay read",
            Self::Transient => "transient",
            Self::StoreCommit => "store commit",
            Self::StoreCommitted => "store committed",
        }
    }

    /// Returns the fencing rule that this point belongs to, if any.
    pub fn rule(self) -> Option<FenceRule> {
        match self {
            Self::SlotsClaimed => Some(FenceRule::F1),
            Self::BetweenAppendAndAck | Self::BetweenAckAndFanOut => Some(FenceRule::F3),
            Self::BatchRefused | Self::VerifyClaim | Self::StepDown | Self::RaiseEpoch => Some(FenceRule::F4),
            Self::BucketOpened => Some(FenceRule::F4b),
            Self::OutcomeUnknown => Some(FenceRule::F5),
            Self::ClaimReread => Some(FenceRule::F6),
            Self::Transient => Some(FenceRule::F7),
            Self::BeforeClaims
            | Self::BeforeLoad
            | Self::Loaded
            | Self::BeforeAppend
            | Self::NotWritten
            | Self::Replaced
            | Self::OldKeysRead
            | Self::BeforeFollowUp
            | Self::AfterFollowUp
            | Self::Subscribed
            | Self::ReplayRead
            | Self::StoreCommit
            | Self::StoreCommitted => None,
        }
    }
}

impl FenceRule {
    /// All rules.
    pub const ALL: [Self; 8] =
        [Self::F1, Self::F2, Self::F3, Self::F4, Self::F4b, Self::F5, Self::F6, Self::F7];
    /// Returns the rule's number, such as "F1".
    pub fn name(self) -> &'static str {
        match self {
            Self::F1 => "F1",
            Self::F2 => "F2",
            Self::F3 => "F3",
            Self::F4 => "F4",
            Self::F4b => "F4b",
            Self::F5 => "F5",
            Self::F6 => "F6",
            Self::F7 => "F7",
        }
    }
}

//! Names of earlier releases that have moved or were renamed. They keep existing programs compiling; new code
//! uses the names that they point to.
#![allow(missing_docs)]

pub mod admin {
    pub use actors_admin::{AdminError, Bootstrap, bootstrap, run};
}

pub mod agenda {
    pub use actors_model::schedule::{
        Schedule as Agenda, has_http_app as has_program, is_timed, next_occurrence as next_of,
        parse_reason as item, reason, remaining_after_due as left_of, time_of, weekday,
    };
    pub use actors_store::row_keys::{ALWAYS, earliest};
}

pub mod api {
    pub use crate::dispatch::call;
    pub use actors_api::{ApiResult as Answer, Call, Request, Response, api_test, error_response as refused};
    pub use actors_model::idempotency::Args;
    pub mod access {
        pub use actors_access::visibility::{viewer_membership as standing, visible};
        pub use actors_api::access::{
            ChangeKind as Part, destination, id, may_change, reject_guest as no_guest, scope,
            visible_channel as seen, visible_for_change as seen_to_change, visible_with_scope as seen_with,
            writable_conversation as place,
        };
        pub use actors_slack::json::conversation::VisibleConversation as Seen;
    }
    pub mod account {
        pub use actors_api::account::{
            auth_revoke, auth_teams_list, auth_test, base_url, rtm_connect, team_info, team_profile_get,
            workspace, workspace_of,
        };
    }
    pub mod apps {
        pub use actors_api::apps::connections_open;
    }
    pub mod args {
        pub use actors_api::args::{flag, json, limit, list, parse, replace, required, text, time};
    }
    pub mod blocks {
        pub use actors_slack::blocks::validate as faults;
    }
    pub mod bookmarks {
        pub use actors_api::bookmarks::{add, edit, list, remove};
    }
    pub mod changes {
        pub use actors_api::changes::{archive, kick, rename, set_purpose, set_topic, unarchive};
    }
    pub mod chat {
        pub use actors_api::chat::{
            delete, get_permalink, me_message, permalink, post_ephemeral, post_message,
            send_ephemeral as whisper, unfurl, update,
        };
        pub mod scheduled {
            pub use actors_api::chat::scheduled::{delete, list, schedule};
        }
    }
    pub mod conversations {
        pub use actors_api::conversations::{conversation_json as shaped, info, list, members, of_user};
    }
    pub mod dnd {
        pub use actors_api::dnd::{end_dnd, end_snooze, info, set_snooze, snoozed_until as until, team_info};
    }
    pub mod emoji {
        pub use actors_api::emoji::list;
        pub use actors_slack::json::emoji_value as value;
    }
    pub mod failure {
        pub use actors_slack::failure::Failure;
    }
    pub mod files {
        pub use actors_api::files::{
            complete_upload_external, delete, file_json as shown, get_upload_url_external, info, list,
            newest, revoke_public_url, shared_public_url, upload,
        };
    }
    pub mod history {
        pub use actors_api::history::{history, replies, single_message as one};
    }
    pub mod items {
        pub use actors_api::items::{ITEMS_MAX, ItemErrors as Names, all, check_capacity as room, message};
    }
    pub mod membership {
        pub use actors_api::membership::{close, create, invite, is_open, join, leave, mark, open};
    }
    pub mod method {
        pub use crate::methods::{METHODS, find};
        pub use actors_api::method::{Method, MethodHandler as Run};
        pub use actors_context::rate_limits::Tier;
    }
    pub mod oauth {
        pub use actors_apps::token_exchange::v2_access;
    }
    pub mod page {
        pub use actors_api::page::{
            MessageCursor as Way, NumberedPage as Numbered, after, by_number_or_cursor as either, first,
            next, position as place, token,
        };
    }
    pub mod pins {
        pub use actors_api::pins::{add, list, remove};
    }
    pub mod prefs {
        pub use actors_api::prefs::{all, get, set};
    }
    pub mod presence {
        pub use actors_api::presence::{get, set};
    }
    pub mod profile {
        pub use actors_api::profile::{profile_json as shown, set};
    }
    pub mod rates {
        pub use actors_context::rate_limits::RateLimiter as Rates;
    }
    pub mod reactions {
        pub use actors_api::reactions::{add, get, item, list, remove};
    }
    pub mod reminders {
        pub use actors_api::reminders::{add, complete, delete, info, list};
    }
    pub mod scan {
        pub use actors_api::scan::MessageScan as Scan;
    }
    pub mod search {
        pub use actors_api::search::{all, files, messages};
    }
    pub mod shape {
        pub use actors_slack::json::{
            Object, Viewer as Eyes, bot_profile, dnd, object, preference, profile, real_name, team, user,
            usergroup,
        };
        pub mod conversation {
            pub use actors_slack::json::conversation::{GENERAL, ViewerMembership as Standing, conversation};
        }
        pub mod file {
            pub use actors_slack::json::file::{file, preview, share};
        }
        pub mod message {
            pub use actors_slack::json::message::{
                content_fields as said, message, reactions, subtype_prefix as word,
            };
        }
    }
    pub mod stars {
        pub use actors_api::stars::{add, list, remove};
    }
    pub mod start {
        pub use actors_api::rtm_start::start;
    }
    pub mod threads {
        pub use actors_api::threads::{add, mark, remove};
    }
    pub mod usergroups {
        pub use actors_api::usergroups::{create, disable, enable, list, update, users_list, users_update};
    }
    pub mod users {
        pub use actors_api::users::{
            bots_info, identity, info, list, lookup_by_email, profile_get, require_user as named, set_active,
        };
    }
    pub mod webhook {
        pub use actors_api::webhook::{SCOPE, call, scopes, url};
    }
}

pub mod app {
    pub use actors_apps::APP_CONNECTIONS_MAX as LINES_MAX;
    pub use actors_context::AppsHandle as Feeds;
    pub mod answer {
        pub use actors_apps::response::call;
    }
    pub mod ask {
        pub use actors_api::app_home::active_bot as bot;
        pub use actors_apps::interaction::{
            base_payload as from, command, resolve_trigger as triggered, submit as ask,
        };
    }
    pub mod consent {
        pub use actors_apps::oauth::{
            Authorization as Allowed, AuthorizationRequest as Question, OAUTH_TOKEN_SCOPE as BY_CONSENT,
            OauthClient as Client, client_id, redeem,
        };
    }
    pub mod courier {
        pub use actors_context::http_client::{
            DeliveryError as NoReply, OutboundHttpClient as Courier, SharedHttpClient as Couriers,
            WebhookRequest as Letter, WebhookResponse as Reply,
        };
    }
    pub mod ear {
        pub use actors_apps::event_filter::EventFilter as Ear;
        pub use actors_context::app_registry::{APP, app_settings as registered, domain_of};
        pub use actors_model::schedule::uses_http as is_posted;
    }
    pub mod feed {}
    pub mod home {
        pub use actors_api::app_home::home_view as beside;
        pub use actors_apps::home::open;
    }
    pub mod install {
        pub use actors_apps::install::{Installation, change, command, shortcut};
    }
    pub mod line {
        pub use actors_apps::socket_mode::run;
    }
    pub mod manifest {
        pub use actors_apps::manifest::{AppPlan as Plan, Manifest, ManifestCommand as Command, Shortcut};
    }
    pub mod options {
        pub use actors_apps::options::suggest;
    }
    pub mod outbox {
        pub use actors_apps::outbox::{
            ACK_TIMEOUT as ACK_WITHIN, Assignment as Turn, Envelope, Outbox, PENDING_MAX as WAITING_MAX,
            RetryInfo as Again,
        };
    }
    pub mod press {
        pub use actors_apps::block_actions::actions;
    }
    pub mod shortcut {
        pub use actors_apps::shortcut::{list, run};
    }
    pub mod view {
        pub use actors_apps::view::{close, open, publish, push, submit, update};
        pub use actors_slack::json::view_without_app as plain;
    }
}

pub mod archive {
    pub use actors_model::archive::{ConversationList as List, ORG_USERS as USERS_OF_ALL, USERS, reason};
    pub mod days {
        pub use actors_model::archive::days::{ZONE_OFFSET_MAX_US as ZONES_US, date, end, file};
    }
    pub mod ids {
        pub use actors_model::archive::ids::IdMap as Ids;
    }
    pub mod order {
        pub use actors_model::archive::order::{HELD_BYTES_MAX, HELD_MAX, ReorderBuffer as Order};
    }
}

pub mod auth {
    pub use actors_access::auth::{
        Identity, TOKEN_BYTES_MAX, check_token as still_in, check_token_and_user as still_stands, hash, hex,
        identify, login_by_token, new_token, secret,
    };
    pub use actors_model::login::{app_id, refusal};
}

pub mod channel {
    pub use actors_channel::channel::{Channel, ChannelArgs, ChannelMessage, ChannelState, FOLLOW_UP};
    pub mod audience {
        pub use actors_channel::channel::subscribers::{GatewaySink, Subscribers as Audience};
    }
    pub mod flight {
        pub use actors_channel::channel::append::{AppendOutcome as Landed, Appender as Pilot};
    }
    pub mod load {
        pub use actors_channel::channel::load::{
            LoadedChannel as Awake, RowRead as Row, all_pages as all, is_settled, load, row, tail,
        };
    }
    pub mod log {
        pub use actors_channel::channel::log::{
            DeferredReply as Idle, LogWriter as Log, StagedEvent as Staged,
        };
        pub use actors_store::row_keys::bucket_of;
    }
    pub mod recall {
        pub use actors_channel::channel::degraded_read::{
            DegradedRead as Recall, DegradedReadResult as Recalled,
        };
    }
    pub mod recent {
        pub use actors_channel::channel::recent::RecentEvents as Recent;
    }
    pub mod replay {
        pub use actors_channel::channel::replay::{NO_EVENTS, Replay, ReplayRequest as Reader};
    }
    pub mod window {
        pub use actors_channel::channel::dedup::{
            DedupWindow as Window, KEY_BUCKETS_MAX, KeyLookup as Seen, SKEW_US,
        };
    }
}

pub mod command {
    pub use actors_model::command::{
        Command, CommandResult as Done, EventContext as Aside, Operation as Verb, Reply, ReplyTo,
    };
}

pub mod config {
    pub use actors_channel::config::Config;
}

pub mod context {
    pub use actors_context::Context;
}

pub mod conversation {
    pub use actors_model::conversation::{Conversation, ConversationLimits as Limits, REPLY_USERS_MAX};
    pub mod files {
        pub use actors_model::conversation::files::{parse_share_id as share_of, share_id};
    }
}

pub mod delivery {
    pub use actors_slack::delivery::Delivery;
}

pub mod files {
    pub use actors_files::{BlobNames as Names, FileLimits as Limits, FileStore, SharedFileStore as Files};
    pub mod access {
        pub use actors_files::access::{
            AccessibleFile as Found, find, sharing_messages as places, stored_metadata as kept,
        };
        pub use actors_slack::json::file::{FileShare as Share, MessagePosition as Place};
    }
    pub mod blobs {
        pub use actors_files::blobs::{
            BlobError, BlobFuture as BlobAnswer, BlobReader as Reading, BlobStore as Blobs,
            BlobWriter as Writing,
        };
    }
    pub mod download {
        pub use actors_files::download::{Download, SCOPE};
    }
    pub mod intake {
        pub use actors_files::upload::{
            FileUpload as Intake, FileUploadError as IntakeError, SCOPE, UploadMetadata as Asked,
            reserve as promise, sanitize_name as short,
        };
    }
    pub mod kind {
        pub use actors_slack::file_type::{FileType as Kind, HEAD_BYTES, detect as of, pretty};
    }
    pub mod memory {
        pub use actors_files::memory::MemoryBlobs;
    }
    pub mod sweep {
        pub use actors_files::sweep::{SweepError, sweep};
    }
    pub mod thumbs {
        pub use actors_files::thumbs::add;
        pub use actors_slack::json::file::fit;
    }
}

pub mod follow {
    pub use actors_model::follow_ups::{MENTIONS_MAX, derive as ups, settle_command as settled};
}

pub mod gate {
    pub use actors_channel::mailbox_limiter::{
        HighWaterMark as Peak, MailboxLimiter as Gate, PendingReply as Admitted, Permit,
        QueueHighWater as Peaks,
    };
}

pub mod gateway {
    pub use actors_session::gateway::{Gateway, SessionPermit as Seat};
}

pub mod hops {
    pub use actors_channel::trace_buffer::{TraceBuffer as Hops, TraceSpan as Span, TraceStage as Hop};
}

pub mod inbox {
    pub use actors_model::user_log::UserLog as Inbox;
}

pub mod kept {
    pub use actors_model::row_cache::RowCache as Kept;
}

pub mod limits {
    pub use actors_model::limits::TokenBucket;
}

pub mod marks {
    pub use actors_conversations::read_marks::mark;
}

pub mod markup {
    pub use actors_model::markup::{escaped, unescaped as plain};
}

pub mod node {
    pub use crate::node::register_node_stats as offer_facts;
    pub mod company {
        pub use crate::node::clustered::ClusterHandles as Company;
    }
}

pub mod once {
    pub use actors_model::idempotency::IdempotencyScope as Once;
}

pub mod opening {
    pub use actors_conversations::create_conversation::{
        DIRECT_MEMBERS_MAX, NewConversation as Plan, OpenedConversation as Opened, direct_kind as kind,
        id_prefix as letter, open, open_direct as direct, record_membership as note,
        run_follow_ups as follow_up,
    };
}

pub mod peer {
    pub use actors_channel::peer_protocol::{PeerAnswer, PeerCall, PeerNotice, deliver_bytes};
    pub use actors_store::peer_codec::PeerError;
}

pub mod peers {
    pub use actors_channel::peer_client::{CHANNELS, Peer, PeerCallError as AskError, Peers};
    pub use actors_session::peer_service::PeerService;
}

pub mod placement {
    pub use actors_context::placement::Placement;
}

pub mod presence {
    pub use actors_channel::presence::{
        AWAY, PresenceStatus as Standing, WatchedUser as Watched, manual_away_change as by_hand,
    };
    pub use actors_session::watches::{PresenceWatches as Watches, SessionWatches as Watching};
}

pub mod relay {
    pub use actors_channel::relay_message::{FollowReply as FollowAnswer, RelayMessage};
    pub use actors_session::relay::{Relay, RelayHandle};
}

pub mod returns {
    pub use actors_context::resume_cache::{
        ResumeCache as Returns, ResumePosition as Place, ResumeState as Known,
    };
}

pub mod roster {
    pub use actors_model::workspace_log::{NAME_CHARS_MAX, WorkspaceLog as Roster};
    pub mod profile {
        pub use actors_model::workspace_log::profile::{DEACTIVATED, GUEST, is_field};
    }
}

pub mod router {
    pub use actors_channel::router::{PresenceWatcher as Watcher, RESENDS_MAX, Router, back_off};
    pub mod wake {
        pub use actors_channel::router::activation::ACTIVATION_TASK as WAKE;
    }
}

pub mod rtm {
    pub use actors_conversations::user_events::{kind_name as kind_word, own_event, own_events};
    pub use actors_slack::rtm::{
        FRAME_BYTES_MAX, RtmError, RtmMessage, RtmRequest as RtmIn, ack, author, conversation_events, events,
        expired, goodbye, hello, parse, pong, presence, presence_name as presence_word, reconnect_url,
        refused, subscription_frame as followed, typing,
    };
}

pub mod scopes {
    pub use actors_model::scopes::{BOT_SCOPES, Scopes, USER_SCOPES};
}

pub mod session {
    pub use actors_session::session::{FrameSocket, Incoming, SocketError, ToSession, run};
    pub mod commands {
        pub use actors_session::session::commands::{
            ClientRequest as Asked, parse_request as asked, stamp_author as sign,
        };
    }
    pub mod cursors {
        pub use actors_session::session::cursors::{Cursors, LiveEventAction as Step};
    }
    pub mod mailbox {
        pub use actors_session::session::mailbox::{
            Mail, Mailbox, MailboxPermit as Place, MailboxSender as Listener,
        };
    }
    pub mod socket {
        pub use actors_session::session::{FrameSocket, Incoming, SocketError};
    }
    pub mod wire {
        pub use actors_slack::native::{deliver, frames_of, refuse, reply as answer, server_frame as say};
    }
}

pub mod shard {
    pub use actors_session::shard::{GoAway, SHARD_MAILBOX_MAX, Shard, ShardMessage, Tails};
}

pub mod shelf {
    pub use actors_model::item_table::{
        CONVERSATION_KINDS as OF_CONVERSATIONS, ITEM_BYTES_MAX, ITEM_ID_BYTES_MAX, ItemTable as Shelf,
        PutCondition as KeepWhen, USER_KINDS as OF_USERS, WORKSPACE_KINDS as OF_WORKSPACES,
        stored_item as kept,
    };
    pub use actors_store::row_keys::kind_of;
}

pub mod slot {
    pub use actors_channel::slot::{SlotArgs, SlotMessage, SlotState, SlotSupervisor as SlotKeeper};
}

pub mod store {
    pub use actors_store::{
        ACTIVE_ROWS_MAX, APPEND_BYTES_MAX, APPEND_ROWS_MAX, ActivationSnapshot as Waking,
        AggregateRows as About, Append, Appended, BUCKET_ROWS, BatchId, INLINE_BODY_MAX,
        KeyRecord as KeySeen, ListPage as Listed, LogId, LogPage, LoginSnapshot as Arrival,
        MembershipSnapshot as Stay, MessageRange, REACTION_USERS_MAX, READ_ROWS_MAX, ReactionCount, Store,
        StoreError, StoreFuture as Answer, ViewWrite, body_hash, key_hash, redact,
    };
    pub mod batcher {
        pub use actors_store::batcher::{Batcher, HEADS, LOGIN_SNAPSHOTS as ARRIVALS, Query};
    }
    pub mod fence {
        pub use actors_store::fence::{
            ACTIVE_MINUTES_MAX, ACTIVE_PRUNED_MAX, BucketAction as Fits, InvalidAppend as NotWhole,
            LAST_ACTIVE_MINUTES, assert_valid_append as assert_whole, check_condition as judge, content,
            content_mut, event_bytes, first_us, minutes, next_head, validate_append as check_whole,
        };
    }
    pub mod link {
        pub use actors_store::link::{StoreLink, StoreServer as OfferedStore};
    }
    pub mod memory {
        pub use actors_store::memory::MemoryStore;
    }
    pub mod moment {
        pub use actors_store::by_timestamp::find_event as at;
    }
    pub mod page {
        pub use actors_store::page::{LOG_PAGE_BYTES, ReactionCounter as Tally, rows_max};
    }
    pub mod remote {
        pub use actors_store::remote::{RemoteStore, StoreTransport as Carry, TransportError as CarryError};
    }
    pub mod service {
        pub use actors_store::service::StoreService;
    }
    pub mod waking {
        pub use actors_store::{
            ActivationSnapshot as Waking, AggregateRows as About, LoginSnapshot as Arrival,
            MembershipSnapshot as Stay,
        };
    }
}

pub mod subject {
    pub use actors_model::aggregate::{
        Aggregate as Subject, Decision, EventDraft as Draft, EventEffects as Applied, LoadedRow as Loaded,
        MissingRow as Need, parking_key_for as about,
    };
}

pub mod tenure {
    pub use actors_channel::ownership::{
        CLAIM_READ_TIMEOUT as STORE_WAITED_FOR, OwnershipCheck as Tenure, ReadMode as Voice,
    };
}

pub mod tickets {
    pub use actors_context::tickets::Tickets;
    pub use actors_model::login::Login;
}

pub mod timers {
    pub use crate::node::timers::{run, take_over};
    pub use actors_channel::timers::Timers;
}

impl crate::node::Node {
    #[deprecated(note = "renamed to `start_clustered`")]
    #[doc(hidden)]
    pub async fn start_among(
        host: cluster::host::Host,
        store: std::sync::Arc<dyn actors_store::Store>,
        claims: std::sync::Arc<dyn cluster::ownership::claims::Claims>,
        config: actors_channel::config::Config,
        me: cluster::node::Node,
        handles: Option<crate::node::clustered::ClusterHandles>,
    ) -> Result<Self, crate::node::StartError> {
        Self::start_clustered(host, store, claims, config, me, handles).await
    }
    #[deprecated(note = "renamed to `advertise_endpoint`")]
    #[doc(hidden)]
    pub fn open_door(&self) {
        self.advertise_endpoint()
    }
    #[deprecated(note = "renamed to `step_down`")]
    #[doc(hidden)]
    pub fn give_way(&self) {
        self.step_down()
    }
    #[deprecated(note = "renamed to `drain`")]
    #[doc(hidden)]
    pub async fn retire(&self, window: std::time::Duration, limit: std::time::Duration) -> bool {
        self.drain(window, limit).await
    }
    #[deprecated(note = "renamed to `shut_down`")]
    #[doc(hidden)]
    pub async fn end(&self) {
        self.shut_down().await
    }
}

//! Whether a workspace has write-behind turned on. A gateway must know this before the store fails, so it caches the
//! setting for as long as the workspace has a native session there.

use actors_context::Context;
use actors_slack::delivery::Delivery;
use actors_store::LogId;
use parking_lot::Mutex;
use proto::id::{ChannelId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, ItemRow};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::mpsc;

/// The id of the preference item in a workspace's log. Its value is `true` or `false`.
pub const ITEM_ID: &str = "write_behind";
/// Minimum interval between reads of one workspace's setting, however many sessions start.
const READ_INTERVAL: Duration = Duration::from_secs(5);

/// Returns whether the item turns write-behind on.
pub fn is_on(item: &ItemRow) -> bool {
    matches!(&item.what, Some(What::Preference(preference)) if preference.value == "true")
}

/// One workspace's setting, shared by its sessions.
pub(crate) struct Setting {
    /// The time of the last change, shifted left by one bit, and the value in the lowest bit. The newest value wins.
    latest: AtomicU64,
    read_requests: mpsc::Sender<()>,
}

impl Setting {
    pub(crate) fn is_on(&self) -> bool {
        self.latest.load(Ordering::Relaxed) & 1 == 1
    }

    /// Applies an event if it changes the setting.
    pub(crate) fn observe(&self, delivery: &Delivery) {
        if let (ChannelId::Workspace(_), Some(Body::ItemKept(kept))) =
            (&delivery.log.channel, &delivery.event.body)
            && let Some(item @ ItemRow { what: Some(What::Preference(_)), .. }) = &kept.item
            && kept.id == ITEM_ID
        {
            self.update(delivery.event.us, item);
        }
    }

    fn update(&self, changed_us: Micros, item: &ItemRow) {
        self.latest.fetch_max(changed_us << 1 | u64::from(is_on(item)), Ordering::Relaxed);
    }
}

type Cache = Arc<Mutex<BTreeMap<WorkspaceId, Weak<Setting>>>>;

/// The settings of the workspaces that have sessions on this node.
pub(crate) struct Settings {
    context: Context,
    cache: Cache,
}

impl Settings {
    pub(super) fn new(context: Context) -> Self {
        Self { context, cache: Cache::default() }
    }

    /// Returns whether any workspace with a native session on this node has write-behind turned on.
    pub(super) fn is_any_on(&self) -> bool {
        let cache = self.cache.lock();
        cache.values().filter_map(Weak::upgrade).any(|setting| setting.is_on())
    }

    /// Returns a workspace's setting and has it read in the background. The caller must already be subscribed to the
    /// workspace's log, and pass its events to [`Setting::observe`].
    pub(crate) fn watch(&self, workspace: &WorkspaceId) -> Arc<Setting> {
        let mut cache = self.cache.lock();
        let setting = cache.get(workspace).and_then(Weak::upgrade).unwrap_or_else(|| {
            let (read_requests, requests) = mpsc::channel(1);
            let setting = Arc::new(Setting { latest: AtomicU64::new(0), read_requests });
            let weak = Arc::downgrade(&setting);
            cache.insert(workspace.clone(), weak.clone());
            let reads = read(self.context.clone(), self.cache.clone(), workspace.clone(), weak, requests);
            self.context.host.spawn("write-behind setting", reads);
            setting
        });
        // If the channel is full, a read is already due.
        let _ = setting.read_requests.try_send(());
        setting
    }
}

/// Reads the setting whenever that is requested, and removes it from the cache after its last session.
async fn read(
    context: Context,
    cache: Cache,
    workspace: WorkspaceId,
    setting: Weak<Setting>,
    mut requests: mpsc::Receiver<()>,
) {
    let log = LogId::of_workspace(&workspace);
    while requests.recv().await.is_some() {
        let item = context.store.item(&log, ItemKind::Preference, ITEM_ID).await;
        match (setting.upgrade(), item) {
            (Some(setting), Ok(Some(item))) => setting.update(item.updated_us, &item),
            (Some(setting), Err(_)) => _ = setting.read_requests.try_send(()),
            _ => {}
        }
        context.host.sleep(READ_INTERVAL).await;
    }
    let mut cache = cache.lock();
    if cache.get(&workspace).is_some_and(|cached| cached.ptr_eq(&setting)) {
        cache.remove(&workspace);
    }
}

//! The list of services that a node may have. `ARCHITECTURE.md` says which nodes have each.

/// A part of a node that is registered once, during start-up. The binary's check of a starting node matches on this
/// list, so the compiler asks which nodes need a new service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Service {
    /// The cache of tokens and users.
    IdentityCache,
    /// The cache of recent messages.
    HistoryCache,
    /// The cache of small rows.
    ViewCache,
    /// The tracker of awake workspaces.
    Dormancy,
    /// The cache of workspace directories.
    EdgeCache,
    /// The runner of deletions.
    Deletions,
    /// The announcement of shared links to apps.
    SharedLinks,
    /// The relay's inbox, to which a bus delivers.
    RelaySink,
    /// Replication to other storing regions.
    Replication,
    /// The directory of the workspaces of all storing regions.
    RegionDirectory,
    /// The store's identity.
    StoreIdentity,
    /// The store's last rollback.
    Rollback,
    /// The time at which the database last went back, only on a store without [`Self::Rollback`].
    WentBack,
    /// The node's region, and the regions of its peers.
    RegionSettings,
    /// The proxy and the private certificate authorities of HTTP clients.
    Network,
    /// The periodic checks of readiness.
    Readiness,
    /// Email and Web Push.
    Notifier,
    /// The bus for wide channels and rate limits.
    Bus,
    /// The publisher of events to Kafka.
    EventPublisher,
    /// The operator's control of indexing.
    SearchControl,
    /// The search index and its consumer.
    SearchIndex,
    /// The file storage, and the check that it is the store's.
    FileStorage,
    /// The exchange of files with other storing regions.
    RegionFiles,
    /// The converter of HEIF images.
    ImageConverter,
    /// The runner of imports and exports.
    ArchiveRunner,
    /// The fetcher of link previews.
    LinkPreviews,
    /// The LDAP client.
    LdapClient,
    /// Sign-in with a directory's password.
    DirectorySignIn,
    /// The checks of `waggle doctor` on the machine.
    Examiner,
}

impl Service {
    /// Every service.
    pub const ALL: &[Self] = &[
        Self::IdentityCache,
        Self::HistoryCache,
        Self::ViewCache,
        Self::Dormancy,
        Self::EdgeCache,
        Self::Deletions,
        Self::SharedLinks,
        Self::RelaySink,
        Self::Replication,
        Self::RegionDirectory,
        Self::StoreIdentity,
        Self::Rollback,
        Self::WentBack,
        Self::RegionSettings,
        Self::Network,
        Self::Readiness,
        Self::Notifier,
        Self::Bus,
        Self::EventPublisher,
        Self::SearchControl,
        Self::SearchIndex,
        Self::FileStorage,
        Self::RegionFiles,
        Self::ImageConverter,
        Self::ArchiveRunner,
        Self::LinkPreviews,
        Self::LdapClient,
        Self::DirectorySignIn,
        Self::Examiner,
    ];
}

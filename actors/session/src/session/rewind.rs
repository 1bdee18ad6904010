//! Checks a client's cursors after the failover of a region or the rollback of a store. Both can lose the end of a log
//! and reuse its seqs.

use super::Session;
use actors_channel::channel::load;
use actors_channel::home;
use actors_replication::Replication;
use actors_slack::native;
use actors_store::LogId;
use actors_store::identity::WentBack;
use actors_store::rollback::{ClientGeneration, Rollback, tag_of};
use bytes::Bytes;
use proto::frame::WireForm;
use proto::id::ChannelId;
use proto::refusal::Refusal;
use proto::ts::HOUR_US;
use proto::v1::server_frame::Frame as Say;
use proto::v1::{Cursor, SkipTo};
use std::collections::{BTreeMap, BTreeSet};

/// How far a node's clock may be behind the one that has dated a rollback.
const CLOCK_SKEW_US: u64 = 60_000_000;

/// The result of the check.
#[derive(Default)]
pub(super) struct Rewind {
    /// The generation, as clients know it.
    pub generation: u32,
    /// The cursors that were lowered.
    pub rewound: Vec<Cursor>,
    /// The channels whose cursors may be from before or after the failover.
    uncertain: BTreeSet<String>,
}

impl Rewind {
    /// Lowers each uncertain position by one, and returns the `skip_to` frames that restore them. The client thus reads
    /// the history again, and gets no event twice. It would ignore a `skip_to` that does not move it.
    pub(super) fn skips(&self, positions: &mut [Cursor], form: WireForm) -> Vec<Bytes> {
        let skip = |cursor: &mut Cursor| {
            let skip = SkipTo { channel: cursor.channel.clone(), seq: cursor.seq + 1 };
            cursor.seq = cursor.seq.saturating_sub(1);
            native::server_frame(0, Say::SkipTo(skip), form)
        };
        positions.iter_mut().filter(|cursor| self.uncertain.contains(&cursor.channel)).map(skip).collect()
    }
}

impl Session {
    /// Lowers the cursors that lie beyond a cut. `known` is their generation, if the client has named it.
    pub(super) async fn rewind(&self, cursors: &mut [Cursor], known: Option<u32>) -> Result<Rewind, Refusal> {
        let router = &self.context().router;
        let known = known.map(ClientGeneration::decode);
        let mut rewind = if router.has_homes() {
            self.check_cursors(cursors, known.map(|known| known.workspace)).await?
        } else {
            Rewind::default()
        };
        let rollback: Option<Rollback> = router.extensions().get();
        rewind.generation = ClientGeneration::new(rollback, rewind.generation).encode();
        if !cursors.is_empty()
            && let Some(from_us) = self.doubtful_from(rollback, known)
        {
            self.check_restored(cursors, from_us, &mut rewind).await?;
        }
        Ok(rewind)
    }

    /// Returns the time from which a client may hold other events than the logs have, if it may at all.
    fn doubtful_from(&self, rollback: Option<Rollback>, known: Option<ClientGeneration>) -> Option<u64> {
        match known.map(|known| known.tag) {
            // The client may come from another restore of another backup, and the clock may have been wrong. No time
            // is thus safe. It happens once, because the client keeps the new generation.
            Some(tag) if tag != tag_of(rollback) => Some(0),
            Some(_) if rollback.is_some() => None,
            _ => {
                // A database knows of losses that an earlier version has not recorded as a rollback.
                let went_back: Option<WentBack> = self.context().router.extensions().get();
                let at_us = rollback.map(|rollback| rollback.at_us).or(went_back.map(|went| went.at_us))?;
                self.is_recent(at_us).then(|| at_us.saturating_sub(CLOCK_SKEW_US))
            }
        }
    }

    fn is_recent(&self, at_us: u64) -> bool {
        self.context().host.now_us().saturating_sub(at_us) / HOUR_US
            < self.context().config.resume_window_hours
    }

    /// Returns the last seq of which the user may learn in each log. Reading other logs would reveal their size.
    async fn last_readable(&self) -> Result<BTreeMap<ChannelId, u64>, Refusal> {
        let own =
            [ChannelId::User(self.login.user.clone()), ChannelId::Workspace(self.login.workspace.clone())];
        let mut readable = BTreeMap::from(own.map(|own| (own, u64::MAX)));
        for (channel, row) in self.joined().await? {
            readable.insert(channel.into(), if row.left { row.left_seq.max(row.seq) } else { u64::MAX });
        }
        Ok(readable)
    }

    /// Trusts only the cursors whose event is from before `from_us`. Any other may be that of a lost event.
    #[cluster::boxed]
    async fn check_restored(
        &self,
        cursors: &mut [Cursor],
        from_us: u64,
        rewind: &mut Rewind,
    ) -> Result<(), Refusal> {
        let mut readable = self.last_readable().await?;
        for cursor in cursors {
            let Ok(channel) = ChannelId::parse(&cursor.channel) else { continue };
            let mut seq = cursor.seq.min(readable.remove(&channel).unwrap_or_default());
            if seq > 0 {
                let log = LogId::new(self.login.workspace.clone(), channel);
                let page = self.context().store.log(&log, seq - 1, 1).await?;
                seq = seq.min(page.tail);
                if seq > 0 && page.events.iter().all(|event| event.us >= from_us) {
                    rewind.uncertain.insert(cursor.channel.clone());
                }
            }

            if seq < cursor.seq {
                cursor.seq = seq;
                rewind.rewound.retain(|earlier| earlier.channel != cursor.channel);
                rewind.rewound.push(cursor.clone());
            }
        }
        Ok(())
    }

    #[cluster::boxed]
    async fn check_cursors(&self, cursors: &mut [Cursor], known: Option<u32>) -> Result<Rewind, Refusal> {
        let context = self.context();
        let workspace = &self.login.workspace;
        let Some(replication) = Replication::of(context) else { return Ok(Rewind::default()) };
        let generation = context.router.require_home(workspace).await?;
        if known > Some(generation) {
            return Err(Refusal::Unavailable(
                "the client has seen a later generation of the workspace than this region".into(),
            ));
        }

        let mut rewind = Rewind { generation, ..Rewind::default() };
        let failover = replication.record(workspace).await?.and_then(|record| record.last_failover);
        let Some((began, at_us)) = failover.filter(|(began, _)| known < Some(*began) && !cursors.is_empty())
        else {
            return Ok(rewind);
        };

        let is_recent = self.is_recent(at_us);
        let mut readable = self.last_readable().await?;
        let store = &*context.store;
        for cursor in cursors {
            let Ok(channel) = ChannelId::parse(&cursor.channel) else { continue };
            let mut seq = cursor.seq.min(readable.remove(&channel).unwrap_or_default());
            let log = LogId::new(workspace.clone(), channel);
            if seq > 0 && (known.is_some() || seq > load::tail(store, &log).await?) {
                seq = seq.min(home::cut(store, &log, known.unwrap_or(began - 1)).await?);
            } else if seq > 0 && is_recent {
                let page = store.log(&log, seq - 1, 1).await?;
                if page.events.iter().any(|event| home::generation(event.epoch) > 0) {
                    rewind.uncertain.insert(cursor.channel.clone());
                }
            }

            if seq < cursor.seq {
                cursor.seq = seq;
                rewind.rewound.push(cursor.clone());
            }
        }
        Ok(rewind)
    }
}

//! Leases on memory, which work takes before it allocates an amount that its input decides.
//!
//! A lease is granted if it fits beside the resident memory and the other leases. What running work has already
//! allocated thus counts twice, which errs on the safe side. Requests keep a small part that other work cannot take.

use super::{Budget, Memory};
use crate::host::Host;
use std::fmt;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Leases may fill this part of the budget and its headroom. The rest is for allocations that take no lease.
const USABLE_PERCENT: u64 = 94;
/// Requests may always hold this part, so that a full node still takes some long messages.
const REQUESTS_PERCENT: u64 = 3;
/// The part of the budget that lasting work may take beside the headroom. The loaded logs can give up about as much.
const LASTING_PERCENT: u64 = 25;
/// A smaller request takes no lease. The limits on concurrent requests bound those.
pub const LARGE_REQUEST_BYTES: usize = 16 * 1024;
/// A request takes about this many times its size, as parsed arguments, an event, rows, frames and a response.
pub const REQUEST_FACTOR: u64 = 16;
/// Interval at which waiting work looks for room.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Returns the resident memory of a child process, unless it has ended.
type Probe = dyn Fn() -> Option<u64> + Send + Sync;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Request,
    /// Work that ends within seconds.
    Brief,
    /// Work that may run while the caches fill.
    Lasting,
}

/// The granted leases.
#[derive(Debug, Default)]
pub(super) struct Leased {
    /// The sum for each [`Kind`].
    bytes: [u64; 3],
    children: Vec<Weak<Probe>>,
}

impl Leased {
    /// Returns the sum of the leases that are not for requests.
    pub(super) fn of_work(&self) -> u64 {
        self.bytes[Kind::Brief as usize] + self.bytes[Kind::Lasting as usize]
    }

    /// Returns the probes of the running children.
    pub(super) fn children(&mut self) -> Vec<Arc<Probe>> {
        self.children.retain(|child| child.strong_count() > 0);
        self.children.iter().filter_map(Weak::upgrade).collect()
    }

    /// Returns whether running work may be the reason that there is no room for this need.
    fn holds_up(&self, budget: &Budget, resident: u64, need: Need) -> bool {
        let room_afterwards =
            Self::default().room(budget, resident.saturating_sub(self.of_work()), need.kind);
        self.bytes[Kind::Lasting as usize] > 0 || (self.of_work() > 0 && need.min <= room_afterwards)
    }

    /// Returns the size of the largest lease of this kind that fits now.
    fn room(&self, budget: &Budget, resident: u64, kind: Kind) -> u64 {
        let part = |percent: u64| (budget.bytes + budget.headroom) / 100 * percent;
        let free = part(USABLE_PERCENT).saturating_sub(resident + self.of_work());
        let of_requests = self.bytes[Kind::Request as usize];
        match kind {
            Kind::Request => free.max(part(REQUESTS_PERCENT)).saturating_sub(of_requests),
            Kind::Brief | Kind::Lasting => free.saturating_sub(of_requests.max(part(REQUESTS_PERCENT))),
        }
    }
}

/// How much memory a piece of work needs.
#[derive(Debug, Clone, Copy)]
pub struct Need {
    min: u64,
    max: u64,
    kind: Kind,
}

impl Need {
    /// Describes work whose size is known.
    pub fn exactly(bytes: u64) -> Self {
        Self::between(bytes, bytes)
    }

    /// Describes work that is held to the size of its lease, such as a child process.
    pub fn between(min: u64, max: u64) -> Self {
        Self { min, max: max.max(min), kind: Kind::Brief }
    }

    /// Says that the work may take minutes. Its lease then leaves room for the caches to fill.
    #[must_use]
    pub fn lasting(self) -> Self {
        Self { kind: Kind::Lasting, ..self }
    }
}

/// How long work waits for a lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Patience {
    time: Duration,
    is_background: bool,
}

impl Patience {
    /// Describes work for which nobody waits. Its time starts only when no other work holds it up.
    pub const fn in_background(time: Duration) -> Self {
        Self { time, is_background: true }
    }

    /// Describes work that waits at most this long.
    pub const fn up_to(time: Duration) -> Self {
        Self { time, is_background: false }
    }
}

impl From<Duration> for Patience {
    fn from(time: Duration) -> Self {
        Self::up_to(time)
    }
}

/// The memory budget has no room for a piece of work, which has not started.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("it needs {} MiB of memory, and the node's budget has room for {} MiB", needed.div_ceil(1 << 20), room >> 20)]
pub struct NoRoom {
    needed: u64,
    room: u64,
}

/// The right to allocate some memory. Dropping it returns that to the budget.
#[must_use]
pub struct Lease {
    memory: Arc<Memory>,
    bytes: u64,
    kind: Kind,
    child: Option<Arc<Probe>>,
}

impl Lease {
    /// Creates an empty lease for a request. It grows as the request arrives.
    pub fn for_request(host: &Host) -> Self {
        Self { memory: host.memory().clone(), bytes: 0, kind: Kind::Request, child: None }
    }

    /// Waits for a lease.
    pub async fn take(host: &Host, need: Need, patience: impl Into<Patience>) -> Result<Self, NoRoom> {
        let patience = patience.into();
        let mut lease = Self { memory: host.memory().clone(), bytes: 0, kind: need.kind, child: None };
        let Some(budget) = host.memory().budget.get() else {
            lease.add(&mut host.memory().leased.lock(), need.max);
            return Ok(lease);
        };

        let mut until = host.monotonic() + patience.time;
        let can_ever_fit = need.min <= Leased::default().room(budget, 0, need.kind);
        loop {
            let resident = host.resident_bytes().unwrap_or(0);
            if patience.is_background && host.memory().leased.lock().holds_up(budget, resident, need) {
                until = host.monotonic() + patience.time;
            }
            match lease.try_fill(budget, resident, need) {
                Ok(()) => return Ok(lease),
                Err(_) if can_ever_fit && host.monotonic() < until => host.sleep(POLL_INTERVAL).await,
                Err(no_room) => return Err(count(no_room, "work")),
            }
        }
    }

    /// Takes a lease for brief work, if there is room now.
    pub fn try_take(host: &Host, bytes: u64) -> Result<Self, NoRoom> {
        let mut lease = Self { memory: host.memory().clone(), bytes: 0, kind: Kind::Brief, child: None };
        lease.grow_to(host, bytes).map(|()| lease)
    }

    fn try_fill(&mut self, budget: &Budget, resident: u64, need: Need) -> Result<(), NoRoom> {
        let memory = self.memory.clone();
        let mut leased = memory.leased.lock();
        let room = leased.room(budget, resident, need.kind);
        let wanted = match need.kind {
            Kind::Lasting => {
                (budget.headroom + budget.bytes / 100 * LASTING_PERCENT).clamp(need.min, need.max)
            }
            Kind::Brief | Kind::Request => need.max,
        };

        // With less than it wants, the work may fail. So it first waits for the room that brief work will return.
        let needed = if leased.bytes[Kind::Brief as usize] > 0 { wanted } else { need.min };
        if room < needed {
            return Err(NoRoom { needed, room });
        }
        self.add(&mut leased, wanted.min(room));
        Ok(())
    }

    /// Raises the lease to this size, if there is room now.
    pub fn grow_to(&mut self, host: &Host, bytes: u64) -> Result<(), NoRoom> {
        let needed = bytes.saturating_sub(self.bytes);
        if needed == 0 {
            return Ok(());
        }
        let Some(budget) = host.memory().budget.get() else { return Ok(()) };
        let resident = host.resident_bytes().unwrap_or(0);

        let mut leased = host.memory().leased.lock();
        let room = leased.room(budget, resident, self.kind);
        if room < needed {
            return Err(count(NoRoom { needed, room }, "request"));
        }
        self.add(&mut leased, needed);
        Ok(())
    }

    fn add(&mut self, leased: &mut Leased, bytes: u64) {
        leased.bytes[self.kind as usize] += bytes;
        self.bytes += bytes;
    }

    /// Returns the lease's size.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Counts a child process as a part of the node for as long as the lease lasts. The probe returns its memory.
    pub fn count_child(&mut self, probe: impl Fn() -> Option<u64> + Send + Sync + 'static) {
        let probe: Arc<Probe> = Arc::new(probe);
        self.memory.leased.lock().children.push(Arc::downgrade(&probe));
        self.child = Some(probe);
    }
}

fn count(no_room: NoRoom, kind: &'static str) -> NoRoom {
    metrics::counter!("waggle_memory_refusals_total", "kind" => kind).increment(1);
    no_room
}

impl Drop for Lease {
    fn drop(&mut self) {
        if self.bytes > 0 {
            self.memory.leased.lock().bytes[self.kind as usize] -= self.bytes;
        }
    }
}

impl fmt::Debug for Lease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Lease({:?}, {})", self.kind, self.bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::paused;
    use futures::future::join;

    const PATIENCE: Duration = Duration::from_secs(5);

    /// Returns a host on which work has room for 9,100 bytes, and requests for 300 more.
    fn host() -> Host {
        let host = paused::host();
        host.memory().set_budget(8000, 2000, Vec::new());
        host
    }

    #[tokio::test(start_paused = true)]
    async fn work_waits_for_room_but_not_beyond_its_patience_or_in_vain() {
        let host = host();
        let take = |bytes| Lease::take(&host, Need::exactly(bytes), PATIENCE);
        assert_eq!(take(9101).await.unwrap_err(), NoRoom { needed: 9101, room: 9100 });
        assert_eq!(host.monotonic(), Duration::ZERO);

        let first = take(5000).await.unwrap();
        assert_eq!(take(5000).await.unwrap_err(), NoRoom { needed: 5000, room: 4100 });
        assert_eq!(host.monotonic(), PATIENCE);

        let finish = async {
            host.sleep(PATIENCE / 2).await;
            drop(first);
        };
        assert_eq!(join(finish, take(9100)).await.1.unwrap().bytes(), 9100);
    }

    #[tokio::test(start_paused = true)]
    async fn a_child_gets_what_is_free_and_lasting_work_leaves_room_for_the_caches() {
        let host = host();
        let take = |need| Lease::take(&host, need, PATIENCE);
        let lasting = take(Need::between(100, 50_000).lasting()).await.unwrap();
        assert_eq!(lasting.bytes(), 4000);

        let brief = take(Need::exactly(100)).await.unwrap();
        assert!(
            take(Need::between(100, 50_000)).await.is_err(),
            "it gets more once the brief work has ended"
        );
        drop(brief);
        assert_eq!(take(Need::between(100, 50_000)).await.unwrap().bytes(), 5100);
    }

    #[tokio::test(start_paused = true)]
    async fn background_work_outwaits_other_work() {
        let host = host();
        let need = Need::exactly(5000);
        for other in [need, need.lasting()] {
            let other = Lease::take(&host, other, PATIENCE).await.unwrap();
            let finish = async {
                host.sleep(10 * PATIENCE).await;
                drop(other);
            };
            let waiting = Lease::take(&host, need, Patience::in_background(PATIENCE));
            assert!(join(finish, waiting).await.1.is_ok());
        }
    }

    #[test]
    fn brief_work_holds_up_only_what_fits_after_it() {
        let budget = Budget { bytes: 8000, headroom: 2000, shares: Vec::new() };
        let leased = Leased { bytes: [0, 1000, 0], children: Vec::new() };
        let held_up = [4100, 4101].map(|bytes| leased.holds_up(&budget, 6000, Need::exactly(bytes)));
        assert_eq!(held_up, [true, false]);
    }

    #[tokio::test(start_paused = true)]
    async fn requests_keep_their_part_when_work_has_taken_the_rest() {
        let host = host();
        let _all = Lease::take(&host, Need::exactly(9100), PATIENCE).await.unwrap();
        let mut request = Lease::for_request(&host);
        assert_eq!([200, 300, 301].map(|bytes| request.grow_to(&host, bytes).is_ok()), [true, true, false]);
        assert!(Lease::for_request(&host).grow_to(&host, 1).is_err());

        drop(request);
        assert!(Lease::for_request(&host).grow_to(&host, 300).is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_child_counts_against_the_budget_once_it_exceeds_the_headroom() {
        let host = host();
        let is_full_beside = async |child_bytes| {
            let mut lease = Lease::take(&host, Need::exactly(4000), PATIENCE).await.unwrap();
            lease.count_child(move || Some(child_bytes));
            host.memory().observe(6000);
            host.memory().is_full()
        };
        assert!(!is_full_beside(2000).await);
        assert!(is_full_beside(3500).await);

        host.memory().observe(6000);
        assert!(!host.memory().is_full());
    }
}

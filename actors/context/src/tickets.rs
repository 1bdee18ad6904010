//! Connect tickets, which `rtm.connect` puts into the socket URL.
//!
//! A ticket is single-use and short-lived. It exists only in the memory of the issuing node, whose name it contains.
//! Any other node redeems it by calling that node. After a restart, clients must request a new ticket.

pub mod remote;

use actors_model::login::Login;
use cluster::host::Host;
use cluster::node::NodeId;
use cluster::transport::rpc::Rpc;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

struct IssuedTicket {
    until: Duration,
    login: Login,
}

#[derive(Default)]
struct TicketTable {
    tickets: BTreeMap<String, IssuedTicket>,
    /// The earliest time of the next sweep for expired tickets.
    sweep: Duration,
}

/// Number of hexadecimal digits in a ticket, before the name of the issuing node.
const DIGITS: usize = 32;
/// Minimum interval between sweeps for expired tickets. A sweep runs only when the table is full.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// The tickets that this node has issued and that have not been redeemed.
#[derive(Clone)]
pub struct Tickets {
    host: Host,
    me: NodeId,
    max: usize,
    ttl: Duration,
    waiting: Arc<Mutex<TicketTable>>,
    rpc: Option<Rpc>,
}

impl Tickets {
    /// Creates an empty table for at most `max` tickets, each valid for `life_ms`. The last argument is used to redeem
    /// other nodes' tickets.
    pub fn new(host: Host, me: NodeId, max: usize, ttl_ms: u64, rpc: Option<Rpc>) -> Self {
        let ttl = Duration::from_millis(ttl_ms);
        Self { host, me, max, ttl, waiting: Arc::default(), rpc }
    }
    /// Issues a ticket for this login. Returns `None` if too many are outstanding.
    pub fn issue(&self, login: Login) -> Option<String> {
        self.put(login, self.ttl, self.max)
    }
    /// Issues a reconnect ticket to a connected client, valid for `longer` beyond the normal lifetime. Returns `None`
    /// once the table is half full: the rest is reserved for clients that are not connected.
    pub fn issue_for_reconnect(&self, login: Login, longer: Duration) -> Option<String> {
        self.put(login, self.ttl + longer, self.max / 2)
    }
    fn put(&self, login: Login, ttl: Duration, limit: usize) -> Option<String> {
        let now = self.host.monotonic();
        let mut waiting = self.waiting();
        if waiting.tickets.len() >= limit && now >= waiting.sweep {
            waiting.tickets.retain(|_, w| w.until > now);
            waiting.sweep = now + SWEEP_INTERVAL;
        }
        if waiting.tickets.len() >= limit {
            return None;
        }
        let mut bytes = [0u8; DIGITS / 2];
        self.host.entropy().fill(&mut bytes);
        let ticket = format!("{:032x}.{}", u128::from_le_bytes(bytes), self.me);
        waiting.tickets.insert(ticket.clone(), IssuedTicket { until: now + ttl, login });
        Some(ticket)
    }
    /// Consumes a ticket and returns its login. Calls the issuing node if that is not this one.
    #[cluster::boxed]
    pub async fn redeem(&self, ticket: &str) -> Option<Login> {
        let issuer = ticket.get(DIGITS..)?.strip_prefix('.')?;
        if issuer == self.me.as_str() {
            return self.redeem_local(ticket);
        }
        let rpc = self.rpc.as_ref()?;
        let issuer = NodeId::parse(issuer).ok()?;
        remote::redeem(rpc, &issuer, ticket).await
    }
    /// Removes the tickets that have expired.
    pub(crate) fn forget_expired(&self) {
        let now = self.host.monotonic();
        self.waiting().tickets.retain(|_, issued| issued.until > now);
    }
    fn redeem_local(&self, ticket: &str) -> Option<Login> {
        let found = self.waiting().tickets.remove(ticket)?;
        (found.until > self.host.monotonic()).then_some(found.login)
    }
    fn waiting(&self) -> MutexGuard<'_, TicketTable> {
        self.waiting.lock()
    }
}

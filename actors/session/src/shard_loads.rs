//! Chooses the shard of each new session.

use parking_lot::Mutex;

/// The number of sessions on each shard.
pub(crate) struct ShardLoads {
    sessions: Mutex<Vec<usize>>,
    /// A shard gets this many before the next one is used.
    sessions_min: usize,
}

impl ShardLoads {
    pub(crate) fn new(shards: usize, sessions_min: usize) -> Self {
        Self { sessions: Mutex::new(vec![0; shards]), sessions_min }
    }

    /// Counts a session on the first shard below the minimum, or else on the one with the fewest. Returns that shard.
    pub(crate) fn add_session(&self) -> usize {
        let mut sessions = self.sessions.lock();
        let load = |shard: &usize| if sessions[*shard] < self.sessions_min { 0 } else { sessions[*shard] };
        let shard = (0..sessions.len()).min_by_key(load).expect("a gateway has a shard");
        sessions[shard] += 1;
        shard
    }

    pub(crate) fn remove_session(&self, shard: usize) {
        self.sessions.lock()[shard] -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_are_filled_in_turn_and_then_evenly() {
        let loads = ShardLoads::new(3, 2);
        let chosen: Vec<usize> = (0..10).map(|_| loads.add_session()).collect();
        assert_eq!(chosen, [0, 0, 1, 1, 2, 2, 0, 1, 2, 0]);

        loads.remove_session(2);
        assert_eq!(loads.add_session(), 2);
    }
}

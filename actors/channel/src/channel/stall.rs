//! Handles a store that fails during an append. The outcome stays unknown until the store is back, and until then no
//! other batch may be built (the unknown-outcome rule, F5). Callers do not wait that long.

use super::ActiveChannel;
use actors_store::StoreError;
use proto::refusal::Refusal;

impl ActiveChannel {
    /// Replies to all waiting callers. Commands that are already sequenced get an unknown outcome. All others are
    /// refused, as are new commands until the batch in flight completes.
    pub(super) fn stall(&mut self, error: &StoreError) {
        let Some(hot) = &mut self.hot else { return };
        metrics::counter!("waggle_channels_stalled_total").increment(1);
        let refusal: Refusal = error.clone().into();
        for staged in hot.log.pending_mut() {
            staged.reply.take().answer(Err(Refusal::Unknown));
            for (command, reply, _) in staged.idle.drain(..) {
                reply.answer(Err(command.refused(refusal.clone())));
            }
        }
        for (command, reply) in self.parking.take_all() {
            reply.answer(Err(command.refused(refusal.clone())));
        }
        self.ahead.drain(..).for_each(|(reader, _)| reader.answer(Err(error.clone())));
        self.stalled = Some(refusal);
    }
}

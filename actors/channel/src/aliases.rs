//! The names that this crate uses for some released fields and variants.
//!
//! Programs build these structs and match these enums, and Rust has no alias that would keep them compiling after a
//! rename. The released name therefore stands in the declaration, in struct literals and here.

use crate::channel::ChannelArgs;
use crate::channel::append::Appender;
use crate::ownership::{OwnershipCheck, ReadMode};
use crate::slot::{SlotArgs, SlotMessage};
use actors_store::Store;
use cluster::host::Host;
use ractor::ActorRef;
use std::sync::Arc;

pub(crate) use crate::channel::ChannelMessage::{Landed as AppendFinished, Sure as TailConfirmed};
pub(crate) use crate::slot::SlotMessage::{
    ByHand as AwayChanged, HandRead as AwayLoaded, Look as Recheck, Stands as TailInherited,
    Stood as TailLoaded,
};

impl ReadMode {
    pub(crate) const FRESH: Self = Self::Sure;
}

impl Appender {
    pub(crate) fn ownership(&self) -> &OwnershipCheck {
        &self.tenure
    }
}

impl ChannelArgs {
    pub(crate) fn appender(&self) -> &Appender {
        &self.pilot
    }

    pub(crate) fn host(&self) -> &Host {
        &self.appender().host
    }

    pub(crate) fn store(&self) -> &Arc<dyn Store> {
        &self.appender().store
    }

    pub(crate) fn slot_actor(&self) -> &ActorRef<SlotMessage> {
        &self.keeper
    }
}

impl SlotArgs {
    pub(crate) fn appender(&self) -> &Appender {
        &self.pilot
    }

    pub(crate) fn host(&self) -> &Host {
        &self.appender().host
    }

    pub(crate) fn store(&self) -> &Arc<dyn Store> {
        &self.appender().store
    }
}

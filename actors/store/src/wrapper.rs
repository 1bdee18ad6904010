//! Stores that pass their calls on to another store.

use crate::reads::for_each_read;
pub use crate::reads::rows::Rows;
use crate::*;

/// Describes a call to a [`Wrapper`].
#[derive(Debug)]
#[non_exhaustive]
pub struct CallInfo {
    /// The method's name in metrics and reports.
    pub name: &'static str,
    /// A log of the workspace that the call reads, if only that workspace's home region may answer.
    pub home_only: Option<LogId>,
}

/// Returns [`CallInfo::name`]. A renamed method keeps its label.
#[inline]
fn label(method: &'static str) -> &'static str {
    match method {
        "activation_snapshot" => "waking",
        "login_snapshots" => "arrivals",
        _ => method,
    }
}

/// The first argument of a read that only the home region may answer.
trait InWorkspace {
    fn log_id(&self) -> LogId;
}

impl InWorkspace for LogId {
    fn log_id(&self) -> LogId {
        self.clone()
    }
}

impl InWorkspace for WorkspaceId {
    fn log_id(&self) -> LogId {
        LogId::of_workspace(self)
    }
}

/// Computes [`CallInfo::home_only`] from a read's `region` attribute and its arguments.
macro_rules! home_only {
    (any; $($argument:ident)*) => {
        None
    };
    (; $first:ident $($argument:ident)*) => {
        Some($first.log_id())
    };
}

/// Passes the reads and the writes to a macro. The replicated store must check a write before it starts, so it needs
/// its own method for a new one.
macro_rules! for_each_call {
    ($generate:ident) => {
        for_each_read!($generate);
        $generate! {
            #[region(any)] fn append(&self, append: Append) -> StoreFuture<Appended>;
            #[region(any)] fn append_shared(&self, append: Arc<Append>) -> StoreFuture<Appended>;
            #[region(any)] fn retain_log(&self, log: &LogId, before_us: Micros, keep: usize) -> StoreFuture<usize>;
            #[region(any)] fn retain_views(&self, log: &LogId, before_us: Micros) -> StoreFuture<usize>;
            #[region(any)] fn replica(&self, request: replica::Request) -> StoreFuture<replica::Response>;
        }
    };
}

macro_rules! pass_to_inner {
    ($(
        $(#[doc = $doc:literal])* $(#[region($region:ident)])? $(#[call $call:tt])?
        fn $name:ident(&self $(, $argument:ident: $kind:ty)*) -> $future:ident<$result:ty> $default:tt
    )*) => {$(
        #[doc = concat!("Implements [`Store::", stringify!($name), "`].")]
        fn $name(&self $(, $argument: $kind)*) -> $future<$result> {
            let call = CallInfo { name: label(stringify!($name)), home_only: home_only!($($region)?; $($argument)*) };
            self.around(call, || self.inner().$name($($argument),*))
        }
    )*};
}

macro_rules! pass_to_wrapper {
    ($(
        $(#$attribute:tt)*
        fn $name:ident(&self $(, $argument:ident: $kind:ty)*) -> $future:ident<$result:ty> $default:tt
    )*) => {$(
        fn $name(&self $(, $argument: $kind)*) -> $future<$result> {
            Wrapper::$name(self $(, $argument)*)
        }
    )*};
}

/// A [`Store`] in front of another one. Each call that it does not override goes through [`Self::around`].
pub trait Wrapper: Send + Sync + 'static {
    /// Returns the store behind this one.
    fn inner(&self) -> &dyn Store;
    /// Runs a call. `start` passes it to the inner store.
    fn around<'a, T: Rows>(
        &self,
        call: CallInfo,
        start: impl FnOnce() -> ScanFuture<'a, T>,
    ) -> ScanFuture<'a, T>;

    for_each_call!(pass_to_inner);

    /// Implements [`Store::unfiltered`].
    fn unfiltered(&self) -> Option<&dyn Store> {
        self.inner().unfiltered()
    }
    /// Implements [`Store::is_disk_full`].
    fn is_disk_full(&self) -> bool {
        self.inner().is_disk_full()
    }
}

// A missing method would use the trait's default instead of the engine's implementation.
#[deny(clippy::missing_trait_methods)]
impl<W: Wrapper> Store for W {
    crate::renamed_store_methods!();
    for_each_call!(pass_to_wrapper);

    fn unfiltered(&self) -> Option<&dyn Store> {
        Wrapper::unfiltered(self)
    }
    fn is_disk_full(&self) -> bool {
        Wrapper::is_disk_full(self)
    }
}

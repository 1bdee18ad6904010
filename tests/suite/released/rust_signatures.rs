//! Uses of released functions and constants that depend on more than their paths. The check happens at compile time.

use actors_context::{Context, workspaces};
use futures::future::{BoxFuture, select};
use proto::id::WorkspaceId;
use simulations::surfaces::table::SILENT_FRAMES;

fn takes_one<T: ?Sized, R>(_: impl AsyncFn(&T) -> R) {}

fn takes_two<R>(_: impl AsyncFn(&Context, &WorkspaceId) -> R) {}

/// Up to 0.2.0, these were plain `async` functions.
const _: fn() = || {
    takes_one(actors_admin::bootstrap);
    takes_one(actors::node::Node::shut_down);
    // The form that the upgrade steps give for several references.
    takes_two(async |context, id| workspaces::row(context, id).await);
};

/// Since 0.3.0, they return a `BoxFuture`: one type for all functions, which needs no pinning.
const _: fn(&Context, &WorkspaceId, &actors::node::Node) = |context, id, node| {
    let one: BoxFuture<'_, _> = actors_admin::bootstrap(context);
    let two: BoxFuture<'_, _> = workspaces::row(context, id);
    drop(select(one, two));
    drop([node.save_progress(), node.shut_down()]);
};

/// The length is part of the type, so a further silent frame needs another constant.
const _: [&str; 7] = SILENT_FRAMES;
/// The form that the upgrade steps give, which compiles with every release.
const _: &[&str] = &SILENT_FRAMES;

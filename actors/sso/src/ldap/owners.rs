//! Mails a workspace's owners about its directory.

use crate::scim::Tenant;
use crate::{people, tickets};
use actors_notifications::account;
use actors_store::StoreError;

/// Sends a text, with its values filled in, to each owner in their language.
#[cluster::boxed]
pub(super) async fn mail<'a>(
    tenant: Tenant<'a>,
    (subject, text): (&'static str, &'static str),
    values: &'a [(&'a str, &'a str)],
) -> Result<(), StoreError> {
    let Tenant { context, workspace } = tenant;
    for owner in people::owners(context, workspace).await? {
        // An owner whose address cannot be read must not keep the others from being told.
        let to = tickets::address(context, (workspace, &owner)).await.unwrap_or_default();
        let language = context.language((workspace, &owner)).await;
        account::notify(context, workspace, &to, language.text(subject), &language.fill(text, values));
    }
    Ok(())
}

//! Reads the facts about a conversation that the access policy needs, and asks it.

use actors_channel::views::{Membership, Views};
use actors_context::Context;
use actors_model::access::InConversation;
use actors_model::login::Login;
use actors_slack::json::conversation::{ViewerMembership, VisibleConversation};
use actors_store::StoreError;
use proto::id::ConversationId;
use proto::v1::ConversationKind;

/// Maximum number of members read to describe a direct conversation.
const OTHERS_MAX: usize = 9;

/// Returns the conversation if this login can see it.
#[cluster::boxed]
pub async fn visible(
    context: &Context,
    login: &Login,
    id: ConversationId,
) -> Result<Option<VisibleConversation>, StoreError> {
    let (member, row) = context.store.member_and_conversation(&login.workspace, &id, &login.user).await?;
    Ok(row.and_then(|row| VisibleConversation::seen_by(login.actor(), member.is_some(), id, row)))
}

/// Like [`visible`], from these views. A caller that shows content names the stored tail in them.
pub async fn visible_in(
    views: Views<'_>,
    login: &Login,
    id: ConversationId,
) -> Result<Option<VisibleConversation>, StoreError> {
    let membership = views.membership(&Context::conversation(&login.workspace, &id), &login.user).await?;
    Ok(seen(login, id, membership))
}

/// Like [`visible`], for a caller that has read the facts.
pub fn seen(login: &Login, id: ConversationId, membership: Membership) -> Option<VisibleConversation> {
    VisibleConversation::seen_by(login.actor(), membership.is_member, id, membership.conversation?)
}

/// Returns the conversation if this login may do the action there.
#[cluster::boxed]
pub async fn allowing(
    context: &Context,
    login: &Login,
    id: ConversationId,
    action: InConversation,
) -> Result<Option<VisibleConversation>, StoreError> {
    let conversation = visible(context, login, id).await?;
    Ok(conversation.filter(|conversation| conversation.allows(login.actor(), action).is_ok()))
}

/// Returns a login's relation to a visible conversation, as needed to render it as JSON.
#[cluster::boxed]
pub async fn viewer_membership(
    context: &Context,
    login: &Login,
    conversation: &VisibleConversation,
) -> Result<ViewerMembership, StoreError> {
    let mut others = Vec::new();
    if conversation.row.kind() == ConversationKind::Im {
        let log = Context::conversation(&login.workspace, &conversation.id);
        let listed = context.store.members(&log, None, OTHERS_MAX).await?;
        others.extend(listed.rows.into_iter().map(|(user, _)| user).filter(|user| *user != login.user));
        // In a direct conversation with oneself, the other user is the caller.
        if others.is_empty() {
            others.push(login.user.clone());
        }
    }
    Ok(ViewerMembership { member: conversation.member, others })
}

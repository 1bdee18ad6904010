//! A user's inbox: the threads that they follow, and the activity that concerns them.
//!
//! The consumer stores references in the user's log. A reader checks each against the present, so edits, deletions and
//! lost access need no write.

mod activity;
mod followed;
mod own_rows;
pub(crate) mod record;
pub mod references;

pub use activity::{Activity, ActivityItem, is_addressed, mentions_everyone};
pub use followed::FollowedThread;

use actors_access::visibility;
use actors_channel::views::Views;
use actors_context::Context;
use actors_model::access::InConversation;
use actors_model::login::Login;
use actors_model::user_log::reference::Reference;
use actors_slack::json::conversation::VisibleConversation;
use actors_store::{LogId, StoreError};
use own_rows::OwnRows;
use proto::id::ConversationId;
use proto::v1::MessageRow;
use std::collections::BTreeMap;
use std::sync::Arc;

/// One user's inbox, for the duration of a request.
pub struct Inbox<'a> {
    context: &'a Context,
    views: Views<'a>,
    login: &'a Login,
    own: Arc<OwnRows>,
    /// The conversations that were checked. `None` means that the user has no access.
    checked: BTreeMap<ConversationId, Option<VisibleConversation>>,
}

impl<'a> Inbox<'a> {
    /// Reads a user's references and conversations.
    #[cluster::boxed]
    pub async fn open(context: &'a Context, login: &'a Login) -> Result<Self, StoreError> {
        let views = context.views().uncached();
        let own = Arc::new(OwnRows::read(views, &Context::user(&login.workspace, &login.user)).await?);
        Ok(Self { context, views, login, own, checked: BTreeMap::new() })
    }

    /// Like [`Self::open`], from the owners' caches. It is for callers that show no content.
    #[cluster::boxed]
    pub async fn open_cached(context: &'a Context, login: &'a Login) -> Result<Self, StoreError> {
        let own = OwnRows::read_cached(context, &Context::user(&login.workspace, &login.user)).await?;
        Ok(Self { context, views: context.views(), login, own, checked: BTreeMap::new() })
    }

    fn log(&self, channel: &ConversationId) -> LogId {
        Context::conversation(&self.login.workspace, channel)
    }

    /// Returns the outline of a reference's message, if it exists and the user is a member of its conversation.
    async fn resolve(
        &mut self,
        reference: &Reference,
    ) -> Result<Option<(VisibleConversation, MessageRow)>, StoreError> {
        let id = ConversationId::parse(&reference.channel).ok();
        let Some(id) = id.filter(|id| self.own.joined.contains_key(id)) else { return Ok(None) };
        if !self.checked.contains_key(&id) {
            let found = visibility::visible_in(self.views, self.login, id.clone()).await?;
            let found =
                found.filter(|found| found.allows(self.login.actor(), InConversation::Attend).is_ok());
            self.checked.insert(id.clone(), found);
        }
        let Some(Some(conversation)) = self.checked.get(&id) else { return Ok(None) };
        let row = self.views.outline(&self.log(&id), reference.target_us).await?;
        Ok(row.map(|row| (conversation.clone(), row)))
    }
}

//! Names of earlier releases that have moved or were renamed. They keep existing programs compiling; new code
//! uses the names that they point to.

impl crate::Context {
    #[deprecated(note = "renamed to `with_idempotency_key`")]
    #[doc(hidden)]
    pub fn once(
        &self,
        call: (&str, &str),
        args: &actors_model::idempotency::Args,
        key: &str,
    ) -> Result<Self, proto::key::KeyError> {
        self.with_idempotency_key(call, args, key)
    }
}

impl crate::http_client::SharedHttpClient {
    #[deprecated(note = "renamed to `set`")]
    #[doc(hidden)]
    pub fn open(&self, courier: std::sync::Arc<dyn crate::http_client::OutboundHttpClient>) {
        self.set(courier)
    }
}

impl crate::placement::Placement {
    #[deprecated(note = "renamed to `preferred_url`")]
    #[doc(hidden)]
    pub fn home(
        &self,
        workspace: &proto::id::WorkspaceId,
        user: &proto::id::UserId,
        path: &str,
    ) -> Option<String> {
        self.preferred_url(workspace, user, path)
    }
    #[deprecated(note = "renamed to `cluster_url`")]
    #[doc(hidden)]
    pub fn anywhere(&self, path: &str) -> String {
        self.cluster_url(path)
    }
    #[deprecated(note = "renamed to `drain_url`")]
    #[doc(hidden)]
    pub fn elsewhere(&self, path: &str) -> String {
        self.drain_url(path)
    }
}

impl crate::resume_cache::ResumeCache {
    #[deprecated(note = "renamed to `insert`")]
    #[doc(hidden)]
    pub fn keep(&self, state: crate::resume_cache::ResumeState) {
        self.insert(state)
    }
}

impl crate::resume_cache::ResumeState {
    #[deprecated(note = "renamed to `can_resume_from`")]
    #[doc(hidden)]
    pub fn is_gone_on_from(&self, cursors: &std::collections::BTreeMap<proto::id::ChannelId, u64>) -> bool {
        self.can_resume_from(cursors)
    }
}

impl crate::tickets::Tickets {
    #[deprecated(note = "renamed to `issue_for_reconnect`")]
    #[doc(hidden)]
    pub fn spare(&self, login: actors_model::login::Login, longer: std::time::Duration) -> Option<String> {
        self.issue_for_reconnect(login, longer)
    }
}

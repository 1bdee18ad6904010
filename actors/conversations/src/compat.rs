//! Functions of earlier releases that were replaced. They keep existing programs compiling; new code uses the
//! functions that they name.

impl crate::unread::Unread {
    #[deprecated(note = "use `read_from`, which knows the reader's own messages")]
    #[doc(hidden)]
    pub async fn read(
        store: &dyn actors_store::Store,
        log: &actors_store::LogId,
        head: &proto::v1::Head,
        mark: proto::v1::MarkRow,
    ) -> Result<Self, actors_store::StoreError> {
        Self::read_from(store, log, head, mark, actors_model::unread::ReadPosition::at(mark.us)).await
    }
}

pub mod unread {
    #[deprecated(note = "use `count_for`, which knows the reader's own messages")]
    #[doc(hidden)]
    #[cluster::boxed]
    pub async fn count(
        store: &dyn actors_store::Store,
        log: &actors_store::LogId,
        mark: proto::v1::MarkRow,
    ) -> Result<u64, actors_store::StoreError> {
        let head = store.head(log).await?.map(|(_, head)| head).unwrap_or_default();
        let position = actors_model::unread::ReadPosition::at(mark.us);
        let unread = crate::unread::Unread::read_from(store, log, &head, mark, position).await?;
        Ok(head.countable.saturating_sub(unread.mark.countable))
    }
}

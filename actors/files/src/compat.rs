//! Names of earlier releases that have moved or were renamed. They keep existing programs compiling; new code
//! uses the names that they point to.

impl crate::download::Download {
    #[deprecated(note = "renamed to `open_public`")]
    #[doc(hidden)]
    pub async fn open_to_all(
        context: &actors_context::Context,
        address: &str,
    ) -> Result<Self, actors_slack::failure::Failure> {
        Self::open_public(context, address).await
    }
}

impl crate::upload::FileUpload {
    #[deprecated(note = "renamed to `from_url`")]
    #[doc(hidden)]
    pub async fn at(
        context: &actors_context::Context,
        address: &str,
    ) -> Result<Self, crate::upload::FileUploadError> {
        Self::from_url(context, address).await
    }
    #[deprecated(note = "renamed to `for_identity`")]
    #[doc(hidden)]
    pub async fn by(
        context: &actors_context::Context,
        me: &actors_access::auth::Identity,
        asked: crate::upload::UploadMetadata,
    ) -> Result<Self, crate::upload::FileUploadError> {
        Self::for_identity(context, me, asked).await
    }
    #[deprecated(note = "renamed to `check_size`")]
    #[doc(hidden)]
    pub fn announced(&self, bytes: u64) -> Result<(), crate::upload::FileUploadError> {
        self.check_size(bytes)
    }
}

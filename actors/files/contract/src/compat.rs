//! Names of earlier releases that have moved or were renamed. They keep existing programs compiling; new code
//! uses the names that they point to.

impl crate::FileStore {
    #[deprecated(note = "renamed to `is_upload_open`")]
    #[doc(hidden)]
    pub fn is_open(&self, id: &proto::id::FileId, now_us: proto::ts::Micros) -> bool {
        self.is_upload_open(id, now_us)
    }
}

impl crate::blobs::BlobReader {
    #[deprecated(note = "renamed to `read_to_end`")]
    #[doc(hidden)]
    pub async fn whole(self) -> Result<Vec<u8>, crate::blobs::BlobError> {
        self.read_to_end().await
    }
}

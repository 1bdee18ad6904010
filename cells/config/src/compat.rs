//! Names of earlier releases that have moved or were renamed. They keep existing programs compiling; new code
//! uses the names that they point to.

impl crate::Cluster {
    #[deprecated(note = "renamed to `is_clustered`")]
    #[doc(hidden)]
    pub fn is_several(&self) -> bool {
        self.is_clustered()
    }
}

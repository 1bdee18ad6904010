//! Names of earlier releases that have moved or were renamed. They keep existing programs compiling; new code
//! uses the names that they point to.

impl crate::certificates::CertificateChecker {
    #[deprecated(note = "renamed to `health_issues`")]
    #[doc(hidden)]
    pub async fn troubles(&self) -> Vec<String> {
        self.health_issues().await
    }
}

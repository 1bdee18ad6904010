//! Names of earlier releases that have moved or were renamed. They keep existing programs compiling; new code
//! uses the names that they point to.

impl crate::ready::ReadyInfo {
    #[deprecated(note = "renamed to `set_operator_socket`")]
    #[doc(hidden)]
    pub fn operated_at(&mut self, operator: &std::path::Path) {
        self.set_operator_socket(operator)
    }
}

impl crate::Telemetry {
    #[deprecated(
        note = "has no effect: a stopping node ends its background work instead of hiding its warnings"
    )]
    #[doc(hidden)]
    pub fn note_drain(&self) {}
    #[deprecated(note = "has no effect: a stopping node cancels its tasks instead of hiding their warnings")]
    #[doc(hidden)]
    pub fn note_end_of_work(&self) {}
    #[deprecated(note = "renamed to `forward_record`")]
    #[doc(hidden)]
    pub fn pass_on(&self, line: &[u8]) {
        self.forward_record(line)
    }
    #[deprecated(note = "renamed to `spawn_upkeep`")]
    #[doc(hidden)]
    pub fn keep_up(&self, host: &cluster::host::Host) {
        self.spawn_upkeep(host)
    }
}

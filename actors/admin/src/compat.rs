//! Names of earlier releases that have moved or were renamed. They keep existing programs compiling; new code
//! uses the names that they point to.

pub mod audit {
    pub mod policy {
        /// The released commands of a whole node that change nothing. This crate does not define them.
        const NODE_READS: &str = "cluster.health cluster.latency cluster.moves cluster.placement cluster.ring \
                                  cluster.slots cluster.status cluster.trace search.status";
        const DRY_RUNS: [&str; 4] =
            ["cluster.drain", "cluster.rebalance", "cluster.undrain", "store.migrate"];

        #[deprecated(note = "use `Description::recording`")]
        #[doc(hidden)]
        pub fn recording(verb: &str, args: &serde_json::Value) -> crate::audit::policy::Recording {
            let is_dry_run = DRY_RUNS.contains(&verb) && args["dry_run"] == true;
            match crate::commands().find(|command| command.description.verb == verb) {
                Some(command) => command.description.recording(args),
                None if is_dry_run || NODE_READS.split(' ').any(|read| read == verb) => {
                    crate::audit::policy::Recording::Never
                }
                None => crate::audit::policy::Recording::Always,
            }
        }
    }
}

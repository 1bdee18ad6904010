//! The table in which a file declares its commands, and the results that their clients read.

/// Declares a table of commands, and implements [`Command`](crate::command::Command) for each.
///
/// ```text
/// define_commands! {
///     pub(crate) const COMMANDS for Context;
///
///     Add {
///         verb: "emoji.add",
///         words: "emoji add",
///         right: ManageWorkspace,
///         effect: Change,
///         administrators: EditEmoji,
///         apply_takes: (Manager),
///         output: Changed,
///     }
/// }
/// ```
///
/// An entry starts with the type of the command's arguments. Its fields have this order, and all but `apply_takes` set
/// the item of `Command` with the same name:
///
/// | Field | Meaning |
/// |---|---|
/// | `verb` | The name in a request |
/// | `words` | Optional. The words after `waggle admin`. |
/// | `right` | The [`Right`](crate::command::Right) that the caller needs |
/// | `effect` | The [`Effect`](crate::command::Effect), which decides what the audit log records |
/// | `administrators` | Optional. An action of the access policy. Users who are allowed it may run the command. |
/// | `apply_takes` | The parameters of the type's method `apply`, which runs the command |
/// | `output` | The type of the result |
/// | `request` | Optional. A method that returns the verb and the arguments that a client sends. |
///
/// `apply_takes` has these choices:
///
/// | Value | Parameters after `self` | For a command that |
/// |---|---|---|
/// | `(Context)`, `(Node)` | A reference to that | needs nothing else |
/// | `(Workspace)` | `&Context, WorkspaceId` | has `..workspace`, and does the same for every caller |
/// | `(Manager)` | `&Manager` | has `..workspace`, and limits a user or acts in their name. Only in this crate. |
/// | `(Context, Identity)` | `&Context, Option<&Identity>` | needs its user, and finds any workspace itself |
#[macro_export]
macro_rules! define_commands {
    (@run (Workspace)) => {
        async fn run(self, context: &Self::Target) -> Result<Self::Output, $crate::AdminError> {
            let workspace = $crate::workspace(context, &self.workspace).await?;
            Box::pin(self.apply(context, workspace)).await
        }
    };
    (@run (Manager)) => {
        async fn run(self, context: &Self::Target) -> Result<Self::Output, $crate::AdminError> {
            let workspace = $crate::workspace(context, &self.workspace).await?;
            Box::pin(self.apply(&$crate::manager::Manager { context, workspace, admin: None })).await
        }
        async fn run_as(
            self,
            context: &Self::Target,
            admin: &actors_access::auth::Identity,
        ) -> Result<Self::Output, $crate::AdminError> {
            Box::pin(self.apply(&$crate::manager::Manager::of(context, admin))).await
        }
    };
    (@run (Context, Identity)) => {
        async fn run(self, context: &Self::Target) -> Result<Self::Output, $crate::AdminError> {
            Box::pin(self.apply(context, None)).await
        }
        async fn run_as(
            self,
            context: &Self::Target,
            admin: &actors_access::auth::Identity,
        ) -> Result<Self::Output, $crate::AdminError> {
            Box::pin(self.apply(context, Some(admin))).await
        }
    };
    (@run ($target:ty)) => {
        fn run(self, target: &$target) -> impl Future<Output = Result<Self::Output, $crate::AdminError>> + Send {
            self.apply(target)
        }
    };
    (
        $vis:vis const $table:ident for $target:ty;
        $($name:ident {
            verb: $verb:literal,
            $(words: $words:literal,)?
            right: $right:ident,
            effect: $effect:ident,
            $(administrators: $action:ident,)?
            apply_takes: $takes:tt,
            output: $output:ty,
            $(request: $request:ident,)?
        })+
    ) => {
        $vis const $table: &[$crate::command::Definition<$target>] = &[$($crate::command::define::<$name>()),+];

        $(impl $crate::command::Command for $name {
            const VERB: &'static str = $verb;
            $(const WORDS: &'static str = $words;)?
            const RIGHT: $crate::command::Right = $crate::command::Right::$right;
            const EFFECT: $crate::command::Effect = $crate::command::Effect::$effect;
            $(const ADMINISTRATORS: Option<actors_model::access::InWorkspace> =
                Some(actors_model::access::InWorkspace::$action);)?
            type Target = $target;
            type Output = $output;

            $crate::define_commands!(@run $takes);

            $(fn request(&self) -> (&'static str, serde_json::Value) {
                self.$request()
            })?
        })+
    };
    // The form without field names, which programs written for 0.2.0 use.
    (
        $vis:vis const $table:ident for $target:ty;
        $($name:ident $takes:tt -> $output:ty = $verb:literal $(as $words:literal)?,
            $right:ident, $effect:ident $(, $action:ident)? $(with $request:ident)?;)+
    ) => {
        $crate::define_commands! {
            $vis const $table for $target;
            $($name {
                verb: $verb,
                $(words: $words,)?
                right: $right,
                effect: $effect,
                $(administrators: $action,)?
                apply_takes: $takes,
                output: $output,
                $(request: $request,)?
            })+
        }
    };
}

/// Declares results that the command line reads too. All fields are public. One that an older node does not send
/// reads as its default. An `Option<Option<_>>` is a field that some results omit and others set to null.
#[doc(hidden)]
#[macro_export]
macro_rules! define_results {
    ($($(#[$meta:meta])* struct $name:ident { $($(#[$attr:meta])* $field:ident: $type:ty,)* })+) => {$(
        $(#[$meta])*
        #[derive(Debug, Clone, Default, serde::Serialize, serde::Deserialize)]
        #[serde(default)]
        #[non_exhaustive]
        pub struct $name { $($(#[$attr])* pub $field: $type,)* }
    )+};
}

#[cfg(test)]
mod tests {
    use crate::AdminError;
    use crate::command::{Command, Effect, Right};
    use actors_model::access::InWorkspace;
    use futures::FutureExt;
    use serde_json::{Value, json};

    crate::define_commands! {
        const COMMANDS for u64;
        Add(u64) -> u64 = "sum.add" as "sum add", Inspect, Change, Own with to_request;
    }

    crate::arguments! {
        /// Add a number.
        struct Add { number: u64, }
    }

    impl Add {
        async fn apply(self, sum: &u64) -> Result<u64, AdminError> {
            Ok(sum + self.number)
        }

        fn to_request(&self) -> (&'static str, Value) {
            ("sum.show", self.number.into())
        }
    }

    #[test]
    fn the_released_form_still_declares_a_command() {
        let found = COMMANDS[0].description;
        assert_eq!((found.verb, found.words), ("sum.add", "sum add"));
        assert_eq!((found.right, found.effect), (Right::Inspect, Effect::Change));
        assert!(matches!(found.administrators, Some(InWorkspace::Own)));
        assert_eq!(Add { number: 2 }.request(), ("sum.show", json!(2)));
        assert_eq!((COMMANDS[0].run)(&1, &json!({ "number": 2 })).now_or_never(), Some(Ok(json!(3))));
    }
}

//! The macro that declared arguments before [`api_args!`](crate::api_args).

/// Declares argument structs, such as `Info { ..Channel, user: required text, full: flag(false) }`.
///
/// A struct borrows a call's arguments, and has a typed accessor for each entry: `Info(&call.args).full()?`. A value
/// is parsed when it is read, so the handler decides which error takes precedence, and a waiting call holds no parsed
/// JSON. `..Channel` includes the entries of a struct that shared code reads.
///
/// The kinds are the parsers of [`args`](crate::args): `text`, `text(DEFAULT)`, `flag(DEFAULT)`, `list`, `json`,
/// `time(ERROR_CODE)`, `limit(DEFAULT, MAX)`, an integer such as `u32(ERROR_TEXT)`, and `any` for the unparsed value.
/// An argument of Slack that Waggle lacks is `ignored` with a warning, or `refused`.
#[macro_export]
macro_rules! method_args {
    ($($type:ident { $($($name:ident: $($kind:ident)+ $(($($option:expr),+))?)? $(..$group:path)?),+ })+) => {$(
        /// Arguments of the Web API.
        #[allow(dead_code, reason = "a struct may only include others")]
        pub struct $type<'a>(pub(crate) &'a actors_model::idempotency::Args);

        #[allow(dead_code, reason = "shared code reads some arguments that a method declares as required")]
        impl $type<'_> {
            /// The declared arguments.
            pub const ENTRIES: &'static [$crate::args::Entry] = &[$(
                $($crate::args::Entry::Group(<$group>::ENTRIES),)?
                $($crate::method_args!(@entry $name $($kind)+),)?
            )*];
            $($($crate::method_args!(@get $name $($kind)+ $(($($option),+))?);)?)*
        }
    )+};
    (@entry $name:ident required $kind:ident) => {
        $crate::args::Entry::Required($crate::method_args!(@name $name), stringify!($kind))
    };
    (@entry $name:ident $kind:ident) => {
        $crate::args::Entry::Optional($crate::method_args!(@name $name), stringify!($kind))
    };
    (@name r#type) => { "type" };
    (@name $name:ident) => { stringify!($name) };
    (@get $name:ident required text) => { $crate::method_args!(@try $name required() String); };
    (@get $name:ident required $($kind:tt)+) => { $crate::method_args!(@get $name $($kind)+); };
    (@get $name:ident text) => { $crate::method_args!(@fn $name text() Option<String>); };
    (@get $name:ident text $default:tt) => { $crate::method_args!(@fn $name text_or $default String); };
    (@get $name:ident flag $default:tt) => { $crate::method_args!(@try $name flag $default bool); };
    (@get $name:ident list) => { $crate::method_args!(@try $name list() Vec<String>); };
    (@get $name:ident time $code:tt) => { $crate::method_args!(@try $name time $code Option<proto::ts::Micros>); };
    (@get $name:ident json) => {
        $crate::method_args!(@fn $name json() serde_json::Result<Option<serde_json::Value>>);
    };
    (@get $name:ident ignored) => {};
    (@get $name:ident refused) => { $crate::method_args!(@get $name text); };
    (@get $name:ident any) => {
        pub(crate) fn $name(&self) -> Option<&serde_json::Value> { self.0.get(stringify!($name)) }
    };
    (@get limit limit($default:expr, $max:expr)) => {
        pub(crate) fn limit(&self) -> Result<usize, actors_slack::failure::Failure> {
            $crate::args::limit(self.0, $default, $max)
        }
    };
    (@get $name:ident $integer:ident $why:tt) => { $crate::method_args!(@try $name number $why Option<$integer>); };
    (@try $name:ident $parse:ident $options:tt $value:ty) => {
        $crate::method_args!(@fn $name $parse $options Result<$value, actors_slack::failure::Failure>);
    };
    (@fn $name:ident $parse:ident($($option:expr)?) $value:ty) => {
        pub(crate) fn $name(&self) -> $value {
            $crate::args::$parse(self.0, $crate::method_args!(@name $name) $(, $option)?)
        }
    };
}

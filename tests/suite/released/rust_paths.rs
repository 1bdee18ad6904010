//! Every public Rust path of the release still resolves: modules, items, enum variants, fields and methods.
//!
//! The check happens at compile time. If this file fails to compile, add an alias to the crate's `compat.rs`.
//! Generic methods and the members of generic types are not listed, because they cannot be named without arguments.
//! The generated protobuf types are checked against the recorded descriptor in `proto`.
#![allow(deprecated, unused_imports, reason = "old names are the subject of this test")]

macro_rules! items {
    ($($segment:ident)::+: $($name:ident)+) => {
        use $($segment)::+::{$($name as _),+};
    };
}

macro_rules! fields {
    ($owner:ty: $($name:ident)+) => {
        const _: fn(&$owner) = |value| { $(let _ = &value.$name;)+ };
    };
}

macro_rules! methods {
    ($owner:ty: $($name:ident)+) => {
        const _: fn() = || { $(let _ = <$owner>::$name;)+ };
    };
}

macro_rules! trait_methods {
    ($owner:path: $($name:ident)+) => {
        const _: () = {
            fn _check<T: $owner>() { $(let _ = <T as $owner>::$name;)+ }
        };
    };
}

include!("../../golden/released/rust-paths.txt");
// The items of the crates that were divided after the second release.
include!("../../golden/released/rust-paths-427d8617.txt");

/// `Rates::call` is generic over the method, so it is checked with its released argument types.
const _: fn(&actors::api::rates::Rates, &actors::api::method::Method, &actors::tickets::Login) =
    |rates, method, login| _ = rates.call(method, login, None);

//! Conversions between the store's values and the fields of messages.

use super::{
    MalformedMessage, count_from_wire, count_to_wire, item_kind, log, required, sixteen_bytes, slot,
};
use crate::*;
use cluster::node::NodeId;
use proto::v1::{SlotRow, StoreLog, StoreRange};
use std::borrow::Borrow;

/// A value that is sent as a field or message of type `W`.
pub trait Wire<W>: Sized {
    /// Encodes the value.
    fn into_wire(self) -> W;
    /// Decodes and validates a value.
    fn from_wire(wire: W) -> Result<Self, MalformedMessage>;
}

/// An argument of a read: a [`Wire`] value, or a reference to one.
pub trait Argument<'a, W, Storage>: Sized {
    /// Encodes the argument.
    fn into_field(self) -> W;
    /// Decodes an argument. A reference points into `storage`.
    fn from_field(field: W, storage: &'a mut Storage) -> Result<Self, MalformedMessage>;
}

impl<W, T: Wire<W>> Argument<'_, W, ()> for T {
    fn into_field(self) -> W {
        self.into_wire()
    }
    fn from_field(field: W, _: &mut ()) -> Result<Self, MalformedMessage> {
        T::from_wire(field)
    }
}

impl<'a, W, T: ToOwned<Owned: Wire<W>> + ?Sized> Argument<'a, W, Option<T::Owned>> for &'a T {
    fn into_field(self) -> W {
        self.to_owned().into_wire()
    }
    fn from_field(field: W, storage: &'a mut Option<T::Owned>) -> Result<Self, MalformedMessage> {
        Ok(Borrow::borrow(&*storage.insert(Wire::from_wire(field)?)))
    }
}

/// Implements [`Wire`]. An entry has the form `Type = WireType: |value| encoded, |wire| decoded;`.
macro_rules! conversions {
    ($($type:ty = $wire:ty: |$value:pat_param| $encode:expr, |$field:pat_param| $decode:expr;)+) => {$(
        impl Wire<$wire> for $type {
            fn into_wire(self) -> $wire {
                let $value = self;
                $encode
            }
            fn from_wire($field: $wire) -> Result<Self, MalformedMessage> {
                $decode
            }
        }
    )+};
}
pub(crate) use conversions;

conversions! {
    usize = u64: |count| count_to_wire(count), |count| Ok(count_from_wire(count));
    u128 = Vec<u8>:
        |hash| hash.to_be_bytes().to_vec(),
        |bytes| sixteen_bytes(&bytes, "key's hash").map(Self::from_be_bytes);
    Slot = u32: |slot| slot.number().into(), |number| slot(number);
    ItemKind = i32: |kind| kind.into(), |kind| item_kind(kind);
    WorkspaceId = String: |id| id.to_string(), |id| Ok(Self::parse(&id)?);
    ConversationId = String: |id| id.to_string(), |id| Ok(Self::parse(&id)?);
    UserId = String: |id| id.to_string(), |id| Ok(Self::parse(&id)?);
    NodeId = String: |id| id.to_string(), |id| Ok(Self::parse(&id)?);
    LogId = StoreLog: |id| (&id).into(), |id| id.try_into();
    LogId = Option<StoreLog>: |id| Some((&id).into()), |id| log(id);
    MessageRange = Option<StoreRange>: |range| Some(range.into()), |range| required(range, "range").map(Self::from);
}

/// Implements [`Wire`] for types that are sent as they are. A row with a name can also be a required field.
macro_rules! unchanged {
    ($($type:ty $(= $name:literal)?),+ $(,)?) => {$(
        conversions! {
            $type = $type: |value| value, |value| Ok(value);
            $($type = Option<$type>: |row| Some(row), |row| required(row, $name);)?
        }
    )+};
}
pub(crate) use unchanged;

unchanged! { bool, u32, u64, String, SlotRow = "slot's row" }

/// The key after which a page begins. An empty string means the first page.
impl<T: Wire<String>> Wire<String> for Option<T> {
    fn into_wire(self) -> String {
        self.map(T::into_wire).unwrap_or_default()
    }
    fn from_wire(key: String) -> Result<Self, MalformedMessage> {
        (!key.is_empty()).then(|| T::from_wire(key)).transpose()
    }
}

impl<W, T: Wire<W>> Wire<Option<W>> for Option<T> {
    fn into_wire(self) -> Option<W> {
        self.map(T::into_wire)
    }
    fn from_wire(field: Option<W>) -> Result<Self, MalformedMessage> {
        field.map(T::from_wire).transpose()
    }
}

/// Implements [`Wire`] for collections, which are sent as repeated fields.
macro_rules! collections {
    ($($collection:ident<$($parameter:ident),+> of $item:ty),+) => {$(
        impl<W, $($parameter),+> Wire<Vec<W>> for $collection<$($parameter),+>
        where
            $item: Wire<W>,
            Self: FromIterator<$item>,
        {
            fn into_wire(self) -> Vec<W> {
                self.into_iter().map(<$item>::into_wire).collect()
            }
            fn from_wire(items: Vec<W>) -> Result<Self, MalformedMessage> {
                items.into_iter().map(<$item>::from_wire).collect()
            }
        }
    )+};
}

collections! { Vec<T> of T, BTreeSet<T> of T, BTreeMap<K, V> of (K, V) }

//! Finds a `HashMap` or a `HashSet` in a key. Such collections iterate in a random order, so equal keys would get
//! different labels.

use std::any::type_name;

use serde::de::value::Error;
use serde::ser::{self, Error as _, Serialize, Serializer};

pub(crate) fn has_hash_order(key: &impl Serialize) -> bool {
    visit(key).is_err()
}

/// serde serialises all map types in the same way, so only the name of the type distinguishes them.
fn visit<T: Serialize + ?Sized>(value: &T) -> Result<(), Error> {
    match ["::HashMap<", "::HashSet<"]
        .iter()
        .any(|name| type_name::<T>().contains(name))
    {
        true => Err(Error::custom("hash order")),
        false => value.serialize(Finder),
    }
}

/// Visits each part of a value, and writes nothing.
struct Finder;

/// Methods that ignore their arguments.
macro_rules! ignoring {
    ($result:ty = $value:expr; $($method:ident($($argument:ty),*))*) => {
        $(fn $method(self, $(_: $argument),*) -> Result<$result, Error> {
            Ok($value)
        })*
    };
}

/// Methods that visit their last argument.
macro_rules! visiting {
    ($receiver:ty; $($method:ident($($argument:ty),*))*) => {
        $(fn $method<T: Serialize + ?Sized>(self: $receiver, $(_: $argument,)* value: &T) -> Result<(), Error> {
            visit(value)
        })*
    };
}

macro_rules! compounds {
    ($($compound:ident { $($methods:tt)* })*) => {
        $(impl ser::$compound for Finder {
            type Ok = ();
            type Error = Error;

            visiting!(&mut Self; $($methods)*);
            ignoring!(() = (); end());
        })*
    };
}

impl Serializer for Finder {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    ignoring! { () = ();
        serialize_i8(i8) serialize_i16(i16) serialize_i32(i32) serialize_i64(i64) serialize_i128(i128)
        serialize_u8(u8) serialize_u16(u16) serialize_u32(u32) serialize_u64(u64) serialize_u128(u128)
        serialize_f32(f32) serialize_f64(f64) serialize_bool(bool) serialize_char(char) serialize_str(&str) serialize_bytes(&[u8])
        serialize_none() serialize_unit() serialize_unit_struct(&str) serialize_unit_variant(&str, u32, &str)
    }
    ignoring! { Self = Self;
        serialize_seq(Option<usize>) serialize_map(Option<usize>) serialize_tuple(usize)
        serialize_tuple_struct(&str, usize) serialize_tuple_variant(&str, u32, &str, usize)
        serialize_struct(&str, usize) serialize_struct_variant(&str, u32, &str, usize)
    }
    visiting! { Self; serialize_some() serialize_newtype_struct(&str) serialize_newtype_variant(&str, u32, &str) }
}

compounds! {
    SerializeSeq { serialize_element() }
    SerializeTuple { serialize_element() }
    SerializeTupleStruct { serialize_field() }
    SerializeTupleVariant { serialize_field() }
    SerializeMap { serialize_key() serialize_value() }
    SerializeStruct { serialize_field(&str) }
    SerializeStructVariant { serialize_field(&str) }
}

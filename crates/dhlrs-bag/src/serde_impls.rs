//! Serde support for this crate's types. Paths and positions are encoded as strings. Deserialization applies the
//! same checks as the constructors.

use std::{fmt, marker::PhantomData, str::FromStr};

use dhlrs_path::{Dotted, ParsePathError, Path};
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{self, SeqAccess, Visitor},
};

use crate::{
    Attributes, Branch, BranchBuilder, Bytes, Decimal, LIST_ITEMS_MAX, Label, List, Name, Position,
    Row, Text, Timestamp, VALUE_BYTES_MAX, Value,
};

/// The names by which typed access recognises this crate's scalars. Other encodings ignore them.
pub(crate) const DECIMAL: &str = "dhlrs_bag::Decimal";
pub(crate) const TIMESTAMP: &str = "dhlrs_bag::Timestamp";
pub(crate) const VALUE: &str = "dhlrs_bag::Value";

// The maximum length in bytes of a string that is passed to `FromStr`. Valid labels, names and paths are shorter.
const PARSED_BYTES_MAX: usize = 4 * dhlrs_path::PATH_BYTES_MAX;

struct Parsed<T>(PhantomData<T>);

impl<T: FromStr<Err: fmt::Display>> Visitor<'_> for Parsed<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a text of at most {PARSED_BYTES_MAX} bytes")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
        if text.len() > PARSED_BYTES_MAX {
            return Err(E::invalid_length(text.len(), &self));
        }
        text.parse().map_err(E::custom)
    }
}

fn parsed<'de, D: Deserializer<'de>, T: FromStr<Err: fmt::Display>>(d: D) -> Result<T, D::Error> {
    d.deserialize_str(Parsed(PhantomData))
}

// Wraps a type that is encoded as a string, so that serde can handle an optional value as `Option<Via<T>>`.
struct Via<T>(T);

impl<'de, T: FromStr<Err: fmt::Display>> Deserialize<'de> for Via<T> {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        parsed(d).map(Self)
    }
}

impl<T: fmt::Display> Serialize for Via<&T> {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.collect_str(self.0)
    }
}

/// A path with its [`Dotted`] mark.
struct Marked(Path<'static>);

impl FromStr for Marked {
    type Err = ParsePathError;

    fn from_str(text: &str) -> Result<Self, ParsePathError> {
        Path::from_marked(text).map(Self)
    }
}

pub(crate) mod path {
    use super::{Deserializer, Dotted, Marked, Path, Serializer, parsed};

    pub(crate) fn serialize<S: Serializer>(path: &Path<'static>, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_str(&path.to_marked())
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(d: D) -> Result<Path<'static>, D::Error> {
        parsed(d).map(|Marked(path)| path)
    }
}

pub(crate) mod optional_path {
    use super::{Deserializer, Dotted, Marked, Path, Serialize, Serializer, optional_text};

    pub(crate) fn serialize<S: Serializer>(
        path: &Option<Path<'static>>,
        s: S,
    ) -> Result<S::Ok, S::Error> {
        path.as_ref().map(Path::to_marked).serialize(s)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        d: D,
    ) -> Result<Option<Path<'static>>, D::Error> {
        Ok(optional_text::deserialize(d)?.map(|Marked(path)| path))
    }
}

pub(crate) mod optional_text {
    use super::{Deserialize, Deserializer, FromStr, Serialize, Serializer, Via, fmt};

    pub(crate) fn serialize<T: fmt::Display, S: Serializer>(
        text: &Option<T>,
        s: S,
    ) -> Result<S::Ok, S::Error> {
        text.as_ref().map(Via).serialize(s)
    }

    pub(crate) fn deserialize<'de, T: FromStr<Err: fmt::Display>, D: Deserializer<'de>>(
        d: D,
    ) -> Result<Option<T>, D::Error> {
        Ok(Option::<Via<T>>::deserialize(d)?.map(|via| via.0))
    }
}

// Deserializes a string. A string longer than `BYTES_MAX` is rejected before it is copied.
struct TextVisitor<const BYTES_MAX: usize>;

impl<const BYTES_MAX: usize> Visitor<'_> for TextVisitor<BYTES_MAX> {
    type Value = Text;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a text of at most {BYTES_MAX} bytes")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Text, E> {
        if text.len() > BYTES_MAX {
            return Err(E::invalid_length(text.len(), &self));
        }
        Ok(Text::new(text))
    }
}

struct BytesVisitor;

impl Visitor<'_> for BytesVisitor {
    type Value = Bytes;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at most {VALUE_BYTES_MAX} bytes")
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Bytes, E> {
        if bytes.len() > VALUE_BYTES_MAX {
            return Err(E::invalid_length(bytes.len(), &self));
        }
        Ok(Bytes::new(bytes))
    }
}

struct BoundedVisitor<T, const MAX: usize>(PhantomData<T>);

impl<'de, T: Deserialize<'de>, const MAX: usize> Visitor<'de> for BoundedVisitor<T, MAX> {
    type Value = Vec<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at most {MAX} elements")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Vec<T>, A::Error> {
        let mut elements = Vec::new();
        while let Some(element) = seq.next_element()? {
            if elements.len() == MAX {
                return Err(de::Error::invalid_length(MAX + 1, &self));
            }
            elements.push(element);
        }
        Ok(elements)
    }
}

/// Decodes at most `MAX` elements. Memory grows with the data received, not with the declared length.
pub(crate) fn bounded<'de, D: Deserializer<'de>, T: Deserialize<'de>, const MAX: usize>(
    d: D,
) -> Result<Vec<T>, D::Error> {
    d.deserialize_seq(BoundedVisitor::<T, MAX>(PhantomData))
}

/// Deserializes the `reason` field of a [`Meta`](crate::Meta).
pub(crate) fn reason<'de, D: Deserializer<'de>>(d: D) -> Result<Option<Text>, D::Error> {
    struct Reason(Text);

    impl<'de> Deserialize<'de> for Reason {
        fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
            d.deserialize_str(TextVisitor::<{ crate::REASON_BYTES_MAX }>)
                .map(Self)
        }
    }

    Ok(Option::<Reason>::deserialize(d)?.map(|reason| reason.0))
}

macro_rules! as_text {
    ($($type:ty),*) => {$(
        impl Serialize for $type {
            fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
                s.serialize_str(self)
            }
        }

        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
                parsed(d)
            }
        }
    )*};
}

as_text!(Label, Name);

impl Serialize for Position {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Position {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        parsed(d)
    }
}

impl Serialize for Text {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_str(self)
    }
}

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        d.deserialize_str(TextVisitor::<VALUE_BYTES_MAX>)
    }
}

impl Serialize for Bytes {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_bytes(self.as_slice())
    }
}

impl<'de> Deserialize<'de> for Bytes {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        d.deserialize_bytes(BytesVisitor)
    }
}

impl Serialize for Decimal {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_newtype_struct(DECIMAL, &(self.mantissa(), self.scale()))
    }
}

impl<'de> Deserialize<'de> for Decimal {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        struct Parts;

        impl<'de> Visitor<'de> for Parts {
            type Value = Decimal;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a decimal")
            }

            fn visit_newtype_struct<D: Deserializer<'de>>(self, d: D) -> Result<Decimal, D::Error> {
                match d.is_human_readable() {
                    true => d.deserialize_any(self),
                    false => d.deserialize_tuple(2, self),
                }
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<Decimal, A::Error> {
                let missing = |at: usize| de::Error::invalid_length(at, &"mantissa and scale");
                let mantissa: i128 = parts.next_element()?.ok_or_else(|| missing(0))?;
                let scale: u8 = parts.next_element()?.ok_or_else(|| missing(1))?;
                Decimal::new(mantissa, scale).map_err(de::Error::custom)
            }

            // Serde buffers a whole decimal above `i64::MAX` as an integer.
            fn visit_u64<E: de::Error>(self, number: u64) -> Result<Decimal, E> {
                Ok(Decimal::of_u64(number))
            }

            // Parses the string form, which is used when serde had to buffer the value.
            fn visit_str<E: de::Error>(self, text: &str) -> Result<Decimal, E> {
                text.parse().map_err(E::custom)
            }
        }

        d.deserialize_newtype_struct(DECIMAL, Parts)
    }
}

impl<'de> Deserialize<'de> for Timestamp {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        struct Ns;

        impl<'de> Visitor<'de> for Ns {
            type Value = Timestamp;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("nanoseconds, or a time in RFC 3339 format")
            }

            fn visit_newtype_struct<D: Deserializer<'de>>(
                self,
                d: D,
            ) -> Result<Timestamp, D::Error> {
                match d.is_human_readable() {
                    true => d.deserialize_any(self),
                    false => d.deserialize_i64(self),
                }
            }

            fn visit_i64<E: de::Error>(self, ns: i64) -> Result<Timestamp, E> {
                Ok(Timestamp::from_ns(ns))
            }

            fn visit_u64<E: de::Error>(self, ns: u64) -> Result<Timestamp, E> {
                let ns = i64::try_from(ns);
                let ns = ns
                    .map_err(|_| E::custom("the nanoseconds do not fit a signed 64-bit integer"))?;
                Ok(Timestamp::from_ns(ns))
            }

            // Parses the string form, which is used when serde had to buffer the value.
            fn visit_str<E: de::Error>(self, text: &str) -> Result<Timestamp, E> {
                text.parse().map_err(E::custom)
            }
        }

        d.deserialize_newtype_struct(TIMESTAMP, Ns)
    }
}

// Mirrors the variants of a value, with the same indexes. A list item has no list variant, so decoding cannot
// recurse.
macro_rules! wire_value {
    ($name:ident $(, $list:ident($items:ty))?) => {
        #[derive(Deserialize)]
        #[serde(rename = "dhlrs_bag::Value")]
        enum $name {
            Null,
            Bool(bool),
            Int(i64),
            Float(f64),
            Text(Text),
            Bytes(Bytes),
            Timestamp(Timestamp),
            Decimal(Decimal),
            $($list($items),)?
        }

        impl From<$name> for Value {
            fn from(wire: $name) -> Self {
                match wire {
                    $name::Null => Self::Null,
                    $name::Bool(value) => Self::Bool(value),
                    $name::Int(value) => Self::Int(value),
                    $name::Float(value) => Self::Float(value),
                    $name::Text(value) => Self::Text(value),
                    $name::Bytes(value) => Self::Bytes(value),
                    $name::Timestamp(value) => Self::Timestamp(value),
                    $name::Decimal(value) => Self::Decimal(value),
                    $($name::$list(value) => Self::List(value.0),)?
                }
            }
        }
    };
}

wire_value!(WireItem);
wire_value!(WireValue, List(WireList));

struct WireList(List);

impl<'de> Deserialize<'de> for WireList {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        let items: Vec<WireItem> = bounded::<_, _, LIST_ITEMS_MAX>(d)?;
        let items = items.into_iter().map(Value::from);
        List::new(items.collect())
            .map(Self)
            .map_err(de::Error::custom)
    }
}

impl Serialize for Value {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        // Produces the same encoding as `WireValue`, without copying the value.
        match self {
            Self::Null => s.serialize_unit_variant(VALUE, 0, "Null"),
            Self::Bool(value) => s.serialize_newtype_variant(VALUE, 1, "Bool", value),
            Self::Int(value) => s.serialize_newtype_variant(VALUE, 2, "Int", value),
            Self::Float(value) => s.serialize_newtype_variant(VALUE, 3, "Float", value),
            Self::Text(value) => s.serialize_newtype_variant(VALUE, 4, "Text", value),
            Self::Bytes(value) => s.serialize_newtype_variant(VALUE, 5, "Bytes", value),
            Self::Timestamp(value) => s.serialize_newtype_variant(VALUE, 6, "Timestamp", value),
            Self::Decimal(value) => s.serialize_newtype_variant(VALUE, 7, "Decimal", value),
            Self::List(value) => s.serialize_newtype_variant(VALUE, 8, "List", value.items()),
        }
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        WireValue::deserialize(d).map(Self::from)
    }
}

impl Serialize for Attributes {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.collect_seq(self.iter())
    }
}

impl<'de> Deserialize<'de> for Attributes {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        struct Entries;

        impl<'de> Visitor<'de> for Entries {
            type Value = Attributes;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("attributes")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Attributes, A::Error> {
                // The number of attributes is checked when an edit is validated, not during decoding: merged concurrent
                // writes may exceed the limit.
                let mut entries = Vec::new();
                while let Some(entry) = seq.next_element()? {
                    entries.push(entry);
                }
                Attributes::of(entries)
                    .ok_or_else(|| de::Error::custom("an attribute appears twice"))
            }
        }

        d.deserialize_seq(Entries)
    }
}

impl Serialize for Branch {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.collect_seq(self.rows())
    }
}

impl<'de> Deserialize<'de> for Branch {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        struct Rows;

        impl<'de> Visitor<'de> for Rows {
            type Value = Branch;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("the rows of a branch")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Branch, A::Error> {
                let mut builder = BranchBuilder::new();
                while let Some(row) = seq.next_element::<Row>()? {
                    builder.push(row).map_err(de::Error::custom)?;
                }
                Ok(builder.finish())
            }
        }

        d.deserialize_seq(Rows)
    }
}

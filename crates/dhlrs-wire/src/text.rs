//! Paths, patterns and names are sent as text and parsed on receipt, so they get the same validation as user input.

use std::fmt::Display;
use std::str::FromStr;

use serde::de::{Deserialize, Deserializer, Error};
use serde::ser::Serializer;

/// # Errors
///
/// The serializer fails.
pub fn serialize<T: Display, S: Serializer>(value: &T, to: S) -> Result<S::Ok, S::Error> {
    to.collect_str(value)
}

/// # Errors
///
/// The text is invalid.
pub fn deserialize<'de, T, D>(from: D) -> Result<T, D::Error>
where
    T: FromStr<Err: Display>,
    D: Deserializer<'de>,
{
    // Borrow the string, so that the parsers can check its length before copying it.
    let text = <&str>::deserialize(from)?;
    text.parse().map_err(Error::custom)
}

/// Serializes a path or a pattern with its [`Dotted`](dhlrs_path::Dotted) mark.
pub(crate) mod marked {
    use dhlrs_path::Dotted;

    use super::{Deserialize, Deserializer, Error, Serializer};

    pub(crate) fn serialize<T: Dotted, S: Serializer>(value: &T, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&value.to_marked())
    }

    pub(crate) fn deserialize<'de, T: Dotted, D: Deserializer<'de>>(
        from: D,
    ) -> Result<T, D::Error> {
        T::from_marked(<&str>::deserialize(from)?).map_err(Error::custom)
    }
}

/// Serializes an optional value as text.
pub(crate) mod option {
    use super::{Deserialize, Deserializer, Display, Error, FromStr, Serializer};

    #[expect(clippy::ref_option, reason = "the signature is serde's")]
    pub(crate) fn serialize<T: Display, S: Serializer>(
        value: &Option<T>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        match value {
            Some(value) => to.serialize_some(&format_args!("{value}")),
            None => to.serialize_none(),
        }
    }

    pub(crate) fn deserialize<'de, T, D>(from: D) -> Result<Option<T>, D::Error>
    where
        T: FromStr<Err: Display>,
        D: Deserializer<'de>,
    {
        Option::<&str>::deserialize(from)?
            .map(|text| text.parse().map_err(Error::custom))
            .transpose()
    }
}

pub(crate) mod list {
    use super::{Deserialize, Deserializer, Display, Error, FromStr, Serializer};

    pub(crate) fn serialize<T: Display, S: Serializer>(
        values: &[T],
        to: S,
    ) -> Result<S::Ok, S::Error> {
        to.collect_seq(values.iter().map(T::to_string))
    }

    pub(crate) fn deserialize<'de, T, D>(from: D) -> Result<Vec<T>, D::Error>
    where
        T: FromStr<Err: Display>,
        D: Deserializer<'de>,
    {
        Vec::<&str>::deserialize(from)?
            .into_iter()
            .map(|text| text.parse().map_err(Error::custom))
            .collect()
    }
}

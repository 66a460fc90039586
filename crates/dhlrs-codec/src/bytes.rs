//! Reads and writes byte fields in bulk. Without these functions, serde handles one byte at a time.

use core::fmt;

use serde::de::{Deserializer, Error, SeqAccess, Visitor};
use serde::ser::Serializer;

/// The type name by which this crate's decoder recognises a tuple that consists only of bytes.
pub(crate) const ARRAY: &str = "dhlrs_codec::array";

/// Decodes an array of bytes: `#[serde(deserialize_with = "dhlrs_codec::array")]`.
///
/// # Errors
///
/// Returns the deserializer's error.
pub fn array<'de, D: Deserializer<'de>, const BYTES: usize>(
    deserializer: D,
) -> Result<[u8; BYTES], D::Error> {
    deserializer.deserialize_tuple_struct(ARRAY, BYTES, ArrayVisitor::<BYTES>)
}

/// Encodes a list of bytes: `#[serde(serialize_with = "dhlrs_codec::as_bytes")]`. The output is identical to the
/// ordinary encoding of a list.
///
/// # Errors
///
/// Returns the serializer's error.
pub fn as_bytes<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_bytes(bytes)
}

struct ArrayVisitor<const BYTES: usize>;

impl<'de, const BYTES: usize> Visitor<'de> for ArrayVisitor<BYTES> {
    type Value = [u8; BYTES];

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{BYTES} bytes")
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<[u8; BYTES], E> {
        let array = bytes.try_into();
        array.map_err(|_| E::invalid_length(bytes.len(), &self))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut bytes: A) -> Result<[u8; BYTES], A::Error> {
        let mut array = [0; BYTES];
        for (at, byte) in array.iter_mut().enumerate() {
            let next = bytes.next_element()?;
            *byte = next.ok_or_else(|| A::Error::invalid_length(at, &self))?;
        }
        Ok(array)
    }
}

#[cfg(test)]
mod tests {
    use serde::{Deserialize, Serialize};

    use crate::{decode, encode};

    #[derive(Serialize, Deserialize, PartialEq, Debug)]
    struct AtOnce {
        #[serde(deserialize_with = "super::array")]
        key: [u8; 3],
        #[serde(serialize_with = "super::as_bytes")]
        body: Vec<u8>,
    }

    #[test]
    fn bytes_that_are_taken_at_once_have_the_format_of_single_ones() {
        let at_once = AtOnce {
            key: [1, 0, 255],
            body: vec![7; 200],
        };
        let bytes = encode(&at_once, 300).unwrap();
        assert_eq!(bytes, encode(&(at_once.key, &at_once.body), 300).unwrap());
        assert_eq!(decode::<AtOnce>(&bytes, 300).unwrap(), at_once);
        assert_eq!(postcard::from_bytes::<AtOnce>(&bytes).unwrap(), at_once);
        decode::<AtOnce>(&bytes[..2], 300).unwrap_err();
    }
}

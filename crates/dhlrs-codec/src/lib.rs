//! Internal to dhlrs: this crate promises no stable interface.
//!
//! Postcard serialisation with limits: bounded output, and safe decoding of untrusted input.
//!
//! ```
//! use dhlrs_codec::{decode, encode};
//!
//! let bytes = encode(&("orders", 3u32), 64)?;
//! let back: (String, u32) = decode(&bytes, 64)?;
//! assert_eq!(back, ("orders".to_owned(), 3));
//!
//! // These five bytes declare a billion zero-sized elements.
//! let err = decode::<Vec<()>>(&[0x80, 0x94, 0xeb, 0xdc, 0x03], 64).unwrap_err();
//! assert_eq!(err.kind(), dhlrs_codec::DecodeErrorKind::TooManyElements);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! The format is exactly that of postcard. The crate has its own decoder, because postcard's does not limit depth or
//! element counts, and does not report where and why it failed. Each type limits the size of its own fields, for
//! example with the `bounded_*` functions.

mod bounded;
mod bytes;
mod decode;
mod deserializer;
mod encode;
mod error;

pub use bounded::{bounded_bytes, bounded_string, bounded_vec};
pub use bytes::{array, as_bytes};
pub use decode::{
    DEPTH_MAX, ELEMENT_BYTES_FREE, ELEMENT_BYTES_PER_INPUT_BYTE_MAX, decode, decode_head,
};
pub use encode::{encode, encode_to, encoded_bytes};
pub use error::{DecodeError, DecodeErrorKind, EncodeError, EncodeErrorKind};

//! Decodes padded base64 (RFC 4648, section 4). Encoding is part of printing a value.

use ::base64::{Engine, engine::general_purpose::STANDARD};

use crate::Bytes;

/// Decodes standard, padded base64.
///
/// # Errors
///
/// Fails if the text is invalid. `Err` holds the reason.
pub fn bytes_of_base64(text: &str) -> Result<Bytes, &'static str> {
    STANDARD
        .decode(text)
        .map(|bytes| Bytes::new(&bytes))
        .map_err(|_| "expected base64 with padding")
}

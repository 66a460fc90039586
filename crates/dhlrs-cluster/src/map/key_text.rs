//! Reads a key back from its text, and refuses a key whose text belongs to another key.
//!
//! A string is its own text, and any other key has JSON as its text. So `Some("null")` and `None` have the same text,
//! and so have the string "1" and the number 1. If the key's type has both, the text means the key that is no string.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use crate::error::{ClusterError, ClusterErrorKind};

/// [`check`] for the key type of a map.
pub(super) type KeyCheck = fn(&Json) -> Result<(), ClusterError>;

pub(super) fn parse<K: DeserializeOwned>(text: &str) -> Result<K, ClusterError> {
    if is_json(text)
        && let Ok(key) = serde_json::from_str(text)
    {
        return Ok(key);
    }
    serde_json::from_value(Json::from(text))
        .or_else(|_| serde_json::from_str(text))
        .map_err(|error| {
            let message =
                format!("the key {text:?} does not match the type of the map's keys: {error}");
            ClusterError::new(ClusterErrorKind::BadValue, message)
        })
}

/// Fails if the text of a serialised key would read back as another key.
pub(super) fn check<K: Serialize + DeserializeOwned>(key: &Json) -> Result<(), ClusterError> {
    let text = match key {
        Json::String(text) if is_json(text) => text,
        // JSON also writes null for NaN and for both infinities.
        Json::Null => "null",
        _ => return Ok(()),
    };
    let read = serde_json::to_value(parse::<K>(text)?).map_err(ClusterError::bad_value)?;
    if read == *key {
        return Ok(());
    }
    let message =
        format!("cannot use the key {key}: it would be stored under the label of the key {read}");
    Err(ClusterError::new(ClusterErrorKind::BadValue, message))
}

/// Whether a key that is no string can have this text.
fn is_json(text: &str) -> bool {
    let may_be = matches!(text, "null" | "true" | "false")
        || text.starts_with(|first| matches!(first, '0'..='9' | '-' | '[' | '{'));
    may_be
        && serde_json::from_str::<Json>(text)
            .is_ok_and(|json| serde_json::to_string(&json).is_ok_and(|written| written == text))
}

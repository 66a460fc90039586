//! JSON encoding of topic messages, and of the arguments and results of actor calls.

use dhlrs_bag::{Content, Value};
use serde::Serialize;

use crate::error::{ClusterError, ClusterErrorKind};

/// Refuses infinities and NaN, for which `serde_json` would write null.
pub(crate) fn to_json(value: &impl Serialize) -> Result<String, ClusterError> {
    let json = serde_json::to_string(value).map_err(ClusterError::bad_value)?;
    let is_lost = json.contains("null")
        && match Content::from_type(value) {
            Ok(Content::Value(value)) => is_not_finite(&value),
            Ok(Content::Branch(branch)) => {
                let mut rows = branch.rows().iter();
                rows.any(|row| row.value.as_ref().is_some_and(is_not_finite))
            }
            Err(_) => false,
        };
    if is_lost {
        let message =
            "messages and calls of actors are sent as JSON, which has neither infinity nor NaN";
        return Err(ClusterError::new(ClusterErrorKind::BadValue, message));
    }
    Ok(json)
}

fn is_not_finite(value: &Value) -> bool {
    let items = value.as_list().unwrap_or(std::slice::from_ref(value));
    let mut floats = items.iter().filter_map(Value::as_float);
    floats.any(|float| !float.is_finite())
}

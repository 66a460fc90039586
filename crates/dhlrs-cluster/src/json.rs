//! JSON encoding of topic messages, and of the arguments and results of actor calls.

use dhlrs_bag::Value;
use dhlrs_bag::document::Document;
use serde::Serialize;

use crate::error::{ClusterError, ClusterErrorKind};

/// Refuses infinities and NaN, for which `serde_json` would write null.
pub(crate) fn to_json(value: &impl Serialize) -> Result<String, ClusterError> {
    let json = serde_json::to_string(value).map_err(ClusterError::bad_value)?;
    let is_lost = json.contains("null")
        && Document::from_type(value).is_ok_and(|document| document.has(is_not_finite));
    if is_lost {
        let message =
            "messages and calls of actors are sent as JSON, which has neither infinity nor NaN";
        return Err(ClusterError::new(ClusterErrorKind::BadValue, message));
    }
    Ok(json)
}

fn is_not_finite(part: &Document) -> bool {
    matches!(part, Document::Scalar(Value::Float(float)) if !float.is_finite())
}

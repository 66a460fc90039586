//! Errors.

use serde_json::json;

/// Formats `{"error":{"kind","message","hint"}}`. Without a hint, `hint` is null.
#[must_use]
pub fn error_json(kind: &str, message: &str, hint: Option<&str>) -> String {
    json!({ "error": { "kind": kind, "message": message, "hint": hint } }).to_string()
}

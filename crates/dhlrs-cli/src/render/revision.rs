//! Formats the line that a write command prints on success.

use dhlrs_bag::formats::text_to_json;
use dhlrs_wire::Revision;

/// Formats the result of a write as the revision or, with `json`, as `{address,revision,incarnation}`.
pub(crate) fn written(address: &str, revision: Revision, json: bool) -> String {
    let Revision {
        incarnation,
        number,
    } = revision;
    if json {
        let address = text_to_json(address);
        format!(r#"{{"address":{address},"revision":{number},"incarnation":"{incarnation}"}}"#)
    } else {
        number.to_string()
    }
}

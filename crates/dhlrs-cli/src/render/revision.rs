//! The line that a write prints.

use dhlrs_bag::formats::text_to_json;
use dhlrs_wire::Revision;

/// What a write prints: the revision, or `{address,revision,incarnation}`.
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

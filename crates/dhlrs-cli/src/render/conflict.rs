//! The output of `conflicts`.

use dhlrs::FoundConflict;
use dhlrs_bag::formats::value_to_json;
use dhlrs_json::time_text;

use super::{Names, word};

/// Formats one line `PATH<TAB>KIND<TAB>TIME<TAB>AUTHOR<TAB>VALUE` for each conflicting value. AUTHOR is a key prefix,
/// plus the node name if known.
#[must_use]
pub fn conflict_lines(conflict: &FoundConflict, names: &Names) -> String {
    let mut place = match &conflict.attribute {
        Some(name) => format!("{}?{name}", conflict.path),
        None => conflict.path.to_string(),
    };
    if let Some(store) = &conflict.store {
        place.insert_str(0, &format!("//{store}/"));
    }
    let (place, kind) = (word(&place), conflict.kind.name());
    let lines = conflict.values.iter().map(|own| {
        let (time, author) = (time_text(own.stamp.wall_ms()), names.short(&own.author));
        format!(
            "{place}\t{kind}\t{time}\t{author}\t{}",
            value_to_json(&own.value)
        )
    });
    lines.collect::<Vec<_>>().join("\n")
}

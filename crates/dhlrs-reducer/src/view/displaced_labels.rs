//! Labels for siblings that claim the same label. Labels must be unique within a [`Bag`](dhlrs_bag::Bag).

use dhlrs_bag::{Label, NodeId};
use dhlrs_path::LABEL_BYTES_MAX;

use crate::NodeView;

/// The length in bytes of a `~` followed by a hexadecimal id.
const MARK_BYTES: usize = 33;

/// Returns the visible label of a bag node: its own label, or `label~ID` if a sibling has won that label.
pub(crate) fn shown_label(id: NodeId, view: &NodeView) -> Label {
    label_in_bag(id, view.label.clone(), view.is_displaced)
}

/// Like [`shown_label`], but takes the bag node's own label instead of its view.
pub(crate) fn label_in_bag(id: NodeId, claimed: Label, is_displaced: bool) -> Label {
    // A user's label of the form `label~ID` must not collide with a label generated for the loser of a label conflict.
    match is_displaced || looks_displaced(&claimed) {
        true => displaced_label(id, &claimed),
        false => claimed,
    }
}

/// Returns `label~ID`. If the result is too long, the label part is truncated; the id stays complete.
pub(crate) fn displaced_label(id: NodeId, label: &Label) -> Label {
    let room = LABEL_BYTES_MAX - MARK_BYTES;
    let end = (0..=room.min(label.len()))
        .rev()
        .find(|end| label.is_char_boundary(*end));
    let kept = label.get(..end.unwrap_or(0)).unwrap_or_default();
    // This is always a valid label: no control character, not empty, not too long.
    Label::new(&format!("{kept}~{id}")).unwrap_or_else(|_| label.clone())
}

/// Whether a label ends in `~` and an id, like a displaced one. Replicated stores refuse such labels in edits.
#[doc(hidden)]
#[must_use]
pub fn looks_displaced(label: &Label) -> bool {
    let is_hex = |digit: &u8| matches!(digit, b'0'..=b'9' | b'a'..=b'f');
    let mark = label.as_bytes().last_chunk::<MARK_BYTES>();
    matches!(mark, Some([b'~', id @ ..]) if id.iter().all(is_hex))
}

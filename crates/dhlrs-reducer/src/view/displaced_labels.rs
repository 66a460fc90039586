//! Labels of siblings that claim one label: a [`Bag`](dhlrs_bag::Bag) has each label only once.

use dhlrs_bag::{Label, NodeId};
use dhlrs_path::LABEL_BYTES_MAX;

use crate::NodeView;

/// The bytes of a `~` and an id in hexadecimal.
const MARK_BYTES: usize = 33;

/// The label of a bag node in the bag that shows it: its own, or `label~ID` if a sibling keeps that label.
pub(crate) fn shown_label(id: NodeId, view: &NodeView) -> Label {
    label_in_bag(id, view.label.clone(), view.is_displaced)
}

/// [`shown_label`], from the bag node's own label.
pub(crate) fn label_in_bag(id: NodeId, claimed: Label, is_displaced: bool) -> Label {
    // A label that only looks displaced must not take the place of one that is.
    match is_displaced || looks_displaced(&claimed) {
        true => displaced_label(id, &claimed),
        false => claimed,
    }
}

/// Returns `label~ID`. If that is too long, the label loses its end; the id stays complete.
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

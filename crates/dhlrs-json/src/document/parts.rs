//! Splits a document that is too large for one transaction.

use dhlrs_bag::{Bag, Branch, Content, Edit, GuardedEdit, Row};
use dhlrs_path::Path;
use dhlrs_wire::{Refusal, RefusalKind};

/// A large write is split into parts, and each part ends once it reaches this size in bytes. A part that exceeds this
/// size by one row still fits in a message.
const PART_BYTES: usize = 128 << 10;

/// Replaces the branch in the edits of a `set` with an empty bag. Returns the parts that are merged into that bag.
///
/// # Errors
///
/// The branch is not a valid tree. Nothing has been removed in that case.
pub(super) fn split(edits: &mut [GuardedEdit]) -> Result<Vec<Branch>, Refusal> {
    let too_large = |error: &dyn std::fmt::Display| Refusal::new(RefusalKind::TooLarge, error);
    let Some(Edit::Set {
        path,
        content: Some(Content::Branch(branch)),
        ..
    }) = edits
        .iter_mut()
        .rfind(|guarded| {
            matches!(
                guarded.edit,
                Edit::Set {
                    content: Some(_),
                    ..
                }
            )
        })
        .map(|set| &mut set.edit)
    else {
        return Ok(Vec::new());
    };
    let place = if path.labels_only() {
        path.clone()
    } else {
        Path::ROOT
    };
    Bag::new()
        .edit(Edit::set(place, branch.clone()))
        .map_err(|error| too_large(&error))?;
    let (mut parts, mut above, mut bytes): (Vec<Vec<Row>>, Vec<Row>, _) =
        (Vec::new(), Vec::new(), PART_BYTES);
    for row in std::mem::take(branch).into_rows() {
        above.truncate(row.depth.into());
        if bytes >= PART_BYTES {
            parts.push(above.clone());
            bytes = 0;
        }
        bytes += row.encoded_bytes();
        above.push(row.clone());
        if let Some(part) = parts.last_mut() {
            part.push(row);
        }
    }
    parts
        .into_iter()
        .map(|rows| Branch::from_rows(rows).map_err(|error| too_large(&error)))
        .collect()
}

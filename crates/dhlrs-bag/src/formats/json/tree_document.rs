//! Writes a small document straight from a tree.

use std::io::Cursor;

use super::value::{write_text, write_value};
use super::{JsonDocumentWriter, file_to_json};
use crate::branch::RowRef;
use crate::marks::{self, Shape};
use crate::{BagNode, Value};

/// Appends the document of a bag node as one line, as [`JsonDocumentWriter::with_types`] writes it.
///
/// Returns `false`, and leaves `out` unchanged, if the document has a resolver, or needs more than `bytes_max`. That limit
/// also bounds the time.
#[doc(hidden)]
pub fn append_document(node: BagNode<'_>, out: &mut Vec<u8>, bytes_max: usize) -> bool {
    let start = out.len();
    let is_whole = append(node, out, start.saturating_add(bytes_max)).is_some();
    if !is_whole {
        out.truncate(start);
    }
    is_whole
}

/// Appends a string as JSON.
#[doc(hidden)]
pub fn append_text(text: &str, out: &mut Vec<u8>) {
    // Writing to memory cannot fail.
    let _ = write_text(out, text);
}

/// The depth limit of a tree bounds the recursion.
fn append(node: BagNode<'_>, out: &mut Vec<u8>, end_max: usize) -> Option<()> {
    if node.resolver().is_some() {
        return None;
    }
    if let Some(value) = node.value() {
        match file_to_json(value, node.attributes()) {
            Some(file) => out.extend(file.as_bytes()),
            None => write_value(out, value).ok()?,
        }
    } else if may_be_list(node) {
        append_rows(node, out, end_max)?;
    } else {
        out.push(b'{');
        for child in node.children() {
            append_text(marks::key_of(child.label(), child.attributes()), out);
            out.push(b':');
            append(child, out, end_max)?;
            out.push(b',');
        }
        out.pop_if(|last| *last == b',');
        out.push(b'}');
    }
    (out.len() <= end_max).then_some(())
}

fn may_be_list(bag: BagNode<'_>) -> bool {
    match Shape::of(bag.attributes()) {
        Some(shape) => shape == Shape::List,
        None => bag
            .children()
            .next()
            .is_some_and(|first| first.label().as_str() == "0"),
    }
}

fn append_rows(bag: BagNode<'_>, out: &mut Vec<u8>, end_max: usize) -> Option<()> {
    // The writer buffers a list until its end, so the size is estimated first.
    bag.walk().try_fold(out.len(), |bytes, visited| {
        let node = visited.node;
        let bytes = bytes + node.label().len() + node.value().map_or(0, Value::encoded_bytes);
        (bytes <= end_max && node.resolver().is_none()).then_some(bytes)
    })?;
    let mut writer = JsonDocumentWriter::new(Vec::new(), Cursor::new(Vec::new()), None)
        .with_types()
        .of(bag.attributes());
    for visited in bag.walk().in_list_order() {
        let row = RowRef {
            depth: visited.depth,
            label: visited.node.label(),
            value: visited.node.value(),
            attributes: visited.node.attributes(),
            resolver: None,
        };
        writer.write(row).ok()?;
    }
    let (json, _) = writer.finish(bag.attributes()).ok()?;
    out.extend(json.into_iter().filter(|byte| *byte != b'\n'));
    Some(())
}

//! The attachments that a tree refers to.

use dhlrs_bag::{BagNode, Value};
use dhlrs_node_core::BlobId;
use dhlrs_path::Path;

/// The attachments at and below a bag node.
pub(crate) fn attachments(top: BagNode<'_>) -> impl Iterator<Item = (Path<'static>, BlobId)> {
    let below = top.stored_walk().map(|visited| visited.node);
    [top].into_iter().chain(below).filter_map(|node| {
        let hash = node.attribute("blob")?.as_text()?.parse().ok()?;
        let Value::Int(size) = node.attribute("size")? else {
            return None;
        };
        let size_bytes = (*size).try_into().ok()?;
        Some((node.path(), BlobId { hash, size_bytes }))
    })
}

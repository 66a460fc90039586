//! The attachments that a tree refers to.

use dhlrs_bag::BagNode;
use dhlrs_document::blob_of;
use dhlrs_node_core::BlobId;
use dhlrs_path::Path;

use crate::restore::earlier::whole;

/// The attachments at and below a bag node.
pub(crate) fn attachments(top: BagNode<'_>) -> impl Iterator<Item = (Path<'static>, BlobId)> {
    whole(top).filter_map(|node| blob_of(node.attributes()).map(|blob| (node.path(), blob)))
}

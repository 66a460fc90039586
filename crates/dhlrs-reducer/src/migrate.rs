//! Reads the images that earlier releases have written. No image is rewritten.
//!
//! One old form needs no code here: an image may store the shares of a counter as displaced children. Loading rebuilds
//! the share lists of every image.

use crate::CheckpointError;
use crate::tree::node::Node;
use crate::tree::world::World;

/// The format in which each bag node is a whole [`Node`], without its derived state.
pub(crate) const FORMAT_WITHOUT_VIEWS: u16 = 2;

/// Adds a bag node of an image in [`FORMAT_WITHOUT_VIEWS`]. A node may come before its parent.
pub(crate) fn load_node_without_view(world: &mut World, mut node: Node) {
    world.tree.nodes.share_home(&mut node);
    world.tree.nodes.insert(node.home.id(), node);
}

/// Derives the state that an image in [`FORMAT_WITHOUT_VIEWS`] lacks, once all its bag nodes are loaded.
pub(crate) fn derive_views(world: &mut World) -> Result<(), CheckpointError> {
    let restored = world.tree.restore(&world.causality);
    restored.ok_or(CheckpointError::tree())
}

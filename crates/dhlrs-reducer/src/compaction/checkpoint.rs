//! Checkpoints: encoded compacted snapshots, for replicas that join or have fallen behind.

use std::sync::Arc;

use dhlrs_policy::Policies;

use crate::log::control::Control;
use crate::tree::world::World;
use crate::{CheckpointError, Reducer};

/// The maximum size in bytes of a checkpoint.
pub const CHECKPOINT_BYTES_MAX: usize = (u32::MAX as usize).saturating_add(1);

impl Reducer {
    /// Encodes the compacted snapshot and the control state at the newest compaction point. The bytes are identical on
    /// all replicas that compact.
    ///
    /// # Errors
    ///
    /// When the checkpoint is over [`CHECKPOINT_BYTES_MAX`].
    pub fn checkpoint(&self) -> Result<Vec<u8>, CheckpointError> {
        encode(&self.base_control, &self.base)
    }

    /// Creates the reducer of a store with a root key from the checkpoint of a compaction point.
    ///
    /// This call trusts the bytes, so the caller must first verify them against the hash that the root-key node has
    /// signed.
    ///
    /// # Errors
    ///
    /// When the bytes are not a valid checkpoint.
    pub fn from_checkpoint(bytes: &[u8]) -> Result<Self, CheckpointError> {
        let (control, mut world): (Control, World) =
            dhlrs_codec::decode(bytes, CHECKPOINT_BYTES_MAX).map_err(CheckpointError::decode)?;
        world.date_removes();
        if world.tree.restore(&world.causality).is_none() {
            return Err(CheckpointError::tree());
        }
        Arc::make_mut(&mut world.kept).lacks_upto = Some(world.greatest);
        let mut reducer = Self::of(true, world, control);
        reducer.set_policies(Policies::default());
        Ok(reducer)
    }
}

pub(crate) fn encode(control: &Control, world: &World) -> Result<Vec<u8>, CheckpointError> {
    let mut checkpoint = Vec::new();
    encode_to(control, world, &mut |bytes| {
        checkpoint.extend_from_slice(bytes)
    })?;
    Ok(checkpoint)
}

pub(crate) fn encode_to(
    control: &Control,
    world: &World,
    sink: &mut dyn FnMut(&[u8]),
) -> Result<usize, CheckpointError> {
    dhlrs_codec::encode_to(&(control, world), CHECKPOINT_BYTES_MAX, sink)
        .map_err(CheckpointError::encode)
}

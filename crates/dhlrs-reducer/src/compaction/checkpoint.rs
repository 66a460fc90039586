//! Checkpoints: encoded compacted snapshots, for replicas that join or have fallen behind.

use std::sync::Arc;

use crate::CheckpointError;
use crate::log::control::Control;
use crate::tree::world::World;

/// The maximum size in bytes of a checkpoint.
pub const CHECKPOINT_BYTES_MAX: usize = (u32::MAX as usize).saturating_add(1);

pub(crate) fn decode(bytes: &[u8]) -> Result<(Control, World), CheckpointError> {
    let (control, mut world): (Control, World) =
        dhlrs_codec::decode(bytes, CHECKPOINT_BYTES_MAX).map_err(CheckpointError::decode)?;
    world.date_removes();
    if world.tree.restore(&world.causality).is_none() {
        return Err(CheckpointError::tree());
    }
    Arc::make_mut(&mut world.kept).lacks_upto = Some(world.greatest);
    Ok((control, world))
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

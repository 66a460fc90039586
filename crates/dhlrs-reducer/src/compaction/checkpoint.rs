//! Checkpoints: the base of a Mark as bytes, for replicas that join or have fallen behind.

use dhlrs_policy::Policies;

use crate::log::control::Control;
use crate::tree::world::World;
use crate::{CheckpointError, Reducer};

/// The most bytes of a checkpoint.
pub const CHECKPOINT_BYTES_MAX: usize = (u32::MAX as usize).saturating_add(1);

impl Reducer {
    /// The base of the newest Mark, with the control state at that Mark. All replicas that compact have the same bytes.
    ///
    /// # Errors
    ///
    /// When the checkpoint is over [`CHECKPOINT_BYTES_MAX`].
    pub fn checkpoint(&self) -> Result<Vec<u8>, CheckpointError> {
        encode(&self.base_control, &self.base)
    }

    /// Creates the reducer of a store with a root from the checkpoint of a Mark.
    ///
    /// First compare the bytes with the hash that the root has signed: this call trusts them.
    ///
    /// # Errors
    ///
    /// When the bytes are no valid checkpoint.
    pub fn from_checkpoint(bytes: &[u8]) -> Result<Self, CheckpointError> {
        let (control, mut world): (Control, World) =
            dhlrs_codec::decode(bytes, CHECKPOINT_BYTES_MAX).map_err(CheckpointError::decode)?;
        if world.tree.restore(&world.causality).is_none() {
            return Err(CheckpointError::tree());
        }
        let mut reducer = Self::of(true, world, control);
        reducer.set_policies(Policies::default());
        Ok(reducer)
    }
}

pub(crate) fn encode(control: &Control, world: &World) -> Result<Vec<u8>, CheckpointError> {
    dhlrs_codec::encode(&(control, world), CHECKPOINT_BYTES_MAX).map_err(CheckpointError::encode)
}

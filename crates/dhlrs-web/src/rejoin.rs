//! Rejoins a store with a new invitation: compares the store with its old replicas, and uploads attachments that the
//! server may lack.

use dhlrs_blob::Outline;
use dhlrs_store::{OldReplica, PastReader, Recovered, RejoinProgress};
use serde::Deserialize;

use crate::blob_disk::BlobDisk;
use crate::failure::{Failure, Result};
use crate::handle::Handle;
use crate::instruction::Instruction;
use crate::log::{Log, encoded};
use crate::settings::keys;

/// An old replica that has not been compared yet.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct OldSettings {
    /// The secret of the key that wrote the old replica.
    seed: [u8; 32],
    /// The prefix of the old replica's database keys.
    prefix: String,
}

/// Reads a store with its old replicas. The old replicas are read first, so that the store is never open without them.
pub(crate) async fn recover(handle: &Handle, settings: &[OldSettings]) -> Result<()> {
    let mut old_replicas = Vec::new();
    for old in settings {
        old_replicas.extend(read(handle, old).await?);
    }
    handle.recover().await?;
    handle.shared.with(|process| {
        if let Some(store) = process.engine.store_mut(handle.name()) {
            store.rejoin_from(old_replicas);
        }
    });
    Ok(())
}

/// Waits for the comparison with the old replicas. Then offers each attachment again, because the server may have lost
/// it.
pub(crate) async fn finish(handle: &Handle) -> Result<Instruction> {
    let named = handle.shared.until(|process| {
        let store = process.engine.store_mut(handle.name())?;
        let is_done = store.replica().rejoin_progress() == Some(RejoinProgress::Done)
            && store.replica().is_in_sync();
        is_done.then(|| store.named_blobs().ok())?
    });
    let named = named.await;
    let disk = BlobDisk(handle);
    let outlines: Vec<Outline> = handle.shared.decoded(handle.key("outline/")).await?;
    let (mut ids, mut changes) = (Vec::new(), Vec::new());
    for id in outlines.iter().map(Outline::id) {
        if named.contains(&id.hash) && disk.whole(id).await?.is_some() {
            changes.push(Instruction::put(disk.key("upload", id), encoded(&id)?));
            ids.push(id);
        }
    }
    handle.shared.commit(changes).await?;
    handle.with_kept(|kept| kept.uploads.extend(ids));
    Ok(Instruction::answer("null".to_owned()))
}

/// Reads an old replica. `None`: the replica was replaced before it had stored anything.
async fn read(handle: &Handle, old: &OldSettings) -> Result<Option<OldReplica>> {
    let mut reader = PastReader::of_whole_log(&handle.address, keys(old.seed));
    let mut log = Log::new(handle.name());
    let prefix = format!("{}{}", old.prefix, Log::prefix(handle.name()));
    for value in handle.shared.values(prefix).await? {
        let taken = match log.recover(&value)? {
            Recovered::Image(chunk) => reader.chunk(&chunk),
            Recovered::Records(records) => records.iter().try_for_each(|own| reader.record(own)),
        };
        taken.map_err(Failure::corrupt)?;
    }
    reader.into_old_replica().map_err(Failure::corrupt)
}

//! Reads which feature a store needs, without opening its log.

use dhlrs_storage::{DataDir, LogPosition, Recovered, Salvaged, StorageError, Vfs};
use dhlrs_store::{feature_of_chunk, feature_of_record};

pub(super) fn of_store<V: Vfs>(
    dir: &DataDir<V>,
    store: &str,
) -> Result<Option<&'static str>, StorageError> {
    let mut feature = None;
    // The first commit group shows the kind. If that was pruned, the oldest checkpoint does.
    let is_intact = dir.history(store).and_then(|log| {
        let from = log.oldest()?;
        let until = from.max(LogPosition::new(1));
        let end = log.read::<StorageError>(from, until, |piece| {
            feature = match piece {
                Recovered::Chunk(chunk) => feature_of_chunk(chunk),
                Recovered::Batch { mut records, .. } => records.find_map(feature_of_record),
            };
            Ok(feature.is_none())
        })?;
        Ok(end == until)
    });
    if is_intact.unwrap_or(false) {
        return Ok(feature);
    }
    // This reads whole files into memory.
    dir.salvage(store, |piece| {
        feature = feature.or_else(|| match piece {
            Salvaged::Chunk(chunk) => feature_of_chunk(chunk),
            Salvaged::Record { bytes, .. } => feature_of_record(bytes),
        });
    })?;
    Ok(feature)
}

//! Two encodings of the control log: one for local checkpoints, and one for a replica that starts from a compaction
//! point.

use dhlrs_identity::PublicKey;
use serde::{Deserialize, Serialize};

use crate::control::grants::Grants;
use crate::{
    Ask, ControlError, ControlForkProof, ControlLog, EventError, EventId, SIGNED_RECORD_BYTES_MAX,
    SignedRecord, StoreId,
};

/// The maximum size in bytes of a control log in a checkpoint.
pub const CONTROL_IMAGE_BYTES_MAX: usize = 1024 * 1024 * 1024;

#[derive(Serialize, Deserialize)]
struct Image {
    ids: Vec<EventId>,
    base: Grants,
    records: Vec<RecordBytes>,
    asks: Vec<Ask>,
    fork: Option<ControlForkProof>,
    adoption: Adoption,
}

/// Earlier releases encoded the first two variants as a bool.
#[derive(PartialEq, Serialize, Deserialize)]
enum Adoption {
    Awaited,
    Adopted,
    AdoptedAfterFork,
}

#[derive(Serialize, Deserialize)]
struct RecordBytes(
    #[serde(
        serialize_with = "dhlrs_codec::as_bytes",
        deserialize_with = "dhlrs_codec::bounded_bytes::<_, SIGNED_RECORD_BYTES_MAX>"
    )]
    Vec<u8>,
);

impl ControlLog {
    /// Encodes the control log for a checkpoint of this replica.
    ///
    /// # Errors
    ///
    /// When the encoding exceeds [`CONTROL_IMAGE_BYTES_MAX`] bytes.
    pub fn image(&self) -> Result<Vec<u8>, EventError> {
        let records = self.records.iter();
        let image = Image {
            ids: self.base_ids().to_vec(),
            base: self.base.clone(),
            records: records
                .map(|record| RecordBytes(record.bytes().to_vec()))
                .collect(),
            asks: self.asks.values().copied().collect(),
            fork: self.fork().cloned(),
            adoption: match (self.is_adopted, self.is_fork_passed) {
                (false, _) => Adoption::Awaited,
                (true, false) => Adoption::Adopted,
                (true, true) => Adoption::AdoptedAfterFork,
            },
        };
        dhlrs_codec::encode(&image, CONTROL_IMAGE_BYTES_MAX).map_err(EventError::encode)
    }

    /// Decodes an [`image`](ControlLog::image) that this replica wrote. The caller must have verified its checksum.
    /// [`ControlLog::restore`] then adds the records that were stored since.
    ///
    /// # Errors
    ///
    /// [`Malformed`](crate::ControlErrorKind::Malformed) when the bytes are not a valid image.
    pub fn from_image(store: StoreId, root: PublicKey, bytes: &[u8]) -> Result<Self, ControlError> {
        let image: Image = dhlrs_codec::decode(bytes, CONTROL_IMAGE_BYTES_MAX)
            .map_err(|source| ControlError::malformed(0, EventError::decode(source)))?;
        let mut log = Self::after(store, root, image.ids, image.base);
        for bytes in image.records {
            log.restore(SignedRecord::decode(&bytes.0)?, false)?;
        }
        log.asks = (image.asks.into_iter())
            .map(|ask| (ask.author, ask))
            .collect();
        log.fork = image.fork.map(Box::new);
        log.is_adopted = image.adoption != Adoption::Awaited;
        log.is_fork_passed = image.adoption == Adoption::AdoptedAfterFork;
        Ok(log)
    }

    /// Encodes the ids of the records up to `number`, and the grants that result from them. The bytes are identical on
    /// every replica that has these records.
    ///
    /// # Errors
    ///
    /// [`Gap`](crate::ControlErrorKind::Gap) when the log has not reached `number`,
    /// [`Pruned`](crate::ControlErrorKind::Pruned) when records after `number` have been pruned,
    /// [`Malformed`](crate::ControlErrorKind::Malformed) when the summary exceeds [`CONTROL_IMAGE_BYTES_MAX`].
    pub fn summary(&self, number: u64) -> Result<Vec<u8>, ControlError> {
        let grants = self.grants_upto(number)?;
        let ids: Vec<_> = (1..=number)
            .filter_map(|number| self.id_at(number))
            .collect();
        dhlrs_codec::encode(&(ids, grants), CONTROL_IMAGE_BYTES_MAX)
            .map_err(|source| ControlError::malformed(number, EventError::encode(source)))
    }

    /// Creates a control log that resumes after the records of a [`summary`](ControlLog::summary). The caller must have
    /// verified the summary.
    ///
    /// # Errors
    ///
    /// [`Malformed`](crate::ControlErrorKind::Malformed) when the bytes are not a valid summary.
    pub fn from_summary(
        store: StoreId,
        root: PublicKey,
        bytes: &[u8],
    ) -> Result<Self, ControlError> {
        let (ids, base) = dhlrs_codec::decode(bytes, CONTROL_IMAGE_BYTES_MAX)
            .map_err(|source| ControlError::malformed(0, EventError::decode(source)))?;
        Ok(Self::after(store, root, ids, base))
    }

    fn base_ids(&self) -> &[EventId] {
        let count = self.ids.len() - self.records.len();
        self.ids.get(..count).unwrap_or_default()
    }
}

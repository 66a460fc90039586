//! Control records as replicas store and send them: numbered, chained, and signed by the root-key node.

use dhlrs_clock::STAMP_WALL_MS_MAX;
use dhlrs_identity::{Domain, PublicKey, Signature, Signer, Verifier};
use serde::{Deserialize, Serialize};

use crate::control::record::CONTROL_RECORD_BYTES_MAX;
use crate::keyed_hash::Context;
use crate::run::cursor::{Cursor, put_varint};
use crate::{ControlError, ControlRecord, EventId, StoreId};

const RECORD: Domain = Domain::new("dhlrs 1 control record");
static ID: Context = Context::new("dhlrs 1 control record id");
const FORMAT: u8 = 1;

/// The maximum size in bytes of a [`SignedRecord`].
pub const SIGNED_RECORD_BYTES_MAX: usize = CONTROL_RECORD_BYTES_MAX + 128;

/// A statement, signed with the root key, that a given record is the only successor of the record `prev`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RecordClaim {
    /// The number of the record; the first is 1.
    pub number: u64,
    /// The root-key node's clock when it wrote the record, in milliseconds.
    pub wall_ms: u64,
    /// The id of the previous record; [`EventId::NONE`] for the first record.
    pub prev: EventId,
    /// The blake3 hash of the encoded [`ControlRecord`].
    pub content: [u8; 32],
    /// The root-key node's signature.
    pub signature: Signature,
}

impl RecordClaim {
    /// Returns the id of the record: a chained hash that also covers all earlier records.
    #[must_use]
    pub fn id(&self, store: &StoreId) -> EventId {
        let hash = ID
            .hasher()
            .update(store.as_bytes())
            .update(self.prev.as_bytes())
            .update(&self.number.to_le_bytes())
            .update(&self.wall_ms.to_le_bytes())
            .update(&self.content)
            .finalize();
        EventId::from_bytes(*hash.as_bytes())
    }

    /// Checks the signature.
    ///
    /// # Errors
    ///
    /// [`BadSignature`](crate::ControlErrorKind::BadSignature) when the root-key node did not sign the claim for this
    /// store.
    pub fn verify(
        &self,
        store: &StoreId,
        root: &PublicKey,
        verifier: &dyn Verifier,
    ) -> Result<(), ControlError> {
        let id = self.id(store);
        verifier
            .verify(root, &RECORD, id.as_bytes(), &self.signature)
            .map_err(|source| ControlError::signature(self.number, source))
    }
}

/// One record of the control log, with its position in the log. [`ControlLog`](crate::ControlLog) checks the signature.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SignedRecord {
    claim: RecordClaim,
    record: ControlRecord,
    // Invariant: the encoded claim and record.
    bytes: Vec<u8>,
}

impl SignedRecord {
    pub(crate) fn sign(
        store: &StoreId,
        (number, prev): (u64, EventId),
        wall_ms: u64,
        record: ControlRecord,
        signer: &dyn Signer,
    ) -> Result<Self, ControlError> {
        let said = record
            .encode()
            .map_err(|source| ControlError::malformed(number, source))?;
        let mut claim = RecordClaim {
            number,
            wall_ms: wall_ms.min(STAMP_WALL_MS_MAX),
            prev,
            content: *blake3::hash(&said).as_bytes(),
            signature: Signature::from_bytes([0; 64]),
        };
        claim.signature = signer.sign(&RECORD, claim.id(store).as_bytes());
        let mut bytes = vec![FORMAT];
        put_varint(&mut bytes, claim.number);
        put_varint(&mut bytes, claim.wall_ms);
        bytes.extend_from_slice(claim.prev.as_bytes());
        bytes.extend_from_slice(claim.signature.as_bytes());
        bytes.extend_from_slice(&said);
        Ok(Self {
            claim,
            record,
            bytes,
        })
    }

    /// Decodes a record. Never panics; memory and time are in proportion to the input.
    ///
    /// # Errors
    ///
    /// [`Malformed`](crate::ControlErrorKind::Malformed) when the bytes are not a valid record.
    pub fn decode(bytes: &[u8]) -> Result<Self, ControlError> {
        let mut from = Cursor::new(bytes);
        let claim = take_claim(&mut from).ok_or(ControlError::no_record())?;
        let record = ControlRecord::decode(from.rest())
            .map_err(|source| ControlError::malformed(claim.number, source))?;
        Ok(Self {
            claim,
            record,
            bytes: bytes.to_vec(),
        })
    }

    /// The claim that the root-key node signed.
    #[must_use]
    pub const fn claim(&self) -> &RecordClaim {
        &self.claim
    }

    /// Returns the record number.
    #[must_use]
    pub const fn number(&self) -> u64 {
        self.claim.number
    }

    /// The content of the record.
    #[must_use]
    pub const fn record(&self) -> &ControlRecord {
        &self.record
    }

    /// The encoded record, as it is sent and stored.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }
}

fn take_claim(from: &mut Cursor<'_>) -> Option<RecordClaim> {
    let format = from.byte().ok()?;
    let (number, wall_ms) = (from.varint().ok()?, from.varint().ok()?);
    let claim = RecordClaim {
        number,
        wall_ms,
        prev: EventId::from_bytes(from.array().ok()?),
        signature: Signature::from_bytes(from.array().ok()?),
        content: *blake3::hash(from.rest()).as_bytes(),
    };
    let is_first = claim.prev == EventId::NONE;
    let is_whole = format == FORMAT && number > 0 && wall_ms <= STAMP_WALL_MS_MAX;
    (is_whole && is_first == (number == 1)).then_some(claim)
}

//! The values that a Record event gives to a new bag.

use std::sync::Arc;

use dhlrs_bag::{Label, Value};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smallvec::SmallVec;

use crate::EVENT_BYTES_MAX;

/// The maximum number of children, and so of fields, that a Record event positions.
pub const RECORD_FIELDS_MAX: usize = 20_480;

/// A child of a new bag that has a value.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RecordField {
    /// The index among all children of the bag, which gives the [order key](crate::OrderKey::of_position).
    pub position: u16,
    /// The label.
    pub label: Label,
    /// The value.
    pub value: Value,
}

/// The fields of a Record event. Cloning copies only a pointer.
// Invariant: the conditions of `new` hold.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecordFields(Arc<[RecordField]>);

impl RecordField {
    /// An upper bound on the encoded size in bytes.
    #[must_use]
    pub fn encoded_bytes_max(&self) -> usize {
        // The position takes up to 3 bytes, and the length of the label 2.
        5 + self.label.len() + self.value.encoded_bytes()
    }
}

impl RecordFields {
    /// Returns `None` unless all of these hold:
    /// - There is a field, and no two have the same label.
    /// - The positions increase, and are below [`RECORD_FIELDS_MAX`].
    /// - Labels and values together have at most [`EVENT_BYTES_MAX`].
    #[must_use]
    pub fn new(fields: Vec<RecordField>) -> Option<Self> {
        let mut labels = SmallVec::<_, 16>::from_iter(fields.iter().map(|field| &field.label));
        labels.sort_unstable_by_key(|label| (label.len(), label.as_bytes()));
        let bytes = fields.iter().map(RecordField::encoded_bytes_max);
        let is_valid = usize::from(fields.last()?.position) < RECORD_FIELDS_MAX
            && fields.is_sorted_by(|a, b| a.position < b.position)
            && labels.is_sorted_by(|a, b| a != b)
            && bytes.sum::<usize>() <= EVENT_BYTES_MAX;
        drop(labels);
        is_valid.then(|| Self(fields.into()))
    }
}

impl core::ops::Deref for RecordFields {
    type Target = [RecordField];

    fn deref(&self) -> &[RecordField] {
        &self.0
    }
}

impl Serialize for RecordFields {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter())
    }
}

impl<'de> Deserialize<'de> for RecordFields {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let fields = dhlrs_codec::bounded_vec::<_, _, RECORD_FIELDS_MAX>(deserializer)?;
        Self::new(fields).ok_or_else(|| serde::de::Error::custom("invalid fields of a record"))
    }
}

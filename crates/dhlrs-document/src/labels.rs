//! The labels of keys and of list items.

use std::cell::Cell;

use dhlrs_bag::document::Document;
use dhlrs_bag::formats::{DocumentRules, typed_value};
use dhlrs_bag::{Label, marks};

use crate::digest::digest;
use crate::error::{PlanError, invalid};

/// The rules of [`Document::parse`], for a streaming reader.
pub const RULES: DocumentRules = DocumentRules {
    label_of,
    typed_value,
};

/// Returns the label of a key: the key itself, unless it is empty, too long, or has control characters.
#[must_use]
pub fn label_of(key: &str) -> String {
    match Label::new(key) {
        Ok(_) => key.to_owned(),
        Err(_) => {
            let hash = blake3::hash(key.as_bytes()).to_hex();
            format!("{}{}", marks::KEY_LABEL, &hash[..32])
        }
    }
}

pub(crate) fn key_label(key: &str) -> Result<Label, PlanError> {
    Label::new(key)
        .or_else(|_| Label::new(&label_of(key)))
        .map_err(invalid)
}

/// Returns the label of an item in a list that is written new. Replicas that write equal items at one index give them
/// the same label, so the items merge. Different items stay apart.
#[must_use]
pub fn first_label(index: usize, item: &Document) -> Label {
    if let Document::Scalar(value) = item {
        return marks::scalar_label(index, value);
    }
    let [a, b, c, d, e, ..] = digest(item);
    marks::short_label(index as u64, u64::from_be_bytes([0, 0, 0, a, b, c, d, e]))
}

/// The source of the unique labels of one write.
#[derive(Clone, Copy, Debug, Default)]
pub struct LabelSeed<'a> {
    /// The time in ms since 1970, by which the labels sort.
    pub wall_ms: u64,
    /// The name of the process that plans.
    pub process: &'a str,
    /// Bytes that tell this write from other writes of the process at the same revision.
    pub write: [u8; 16],
}

/// Generates ascending UUIDs of version 7.
pub(crate) struct UniqueLabels<'a> {
    seed: LabelSeed<'a>,
    revision: u64,
    count: Cell<u32>,
}

impl<'a> UniqueLabels<'a> {
    pub(crate) const fn new(seed: LabelSeed<'a>, revision: u64) -> Self {
        Self {
            seed,
            revision,
            count: Cell::new(0),
        }
    }

    pub(crate) fn next(&self) -> Result<Label, PlanError> {
        let hash = blake3::Hasher::new()
            .update(&self.seed.write)
            .update(&self.revision.to_le_bytes())
            .update(self.seed.process.as_bytes())
            .finalize()
            .to_hex();
        let count = self.count.replace(self.count.get() + 1);
        let (high, low) = (self.seed.wall_ms >> 16, self.seed.wall_ms as u16);
        let label = format!(
            "{:08x}-{low:04x}-7{}-8{}-{}{count:06x}",
            high as u32,
            &hash[..3],
            &hash[3..6],
            &hash[6..12]
        );
        Label::new(&label).map_err(invalid)
    }
}

//! The report of an import.

use dhlrs_bag::formats::ReadNotes;
use dhlrs_wire::{FIRST_SKIPPED_MAX, Revision, WriteOutcome};

use super::displaced::Relabelled;
use crate::error::{FileError, FileErrorKind};
use crate::note::ambiguities::Doubts;
use crate::note::{FileNote, counted};
use dhlrs_json::difference::PlannedChange;

/// The maximum number of reasons that [`SkippedNodes`] keeps.
pub const SKIPPED_REASONS_MAX: usize = 8;

/// The result of an import.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct ImportReport {
    /// The number of imported bag nodes.
    pub nodes: u64,
    /// The bag nodes of the file that were not imported. The import continues after skipping a bag node.
    pub skipped: SkippedNodes,
    /// The number of bag nodes that a replacement has removed.
    pub removed: u64,
    /// The revision of the last write, or of the comparison. `None`: this is a dry run, or nothing could be sent.
    pub revision: Option<Revision>,
    /// The changes of a dry run. `None`: this is not a dry run.
    pub planned: Option<Vec<PlannedChange>>,
    /// The parts of an XML file that were not imported, or were imported as text.
    pub xml: ReadNotes,
    /// Results that the caller may not expect.
    pub notes: Vec<FileNote>,
}

impl ImportReport {
    /// The error for a replacement in which parts of the file were skipped.
    pub(super) fn nothing_replaced(&self) -> FileError {
        let message = format!(
            "nothing was replaced, because {} of the file cannot be imported: {}",
            counted(self.skipped.nodes, "node"),
            self.skipped.first.join("; ")
        );
        FileError::new(FileErrorKind::NothingReplaced, message)
    }
}

/// Bag nodes that were not imported, because their keys cannot be labels, or they conflict with stored bag nodes.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct SkippedNodes {
    /// The number of skipped bag nodes.
    pub nodes: u64,
    /// The first human-readable reasons, at most [`SKIPPED_REASONS_MAX`].
    pub first: Vec<String>,
}

impl SkippedNodes {
    pub(super) fn note(&mut self, nodes: u64, why: impl Iterator<Item = String>) {
        self.nodes += nodes;
        let room = SKIPPED_REASONS_MAX.saturating_sub(self.first.len());
        self.first.extend(why.take(room));
    }

    pub(super) fn add(&mut self, other: Self) {
        self.note(other.nodes, other.first.into_iter());
    }
}

/// Bags that a value from the file has replaced.
#[derive(Debug, Default)]
pub(super) struct Replaced {
    // The description of the first occurrence.
    first: Option<String>,
    others: u64,
    // Whether a write replaced more bags than it reported.
    has_more: bool,
}

impl Replaced {
    pub(super) fn add(&mut self, written: &WriteOutcome) {
        for bag in &written.replaced {
            match &self.first {
                None => self.first = Some(bag.to_string()),
                Some(_) => self.others += 1,
            }
            self.has_more |= written.replaced.len() == FIRST_SKIPPED_MAX;
        }
    }
}

/// The findings from which an import's notes are generated after the file has been read.
#[derive(Debug, Default)]
pub(super) struct Findings {
    pub(super) relabelled: Relabelled,
    pub(super) replaced: Replaced,
    pub(super) doubts: Doubts,
}

impl Findings {
    pub(super) fn into_notes(self) -> impl Iterator<Item = FileNote> {
        let Replaced {
            first,
            others,
            has_more,
        } = self.replaced;
        let notes = [
            first.map(|first| FileNote::BagsReplaced {
                first,
                others,
                has_more,
            }),
            self.relabelled.note(),
        ];
        let doubts = self.doubts.0.into_iter().map(FileNote::Doubt);
        doubts.chain(notes.into_iter().flatten())
    }
}

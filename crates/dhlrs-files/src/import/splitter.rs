//! Splits a reader's output into pieces that a store accepts.

use dhlrs_bag::formats::{FormatError, FormatErrorKind, Item};
use dhlrs_bag::{Branch, BranchError};
use tokio::sync::mpsc;

use super::batch::{Batch, Batcher};
use super::reading::Piece;
use super::report::SkippedNodes;

/// Splits rows into batches.
pub(super) struct Cutter<'a> {
    to_writer: &'a mpsc::Sender<Piece>,
    // Whether the only attribute is the mark of a list.
    is_plain: bool,
    batcher: Batcher,
    skipped: SkippedNodes,
    // Whether the document contained anything other than attributes.
    has_content: bool,
}

/// The writer task no longer receives batches.
struct Gone;

impl<'a> Cutter<'a> {
    /// Sends `first`, the piece that describes the file.
    pub(super) fn new(to_writer: &'a mpsc::Sender<Piece>, first: Piece) -> Self {
        let is_plain = matches!(first, Piece::Plain(..));
        // Ignore a failed send: a writer task that has stopped receiving already has an error to report.
        let _ = to_writer.blocking_send(first);
        Self {
            to_writer,
            is_plain,
            batcher: Batcher::new(),
            skipped: SkippedNodes::default(),
            has_content: false,
        }
    }

    /// Keeps each record within one batch.
    pub(super) fn keeping_records(mut self) -> Self {
        self.batcher.keeps_records = true;
        self
    }

    /// Sends all batches to the writer task, until the end of the document or the first fatal error.
    pub(super) fn cut(
        &mut self,
        items: impl Iterator<Item = Result<Item, FormatError>>,
    ) -> Result<(), FormatError> {
        let mut attributes = None;
        // A single value replaces all existing content, so it is allowed only if the document
        // contains nothing else.
        let mut whole = None;
        for item in items {
            let item = match item {
                Err(cause) if cause.skipped_nodes() > 0 => {
                    let why = std::iter::once(cause.to_string());
                    self.skipped.note(cause.skipped_nodes(), why);
                    self.has_content = true;
                    continue;
                }
                item => item?,
            };
            self.has_content |= !matches!(item, Item::RootAttributes(_));
            let sent = match item {
                Item::Row(row) => {
                    let batch = self.batcher.row(row).map_err(in_the_way)?;
                    self.send(batch.map(Piece::Batch))
                }
                Item::Late { labels, row } => {
                    let batch = self.batcher.late(labels, row).map_err(in_the_way)?;
                    self.send(batch.map(Piece::Batch))
                }
                Item::RootValue(value) => {
                    whole = Some(value);
                    Ok(())
                }
                Item::RootAttributes(_) if self.is_plain => self.send(Some(Piece::List)),
                Item::RootAttributes(own) => {
                    attributes = Some(own).filter(|own| !own.is_empty());
                    Ok(())
                }
            };
            // Ignore a failed send: a writer task that has stopped already has an error to report.
            if sent.is_err() {
                return Ok(());
            }
        }
        // An empty document is an empty bag.
        let batch = match self.batcher.finish() {
            None if !self.has_content => Some(Batch {
                branch: Branch::new(),
                rows: 0,
            }),
            batch => batch,
        };
        let skipped = (self.skipped.nodes > 0).then(|| std::mem::take(&mut self.skipped));
        // Attributes come last, because a missing bag is created by writing its content.
        let rest = [
            whole.map(Piece::Value),
            batch.map(Piece::Batch),
            attributes.map(Piece::Attributes),
            skipped.map(Piece::Skipped),
        ];
        for piece in rest {
            if self.send(piece).is_err() {
                break;
            }
        }
        Ok(())
    }

    fn send(&self, piece: Option<Piece>) -> Result<(), Gone> {
        match piece {
            Some(piece) => self.to_writer.blocking_send(piece).map_err(|_| Gone),
            None => Ok(()),
        }
    }
}

fn in_the_way(cause: BranchError) -> FormatError {
    FormatError::new(FormatErrorKind::BadShape, cause.to_string())
}

//! Splits a reader's output into pieces that a store accepts.

use dhlrs_bag::formats::{FormatError, FormatErrorKind, Item};
use dhlrs_bag::{Branch, BranchError, Label, NODE_BYTES_MAX, Row};
use tokio::sync::mpsc;

use super::batch::{Batch, Batcher};
use super::reading::Piece;
use super::report::SkippedNodes;

/// Splits rows into batches, and skips rows that no node would accept.
pub(super) struct Cutter<'a> {
    to_writer: &'a mpsc::Sender<Piece>,
    // Whether the only attribute is the mark of a list.
    is_plain: bool,
    batcher: Batcher,
    skipped: SkippedNodes,
    // The labels of the next row's ancestors.
    above: Vec<Label>,
    // The depth of a skipped row, while its descendants are being skipped too.
    leaving_out: Option<u16>,
    // Whether the document contained anything other than attributes.
    has_content: bool,
}

/// The writer task no longer receives batches.
struct Gone;

impl<'a> Cutter<'a> {
    pub(super) fn new(to_writer: &'a mpsc::Sender<Piece>, is_plain: bool) -> Self {
        Self {
            to_writer,
            is_plain,
            batcher: Batcher::new(),
            skipped: SkippedNodes::default(),
            above: Vec::new(),
            leaving_out: None,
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
        mut self,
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
                    let batch = self.row(row)?;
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

    fn row(&mut self, row: Row) -> Result<Option<Batch>, FormatError> {
        if let Some(depth) = self.leaving_out {
            if row.depth > depth {
                self.skipped.nodes += 1;
                return Ok(None);
            }
            self.leaving_out = None;
        }
        self.above.truncate(usize::from(row.depth));
        let bytes = row.encoded_bytes();
        if !row.fits() {
            let labels = self.above.iter().chain([&row.label]);
            let path: Vec<&str> = labels.map(Label::as_str).collect();
            let why = format!(
                "{}: {bytes} bytes of label, value and attributes; the limits are {} per value and {NODE_BYTES_MAX} in total",
                path.join(" / "),
                dhlrs_bag::VALUE_BYTES_MAX
            );
            self.skipped.note(1, std::iter::once(why));
            self.leaving_out = Some(row.depth);
            return Ok(None);
        }
        self.above.push(row.label.clone());
        self.batcher.row(row).map_err(in_the_way)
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

//! Gathers lines into the next batch.

use std::collections::HashMap;
use std::hash::BuildHasher;

use dhlrs_json::document::Document;
use dhlrs_path::Path;
use dhlrs_wire::EXTRAS_MAX;

use crate::values::target::PathTarget;

/// The maximum number of lines in one batch. A further line begins the next batch.
const BATCH_LINES_MAX: usize = 1_000;
/// The maximum number of lines with a TTL per batch. A write carries at most `EXTRAS_MAX` options, and each TTL counts
/// as one. Some options are reserved for `--confirm` and `--if-locked`.
const EXPIRING_LINES_MAX: usize = EXTRAS_MAX - 6;
/// The maximum size of a batch in bytes. A batch that consists of a single line may be larger.
const BATCH_BYTES_MAX: usize = 64 << 10;

pub(super) struct Line {
    pub(super) number: u64,
    pub(super) bytes: usize,
    pub(super) target: PathTarget,
    /// A scalar, unless the command has `--type json`.
    pub(super) value: Document,
}

#[derive(Default)]
pub(super) struct Gathering {
    lines: Vec<Line>,
    lines_max: usize,
    bytes: usize,
    /// The hashes of the written paths and their ancestors. A hash collision merely ends a batch early.
    paths: HashMap<u64, PathUse>,
    /// The line that could not join this batch. It starts the next batch.
    held: Option<Line>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum PathUse {
    Written,
    Above,
}

impl Gathering {
    pub(super) fn new(expires: bool) -> Self {
        Self {
            lines_max: if expires {
                EXPIRING_LINES_MAX
            } else {
                BATCH_LINES_MAX
            },
            ..Self::default()
        }
    }

    pub(super) const fn has_room(&self) -> bool {
        self.held.is_none()
    }

    /// Returns the batch's number of lines if an overlapping path or a different store ended the batch before it was
    /// full.
    pub(super) fn cut_at(&self) -> Option<usize> {
        let held = self.held.as_ref()?;
        self.fits(held).then_some(self.lines.len())
    }

    /// Adds a line. The batch must [have room](Self::has_room).
    pub(super) fn push(&mut self, line: Line) {
        let is_apart = self.claim(&line.target.path);
        let joins = self.lines.first().is_none_or(|first| {
            is_apart
                && self.fits(&line)
                && first.target.store == line.target.store
                && !has_alias(&first.target.path)
                && !has_alias(&line.target.path)
        });
        if joins {
            self.bytes += line.bytes;
            self.lines.push(line);
        } else {
            self.held = Some(line);
        }
    }

    pub(super) fn take(&mut self) -> Vec<Line> {
        let lines = std::mem::take(&mut self.lines);
        self.bytes = 0;
        self.paths.clear();
        if let Some(line) = self.held.take() {
            self.push(line);
        }
        lines
    }

    const fn fits(&self, line: &Line) -> bool {
        self.lines.len() < self.lines_max && self.bytes + line.bytes <= BATCH_BYTES_MAX
    }

    /// Records the path, and returns `false` if it overlaps the path of an earlier line. Overlapping writes need separate
    /// batches, because a forward sends only the last value of each revision.
    fn claim(&mut self, path: &Path<'_>) -> bool {
        let text = path.as_str();
        let mut insert = |path: &str, path_use| {
            let hash = self.paths.hasher().hash_one(path);
            self.paths.insert(hash, path_use)
        };
        text.match_indices('.')
            .all(|(end, _)| insert(&text[..end], PathUse::Above) != Some(PathUse::Written))
            && insert(text, PathUse::Written).is_none()
    }
}

/// Whether a different path could refer to the same bag node.
fn has_alias(path: &Path<'_>) -> bool {
    path.as_str().contains('#') && path.steps().any(|step| step.label().is_none())
}

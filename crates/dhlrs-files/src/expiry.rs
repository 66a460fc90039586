//! Expiry times in typed files. A file has them as an attribute, and a store as deadlines.

use std::collections::BTreeMap;
use std::time::Duration;

use dhlrs_bag::{Attributes, Branch, Row, Timestamp, Value, marks};
use dhlrs_node_core::StoreHandle;
use dhlrs_path::Path;
use dhlrs_wire::{EXTRAS_MAX, RefusalKind, Ttl};

use crate::error::FileError;
use crate::import::batch::Batch;
use crate::note::FileNote;
use crate::restore::earlier::now_ms;
use crate::stored::{stored, unfit};

/// The attribute with the expiry time of a bag node. It is never stored.
const TTL_ENDS: &str = "_ttl_ends";

/// Adds the expiry times to the rows of an export.
#[derive(Debug, Default)]
pub(crate) struct ExpiryWriter {
    times: BTreeMap<Path<'static>, Timestamp>,
    /// The paths from the exported bag node down to the last row.
    above: Vec<Path<'static>>,
}

impl ExpiryWriter {
    /// Adds the present deadlines of a branch to those that are known.
    pub(crate) async fn list(
        &mut self,
        store: &StoreHandle,
        top: Path<'static>,
        timeout: Duration,
    ) -> Result<(), FileError> {
        self.times
            .extend(store.expiring_paths(top, false, timeout).await?);
        Ok(())
    }

    /// Begins the export, with the exported bag node.
    pub(crate) fn top(&mut self, path: Path<'static>, attributes: &mut Attributes) {
        if let Some(time) = self.times.get(&path) {
            attributes.merge(&marks::attribute(TTL_ENDS, *time));
        }
        self.above = vec![path];
    }

    /// Takes the next row, in pre-order.
    pub(crate) fn row(&mut self, row: &mut Row) -> Result<(), FileError> {
        self.above.truncate(usize::from(row.depth) + 1);
        let Some(bag) = self.above.last().filter(|_| !self.times.is_empty()) else {
            return Ok(());
        };
        let path = bag.child(&row.label)?;
        if let Some(time) = self.times.get(&path) {
            row.attributes.merge(&marks::attribute(TTL_ENDS, *time));
        }
        self.above.push(path);
        Ok(())
    }
}

/// Takes the expiry times out of the rows of an import, and sets them once the rows are stored.
#[derive(Debug, Default)]
pub(crate) struct ExpiryReader {
    /// The deadlines that are not set yet, in ms since 1970.
    pending: Vec<(Path<'static>, u64)>,
    /// The last bag node that was left out. Its descendants may continue in the next batch.
    last_expired: Option<Path<'static>>,
    expired: u64,
    dropped: u64,
}

impl ExpiryReader {
    /// Returns the batch for `top` without expiry times, and without the bag nodes that have expired.
    pub(crate) fn batch(&mut self, top: &Path<'static>, batch: Batch) -> Result<Batch, FileError> {
        let has_time = |row: &Row| row.attributes.get(TTL_ENDS).is_some();
        if self.last_expired.is_none() && !batch.branch.rows().iter().any(has_time) {
            return Ok(batch);
        }
        let now_ms = now_ms();
        let repeated = batch.branch.len() as u64 - batch.rows;
        let mut above = vec![top.clone()];
        let mut kept = Vec::new();
        let mut new = 0;
        for (index, mut row) in (0..).zip(batch.branch.into_rows()) {
            above.truncate(usize::from(row.depth) + 1);
            let path = above.last().unwrap_or(top).child(&row.label)?;
            above.push(path.clone());
            if self
                .last_expired
                .as_ref()
                .is_some_and(|bag| path.starts_with(bag))
            {
                continue;
            }
            match take_time(&mut row.attributes) {
                Some(ends_ms) if ends_ms <= now_ms => {
                    self.last_expired = Some(path);
                    self.expired += 1;
                    continue;
                }
                Some(ends_ms) => self.pending.push((path, ends_ms)),
                None => {}
            }
            new += u64::from(index >= repeated);
            kept.push(row);
        }
        let branch = Branch::from_rows(kept).map_err(unfit)?;
        Ok(Batch { branch, rows: new })
    }

    /// Takes the expiry time of the imported bag node itself. The root of a store cannot expire.
    pub(crate) fn top(&mut self, top: &Path<'static>, attributes: &mut Attributes) {
        match take_time(attributes) {
            Some(ends_ms) if !top.is_root() => self.pending.push((top.clone(), ends_ms)),
            _ => {}
        }
    }

    /// Forgets the deadlines of the bag nodes that exist, for an import that must not change them.
    pub(crate) async fn keep_only_missing(
        &mut self,
        store: &StoreHandle,
        top: &Path<'static>,
        timeout: Duration,
    ) -> Result<(), FileError> {
        if !self.pending.is_empty() {
            let (present, _) = stored(store, top, timeout, top).await?;
            self.pending
                .retain(|(path, _)| present.node(path).is_none());
        }
        Ok(())
    }

    /// Sets the pending deadlines.
    pub(crate) async fn write(
        &mut self,
        store: &StoreHandle,
        timeout: Duration,
    ) -> Result<(), FileError> {
        let pending = std::mem::take(&mut self.pending);
        let mut groups = Vec::from_iter(pending.chunks(EXTRAS_MAX));
        while let Some(group) = groups.pop() {
            let now_ms = now_ms();
            let write =
                group
                    .iter()
                    .fold(store.transaction(Vec::new()), |write, (path, ends_ms)| {
                        let left_ms = ends_ms.saturating_sub(now_ms).clamp(1, Ttl::MS_MAX);
                        write.expire(path, Duration::from_millis(left_ms))
                    });
            let Err(cause) = write.timeout(timeout).outcome().await else {
                continue;
            };
            match cause.refusal() {
                // A bag node was skipped, or has been removed.
                Some(RefusalKind::Missing) if group.len() == 1 => {}
                Some(RefusalKind::Missing | RefusalKind::TooLarge) if group.len() > 1 => {
                    groups.extend(group.chunks(group.len() / 2))
                }
                // Only a replicated store takes the rows and refuses their deadlines.
                Some(RefusalKind::Invalid) => self.dropped += group.len() as u64,
                _ => {
                    return Err(FileError::from(cause)
                        .at("some imported entries lack their TTLs: import the file again"));
                }
            }
        }
        Ok(())
    }

    pub(crate) fn notes(&self) -> impl Iterator<Item = FileNote> + use<> {
        let expired = (self.expired > 0).then_some(FileNote::Expired(self.expired));
        let dropped = (self.dropped > 0).then_some(FileNote::TtlsDropped(self.dropped));
        expired.into_iter().chain(dropped)
    }
}

/// Removes the expiry time from the attributes, and returns it in ms since 1970.
fn take_time(attributes: &mut Attributes) -> Option<u64> {
    let &Value::Timestamp(time) = attributes.get(TTL_ENDS)? else {
        return None;
    };
    attributes.remove(TTL_ENDS);
    Some(u64::try_from(time.as_ns() / 1_000_000).unwrap_or(0))
}

//! Moves the chunks of all backlogs to and from the spool, one job at a time.

use std::sync::Arc;

use dhlrs_store_core::config::outlets::Spool;
use dhlrs_store_core::durable::chunk::Span;
use dhlrs_store_core::durable::cursor::ForwardId;
use dhlrs_store_core::durable::image::Image;
use dhlrs_store_core::port::spool::{SpoolJob, SpoolResult};
use dhlrs_store_core::port::strong::StrongOutput;
use dhlrs_store_core::port::work::{Task, Work};
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::state::State;

use crate::forward::Forwards;
use crate::forward::backlog::Backlog;

/// The pause after a job has failed, in ms.
const RETRY_MS: u64 = 2_000;
/// The maximum size in bytes of one backlog that is kept in memory while the spool cannot be written.
const UNWRITTEN_BYTES_MAX: u64 = 64 << 20;

#[derive(Debug, Default)]
pub(super) struct Spooling {
    /// On-disk storage for backlogs. `None`: the backlogs stay in memory.
    pub(super) spool: Option<Arc<dyn Spool>>,
    /// The chunks of outlets that are not configured in this process. They are deleted when their cursors are removed.
    orphans: Vec<Span>,
    /// Whether the unconfigured outlets keep their cursors. Until a checkpoint, the log and `orphans` contain their backlogs.
    pub(super) spares_orphans: bool,
    obsolete: Vec<Span>,
    is_busy: bool,
    /// Whether the last job has failed to write a chunk.
    is_unwritable: bool,
    /// The error of the last job. `None`: the job has succeeded.
    pub(super) failure: Option<String>,
    /// Monotonic time in ms before which no job begins.
    rests_until_ms: u64,
    /// Snapshots of a strong store that are delayed until the backlogs are spooled, because the Raft group prunes the
    /// log that a snapshot covers. The group is blocked meanwhile, so snapshots are not delayed if the spool is
    /// unwritable.
    pub(super) images: Vec<Image>,
}

impl Spooling {
    /// Replaces the content of a backlog with the spooled chunks of another id.
    pub(super) fn hand_over(&mut self, id: ForwardId, backlog: &mut Backlog) {
        backlog.release(u64::MAX);
        backlog.outlet = id;
        for span in self.orphans.extract_if(.., |span| span.outlet == id) {
            backlog.adopt(span);
        }
    }
}

impl Forwards {
    /// Hands the files of a spool to their backlogs.
    pub(super) fn open_spool(
        &mut self,
        spool: Arc<dyn Spool>,
        names: &[String],
        room_bytes: Option<i64>,
    ) {
        let mut spans: Vec<Span> = names
            .iter()
            .filter_map(|name| Span::of_file(name))
            .collect();
        spans.sort_by_key(|span| span.upto);
        for outlet in self.outlets_mut() {
            outlet.backlog.is_spooled = true;
            for span in spans.extract_if(.., |span| span.outlet == outlet.id) {
                outlet.backlog.adopt(span);
            }
        }
        self.spooling.orphans = spans;
        self.spooling.spool = Some(spool);
        self.note_room(room_bytes);
    }

    /// Begins the next job, and passes on the images and warnings that are due.
    pub fn finish_step(&mut self, state: &State, out: &mut Outputs) {
        let is_failing = self.spooling.failure.is_some();
        for outlet in self.outlets_mut() {
            out.extend(outlet.warnings.drain(..).map(Output::Warning));
            if is_failing {
                outlet.backlog.limit_unwritten(UNWRITTEN_BYTES_MAX);
            }
        }
        if !self.spooling.images.is_empty()
            && (self.spooling.is_unwritable || !self.has_unwritten())
        {
            let images = self.spooling.images.drain(..);
            out.extend(images.map(|image| StrongOutput::Image(Box::new(image)).into()));
        }
        if state.is_open() && self.has_history {
            let head = &state.head;
            let has_ended = |span: &mut Span| {
                !head.forwards.contains_key(&span.outlet) && !head.topics.contains_key(&span.outlet)
            };
            self.spooling
                .obsolete
                .extend(self.spooling.orphans.extract_if(.., has_ended));
        }
        if self
            .next_job_ms()
            .is_some_and(|due_ms| due_ms <= self.now.monotonic_ms)
            && let Some(spool) = self.spooling.spool.clone()
        {
            let job = self.begin_job(spool);
            out.push(Output::Work(Work(Task::Spool(Box::new(job)))));
        }
    }

    /// Whether chunks are on their way to a spool that works.
    pub fn is_spooling(&self) -> bool {
        self.has_unwritten() && self.spooling.failure.is_none()
    }

    fn has_unwritten(&self) -> bool {
        self.spooling.spool.is_some()
            && self
                .outlets()
                .any(|outlet| outlet.backlog.first_unwritten().is_some())
    }

    /// Returns the monotonic time in ms at which the next job can begin. `None`: no job is needed, or a job is running.
    pub(super) fn next_job_ms(&self) -> Option<u64> {
        if self.spooling.spool.is_none() || self.spooling.is_busy || !self.has_history {
            return None;
        }
        let mut backlogs = self.outlets().map(|outlet| &outlet.backlog);
        let is_needed = self.spooling.failure.is_some()
            || !self.spooling.obsolete.is_empty()
            || self.has_unwritten()
            || backlogs
                .any(|backlog| !backlog.obsolete.is_empty() || backlog.first_wanted().is_some());
        is_needed.then_some(self.spooling.rests_until_ms)
    }

    fn begin_job(&mut self, spool: Arc<dyn Spool>) -> SpoolJob {
        self.spooling.is_busy = true;
        let mut job = SpoolJob {
            spool,
            removals: std::mem::take(&mut self.spooling.obsolete),
            writes: Vec::new(),
            reads: Vec::new(),
        };
        for backlog in self.outlets_mut().map(|outlet| &mut outlet.backlog) {
            job.removals.append(&mut backlog.obsolete);
            job.writes.extend(
                backlog
                    .first_unwritten()
                    .map(|(span, entries)| (span, entries.clone())),
            );
            job.reads.extend(backlog.first_wanted());
        }
        job
    }

    pub fn job_done(&mut self, result: SpoolResult, out: &mut Outputs) {
        for outlet in self.outlets_mut() {
            for span in result
                .written
                .iter()
                .filter(|span| span.outlet == outlet.id)
            {
                outlet.backlog.note_written(*span);
            }
            for (span, entries) in result
                .read
                .iter()
                .filter(|(span, _)| span.outlet == outlet.id)
            {
                outlet.backlog.note_read(*span, entries.clone());
            }
        }
        let spooling = &mut self.spooling;
        spooling.is_busy = false;
        spooling.is_unwritable = result.is_unwritable;
        spooling.obsolete.extend(result.not_removed);
        if let Some(error) = &result.failure {
            spooling.rests_until_ms = self.now.monotonic_ms + RETRY_MS;
            if spooling.failure.is_none() {
                out.push(Output::Warning(failure_text(error)));
            }
        }
        spooling.failure = result.failure;
        self.note_room(result.room_bytes);
    }

    fn note_room(&mut self, room_bytes: Option<i64>) {
        let Some(room_bytes) = room_bytes else { return };
        let obsolete = self.outlets().flat_map(|outlet| &outlet.backlog.obsolete);
        let obsolete = obsolete.chain(&self.spooling.obsolete);
        let room_bytes = obsolete.fold(room_bytes, |sum, span| {
            sum.saturating_add_unsigned(span.amount.bytes)
        });
        for outlet in self.outlets_mut() {
            outlet.backlog.note_room(room_bytes);
        }
    }
}

pub(super) fn failure_text(error: &str) -> String {
    format!("cannot use the spool, so backlogs wait in memory: {error}")
}

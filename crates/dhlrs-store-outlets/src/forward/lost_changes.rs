//! Handles a forward that cannot send all changes. The forward either skips the lost changes and reports a gap, or
//! stops.

use dhlrs_store_core::config::outlets::ForwardMode;
use dhlrs_store_core::durable::cursor::ForwardCursor;
use dhlrs_store_core::durable::gap::GapCause;
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::port::Output;

use crate::forward::Duty;
use crate::forward::backlog::Next;
use crate::forward::sender::Sending;

impl Sending<'_> {
    /// Drops the oldest changes if the backlog exceeds its size limit. `None`: the forward has not begun, or has
    /// stopped.
    pub(super) fn keep_within_bound(&mut self) -> Option<()> {
        let cursor = self.cursor()?;
        let is_exact = self.running.outlet.mode == ForwardMode::Exact;
        if cursor.stopped && is_exact {
            return self.resume();
        }
        let running = &mut *self.running;
        if cursor.stopped {
            let why = || "stopped earlier: changes that it should have sent are lost".to_owned();
            running.stopped.get_or_insert_with(why);
            return None;
        }
        let backlog = &mut running.outlet.backlog;
        backlog.pass(cursor.revision);
        let bytes_max = backlog.configured_bytes_max;
        if self.setting.stops_when_full && !is_exact && backlog.bytes() > bytes_max {
            let why = format!(
                "stopped: more than {bytes_max} bytes of changes waited for {}",
                running.forward.to
            );
            return self.stop_for_good(why);
        }
        if let Some(upto) = running.outlet.excess(running.window.is_in_flight()) {
            // A message that was delivered but not acknowledged would be applied again in a new session.
            let upto = upto.max(running.window.sent_upto());
            self.skip(upto, GapCause::Overflow)?;
        }
        Some(())
    }

    /// Handles lost changes up to a revision, once all earlier changes are answered. `None`: the forward has stopped.
    pub(super) fn cross_hole(&mut self, upto: u64) -> Option<()> {
        if self.setting.duty == Duty::Leads && self.running.outlet.mode != ForwardMode::Exact {
            // The stop is not logged: another member may have the changes, and continues when it becomes the leader.
            self.stop(format!(
                "stopped: the leader lacks unsent changes up to revision {upto}. If an older member has them, run \
                 `dhlrs cluster drain` at the leader"
            ));
            return None;
        }
        if !self.setting.reports_gaps {
            return self.stop_for_good(format!(
                "stopped: compacted: the log no longer has the changes up to revision {upto}, which {} has not acknowledged",
                self.running.forward.to
            ));
        }
        self.skip(upto, GapCause::Missing)
    }

    /// Resumes a stopped forward after its lost changes. `None`: the forward has not begun.
    pub(super) fn resume(&mut self) -> Option<()> {
        let cursor = self.cursor()?;
        if cursor.stopped {
            let forward = self.running.outlet.id;
            let revision = self.state.head.revision;
            self.running.reset();
            self.state.log_and_replay(Record::ForwardEnded { forward });
            self.state
                .log_and_replay(Record::ForwardBegan { forward, revision });
            self.running.outlet.open_gap(GapCause::Missing);
        }
        while self.running.stopped.is_some() {
            let cursor = self.cursor()?;
            match self.running.fill(
                &cursor,
                self.state.synced_revision(),
                self.setting.is_mirror,
            ) {
                Next::Hole(upto) if self.running.window.flights.is_empty() => {
                    self.skip(upto, GapCause::Missing)?
                }
                _ => self.running.stopped = None,
            }
        }
        Some(())
    }

    /// Skips the changes up to `revision`. The skipped messages had counters, so the later messages need a new session.
    fn skip(&mut self, revision: u64, cause: GapCause) -> Option<()> {
        let refused = self.cursor()?.refused;
        self.withdraw_writes();
        let running = &mut *self.running;
        running.outlet.give_up(revision, cause);
        running.window.flights.clear();
        running.mending.cancel();
        running.progress = Some(ForwardCursor {
            refused,
            ..ForwardCursor::new(revision)
        });
        running.leave_session(self.state);
        // The files are deleted when this cursor is synced.
        self.state.commit_groups.require_sync();
        Some(())
    }

    fn stop(&mut self, why: String) {
        if self.running.stopped.is_none() {
            let to = &self.running.forward.to;
            self.out
                .push(Output::Warning(format!("forwarding to {to}: {why}")));
        }
        self.running.stopped = Some(why);
    }

    fn stop_for_good(&mut self, why: String) -> Option<()> {
        self.running.log_cursor(self.state);
        self.running.reset();
        self.running
            .outlet
            .backlog
            .forget_upto(self.state.published.revision);
        self.stop(why);
        let forward = self.running.outlet.id;
        self.state
            .log_and_replay(Record::ForwardStopped { forward });
        None
    }
}

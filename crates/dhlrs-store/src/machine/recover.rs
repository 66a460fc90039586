//! Recovery: rebuilds head from a checkpoint and the log after it. The replay window is restored from the checkpoint,
//! and refilled from the log.

use dhlrs_clock::Time;

use crate::durable::checkpoint::Schedule;
use crate::durable::record::Record;
use crate::durable::watches::SavedWatches;
use crate::error::StoreError;
use crate::kinds::Kind;
use crate::kinds::image::{ImageReader, Restored};
use crate::kinds::ruled::Ruled;
use crate::machine::Store;
use crate::port::strong::StrongOutput;
use crate::port::{Output, Outputs, Recovered};
use crate::serving::Serving;
use crate::serving::derived_values::derive_again;
use crate::serving::readers::Backlog;
use crate::state::{Phase, State};
use crate::write::commit::Committer;

/// The state of one pass over the log.
#[derive(Debug, Default)]
pub(super) struct Recovery {
    reader: ImageReader,
    /// Whether a part of the log was invalid. If so, the rest of this pass is skipped.
    is_broken: bool,
    /// Whether the head that is being rebuilt includes the derived values already.
    derives: bool,
}

impl Store {
    /// Whether the log matches the configured authority, name, root key and checks. If not, the store does not open.
    #[must_use]
    pub fn is_as_asked(&self) -> bool {
        self.kind.check(&self.state, &self.setup).is_ok() && self.require_kind_with_checks().is_ok()
    }

    /// Closes the store for writes until its log has been read again.
    pub(super) fn fence(&mut self, why: String, out: &mut Outputs) {
        if self.kind.strong().is_some() {
            out.push(StrongOutput::Failed(why.clone()));
        }
        *self.recovery = Recovery::default();
        self.serving
            .readers
            .states
            .drop_unpublished(self.state.published.revision);
        self.state.fence(why, out);
    }

    pub(super) fn recovered(&mut self, now: Time, chunk: Recovered, last: bool, out: &mut Outputs) {
        if self.is_open() {
            return;
        }
        if self.recovery.is_broken {
            // After an invalid part, the rest of this pass is skipped. The next attempt begins after the pass has
            // ended.
            self.recovery.is_broken = !last;
            return;
        }
        self.recovery.reader.note_time(now);
        let read = match chunk {
            Recovered::Image(chunk) => {
                if !self.state.was_open {
                    self.state.checkpoint.image_bytes.add(chunk.len());
                    self.recovery.reader.wants_watches = true;
                }
                self.recovery.reader.push(&chunk)
            }
            Recovered::Records(records) => self.take_records(records),
        };
        let read = read.and_then(|()| if last { self.open(now, out) } else { Ok(()) });
        if let Err(error) = read {
            self.give_up_reading(&error, last, out);
        }
    }

    /// Records that a routine checkpoint covers the records that were read so far. Without this, each start would write another
    /// checkpoint, and a node that restarts often would never prune.
    pub(super) fn found_checkpoint(&mut self) {
        let Some(Restored { head, kind }) = &self.recovery.reader.restored else {
            return;
        };
        self.serving.forwards.cut_at(head.revision);
        self.state.checkpoint.schedule = Schedule {
            history_bytes: kind.history_bytes(),
            newest: Some(head.revision),
            ..Schedule::default()
        };
    }

    /// Commits a part of the log. At the first opening, its changes fill the replay window, and no subscriber is
    /// notified. After the store was fenced, subscribers are notified of the changes that are not published yet.
    fn take_records(&mut self, records: Vec<Vec<u8>>) -> Result<(), StoreError> {
        let (state, serving) = (&mut self.state, &mut self.serving);
        let Recovery {
            reader, derives, ..
        } = &mut *self.recovery;
        let Restored { head, kind } = restored(reader, state, serving)?;
        let is_unpublished = |revision| state.was_open && revision > state.published.revision;
        for bytes in records {
            let record = Record::decode(&bytes)?;
            // Subscribers have seen the derived values, so those values must be updated for each revision that
            // subscribers have not seen.
            if record.changes_to().is_some_and(is_unpublished)
                && !std::mem::replace(derives, true)
                && let Some(batch) = derive_again(
                    head,
                    &state.published.tree,
                    &mut serving.derivations,
                    &serving.triggers,
                )
            {
                state.tickets.tell(batch);
            }
            // This record begins the next step, so the previous step is complete.
            if let (Record::RulesRead(next), false) = (&record, state.was_open)
                && let Some(progress) = kind.rules().and_then(Ruled::progress)
                && serving.readers.may_be_read
            {
                let readers = &mut serving.readers;
                readers
                    .states
                    .keep_logged(head, [progress, next], readers.backlog.beginning());
            }
            if let (Record::Raised { revision }, false) = (&record, state.was_open) {
                serving.watches.begin_history(head.revision.max(*revision));
            }
            let mut committer = Committer::new(serving);
            committer.derivations.take_if(|_| !*derives);
            let makes_replica = matches!(record, Record::Replica { .. });
            let batch = committer.commit(head, kind, &state.config, record)?;
            if !state.was_open {
                state.checkpoint.note_history(kind.history());
                if batch.is_some() || head.deadlines.was_used {
                    state.checkpoint.note_logged(bytes.len());
                } else {
                    state.checkpoint.replay_bytes += bytes.len();
                }
            }
            let Some(batch) = batch else {
                if makes_replica {
                    kind.use_policies(&state.policies, head);
                }
                continue;
            };
            if !state.was_open {
                state.checkpoint.schedule.changes_since += batch.changes.list.len();
                serving.refill(head, batch);
            } else if is_unpublished(batch.changes.meta.revision) {
                state.tickets.tell(batch);
            }
        }
        Ok(())
    }

    /// Takes over the state that was read, and opens the store.
    fn open(&mut self, now: Time, out: &mut Outputs) -> Result<(), StoreError> {
        let Recovery {
            mut reader,
            derives,
            ..
        } = std::mem::take(&mut *self.recovery);
        let read = restored(&mut reader, &mut self.state, &mut self.serving)?;
        let Restored { head, kind } = std::mem::take(read);
        let hides_overdue = !self.state.was_open || self.has_overdue();
        self.state.head = head;
        self.state.head.deadlines.note_time(now);
        self.state.head.deadlines.begin_grace(now);
        self.kind.take_up(kind);
        self.kind.check(&self.state, &self.setup)?;
        self.require_kind_with_checks()?;

        let first_time = !std::mem::replace(&mut self.state.was_open, true);
        self.state.phase = Phase::Open;
        self.state.emitted.take_back(self.state.head.revision);
        self.resolving().forget_resolved(now, out);
        let is_new = self.state.head.incarnation.is_none();
        if is_new {
            self.opened_for_the_first_time();
        }
        if self.state.config.restored {
            self.begin_after_backup(now, is_new, out);
        } else if self.state.follows_power_cut {
            self.begin_after_power_cut(out);
        }
        if self.state.begins != self.state.head.incarnation {
            self.state.head.plan_successor(&mut self.state.names);
        }
        // The driver has synced every record that it has read. The records written while opening are synced immediately
        // too.
        self.state.tickets.unsynced = None;
        self.state.tickets.require_sync();
        let (state, serving) = (&mut self.state, &mut self.serving);
        if first_time {
            serving.derivations.show_all(&mut state.head.bag);
            // These records were on disk before they were handed over, so the tree can be published at once.
            state.published.tree = state.head.bag.snapshot();
            state.published.revision = state.head.revision;
            serving.searches.rebuild(&state.published.tree);
            let tree = match self.kind.mirror() {
                Some(mirror) if !mirror.standing().is_complete => dhlrs_bag::Bag::new().snapshot(),
                _ => state.published.tree.clone(),
            };
            let revision = state.revision();
            out.push(Output::Published { tree, revision });
        } else {
            let (head, published) = (&mut state.head, &state.published.tree);
            serving.reads.note_new_tree(published);
            serving.searches.expect_new_tree();
            if !derives
                && let Some(batch) =
                    derive_again(head, published, &mut serving.derivations, &serving.triggers)
            {
                state.tickets.tell(batch);
            }
        }
        self.with_kind(|kind, cx| kind.opened(cx, now, out));
        self.forwarding().begin_forwards(now, first_time, out);
        self.warn_of_derived(None, out);
        self.show(Vec::new(), out);
        self.resume_expiry(now, hides_overdue, out);
        Ok(())
    }

    /// Begins a new incarnation, unless the log has it already.
    fn begin_after_backup(&mut self, now: Time, is_new: bool, out: &mut Outputs) {
        let state = &mut self.state;
        let incarnation = state.new_incarnation();
        // Until the new incarnation is on disk, the log has the backup's incarnation.
        let is_backup = state.head.incarnation != Some(incarnation);
        if is_backup {
            state.log_and_replay(Record::Incarnation(incarnation));
            self.serving.watches.begin_history(state.head.revision);
        }
        // The lost revisions were used as fencing tokens. No store produces a revision every microsecond, so the
        // current time in microseconds exceeds all of them.
        if (is_new || is_backup) && matches!(self.kind, Kind::Owned) {
            // Readers may have seen the number even if a failed sync has lost its record.
            let now_us = now.wall_ms.saturating_mul(1_000);
            let revision = *state.raised_revision.get_or_insert(now_us);
            state.log_and_replay(Record::Raised { revision });
            self.serving.watches.begin_history(state.head.revision);
        }
        // If the log is new, the root key may have been moved to this node without the control log that it has signed.
        if is_new || is_backup {
            self.with_kind(|kind, cx| kind.restored(cx, now, out));
        }
    }

    fn give_up_reading(&mut self, error: &StoreError, last: bool, out: &mut Outputs) {
        *self.recovery = Recovery {
            is_broken: !last,
            ..Recovery::default()
        };
        let why = error.to_string();
        self.state.phase = Phase::Fenced { why };
        self.state.tickets.fail();
        if !self.state.was_open {
            self.serving.readers.backlog = Backlog::default();
            self.serving.readers.states.drop_unpublished(0);
        }
        out.push(Output::Warning(self.state.why_unavailable()));
    }
}

/// Returns the store's state as rebuilt from the log so far. Watches and forwards get history only from the first
/// checkpoint that this process reads.
fn restored<'r>(
    reader: &'r mut ImageReader,
    state: &mut State,
    serving: &mut Serving,
) -> Result<&'r mut Restored, StoreError> {
    let is_first = reader.restored.is_none();
    let (role, watches) = (reader.role, reader.watches.take());
    let restored = reader.restored(state.config.replication.as_ref())?;
    if is_first {
        (restored.kind).use_policies(&state.policies, &mut restored.head);
    }
    if is_first && !state.was_open {
        serving.watches.begin_history(restored.head.revision);
        if let Some(bytes) = watches {
            serving.watches.restore(SavedWatches::decode(&bytes)?);
        }
        serving.forwards.begin_history(&restored.head);
        state.checkpoint.replay_bytes = 0;
        state.checkpoint.history = restored.kind.history();
        state.checkpoint.schedule = role.schedule.unwrap_or(Schedule {
            history_bytes: restored.kind.history_bytes(),
            newest: role.is_self_contained.then_some(restored.head.revision),
            ..Schedule::default()
        });
    }
    Ok(restored)
}

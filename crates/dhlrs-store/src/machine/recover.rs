//! Recovery: rebuilds head from a checkpoint and the log after it. The replay window is restored from the checkpoint,
//! and refilled from the log.

use dhlrs_clock::Time;
use dhlrs_store_core::durable::checkpoint::Schedule;
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::durable::watches::SavedWatches;
use dhlrs_store_core::error::{StoreError, StoreErrorKind};
use dhlrs_store_core::port::strong::StrongOutput;
use dhlrs_store_core::port::{Output, Outputs, Recovered};
use dhlrs_store_core::serving::derived_values::derive_again;
use dhlrs_store_core::serving::readers::Backlog;
use dhlrs_store_core::state::{Phase, State};

use crate::kinds::Kind;
use crate::kinds::restore::{ImageReader, Restored};
use crate::machine::checks::require_kind_with_checks;
use crate::machine::deferred_sync::begin_after_power_cut;
use crate::machine::expiry::resume_expiry;
use crate::machine::sources::show;
use crate::machine::writing::Writer;
use crate::serving::Serving;
#[cfg(feature = "rules")]
use dhlrs_store_rules::RuleStore;

/// The state of one pass over the log.
#[derive(Debug, Default)]
pub(crate) struct Recovery {
    reader: ImageReader,
    /// Whether a part of the log was invalid. If so, the rest of this pass is skipped.
    is_broken: bool,
    /// Whether the head that is being rebuilt includes the derived values already.
    derives: bool,
    /// Whether the last pass has found a kind of store that this build lacks.
    pub(crate) lacks_feature: bool,
}

impl Recovery {
    pub(crate) fn recovered(
        &mut self,
        writer: &mut Writer<'_>,
        now: Time,
        chunk: Recovered,
        last: bool,
        out: &mut Outputs,
    ) {
        if writer.state.is_open() {
            return;
        }
        if self.is_broken {
            // After an invalid part, the rest of this pass is skipped. The next attempt begins after the pass has
            // ended.
            self.is_broken = !last;
            return;
        }
        self.reader.note_time(now);
        let read = match chunk {
            Recovered::Image(chunk) => {
                if !writer.state.was_open {
                    writer.state.checkpoint.image_bytes.add(chunk.len());
                    self.reader.wants_watches = true;
                }
                self.reader.push(&chunk)
            }
            Recovered::Records(records) => self.take_records(writer.state, writer.serving, records),
        };
        let read = read.and_then(|()| {
            if last {
                self.open(writer, now, out)
            } else {
                Ok(())
            }
        });
        if let Err(error) = read {
            self.give_up_reading(writer.state, writer.serving, &error, last, out);
        }
    }

    /// Records that a routine checkpoint covers the records that were read so far. Without this, each start would write another
    /// checkpoint, and a node that restarts often would never prune.
    pub(crate) fn found_checkpoint(&mut self, state: &mut State, serving: &mut Serving) {
        let Some(Restored { head, kind }) = &self.reader.restored else {
            return;
        };
        serving.forwards.cut_at(head.revision);
        state.checkpoint.schedule = Schedule {
            history_bytes: kind.history_bytes(),
            newest: Some(head.revision),
            ..Schedule::default()
        };
    }

    /// Commits a part of the log. At the first opening, its changes fill the replay window, and no subscriber is
    /// notified. After the store was fenced, subscribers are notified of the changes that are not published yet.
    fn take_records(
        &mut self,
        state: &mut State,
        serving: &mut Serving,
        records: Vec<Vec<u8>>,
    ) -> Result<(), StoreError> {
        let Recovery {
            reader, derives, ..
        } = self;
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
                state.commit_groups.notify(batch);
            }
            // This record begins the next step, so the previous step is complete.
            #[cfg(feature = "rules")]
            if let (Record::RulesRead(next), false) = (&record, state.was_open)
                && let Some(progress) = kind.rules().and_then(RuleStore::progress)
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
            let mut committer = serving.committer();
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
                state.commit_groups.notify(batch);
            }
        }
        Ok(())
    }

    /// Takes over the state that was read, and opens the store.
    fn open(
        &mut self,
        writer: &mut Writer<'_>,
        now: Time,
        out: &mut Outputs,
    ) -> Result<(), StoreError> {
        let Recovery {
            mut reader,
            derives,
            ..
        } = std::mem::take(self);
        let read = restored(&mut reader, writer.state, writer.serving)?;
        let Restored { head, kind } = std::mem::take(read);
        let hides_overdue = !writer.state.was_open || writer.state.has_overdue();
        writer.state.head = head;
        writer.state.head.deadlines.note_time(now);
        writer.state.head.deadlines.begin_grace(now);
        writer.kind.take_up(kind);
        writer.kind.check(writer.state, writer.setup)?;
        require_kind_with_checks(writer.state, writer.kind, writer.setup)?;

        let first_time = !std::mem::replace(&mut writer.state.was_open, true);
        writer.state.phase = Phase::Open;
        writer.state.emitted.take_back(writer.state.head.revision);
        writer.resolving().forget_resolved(now, out);
        let is_new = writer.state.head.incarnation.is_none();
        if is_new {
            opened_for_the_first_time(writer);
        }
        if writer.state.config.restored {
            begin_after_backup(writer, now, is_new, out);
        } else if writer.state.follows_power_cut {
            begin_after_power_cut(writer.state, writer.kind, out);
        }
        if writer.state.begins != writer.state.head.incarnation {
            writer.state.head.plan_successor(&mut writer.state.names);
        }
        // The driver has synced every record that it has read. The records written while opening are synced immediately
        // too.
        writer.state.commit_groups.unsynced = None;
        writer.state.commit_groups.require_sync();
        let (state, serving) = (&mut *writer.state, &mut *writer.serving);
        if first_time {
            serving.derivations.show_all(&mut state.head.bag);
            // These records were on disk before they were handed over, so the tree can be published at once.
            state.published.tree = state.head.bag.snapshot();
            state.published.revision = state.head.revision;
            serving.searches.rebuild(&state.published.tree);
            let tree = match writer.kind.mirror() {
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
                state.commit_groups.notify(batch);
            }
        }
        writer.with_kind(|kind, cx| kind.opened(cx, now, out));
        writer.forwarding().begin_forwards(now, first_time, out);
        writer.serving.warn_of_derived(None, out);
        show(writer.state, writer.serving, writer.kind, Vec::new(), out);
        resume_expiry(writer, now, hides_overdue, out);
        Ok(())
    }

    fn give_up_reading(
        &mut self,
        state: &mut State,
        serving: &mut Serving,
        error: &StoreError,
        last: bool,
        out: &mut Outputs,
    ) {
        *self = Recovery {
            is_broken: !last,
            lacks_feature: error.kind() == StoreErrorKind::Feature,
            ..Recovery::default()
        };
        let why = error.to_string();
        state.phase = Phase::Fenced { why };
        state.commit_groups.fail();
        if !state.was_open {
            serving.readers.backlog = Backlog::default();
            serving.readers.states.drop_unpublished(0);
        }
        out.push(Output::Warning(state.why_unavailable()));
    }
}

/// Opens a store whose log is new, or that has no log.
pub(crate) fn opened_for_the_first_time(writer: &mut Writer<'_>) {
    let incarnation = writer.state.new_incarnation();
    writer
        .state
        .log_and_replay(Record::Incarnation(incarnation));
    writer.kind.create(writer.state, writer.setup);
    writer.state.phase = Phase::Open;
}

/// Closes the store for writes until its log has been read again.
pub(crate) fn fence(writer: &mut Writer<'_>, why: String, out: &mut Outputs) {
    if writer.kind.strong().is_some() {
        out.push(StrongOutput::Failed(why.clone()));
    }
    writer
        .serving
        .readers
        .states
        .drop_unpublished(writer.state.published.revision);
    writer.state.fence(why, out);
}

/// Begins a new incarnation, unless the log has it already.
fn begin_after_backup(writer: &mut Writer<'_>, now: Time, is_new: bool, out: &mut Outputs) {
    let state = &mut *writer.state;
    let incarnation = state.new_incarnation();
    // Until the new incarnation is on disk, the log has the backup's incarnation.
    let is_backup = state.head.incarnation != Some(incarnation);
    if is_backup {
        state.log_and_replay(Record::Incarnation(incarnation));
        writer.serving.watches.begin_history(state.head.revision);
    }
    // The lost revisions were used as fencing tokens. No store produces a revision every microsecond, so the
    // current time in microseconds exceeds all of them.
    if (is_new || is_backup) && matches!(writer.kind, Kind::Owned) {
        // Readers may have seen the number even if a failed sync has lost its record.
        let now_us = now.wall_ms.saturating_mul(1_000);
        let revision = *state.raised_revision.get_or_insert(now_us);
        state.log_and_replay(Record::Raised { revision });
        writer.serving.watches.begin_history(state.head.revision);
    }
    // If the log is new, the root key may have been moved to this node without the control log that it has signed.
    if is_new || is_backup {
        writer.with_kind(|kind, cx| kind.restored(cx, now, out));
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

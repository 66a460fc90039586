//! Log: the third step. Seals the open commit group, and hands it to the disk or to the Raft group.

use dhlrs_clock::Time;
use dhlrs_store_core::durable::commit_group::{Batch, Step};
use dhlrs_store_core::durable::entry::pack;
use dhlrs_store_core::port::strong::{Role, StrongOutput};
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::state::State;

use crate::machine::attributions::take_attributions;
use crate::machine::checkpoints::checkpoint_is_due;
use crate::machine::deferred_sync::sync_if_due;
use crate::machine::locks::hand_over_locks;
use crate::machine::notify::release;
use crate::machine::recover::fence;
use crate::machine::sources::show_without_revision;
use crate::machine::writing::Writer;

/// Seals and releases commit groups until one is being written to disk, or none is left.
pub(crate) fn go_on(writer: &mut Writer<'_>, now: Time, out: &mut Outputs) {
    // Until the log has been read, head may differ from the state on disk, so head must not be published.
    while writer.state.is_open() {
        writer.execute_emitted(now, out);
        hand_over_locks(writer, now, out);
        writer.follow_rules(now, out);
        if let Some(standing) = writer.kind.standing() {
            writer.state.commit_groups.note_standing(standing);
        }
        writer.checkpointer().note_compaction();
        let due = checkpoint_is_due(writer.state, writer.kind);
        writer.with_kind(|kind, cx| kind.seal(cx, now, due));
        sync_if_due(writer.state, now);
        if let Some(why) = writer.state.defect.take() {
            return fence(writer, why, out);
        }
        let due = checkpoint_is_due(writer.state, writer.kind);
        if due {
            writer.forwarding().end_spared(out);
        }
        let State {
            config,
            head,
            commit_groups,
            checkpoint,
            ..
        } = &mut *writer.state;
        let forwards = &mut writer.serving.forwards;
        let image = |unnotified: &[Batch]| {
            due.then(|| {
                let cursors = forwards.cursors_for_image(head, unnotified);
                Box::new(head.image(cursors.forwards, cursors.topics, writer.kind.image()))
            })
        };
        match commit_groups.seal(|| (head.bag.snapshot(), head.revision), image) {
            None => return show_without_revision(writer, out),
            Some(Step::Persist { records, .. })
                if let Some(strong) = writer.kind.strong_mut()
                    && let Role::Leads(lead) = strong.role =>
            {
                strong.proposed_cursors = head.propose_cursors();
                return out.push(StrongOutput::Propose {
                    lead,
                    records: pack(&records),
                });
            }
            Some(Step::Persist {
                commit_group,
                records,
                syncs,
            }) => {
                if due {
                    checkpoint.begin(config, writer.kind.history_bytes());
                }
                let is_routine = due
                    && checkpoint
                        .under_way
                        .is_some_and(|attempt| attempt.is_routine);
                checkpoint.note_logged(records.iter().map(Vec::len).sum());
                forwards.note_sealed(commit_group, head);
                out.push(Output::Persist {
                    commit_group,
                    records,
                    syncs,
                    attributions: take_attributions(writer.state, writer.kind, is_routine),
                });
                // Writes of triggers that waited for room come before later requests.
                writer.execute_emitted(now, out);
                return;
            }
            Some(Step::Release(sealed)) => release(writer, now, *sealed, out),
        }
    }
}

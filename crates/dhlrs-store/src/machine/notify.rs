//! Notify: the fifth step. Once a commit group is on disk, its results are released in this order: the published tree, the
//! answers, the changes for subscribers, and the messages to neighbours.

use dhlrs_bag::{Meta, MsgId};
use dhlrs_clock::{Stamp, Time};
use dhlrs_store_core::durable::commit_group::{Batch, Sealed};
use dhlrs_store_core::edits::cause::mark_answered;
use dhlrs_store_core::planted::MirrorFault;
use dhlrs_store_core::port::{Output, Outputs, Revised};
use dhlrs_store_core::state::State;
use dhlrs_trigger::{Destination, Emission};
use dhlrs_wire::{CAUSE_MAX, Intent};

use crate::kinds::Kind;
use crate::machine::deferred_sync::note_durability;
use crate::machine::sources::show_released;
use crate::machine::writing::Writer;

pub(crate) fn release(writer: &mut Writer<'_>, now: Time, sealed: Sealed, out: &mut Outputs) {
    let Sealed {
        commit_group,
        tree,
        revision,
        image,
    } = sealed;
    note_durability(writer.state, now, commit_group.durability);
    writer
        .state
        .commit_groups
        .note_released(commit_group.number);
    writer
        .state
        .head
        .deadlines
        .note_released(commit_group.number);
    writer.serving.searches.follow(
        [&writer.state.published.tree, &tree],
        commit_group.batches.iter().map(|batch| &*batch.changes),
        out,
    );
    writer.state.published.tree = tree.clone();
    writer.state.published.revision = revision;
    writer.state.emitted.note_durable(revision);
    let revision_now = writer.state.revision();
    let was_complete = writer.kind.is_complete(writer.state);
    writer.state.published.standing = commit_group
        .standing
        .unwrap_or(writer.state.published.standing);
    let is_mirror = writer.kind.mirror().is_some();
    if !is_mirror || writer.kind.is_complete(writer.state) {
        out.push(Output::Published {
            tree,
            revision: revision_now,
        });
    }
    for (id, result) in commit_group.answers {
        out.push(Output::Answer { id, result });
    }
    let mut revised = writer
        .serving
        .readers
        .revised(&writer.state.config.name, &commit_group.batches);
    // Rules process a whole answer from the mirror's source as one step.
    if is_mirror && (revised.len() > 1 || !was_complete) && !MirrorFault::HalfAnAnswer.is_planted()
    {
        // The last revision still tells the rules that the answer is a restore.
        let restore = revised.pop().filter(Revised::is_restore);
        revised = Vec::from_iter(restore);
    }
    let changes = commit_group.batches.iter().map(|batch| &*batch.changes);
    let questions = writer.serving.questions.touched_by(changes, revision_now);
    for batch in commit_group.batches {
        notify(writer, now, batch, out);
    }
    for (id, question) in questions {
        writer.polls().end_wait(now, id, question, out);
    }
    show_released(writer, revised, out);
    writer.serving.reads.keep_within_limit();
    writer.forwarding().pump_forwards(out);
    for (link, bytes) in commit_group.sends {
        out.push(Output::Gossip { link, bytes });
    }
    writer.with_kind(|kind, cx| kind.durable(cx, now, commit_group.signed, out));
    if let Some(image) = image {
        writer
            .checkpointer()
            .write_checkpoint(commit_group.number, image, out);
    }
    writer.checkpointer().prune_if_possible(out);
}

/// Notifies triggers, watches, forwards and resolvers of the changes of one revision.
fn notify(writer: &mut Writer<'_>, now: Time, batch: Batch, out: &mut Outputs) {
    let Batch {
        changes,
        trees,
        inside,
        lost,
    } = batch;
    writer.state.checkpoint.schedule.changes_since += changes.list.len();
    let replaced_before = writer.serving.reads.replaced;
    let replaced = &mut writer.serving.reads.replaced;
    replaced.note(&changes, lost.bytes, writer.state.published.tree.len());
    let tree = trees.as_ref().map(|trees| &trees.after);
    let dispatched = writer
        .serving
        .triggers
        .dispatch_inside(&changes, tree, &inside);
    for failure in dispatched.failures {
        out.push(Output::Warning(failure.to_string()));
    }
    for emission in dispatched.emissions {
        if is_answered_elsewhere(writer.state, writer.kind, &changes.meta, &emission) {
            continue;
        }
        emit(writer, now, changes.meta.revision, emission, out);
    }
    writer.resolving().resolvers_see(now, &changes, out);
    writer.serving.omissions.warn_of_attributes(
        &writer.serving.forwards,
        &writer.state.published.tree,
        &changes,
        out,
    );
    writer
        .serving
        .forwards
        .take(&writer.state.head, &changes, trees.as_ref());
    let oldest = writer.serving.watches.oldest();
    writer
        .serving
        .questions
        .note_restore(&changes, trees.as_ref(), oldest);
    let replaced = (replaced_before, writer.serving.reads.replaced);
    writer.serving.watches.take(
        &writer.state.head,
        changes,
        lost.departed,
        inside,
        replaced,
        out,
    );
}

/// Whether another replica executes the writes of this trigger. The replica that made the change executes them,
/// because the change has an origin only in that replica. In a strong store, the member that proposed the commit
/// group executes them.
fn is_answered_elsewhere(state: &State, kind: &Kind, meta: &Meta, emission: &Emission) -> bool {
    if let Some(own) = kind.strong() {
        return !own.reacts;
    }
    let is_here = match &emission.to {
        Destination::Here => true,
        Destination::Store(target) => *target == state.address,
        Destination::HereForAll => false,
    };
    is_here && kind.is_replica() && meta.origin.is_none()
}

/// Executes a trigger's write. A write to this store becomes the next intent, and a write to another store becomes a
/// message.
fn emit(writer: &mut Writer<'_>, now: Time, revision: u64, emission: Emission, out: &mut Outputs) {
    let Emission {
        to,
        edit,
        reason,
        mut cause,
    } = emission;
    if let Some((_trigger, earlier)) = cause.split_last_mut() {
        mark_answered(earlier);
    }
    let reason = reason.map(|reason| reason.to_string());
    if cause.len() > CAUSE_MAX {
        let chain: Vec<String> = cause.iter().map(ToString::to_string).collect();
        let chain = chain.join(" -> ");
        out.push(Output::Warning(format!(
            "a loop of subscribers was cut: {chain}"
        )));
        return;
    }
    let target = match to {
        Destination::Store(target) => target,
        Destination::Here | Destination::HereForAll => writer.state.address.clone(),
    };
    // Each write to a strong store needs a session.
    if target != writer.state.address || writer.kind.strong().is_some() {
        out.push(Output::Emit {
            target,
            edit,
            reason,
            cause,
        });
        return;
    }
    let intent = Intent {
        msg_id: MsgId {
            session: cause.last().map_or([0; 16], |subscriber| subscriber.0),
            counter: revision,
        },
        edits: vec![edit],
        atomic: true,
        incarnation: None,
        reason,
        stamp: Stamp::new(now.wall_ms, 0).unwrap_or(Stamp::ZERO),
        cause,
        emitted: Vec::new(),
        extras: Vec::new(),
    };
    writer.state.emitted.push(intent, out);
    if writer.state.is_open() {
        writer.execute_emitted(now, out);
    }
}

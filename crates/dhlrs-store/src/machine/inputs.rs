//! Passes each input to the part of the store that handles it.

use dhlrs_clock::Time;
use dhlrs_store_core::port::work::{Done, Worked};
use dhlrs_store_core::port::{Input, Output, Outputs};

use crate::kinds::Kind;
use crate::machine::attributions::{begin_attribution_of, end_attribution};
use crate::machine::commit_groups::go_on;
use crate::machine::expiry::{advance_sweep, remove_expired};
use crate::machine::links::{change_link, take_gossip};
use crate::machine::notify::release;
use crate::machine::recover::{Recovery, fence};
use crate::machine::requests::take_request;
use crate::machine::strong::{take_strong, unless_held};
use crate::machine::writing::Writer;

pub(crate) fn take(
    writer: &mut Writer<'_>,
    recovery: &mut Recovery,
    now: Time,
    input: Input,
    out: &mut Outputs,
) {
    match input {
        Input::Recovered { chunk, last } => recovery.recovered(writer, now, chunk, last, out),
        Input::Request {
            id,
            caller,
            principal,
            timeout_ms,
            request,
        } => {
            if let Some(request) = unless_held(
                writer.state,
                writer.kind,
                now,
                id,
                (&caller, principal.as_ref()),
                timeout_ms,
                request,
                out,
            ) {
                let origin =
                    begin_attribution_of(writer.state, writer.kind, principal.as_ref(), &request);
                take_request(
                    writer,
                    now,
                    id,
                    (&caller, principal),
                    timeout_ms,
                    request,
                    out,
                );
                end_attribution(writer.state, writer.kind, origin);
            }
        }
        Input::Cancel(id) => {
            writer.serving.cancel(writer.state, now, id, out);
            if let Some(own) = writer.kind.strong_mut() {
                own.confirming.cancel(id);
            }
            #[cfg(feature = "replicated")]
            if let Kind::Replicated(own) = &mut *writer.kind {
                own.cancel_read(id);
            }
        }
        Input::Credit { id, changes } => {
            writer
                .serving
                .watches
                .credit(writer.state, id, changes, out)
        }
        Input::Durable { commit_group } => {
            if let Some(sealed) = writer.state.commit_groups.durable(commit_group) {
                release(writer, now, sealed, out);
            }
        }
        Input::PersistFailed { message } => {
            *recovery = Recovery::default();
            fence(writer, message, out);
        }
        Input::Checkpointed { is_written: true } if !writer.state.was_open => {
            recovery.found_checkpoint(writer.state, writer.serving)
        }
        Input::Checkpointed { is_written } => {
            writer
                .state
                .checkpoint
                .finish(is_written, &mut writer.state.commit_groups);
            writer.checkpointer().prune_if_possible(out);
        }
        Input::Resolved { flight, result } => writer.resolving().resolved(now, flight, result, out),
        Input::OutgoingAnswered { outgoing, result }
            if writer
                .serving
                .forwards
                .outgoing_requests
                .contains_key(&outgoing) =>
        {
            writer.forwarding().outgoing_answered(outgoing, result, out);
        }
        Input::OutgoingAnswered { outgoing, result } => {
            writer.with_kind(|kind, cx| kind.outgoing_answered(cx, now, outgoing, result, out));
        }
        Input::Gossip(gossip) => take_gossip(writer, now, gossip, out),
        Input::Source(source) => writer.kind.source(now, *source, writer.state.is_open()),
        Input::SlowLink(link) => change_link(writer.serving, writer.kind, now, link, |met| {
            met.is_slow = true
        }),
        Input::LinkWithoutStore(link) => {
            change_link(writer.serving, writer.kind, now, link, |met| {
                met.lacks_store = true
            })
        }
        Input::LimitedLink(link, paths) => {
            change_link(writer.serving, writer.kind, now, link, |met| {
                met.writable = Some(paths)
            })
        }
        Input::BusyLink { link, for_ms } => {
            #[cfg(feature = "replicated")]
            if let Kind::Replicated(replicated) = &mut *writer.kind {
                replicated.postpone_retry(link, now.plus_ms(for_ms));
            }
        }
        #[cfg(feature = "replicated")]
        Input::Worked(Worked(Done::Tried(mark))) => {
            writer.with_kind(|kind, cx| kind.worked(cx, now, mark, out))
        }
        Input::Worked(Worked(Done::Searched(finished))) => writer.serving.searches.finish(
            writer.state,
            &mut writer.serving.reads,
            now,
            *finished,
            out,
        ),
        #[cfg(feature = "replicated")]
        Input::Worked(Worked(Done::Read(id, result))) => writer.with_kind(|kind, cx| {
            if let Kind::Replicated(own) = kind {
                own.finish_read(&mut cx.replica(), now, id, *result, out);
            }
        }),
        Input::Worked(Worked(Done::Replayed(id, page))) => {
            writer
                .serving
                .replays
                .finish(&mut writer.serving.reads, now, id, *page, out)
        }
        Input::Worked(Worked(Done::Spooled(result))) => {
            writer.serving.forwards.job_done(*result, out);
            if writer.state.is_open() {
                writer.forwarding().pump_forwards(out);
                writer.checkpointer().prune_if_possible(out);
            }
        }
        Input::Strong(input) => take_strong(writer, now, input, out),
        Input::Called { outgoing, outcome } => writer.kind.called(outgoing, outcome),
        Input::Tick if writer.state.checkpoint.is_stopping => {}
        Input::Tick => {
            writer.serving.tick(writer.state, now, out);
            writer.forwarding().forwards_tick(now, out);
            writer.polls().end_due_waits(now, out);
            remove_expired(writer, now, out);
            writer.with_kind(|kind, cx| kind.tick(cx, now, out));
        }
    }
}

/// Ends a turn: seals its commit group, and collects the warnings of all parts.
pub(crate) fn finish(writer: &mut Writer<'_>, now: Time, out: &mut Outputs) {
    go_on(writer, now, out);
    advance_sweep(writer.state, writer.kind, out);
    #[cfg(feature = "replicated")]
    if let Kind::Replicated(own) = &mut *writer.kind {
        own.warn(now, out);
    }
    writer.kind.note_time(now);
    writer.serving.forwards.finish_step(writer.state, out);
    let complaints = writer.serving.derivations.take_complaints();
    out.extend(complaints.into_iter().map(Output::Warning));
}

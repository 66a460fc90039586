//! The scheduler of all expiry. It removes the bag nodes whose deadlines have passed, and answers TTL queries.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{BagNode, Edit, NodeId};
use dhlrs_clock::Time;
use dhlrs_path::Path;
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::kinds::concluded::Concluded;
use dhlrs_store_core::port::strong::{Role, StrongOutput};
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::checks::CheckedWriter;
use dhlrs_store_core::state::deadlines::Sweep;
use dhlrs_store_core::state::head::Head;
use dhlrs_store_core::write::commit::log_validated;
use dhlrs_store_core::write::expiry::missing;
use dhlrs_wire::{Answer, MESSAGE_BYTES_MAX, Reply};

use crate::kinds::Kind;
use crate::kinds::cluster_layout::{is_bare_lock, is_claim, is_session};
use crate::kinds::strong::map_keys::missing_deadlines;
use crate::machine::locks::{execute_own, holder_of, holding};
use crate::machine::writing::Writer;
use crate::migrate::moves_of_sessions;

/// The maximum number of bag nodes that one tick removes, so that requests are not starved.
const TICK_REMOVALS_MAX: usize = 512;
/// The maximum number of stored expiry times that one tick checks.
const TICK_DATES_MAX: usize = 2_048;
/// The maximum number of deadlines that one page of a listing examines.
const PAGE_DEADLINES_MAX: usize = 4_096;
/// The longest time in ms for which a jump of the clock goes unnoticed while anything can expire.
const CLOCK_CHECK_MS_MAX: u64 = 1_000;

/// Starts expiry processing on a new leader. The stored expiry times may come from a clock that is behind.
pub(crate) fn take_over_expiry(writer: &mut Writer<'_>, now: Time, out: &mut Outputs) {
    writer.state.head.deadlines.begin_grace(now);
    writer.state.head.deadlines.begin_date_check();
    adopt_old_expiry(writer, now, out);
    writer.state.head.deadlines.sweep = Sweep::Removing(now);
    // Ticks remove the rest, because a long step would delay the heartbeats.
    if head_has_due(writer.state, now) {
        remove_expired(writer, now, out);
    }
}

/// Gives deadlines to the keys of maps and to the cluster sessions that releases up to 0.1.3 have stored without one.
fn adopt_old_expiry(writer: &mut Writer<'_>, now: Time, out: &mut Outputs) {
    let head = &mut writer.state.head;
    for (key, deadline) in missing_deadlines(head, head.bag.root()) {
        head.deadlines.adopt(key, deadline);
    }
    let caller = Caller::own(writer.state.config.node.clone());
    for (edits, session, timeout_ms) in moves_of_sessions(&writer.state.head.bag) {
        let extras = vec![holding(session, timeout_ms)];
        if let Err(refusal) = execute_own(writer, now, &caller, edits, extras) {
            out.push(Output::Warning(format!(
                "cannot move a cluster session: {refusal}"
            )));
        }
    }
}

/// Starts expiry processing on a head that was read from the log. After a disk error, readers keep the tree that they
/// have already seen, so `hides_overdue` is false.
pub(crate) fn resume_expiry(
    writer: &mut Writer<'_>,
    now: Time,
    hides_overdue: bool,
    out: &mut Outputs,
) {
    if hides_overdue && head_has_due(writer.state, now) {
        writer.state.head.deadlines.sweep = Sweep::Removing(now);
    }
    while head_has_due(writer.state, now) && next_expiry_ms(writer.state, writer.kind).is_some() {
        remove_expired(writer, now, out);
    }
}

/// Ends each stage of the [`Sweep`] that is complete.
pub(crate) fn advance_sweep(state: &mut State, kind: &Kind, out: &mut Outputs) {
    let mut sweep = state.head.deadlines.sweep;
    if sweep == Sweep::Done || !state.is_open() {
        return;
    }
    if matches!(sweep, Sweep::Removing(since) if !head_has_due(state, since)) {
        sweep = Sweep::Committing(state.head.revision);
    }
    if matches!(sweep, Sweep::Committing(last) if last <= state.published.revision) {
        sweep = Sweep::Done;
        if let Some(Role::Leads(lead)) = kind.role() {
            out.push(StrongOutput::Swept { lead: *lead });
        } else {
            let (tree, revision) = (state.published.tree.clone(), state.revision());
            out.push(Output::Published { tree, revision });
        }
    }
    state.head.deadlines.sweep = sweep;
}

fn head_has_due(state: &State, time: Time) -> bool {
    state.head.deadlines.has_due(time)
}

/// Returns the monotonic time in ms at which expiry processing is next due. `None`: nothing can expire, or this
/// process cannot write now.
pub(crate) fn next_expiry_ms(state: &State, kind: &Kind) -> Option<u64> {
    let deadlines = &state.head.deadlines;
    let first_ms = deadlines.next_due_ms()?;
    let due_ms = first_ms.min(deadlines.now.plus_ms(CLOCK_CHECK_MS_MAX).monotonic_ms);
    let validates = kind.role().is_none() || kind.lead().is_some();
    (validates && state.is_open() && !state.commit_groups.is_full()).then_some(due_ms)
}

pub(crate) fn remove_expired(writer: &mut Writer<'_>, now: Time, out: &mut Outputs) {
    if next_expiry_ms(writer.state, writer.kind).is_none_or(|due_ms| due_ms > now.monotonic_ms) {
        return;
    }
    correct_dates(writer.state, writer.kind, out);
    let commit_group = writer.state.commit_groups.number();
    let Head { bag, deadlines, .. } = &mut writer.state.head;
    // A process gives up its session before the timeout, so a grace period would only delay the next holder.
    let has_grace = |id| !bag.node_by_id(id).is_some_and(is_session);
    let mut expired_claims = BTreeMap::new();
    let mut edits = Vec::new();
    for (id, deadline) in deadlines.take_due(TICK_REMOVALS_MAX, commit_group, has_grace) {
        let Some(mut node) = bag.node_by_id(id) else {
            continue;
        };
        // A lock goes with its last claim.
        if deadline.ttl.is_held
            && let Some(lock) = node
                .parent()
                .filter(|lock| is_claim(node) && is_bare_lock(*lock))
        {
            let count = expired_claims.entry(lock.id()).or_insert(0);
            *count += 1;
            if *count == lock.len() {
                node = lock;
            }
        }
        edits.push(Edit::Remove { path: node.path() }.into());
    }
    if !edits.is_empty() {
        writer.state.checks.writer = CheckedWriter::Expiry;
        writer.conclude(now, Concluded::of(edits, "expired".to_owned()), out);
        writer.state.checks.writer = CheckedWriter::Trusted;
    }
}

/// Checks the next batch of deadlines, and logs corrections for those whose stored times no longer match the clock.
fn correct_dates(state: &mut State, kind: &Kind, out: &mut Outputs) {
    let deadlines = &mut state.head.deadlines;
    if let Some(jump_ms) = deadlines.unreported_jump_ms.take() {
        out.push(Output::Warning(format!(
            "the clock has jumped by {:+} s: deadlines keep their remaining time",
            jump_ms / 1_000
        )));
    }
    // Our clock may be the wrong one. Moving a stored expiry time earlier would then expire entries prematurely at
    // a member that restarts.
    let only_to_later = kind.strong().is_some();
    if let Some(record) = deadlines.correct_dates(TICK_DATES_MAX, only_to_later) {
        log_validated(state, Record::Deadlines(record));
    }
}

pub(crate) fn time_to_live(head: &Head, now: Time, path: &Path<'_>) -> Answer {
    // An item of a list of scalars gets a bag node only with its first TTL.
    if dhlrs_bag::marks::scalar_at(&head.bag, path).is_some() {
        return Ok(Reply::TimeToLive(None));
    }
    let node = head.bag.node(path).ok_or_else(|| missing(path))?;
    let deadline = head.deadlines.get(node.id());
    let deadline = deadline.or_else(|| head.deadlines.get(holder_of(head, node)?.id()));
    let left_ms = deadline.map(|(due_ms, _)| due_ms.saturating_sub(now.monotonic_ms));
    Ok(Reply::TimeToLive(left_ms))
}

/// Lists one page of the expiring bag nodes at, below and above `top`, in the order of their ids.
pub(crate) fn expiring_paths(
    head: &Head,
    top: &Path<'_>,
    only_held: bool,
    after: Option<NodeId>,
) -> Reply {
    let mut lines = String::new();
    let Some(top) = head
        .bag
        .stored_node(top)
        .filter(|_| head.deadlines.was_used)
    else {
        return Reply::ExpiringPaths { lines, next: None };
    };
    let is_above = |bag: BagNode<'_>, node: BagNode<'_>| {
        node.ancestors().any(|around| around.id() == bag.id())
    };
    for (count, id) in (1..).zip(candidates(head, top, after)) {
        if let Some((_, deadline)) = head.deadlines.get(id)
            && (deadline.ttl.is_held || !only_held)
            && let Some(node) = head.bag.node_by_id(id)
            && (id == top.id() || is_above(top, node) || is_above(node, top))
        {
            lines.push_str(&format!("{} {}\n", deadline.wall_ms, node.path()));
        }
        if count == PAGE_DEADLINES_MAX || lines.len() > MESSAGE_BYTES_MAX / 2 {
            return Reply::ExpiringPaths {
                lines,
                next: Some(id),
            };
        }
    }
    Reply::ExpiringPaths { lines, next: None }
}

/// Returns the bag nodes that may have a deadline, in the order of their ids: those of a small branch and its
/// ancestors, or else all that have one.
fn candidates<'a>(
    head: &'a Head,
    top: BagNode<'a>,
    after: Option<NodeId>,
) -> Box<dyn Iterator<Item = NodeId> + 'a> {
    if top.stored_walk().nth(PAGE_DEADLINES_MAX).is_some() {
        return Box::new(head.deadlines.ids_after(after));
    }
    let below = top.stored_walk().map(|visited| visited.node);
    let ids = top
        .ancestors()
        .chain([top])
        .chain(below)
        .map(|node| node.id());
    Box::new(BTreeSet::from_iter(ids.filter(|id| Some(*id) > after)).into_iter())
}

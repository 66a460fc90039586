//! Locks. A lock is a bag of claims, and the first claim holds it. The claim of a `lock` has a TTL, and the claim of a
//! `dlock` ends with its cluster session. The tree is the only queue, so the order outlasts a restart and an election.
//!
//! Waiters poll, outside their request sessions: a write that waits in a session would block the later writes of its
//! process. Short polls also pass through proxies, and act as heartbeats. The claim's label makes a retry idempotent.

use dhlrs_bag::{BagNode, Edit, GuardedEdit, MsgId};
use dhlrs_clock::{Stamp, Time};
use dhlrs_path::Path;
use dhlrs_store_core::port::Outputs;
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::serving::locks::{Ask, Woken};
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::head::Head;
use dhlrs_wire::{Answer, Extra, Intent, LockRequest, Refusal, RefusalKind, Reply, Ttl};

use crate::kinds::Kind;
use crate::kinds::cluster_layout::{is_bare_lock, is_claim, is_session_claim};
use crate::kinds::strong::Strong;
use crate::machine::attributions::{begin_attribution, end_attribution};
use crate::machine::expiry::remove_expired;
use crate::machine::writing::Writer;

/// The maximum TTL of a waiter's claim, in ms. A waiter that dies silently delays the next one for up to this time.
const ABSENCE_MS_MAX: u64 = 10_000;
/// The time in ms for which a claim outlasts the connection of its waiter, which may return through another member.
const RETURN_MS_MAX: u64 = 2_000;

pub(crate) fn ask_for_lock(writer: &mut Writer<'_>, now: Time, ask: Ask, out: &mut Outputs) {
    if let Some(refusal) = lock_outage(writer.state, writer.kind) {
        return ask.refuse(refusal, out);
    }
    if !writer.state.takes_more(ask.id, out) {
        return;
    }
    if let Some(earlier) = writer.serving.locks.take(&ask.request) {
        earlier.refuse(earlier.request.busy(), out);
    }
    let result = match must_wait(writer.state, writer.kind, &ask.request) {
        Ok(false) => grant(writer, now, &ask, out),
        Ok(true) => match keep_in_queue(writer, now, &ask, out) {
            Ok(()) => return writer.serving.locks.park(now.monotonic_ms, ask),
            Err(refusal) => Err(refusal),
        },
        Err(refusal) => Err(refusal),
    };
    writer.state.commit_groups.answer(ask.id, result);
}

/// Answers the open requests whose turn has come or whose time is up, if the open commit group has room. So a
/// grant shares the commit group of the write that has freed the lock.
pub(crate) fn hand_over_locks(writer: &mut Writer<'_>, now: Time, out: &mut Outputs) {
    if writer.serving.locks.is_empty() || writer.state.commit_groups.is_full() {
        return;
    }
    if let Some(refusal) = lock_outage(writer.state, writer.kind) {
        return writer.serving.locks.refuse_all(&refusal, out);
    }
    // A waiter whose wait has ended must not find its own claim afterwards.
    if !writer.state.checkpoint.is_stopping {
        remove_expired(writer, now, out);
    }
    let Head { bag, revision, .. } = &writer.state.head;
    for woken in writer.serving.locks.wake(now.monotonic_ms, bag, *revision) {
        match woken {
            Woken::Holds(ask) => {
                let result = grant(writer, now, &ask, out);
                writer.state.commit_groups.answer(ask.id, result);
            }
            Woken::Waits(ask) => writer
                .state
                .commit_groups
                .answer(ask.id, Err(ask.request.busy())),
            Woken::Cancelled(ask) => {
                if claim_left_ms(&writer.state.head, &ask.request) > Some(RETURN_MS_MAX) {
                    // If this write fails, the claim only expires later.
                    let _ = write_claim(writer, now, &ask, RETURN_MS_MAX, out);
                }
            }
        }
    }
}

/// Executes a transaction that the store itself has composed.
pub(crate) fn execute_own(
    writer: &mut Writer<'_>,
    now: Time,
    caller: &Caller,
    edits: Vec<GuardedEdit>,
    extras: Vec<Extra>,
) -> Answer {
    let intent = Intent {
        msg_id: MsgId {
            session: [0; 16],
            counter: 0,
        },
        edits,
        atomic: true,
        incarnation: None,
        reason: None,
        stamp: Stamp::new(now.wall_ms, 0).unwrap_or(Stamp::ZERO),
        cause: Vec::new(),
        emitted: Vec::new(),
        extras,
    };
    writer.execute(now, caller, &intent, None)
}

/// Returns the reason why this member cannot grant locks. `None`: this member is the leader, or the store is not
/// strong.
fn lock_outage(state: &State, kind: &Kind) -> Option<Refusal> {
    (kind.role().is_some() && kind.lead().is_none()).then(|| Strong::not_leading(state))
}

/// Whether another claim holds the lock.
fn must_wait(state: &State, kind: &Kind, request: &LockRequest) -> Result<bool, Refusal> {
    let (head, path) = (&state.head, &request.path);
    request.holder()?;
    // The other kinds refuse the write, each with its own reason.
    if !matches!(kind, Kind::Owned | Kind::Strong(_)) {
        return Ok(false);
    }
    let mut around = (1..path.depth()).filter_map(|depth| head.bag.stored_node(&path.head(depth)));
    if let Some(outer) = around.find(|bag| holder_of(head, *bag).is_some()) {
        let message = format!(
            "{path} cannot be a lock, because it is inside the lock {}",
            outer.path()
        );
        return Err(Refusal::new(RefusalKind::Invalid, message));
    }
    match head.bag.stored_node(path) {
        Some(lock) if let Some(holder) = holder_of(head, lock) => {
            Ok(holder.label().as_str() != request.label)
        }
        Some(lock) if !lock.is_empty() || !is_bare_lock(lock) => Err(request.occupied()),
        _ => Ok(false),
    }
}

/// Writes or renews the claim of a waiter. `Ok`: the request is to stay open.
fn keep_in_queue(
    writer: &mut Writer<'_>,
    now: Time,
    ask: &Ask,
    out: &mut Outputs,
) -> Result<(), Refusal> {
    let request = &ask.request;
    if request.wait_ms == 0 {
        return Err(request.busy());
    }
    let head = &writer.state.head;
    writer.serving.locks.check_room(&head.bag, request)?;
    let left_ms = claim_left_ms(head, request);
    let life_ms = request.ttl_ms.min(ABSENCE_MS_MAX);
    // A claim ends with its wait. Until then, only some of the requests cost a log record.
    if request.wait_ms <= life_ms || left_ms < Some(life_ms * 3 / 4) {
        write_claim(writer, now, ask, life_ms.min(request.wait_ms), out)?;
    }
    // A new waiter gets an answer at once, so that it knows that it has reached the store.
    left_ms.map(drop).ok_or_else(|| request.busy())
}

/// Gives the first claim its full TTL. Each grant logs a record, so a deposed leader cannot answer.
fn grant(writer: &mut Writer<'_>, now: Time, ask: &Ask, out: &mut Outputs) -> Answer {
    let mut reply = write_claim(writer, now, ask, ask.request.ttl_ms, out)?;
    writer.state.commit_groups.require_sync();
    let claim = writer.state.head.bag.stored_node(&ask.request.holder()?);
    if let (Reply::Written(written), Some(claim)) = (&mut reply, claim) {
        written.revision.number = claim.revision();
    }
    Ok(reply)
}

/// Sets the TTL of a claim, and appends the claim if it is missing.
fn write_claim(
    writer: &mut Writer<'_>,
    now: Time,
    ask: &Ask,
    ttl_ms: u64,
    out: &mut Outputs,
) -> Answer {
    let (head, request) = (&writer.state.head, &ask.request);
    let claim = request.holder()?;
    let mut edits = Vec::new();
    if head.bag.stored_node(&claim).is_none() {
        edits.push(Edit::set(claim.clone(), request.name.as_str()).into());
    }
    let lock = head.bag.stored_node(&request.path);
    let mut extras = lock.map_or_default(|lock| moving_deadline_to_holder(head, lock));
    extras.push(holding(claim, ttl_ms));
    let origin = begin_attribution(writer.state, writer.kind, ask.principal.clone(), None);
    let result = execute_own(writer, now, &ask.caller, edits, extras);
    end_attribution(writer.state, writer.kind, origin);
    writer.resolving().reset_missing(out);
    result
}

/// Returns the write that a renewal or a release means. Both name the lock, and have a claim as their precondition, but
/// they must leave the other claims alone. `None`: the intent is another write.
pub(crate) fn aimed_at_claim(head: &Head, given: &Intent) -> Option<Intent> {
    let (index, claim) =
        given
            .extras
            .iter()
            .enumerate()
            .find_map(|(index, extra)| match extra {
                Extra::Locked(claim) => Some((index, head.bag.stored_node(claim)?)),
                _ => None,
            })?;
    let lock = claim.parent().filter(|_| is_claim(claim))?;
    let is_lock = |path: &Path<'_>| {
        path.query().is_none()
            && head.bag.stored_node(path).map(|node| node.id()) == Some(lock.id())
    };
    let is_renewal =
        |extra: &Extra| matches!(extra, Extra::Expire { path, ttl: Some(_) } if is_lock(path));
    let mut intent = match &given.edits[..] {
        [] => {
            let renewal = given.extras.iter().position(is_renewal)?;
            let mut intent = given.clone();
            if let Extra::Expire { path, .. } = &mut intent.extras[renewal] {
                *path = claim.path();
            }
            intent
        }
        [
            GuardedEdit {
                edit: Edit::Remove { path },
                precondition: None,
            },
        ] if is_lock(path) => {
            let mut intent = given.clone();
            // A waiter may leave too.
            intent.extras.remove(index);
            if lock.len() == 1 && is_bare_lock(lock) {
                return Some(intent);
            }
            intent.edits = vec![Edit::Remove { path: claim.path() }.into()];
            intent
        }
        _ => return None,
    };
    if claim.index() == 0 && head.deadlines.get(lock.id()).is_some() {
        intent.extras.insert(0, never_expiring(lock));
    }
    Some(intent)
}

/// Returns the claim that holds a lock. `None`: the bag node is a free lock, or other data.
pub(crate) fn holder_of<'a>(head: &Head, lock: BagNode<'a>) -> Option<BagNode<'a>> {
    let expires = |node: BagNode<'_>| head.deadlines.get(node.id()).is_some();
    let first = lock.child_at(0).filter(|first| is_claim(*first))?;
    (is_session_claim(first) || expires(first) || expires(lock)).then_some(first)
}

/// A lock that plain writes have made, or a release up to 0.1.3, has its deadline on the bag, where it would also end the
/// claims of the waiters.
fn moving_deadline_to_holder(head: &Head, lock: BagNode<'_>) -> Vec<Extra> {
    let Some((due_ms, deadline)) = head.deadlines.get(lock.id()) else {
        return Vec::new();
    };
    let left_ms = due_ms.saturating_sub(head.deadlines.now.monotonic_ms);
    let holder = lock
        .child_at(0)
        .filter(|first| !is_session_claim(*first) && head.deadlines.get(first.id()).is_none());
    let moved = holder.map(|holder| holding(holder.path(), left_ms.max(deadline.ttl.ms)));
    [never_expiring(lock)].into_iter().chain(moved).collect()
}

/// Returns the remaining TTL of a request's claim. `None`: there is no such claim.
fn claim_left_ms(head: &Head, request: &LockRequest) -> Option<u64> {
    let claim = head.bag.stored_node(&request.path)?.child(&request.label)?;
    let (due_ms, _) = head.deadlines.get(claim.id())?;
    Some(due_ms.saturating_sub(head.deadlines.now.monotonic_ms))
}

pub(crate) const fn holding(path: Path<'static>, ms: u64) -> Extra {
    let ttl = Some(Ttl { ms, is_held: true });
    Extra::Expire { path, ttl }
}

fn never_expiring(lock: BagNode<'_>) -> Extra {
    let path = lock.path();
    Extra::Expire { path, ttl: None }
}

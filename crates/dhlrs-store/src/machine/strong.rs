//! Connects a strong store to its callers and its Raft group. The store leads or follows, and holds reads until they
//! are confirmed.

use std::sync::Arc;

use dhlrs_bag::{Bag, Restore, Snapshot};
use dhlrs_clock::Time;
use dhlrs_store_core::durable::entry::unpack;
use dhlrs_store_core::durable::image::{Image, KindImage};
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::error::{StoreError, StoreErrorKind};
use dhlrs_store_core::planted::StrongFault;
use dhlrs_store_core::port::strong::{Role, StrongInput, StrongOutput};
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::{Caller, RequestId};
use dhlrs_store_core::serving::derived_values::derive_again;
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::deadlines::{Counting, Sweep};
use dhlrs_store_core::state::head::Head;
use dhlrs_store_core::write::apply::is_of_overlays;
use dhlrs_wire::access::Principal;
use dhlrs_wire::{PartPhase, ReadTree, Refusal, RefusalKind, Request};

use crate::kinds::Kind;
use crate::kinds::restore::ImageReader;
use crate::kinds::strong::Strong;
use crate::kinds::strong::read_barrier::Held;
use crate::machine::commit_groups::go_on;
use crate::machine::expiry::take_over_expiry;
use crate::machine::notify::release;
use crate::machine::requests::take_request;
use crate::machine::rights::confirm_rights;
use crate::machine::sources::show;
use crate::machine::writing::Writer;
use crate::serving::Serving;

pub(crate) fn take_strong(
    writer: &mut Writer<'_>,
    now: Time,
    input: StrongInput,
    out: &mut Outputs,
) {
    let Some(strong) = writer.kind.strong_mut() else {
        return;
    };
    let is_current = matches!(&input, StrongInput::Confirmed { .. })
        || matches!(&input, StrongInput::Report(report) if report.phase == PartPhase::Running);
    let ends_replay = is_current && !std::mem::replace(&mut strong.has_caught_up, true);
    match input {
        StrongInput::Leads { lead } => begin_lead(writer, now, lead, out),
        StrongInput::Follows { leader } => follow(writer, now, Role::Follows(leader), out),
        StrongInput::Committed { lead, records } => {
            let result = match strong.role == Role::Leads(lead) {
                true => release_own(writer, now, out),
                false => replay(writer, now, &records, out),
            };
            report(writer.kind, result, out);
        }
        StrongInput::Install { chunks } => {
            let result = install(writer, now, chunks, out);
            report(writer.kind, result, out);
        }
        StrongInput::Confirmed { number } => {
            for (id, held) in strong.confirming.confirmed(number, out) {
                serve_confirmed(writer, now, id, held, out);
            }
        }
        StrongInput::TakeImage => {
            let image = committed_image(writer.state, writer.serving, writer.kind);
            writer.serving.forwards.hold_image(image);
        }
        StrongInput::ReportRights => {
            strong.rights.is_reported = true;
            confirm_rights(writer.kind, out);
        }
        StrongInput::LogFiles(files) => writer.serving.replays.files = Some(files),
        StrongInput::State(state) => strong.state = state,
        StrongInput::Report(report) => {
            if report.phase == PartPhase::Running {
                writer.state.head.deadlines.counting = Counting::TimeToLive;
            }
            strong.report = Some(*report);
        }
        StrongInput::Group(facts) => {
            strong.group = facts;
            update_outlets(writer, out);
        }
    }
    if ends_replay {
        show(writer.state, writer.serving, writer.kind, Vec::new(), out);
    }
}

/// Returns a request if it can be handled now. A strong store holds reads and new watches back, and refuses unsupported
/// requests. Another store refuses reads while it has overdue bag nodes.
#[expect(clippy::too_many_arguments, reason = "the parts of one request")]
pub(crate) fn unless_held(
    state: &mut State,
    kind: &mut Kind,
    now: Time,
    id: RequestId,
    (caller, principal): (&Caller, Option<&Arc<Principal>>),
    timeout_ms: u64,
    request: Request,
    out: &mut Outputs,
) -> Option<Request> {
    let Some(strong) = kind.strong_mut() else {
        if (reads_present(&request) || matches!(request, Request::Changes { .. }))
            && let Some(refusal) = state.overdue_refusal()
        {
            let result = Err(refusal);
            out.push(Output::Answer { id, result });
            return None;
        }
        return Some(request);
    };
    match &request {
        Request::OpenSession | Request::CloseSession { .. } | Request::Rights(Some(_)) => {
            return kind.validates_writes(state, id, out).then_some(request);
        }
        Request::Checkpoint => {
            let message = "a strong store writes its checkpoints automatically";
            let result = Err(Refusal::new(RefusalKind::Invalid, message));
            out.push(Output::Answer { id, result });
            return None;
        }
        _ if StrongFault::ReadUnconfirmed.is_planted() => return Some(request),
        _ if reads_present(&request) => {}
        _ => return Some(request),
    }
    let held = Held::Request {
        caller: caller.clone(),
        principal: principal.cloned(),
        deadline_ms: now.monotonic_ms.saturating_add(timeout_ms),
        request,
    };
    strong.confirming.hold(id, held, out);
    None
}

fn serve_confirmed(
    writer: &mut Writer<'_>,
    now: Time,
    id: RequestId,
    held: Held,
    out: &mut Outputs,
) {
    let (caller, principal, deadline_ms, request) = match held {
        Held::Request {
            caller,
            principal,
            deadline_ms,
            request,
        } => (caller, principal, deadline_ms, request),
        Held::Question(question, held_ms) => {
            return writer
                .polls()
                .answer_question(now, id, (question, held_ms), out);
        }
        Held::Rights => {
            if let Some(strong) = writer.kind.strong_mut() {
                strong.rights.note_confirmed(out);
            }
            return;
        }
    };
    if !writer.kind.has_incarnation() {
        let message = format!(
            "the store {} waits for its first members",
            writer.state.config.name
        );
        let result = Err(Refusal::new(RefusalKind::Unavailable, message));
        return out.push(Output::Answer { id, result });
    }
    let timeout_ms = deadline_ms.saturating_sub(now.monotonic_ms);
    take_request(
        writer,
        now,
        id,
        (&caller, principal),
        timeout_ms,
        request,
        out,
    );
}

fn begin_lead(writer: &mut Writer<'_>, now: Time, lead: u64, out: &mut Outputs) {
    follow(writer, now, Role::Leads(lead), out);
    if writer.state.head.incarnation.is_none() {
        let incarnation = writer.state.new_incarnation();
        writer
            .state
            .log_and_replay(Record::Incarnation(incarnation));
    } else {
        writer.state.head.plan_successor(&mut writer.state.names);
    }
    writer.forwarding().take_over(out);
    update_outlets(writer, out);
    take_over_expiry(writer, now, out);
}

/// Creates the cursors of new forwards, and removes those that no member needs. During a rolling
/// restart, only some members have the new options.
fn update_outlets(writer: &mut Writer<'_>, out: &mut Outputs) {
    let (Some(Role::Leads(_)), Some(group)) = (
        writer.kind.role(),
        writer.kind.strong().map(|own| own.group),
    ) else {
        return;
    };
    writer.forwarding().begin_new_forwards();
    if group.has_equal_outlets {
        writer.forwarding().end_publications();
        writer.forwarding().end_forwards(out);
    }
}

/// Switches to a new role. The commit groups of the previous role are answered and rolled back, so that head is the
/// committed state.
fn follow(writer: &mut Writer<'_>, now: Time, role: Role, out: &mut Outputs) {
    let is_new = writer.kind.role() != Some(&role);
    roll_back_to(writer, now, role, out);
    if is_new {
        confirm_rights(writer.kind, out);
    }
}

fn roll_back_to(writer: &mut Writer<'_>, now: Time, role: Role, out: &mut Outputs) {
    let (state, serving) = (&mut *writer.state, &mut *writer.serving);
    let Some(strong) = writer.kind.strong_mut() else {
        return;
    };
    if let Role::Leads(_) = std::mem::replace(&mut strong.role, role) {
        let committed = std::mem::take(&mut strong.committed_cursors);
        (state.head.forwards, state.head.topics) = (committed.forwards, committed.topics);
        serving.forwarding(state).stand_by();
    }
    strong.committed_cursors = state.head.cursors();
    state.head.rights = strong.rights.committed.clone();
    strong.rights.proposed_in = 0;
    state.head.deadlines.take_back();
    state.head.deadlines.sweep = Sweep::Done;
    if !state.commit_groups.has_records() {
        return;
    }
    let unnotified = state.commit_groups.unnotified();
    let mut changes = unnotified.flat_map(|batch| &batch.changes.list);
    let has_other_overlays =
        changes.any(is_of_overlays) || serving.derivations.paths().next().is_some();
    drop(changes);
    state.give_up_commit_groups(&Strong::not_leading(state), out);
    strong.take_back_from(&mut state.head.sessions);
    state.head.keys.take_back(strong.first_uncommitted());
    strong.note_committed(u64::MAX);
    let (head, published) = (&mut state.head, &state.published);
    (head.revision, head.incarnation) = (published.revision, strong.incarnation);
    let rebuilt = has_other_overlays.then(|| stored_part(&published.tree));
    match rebuilt.flatten() {
        Some(bag) => {
            head.bag = bag;
            show_overlays_anew(writer, now, out);
        }
        None => head.bag = Bag::from(published.tree.clone()),
    }
}

/// Restarts the computation of resolved and derived values, on a head without overlays.
fn show_overlays_anew(writer: &mut Writer<'_>, now: Time, out: &mut Outputs) {
    writer.resolving().forget_resolved(now, out);
    let (state, serving) = (&mut *writer.state, &mut *writer.serving);
    let (head, published) = (&mut state.head, &state.published.tree);
    serving.reads.note_new_tree(published);
    serving.searches.expect_new_tree();
    let derivations = &mut serving.derivations;
    if let Some(batch) = derive_again(head, published, derivations, &serving.triggers) {
        state.commit_groups.notify(batch);
    }
}

/// Releases the commit group in flight, which is committed.
fn release_own(writer: &mut Writer<'_>, now: Time, out: &mut Outputs) -> Result<(), StoreError> {
    let (Some(sealed), Some(strong)) = (
        writer.state.commit_groups.committed(),
        writer.kind.strong_mut(),
    ) else {
        let what = "a commit group was committed without being proposed";
        return Err(StoreError::new(StoreErrorKind::Corrupt, what));
    };
    strong.note_committed(sealed.commit_group.number);
    if strong.rights.proposed_in <= sealed.commit_group.number {
        strong.rights.commit(&writer.state.head.rights, out);
    }
    let proposed = std::mem::take(&mut strong.proposed_cursors);
    strong.committed_cursors.forwards = proposed.forwards;
    if let Some(topics) = proposed.topics {
        strong.committed_cursors.topics = topics;
    }
    writer
        .serving
        .forwards
        .note_committed(&strong.committed_cursors);
    (strong.incarnation, strong.reacts) = (writer.state.head.incarnation, true);
    release(writer, now, sealed, out);
    writer.forwarding().pass_idle(now);
    if let Some(strong) = writer.kind.strong_mut() {
        strong.reacts = false;
    }
    Ok(())
}

/// Replays and publishes a commit group that was proposed in another leadership term.
fn replay(
    writer: &mut Writer<'_>,
    now: Time,
    records: &[u8],
    out: &mut Outputs,
) -> Result<(), StoreError> {
    let records = unpack(records)?;
    stop_leading(writer, now, out);
    let (state, serving) = (&mut *writer.state, &mut *writer.serving);
    let before = state.head.incarnation;
    for record in records {
        let next = state.head.next_revision();
        if let Some(found) = record.changes_to().filter(|found| *found != next) {
            let what = format!("expected revision {next}, but found revision {found}");
            return Err(StoreError::new(StoreErrorKind::Corrupt, what));
        }
        let (head, kind) = (&mut state.head, &mut Kind::Owned);
        if let Some(batch) = serving
            .committer()
            .commit(head, kind, &state.config, record)?
        {
            state.commit_groups.notify(batch);
        }
    }
    serving.forwards.note_replayed(&state.head);
    if before.is_some_and(|before| !state.head.incarnation().continues(before)) {
        begin_history(writer, now, out);
    } else {
        publish_head(writer, now, out);
    }
    Ok(())
}

fn install(
    writer: &mut Writer<'_>,
    now: Time,
    chunks: Vec<Vec<u8>>,
    out: &mut Outputs,
) -> Result<(), StoreError> {
    let mut reader = ImageReader::default();
    reader.note_time(now);
    for chunk in chunks {
        reader.push(&chunk)?;
    }
    let mut head = std::mem::take(&mut reader.restored(None)?.head);
    stop_leading(writer, now, out);
    head.deadlines.continue_from(&writer.state.head.deadlines);
    go_on(writer, now, out);
    let (from, to) = (writer.state.published.revision, head.revision);
    if to > from && !writer.serving.triggers.is_empty() {
        out.push(Output::Warning(format!(
            "this member was too far behind: its triggers missed the revisions {} to {to}",
            from + 1
        )));
    }
    writer.serving.forwards.begin_history(&head);
    writer.state.head = head;
    show_overlays_anew(writer, now, out);
    begin_history(writer, now, out);
    Ok(())
}

fn stop_leading(writer: &mut Writer<'_>, now: Time, out: &mut Outputs) {
    if matches!(writer.kind.role(), Some(Role::Leads(_))) {
        follow(writer, now, Role::Follows(None), out);
    }
}

/// Publishes head after a gap in the history. Watches end, so that they resume with a report of the gap.
fn begin_history(writer: &mut Writer<'_>, now: Time, out: &mut Outputs) {
    let message = "this member has skipped revisions to catch up";
    let refusal = Refusal::new(RefusalKind::Overloaded, message);
    writer.serving.watches.end_all(&refusal, out);
    // The replay window does not contain the changes that the waiting mirrors missed.
    let questions = std::mem::take(&mut writer.serving.questions.waiting);
    publish_head(writer, now, out);
    writer
        .serving
        .watches
        .begin_history(writer.state.head.revision);
    for (id, question) in questions {
        writer.polls().end_wait(now, id, question, out);
    }
}

/// Publishes head, all of which is committed.
fn publish_head(writer: &mut Writer<'_>, now: Time, out: &mut Outputs) {
    if let Some(strong) = writer.kind.strong_mut() {
        strong.incarnation = writer.state.head.incarnation;
        strong.rights.commit(&writer.state.head.rights, out);
    }
    let head = &writer.state.head;
    let sealed = (writer.state.commit_groups).seal_unlogged(head.bag.snapshot(), head.revision);
    release(writer, now, sealed, out);
}

fn report(kind: &mut Kind, result: Result<(), StoreError>, out: &mut Outputs) {
    out.push(match result {
        Ok(()) => StrongOutput::Applied {
            has_incarnation: kind.has_incarnation(),
        },
        Err(error) => StrongOutput::Failed(format!(
            "{error}. If a later version of dhlrs has written it, upgrade this member"
        )),
    });
}

/// Returns the committed state: head, without the commit groups that a leader would roll back.
fn committed_image(state: &State, serving: &Serving, kind: &Kind) -> Image {
    let published = &state.published;
    let mut head = Head {
        bag: Bag::from(published.tree.clone()),
        revision: published.revision,
        writer: state.head.writer.clone(),
        lineage: state.head.lineage.clone(),
        sessions: state.head.sessions.clone(),
        ..Head::default()
    };
    let mut cursors = state.head.cursors();
    if let Some(strong) = kind.strong() {
        if let Role::Leads(_) = strong.role {
            cursors.clone_from(&strong.committed_cursors);
        }
        head.incarnation = strong.incarnation;
        head.rights = strong.rights.committed.clone();
        strong.take_back_from(&mut head.sessions);
    }
    serving
        .forwards
        .complete_for_image(&mut cursors, head.revision);
    let keys = state
        .head
        .keys
        .before(kind.strong().map_or(u64::MAX, Strong::first_uncommitted));
    Image {
        keys,
        deadlines: state.head.deadlines.released_image(),
        ..head.image(cursors.forwards, cursors.topics, KindImage::Owned)
    }
}

/// Whether the answer to a request must reflect the newest committed state.
fn reads_present(request: &Request) -> bool {
    match request {
        Request::Read(read) => !matches!(read.tree, ReadTree::Reduced(_)),
        Request::Watch(_)
        | Request::Search(_)
        | Request::WatchSearch(_)
        | Request::SearchAgain(_)
        | Request::ChangeLog(_)
        | Request::Rights(None)
        | Request::TimeToLive { .. }
        | Request::ExpiringPaths { .. } => true,
        _ => false,
    }
}

/// Returns a copy of a tree without its overlays. `O(nodes)`. `None`: the image of the tree is invalid, which cannot
/// happen.
fn stored_part(tree: &Snapshot) -> Option<Bag> {
    let mut restore = Restore::new(tree.image_counters(), Bag::SEED);
    tree.image().try_for_each(|row| restore.push(row)).ok()?;
    restore.finish().ok()
}

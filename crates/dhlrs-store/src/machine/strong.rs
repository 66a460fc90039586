//! Connects a strong store to its callers and its Raft group. The store leads or follows, and holds reads until they
//! are confirmed.

use std::sync::Arc;

use dhlrs_bag::{Bag, Restore, Snapshot};
use dhlrs_clock::Time;
use dhlrs_path::NodeName;
use dhlrs_resolver::Resolvers;
use dhlrs_wire::access::Principal;
use dhlrs_wire::{PartPhase, ReadTree, Refusal, RefusalKind, Request};

use crate::config::Config;
use crate::durable::entry::unpack;
use crate::durable::image::{Image, KindImage};
use crate::durable::record::Record;
use crate::error::{StoreError, StoreErrorKind};
use crate::kinds::Kind;
use crate::kinds::image::ImageReader;
use crate::kinds::native::Native;
use crate::kinds::strong::read_barrier::Held;
use crate::kinds::strong::{STRONG_TICKET_BYTES_MAX, Strong};
use crate::machine::Store;
use crate::planted::StrongFault;
use crate::port::strong::{GroupFacts, Role, StrongInput, StrongOutput};
use crate::port::{Output, Outputs};
use crate::request::{Caller, RequestId};
use crate::serving::derived_values::derive_again;
use crate::serving::forward::{Duty, Forwards};
use crate::state::Phase;
use crate::state::deadlines::{Counting, Sweep};
use crate::state::head::Head;
use crate::write::apply::is_of_overlays;
use crate::write::commit::Committer;

impl Store {
    /// Creates a store that the members of a cluster replicate. Its log is their Raft group, so it needs a driver with
    /// Raft, such as `dhlrs-cluster`. The store opens immediately, as an empty follower.
    ///
    /// # Errors
    ///
    /// The errors of [`new`](Self::new).
    pub fn strong(config: Config, resolvers: Resolvers) -> Result<Self, StoreError> {
        let node = config.node.clone();
        Self::strong_as(config, resolvers, node)
    }

    /// Like [`strong`](Self::strong). Its forwards and publications send under the name `cluster`, whichever member leads.
    ///
    /// # Errors
    ///
    /// The errors of [`new`](Self::new).
    pub fn strong_as(
        mut config: Config,
        resolvers: Resolvers,
        cluster: NodeName,
    ) -> Result<Self, StoreError> {
        (config.logged, config.authority) = (true, None);
        let mut store = Self::new(config, resolvers)?;
        store.kind = Kind::Strong(Native::new(|| Box::new(Strong::new()))?);
        let (state, serving) = (&mut store.state, &mut store.serving);
        (state.phase, state.was_open) = (Phase::Open, true);
        state.head.deadlines.counting = Counting::DateUnlessHeld;
        state.tickets.bytes_max = STRONG_TICKET_BYTES_MAX;
        serving.forwards = Forwards::new(&state.config, cluster, Duty::StandsBy);
        serving.reads.number_from(state.random());
        serving.derivations.show_all(&mut state.head.bag);
        state.published.tree = state.head.bag.snapshot();
        Ok(store)
    }

    /// Whether the store leads or follows. `None`: the store is not a strong store.
    #[must_use]
    pub fn role(&self) -> Option<&Role> {
        self.kind.strong().map(|strong| &strong.role)
    }

    /// Returns the leadership term under which this process leads. `None`: it does not lead, or the store has no
    /// committed incarnation yet.
    #[must_use]
    pub fn lead(&self) -> Option<u64> {
        match self.role()? {
            Role::Leads(lead) if self.has_incarnation() => Some(*lead),
            _ => None,
        }
    }

    /// Returns information about the Raft group, or `None` if the store is not a strong store.
    #[must_use]
    pub fn group(&self) -> Option<GroupFacts> {
        self.kind.strong().map(|strong| strong.group)
    }

    pub(super) fn take_strong(&mut self, now: Time, input: StrongInput, out: &mut Outputs) {
        let Some(strong) = self.kind.strong_mut() else {
            return;
        };
        match input {
            StrongInput::Leads { lead } => self.begin_lead(now, lead, out),
            StrongInput::Follows { leader } => self.follow(now, Role::Follows(leader), out),
            StrongInput::Committed { lead, records } => {
                let result = match strong.role == Role::Leads(lead) {
                    true => self.release_own(now, out),
                    false => self.replay(now, &records, out),
                };
                self.report(result, out);
            }
            StrongInput::Install { chunks } => {
                let result = self.install(now, chunks, out);
                self.report(result, out);
            }
            StrongInput::Confirmed { number } => {
                for (id, held) in strong.confirming.confirmed(number, out) {
                    self.serve_confirmed(now, id, held, out);
                }
            }
            StrongInput::TakeImage => {
                let image = self.committed_image();
                self.serving.forwards.hold_image(image);
            }
            StrongInput::ReportRights => {
                strong.rights.is_reported = true;
                self.confirm_rights(out);
            }
            StrongInput::LogFiles(files) => self.change_log.files = Some(files),
            StrongInput::State(state) => strong.state = state,
            StrongInput::Report(report) => {
                if report.phase == PartPhase::Running {
                    self.state.head.deadlines.counting = Counting::TimeToLive;
                }
                strong.report = Some(*report);
            }
            StrongInput::Group(facts) => {
                strong.group = facts;
                self.update_outlets(out);
            }
        }
    }

    /// Returns a request if it can be handled now. A strong store holds reads and new watches back, and refuses unsupported
    /// requests. Another store refuses reads while it has overdue bag nodes.
    pub(super) fn unless_held(
        &mut self,
        now: Time,
        id: RequestId,
        (caller, principal): (&Caller, Option<&Arc<Principal>>),
        timeout_ms: u64,
        request: Request,
        out: &mut Outputs,
    ) -> Option<Request> {
        let Some(strong) = self.kind.strong_mut() else {
            if (reads_present(&request) || matches!(request, Request::Changes { .. }))
                && let Some(refusal) = self.overdue_refusal()
            {
                let result = Err(refusal);
                out.push(Output::Answer { id, result });
                return None;
            }
            return Some(request);
        };
        match &request {
            Request::OpenSession | Request::CloseSession { .. } | Request::Rights(Some(_)) => {
                return self.judges(id, out).then_some(request);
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

    /// Whether this process validates writes. If not, the request is refused.
    pub(super) fn judges(&self, id: RequestId, out: &mut Outputs) -> bool {
        let follows = matches!(self.role(), Some(Role::Follows(_)));
        if follows {
            let result = Err(Strong::not_leading(&self.state));
            out.push(Output::Answer { id, result });
        }
        !follows
    }

    fn serve_confirmed(&mut self, now: Time, id: RequestId, held: Held, out: &mut Outputs) {
        let (caller, principal, deadline_ms, request) = match held {
            Held::Request {
                caller,
                principal,
                deadline_ms,
                request,
            } => (caller, principal, deadline_ms, request),
            Held::Question(question, held_ms) => {
                return self.answer_question(now, id, (question, held_ms), out);
            }
            Held::Rights => {
                if let Some(strong) = self.kind.strong_mut() {
                    strong.rights.note_confirmed(out);
                }
                return;
            }
        };
        if !self.has_incarnation() {
            let message = format!(
                "the store {} waits for its first members",
                self.state.config.name
            );
            let result = Err(Refusal::new(RefusalKind::Unavailable, message));
            return out.push(Output::Answer { id, result });
        }
        let timeout_ms = deadline_ms.saturating_sub(now.monotonic_ms);
        self.request(now, id, (&caller, principal), timeout_ms, request, out);
    }

    pub(super) fn has_incarnation(&self) -> bool {
        let strong = self.kind.strong();
        strong.is_some_and(|strong| strong.incarnation.is_some())
    }

    fn begin_lead(&mut self, now: Time, lead: u64, out: &mut Outputs) {
        self.follow(now, Role::Leads(lead), out);
        if self.state.head.incarnation.is_none() {
            let incarnation = self.state.new_incarnation();
            self.state.log_and_replay(Record::Incarnation(incarnation));
        } else {
            self.state.head.plan_successor(&mut self.state.names);
        }
        self.forwarding().take_over(out);
        self.update_outlets(out);
        self.take_over_expiry(now, out);
    }

    /// Creates the cursors of new forwards, and removes those that no member needs. During a rolling
    /// restart, only some members have the new options.
    fn update_outlets(&mut self, out: &mut Outputs) {
        let (Some(Role::Leads(_)), Some(group)) = (self.role(), self.group()) else {
            return;
        };
        self.forwarding().begin_new_forwards();
        if group.has_equal_outlets {
            self.forwarding().end_publications();
            self.forwarding().end_forwards(out);
        }
    }

    /// Switches to a new role. The commit groups of the previous role are answered and rolled back, so that head is the
    /// committed state.
    fn follow(&mut self, now: Time, role: Role, out: &mut Outputs) {
        let is_new = self.role() != Some(&role);
        self.roll_back_to(now, role, out);
        if is_new {
            self.confirm_rights(out);
        }
    }

    fn roll_back_to(&mut self, now: Time, role: Role, out: &mut Outputs) {
        let (state, serving) = (&mut self.state, &mut self.serving);
        let Some(strong) = self.kind.strong_mut() else {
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
        if !state.tickets.has_records() {
            return;
        }
        let untold = state.tickets.untold();
        let mut changes = untold.flat_map(|batch| &batch.changes.list);
        let has_other_overlays =
            changes.any(is_of_overlays) || serving.derivations.paths().next().is_some();
        drop(changes);
        state.give_up_tickets(&Strong::not_leading(state), out);
        strong.take_back_from(&mut state.head.sessions);
        state.head.keys.take_back(strong.first_uncommitted());
        strong.note_committed(u64::MAX);
        let (head, published) = (&mut state.head, &state.published);
        (head.revision, head.incarnation) = (published.revision, strong.incarnation);
        let rebuilt = has_other_overlays.then(|| stored_part(&published.tree));
        match rebuilt.flatten() {
            Some(bag) => {
                head.bag = bag;
                self.show_overlays_anew(now, out);
            }
            None => head.bag = Bag::from(published.tree.clone()),
        }
    }

    /// Restarts the computation of resolved and derived values, on a head without overlays.
    fn show_overlays_anew(&mut self, now: Time, out: &mut Outputs) {
        self.resolving().forget_resolved(now, out);
        let (state, serving) = (&mut self.state, &mut self.serving);
        let (head, published) = (&mut state.head, &state.published.tree);
        serving.reads.note_new_tree(published);
        serving.searches.expect_new_tree();
        let derivations = &mut serving.derivations;
        if let Some(batch) = derive_again(head, published, derivations, &serving.triggers) {
            state.tickets.tell(batch);
        }
    }

    /// Releases the commit group in flight, which is committed.
    fn release_own(&mut self, now: Time, out: &mut Outputs) -> Result<(), StoreError> {
        let (Some(sealed), Some(strong)) = (self.state.tickets.committed(), self.kind.strong_mut())
        else {
            let what = "a commit group was committed without being proposed";
            return Err(StoreError::new(StoreErrorKind::Corrupt, what));
        };
        strong.note_committed(sealed.ticket.number);
        if strong.rights.proposed_in <= sealed.ticket.number {
            strong.rights.commit(&self.state.head.rights, out);
        }
        let proposed = std::mem::take(&mut strong.proposed_cursors);
        strong.committed_cursors.forwards = proposed.forwards;
        if let Some(topics) = proposed.topics {
            strong.committed_cursors.topics = topics;
        }
        self.serving
            .forwards
            .note_committed(&strong.committed_cursors);
        (strong.incarnation, strong.reacts) = (self.state.head.incarnation, true);
        self.release(now, sealed, out);
        self.forwarding().pass_idle(now);
        if let Some(strong) = self.kind.strong_mut() {
            strong.reacts = false;
        }
        Ok(())
    }

    /// Replays and publishes a commit group that was proposed in another leadership term.
    fn replay(&mut self, now: Time, records: &[u8], out: &mut Outputs) -> Result<(), StoreError> {
        let records = unpack(records)?;
        self.stop_leading(now, out);
        let (state, serving) = (&mut self.state, &mut self.serving);
        let before = state.head.incarnation;
        for record in records {
            let next = state.head.next_revision();
            if let Some(found) = record.changes_to().filter(|found| *found != next) {
                let what = format!("expected revision {next}, but found revision {found}");
                return Err(StoreError::new(StoreErrorKind::Corrupt, what));
            }
            let (head, kind) = (&mut state.head, &mut Kind::Owned);
            if let Some(batch) =
                Committer::new(serving).commit(head, kind, &state.config, record)?
            {
                state.tickets.tell(batch);
            }
        }
        serving.forwards.note_replayed(&state.head);
        if before.is_some_and(|before| !state.head.incarnation().continues(before)) {
            self.begin_history(now, out);
        } else {
            self.publish_head(now, out);
        }
        Ok(())
    }

    fn install(
        &mut self,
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
        self.stop_leading(now, out);
        head.deadlines.continue_from(&self.state.head.deadlines);
        self.go_on(now, out);
        let (from, to) = (self.state.published.revision, head.revision);
        if to > from && !self.serving.triggers.is_empty() {
            out.push(Output::Warning(format!(
                "this member was too far behind: its triggers missed the revisions {} to {to}",
                from + 1
            )));
        }
        self.serving.forwards.begin_history(&head);
        self.state.head = head;
        self.show_overlays_anew(now, out);
        self.begin_history(now, out);
        Ok(())
    }

    fn stop_leading(&mut self, now: Time, out: &mut Outputs) {
        if matches!(self.role(), Some(Role::Leads(_))) {
            self.follow(now, Role::Follows(None), out);
        }
    }

    /// Publishes head after a gap in the history. Watches end, so that they resume with a report of the gap.
    fn begin_history(&mut self, now: Time, out: &mut Outputs) {
        let message = "this member has skipped revisions to catch up";
        let refusal = Refusal::new(RefusalKind::Overloaded, message);
        self.serving.watches.end_all(&refusal, out);
        // The replay window does not contain the changes that the waiting mirrors missed.
        let questions = std::mem::take(&mut self.serving.questions.waiting);
        self.publish_head(now, out);
        self.serving.watches.begin_history(self.state.head.revision);
        for (id, question) in questions {
            self.end_wait(now, id, question, out);
        }
    }

    /// Publishes head, all of which is committed.
    fn publish_head(&mut self, now: Time, out: &mut Outputs) {
        if let Some(strong) = self.kind.strong_mut() {
            strong.incarnation = self.state.head.incarnation;
            strong.rights.commit(&self.state.head.rights, out);
        }
        let head = &self.state.head;
        let sealed = (self.state.tickets).seal_unlogged(head.bag.snapshot(), head.revision);
        self.release(now, sealed, out);
    }

    fn report(&mut self, result: Result<(), StoreError>, out: &mut Outputs) {
        out.push(match result {
            Ok(()) => StrongOutput::Applied {
                has_incarnation: self.has_incarnation(),
            },
            Err(error) => StrongOutput::Failed(format!(
                "{error}. If a later version of dhlrs has written it, upgrade this member"
            )),
        });
    }

    /// Returns the committed state: head, without the commit groups that a leader would roll back.
    fn committed_image(&self) -> Image {
        let published = &self.state.published;
        let mut head = Head {
            bag: Bag::from(published.tree.clone()),
            revision: published.revision,
            writer: self.state.head.writer.clone(),
            lineage: self.state.head.lineage.clone(),
            sessions: self.state.head.sessions.clone(),
            ..Head::default()
        };
        let mut cursors = self.state.head.cursors();
        if let Some(strong) = self.kind.strong() {
            if let Role::Leads(_) = strong.role {
                cursors.clone_from(&strong.committed_cursors);
            }
            head.incarnation = strong.incarnation;
            head.rights = strong.rights.committed.clone();
            strong.take_back_from(&mut head.sessions);
        }
        self.serving
            .forwards
            .complete_for_image(&mut cursors, head.revision);
        let keys = self.state.head.keys.before(
            self.kind
                .strong()
                .map_or(u64::MAX, Strong::first_uncommitted),
        );
        Image {
            keys,
            deadlines: self.state.head.deadlines.released_image(),
            ..head.image(cursors.forwards, cursors.topics, KindImage::Owned)
        }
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

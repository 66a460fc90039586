//! The store as one state machine: it takes requests, and returns answers and changes.

mod archive;
mod attributions;
mod backlogs;
mod capacity;
mod change_log;
mod checkpoints;
mod checks;
mod deferred_sync;
mod derived;
mod drafted;
mod expiry;
mod inspection;
mod links;
mod locks;
mod named_blobs;
mod notify;
pub(crate) mod old_replicas;
mod omissions;
mod positions;
mod publications;
mod questions;
mod recover;
pub(crate) mod replica_status;
mod requests;
mod rights;
mod searches;
mod sources;
mod status;
mod strong;
mod unsent;
mod upstream;
mod watching;
mod writing;

use dhlrs_bag::{Change, Name, Snapshot};
use dhlrs_clock::Time;
use dhlrs_feed::StoreId;
use dhlrs_path::{Pattern, StoreAddress};
use dhlrs_policy::Policies;
use dhlrs_reducer::{FieldRecords, KindView};
use dhlrs_resolver::Resolvers;
use dhlrs_trigger::{Triggers, touches};
use dhlrs_wire::{Request, Revision};

use crate::config::{self, Config};
use crate::durable::entry::pack;
use crate::durable::record::Record;
use crate::durable::ticket::{Batch, Step};
use crate::error::{StoreError, StoreErrorKind};
use crate::kinds::mirror::Mirroring;
use crate::kinds::replicated::neighbours::Neighbours;
use crate::kinds::ruled::Ruling;
use crate::kinds::{Context, Kind, Setup};
use crate::machine::recover::Recovery;
use crate::port::strong::{Role, StrongOutput};
use crate::port::work::{Done, Worked};
use crate::port::{Input, Output, Outputs, Turn};
use crate::serving::Serving;
use crate::serving::derivations::Derivations;
use crate::serving::forward::lifecycle::Forwarding;
use crate::serving::resolve::Resolving;
use crate::state::{Phase, State};

/// One store as a state machine without IO. [`step`](Self::step) takes an [`Input`](crate::Input) and returns the actions that follow
/// from it.
///
/// Every change passes the same five steps: intent, order, log, apply, notify. The kind of the store decides what is written.
#[derive(Debug)]
pub struct Store {
    state: State,
    serving: Serving,
    kind: Kind,
    neighbours: Neighbours,
    setup: Setup,
    /// The state of the log recovery in progress. Empty while the store is open.
    recovery: Box<Recovery>,
    omissions: omissions::Omissions,
    change_log: change_log::ChangeLogReads,
}

impl Store {
    /// Creates a store. It opens when its log has been recovered, or at once if it has no log.
    ///
    /// # Errors
    ///
    /// [`Config`](StoreErrorKind::Config) if a replica that keeps the control log is to retain all history, if there
    /// are more forwards than [`FORWARDS_MAX`](crate::FORWARDS_MAX), or if a derived value cannot be defined. In the
    /// last case, the error's source is a [`DefinitionError`](crate::DefinitionError).
    pub fn new(config: Config, resolvers: Resolvers) -> Result<Self, StoreError> {
        Self::with(config, resolvers, Setup::default())
    }

    /// Creates a store whose nodes are produced by rules. [`Output::Reads`](crate::Output::Reads) lists the stores
    /// whose trees it needs.
    ///
    /// # Errors
    ///
    /// The errors of [`new`](Self::new).
    pub fn ruled(config: Config, resolvers: Resolvers, ruling: Ruling) -> Result<Self, StoreError> {
        let ruling = Some(ruling);
        Self::with(
            config,
            resolvers,
            Setup {
                ruling,
                ..Setup::default()
            },
        )
    }

    /// Creates a read-only copy of another store. The mirror polls its source through
    /// [`Output::Errand`](crate::Output::Errand).
    ///
    /// # Errors
    ///
    /// The errors of [`new`](Self::new), and [`Config`](StoreErrorKind::Config) if the path has steps other than
    /// labels, if the store is its own source, or if it has over 16 addresses.
    pub fn mirror(
        config: Config,
        resolvers: Resolvers,
        mirroring: Mirroring,
    ) -> Result<Self, StoreError> {
        mirroring.check(&config.address())?;
        let mirroring = Some(mirroring);
        Self::with(
            config,
            resolvers,
            Setup {
                mirroring,
                ..Setup::default()
            },
        )
    }

    fn with(mut config: Config, resolvers: Resolvers, setup: Setup) -> Result<Self, StoreError> {
        if config.forwards.len() > config::FORWARDS_MAX {
            let found = config.forwards.len();
            let limit = config::FORWARDS_MAX;
            let what = format!("too many forwards for one store: {found}, limit {limit}");
            return Err(StoreError::new(StoreErrorKind::Config, what));
        }
        let replication = config.replication.as_ref();
        if replication.is_some_and(|own| own.retains_all && own.keeps_control_log()) {
            let what = "retain=all cannot be used on the node with the root key, because that node compacts the \
                store's history: use the option on another node";
            return Err(StoreError::new(StoreErrorKind::Config, what));
        }
        let mut derivations = Derivations::default();
        for derived in std::mem::take(&mut config.derived) {
            derivations.define(derived).map_err(|error| {
                StoreError::with_source(StoreErrorKind::Config, "derived value", error)
            })?;
        }
        let records = Name::new(FieldRecords::VIEW);
        let records = records.map(|name| KindView::new(name, FieldRecords));
        config.views.extend(records);
        let state = State::new(config);
        let mut store = Self {
            serving: Serving::new(&state, resolvers, derivations),
            state,
            kind: Kind::Owned,
            neighbours: Neighbours::new(),
            setup,
            recovery: Box::default(),
            omissions: omissions::Omissions::default(),
            change_log: change_log::ChangeLogReads::default(),
        };
        if !store.state.config.logged {
            store.opened_for_the_first_time();
            let state = &mut store.state;
            store.serving.derivations.show_all(&mut state.head.bag);
            state.published.tree = state.head.bag.snapshot();
            // Nothing waits yet, so there is no output.
            let (now, mut none) = (Time::default(), Outputs::default());
            store.with_kind(|kind, cx| kind.opened(cx, now, &mut none));
            store.forwarding().begin_forwards(now, true, &mut none);
        }
        Ok(store)
    }

    /// Whether one of these paths has changed since a revision. This includes changes that readers do not see yet.
    #[must_use]
    pub fn has_changed(&self, since: u64, places: &[Pattern]) -> bool {
        let concerns = |change: &Change| places.iter().any(|place| touches(place, change));
        self.state.published.revision > since
            || self
                .state
                .tickets
                .untold()
                .any(|batch| batch.changes.list.iter().any(concerns))
    }

    /// Lets this process continue the feed of the previous process, in a replicated store without a root key. This is
    /// for programs that restart for each measurement. Call it before the log is read. The caller promises that the log
    /// is never restored from a backup or copied: two processes that continue one feed fork it.
    pub fn continue_feed(&mut self) {
        self.state.continues_feed = true;
    }

    /// Like [`continue_feed`](Self::continue_feed), but counter additions also continue the previous process's shares.
    /// Each addition needs two events.
    pub fn continue_feed_and_shares(&mut self) {
        (self.state.continues_feed, self.state.continues_shares) = (true, true);
    }

    /// Sets whether a replicated store refuses writes, because its peers would not accept them.
    pub const fn set_read_only(&mut self, is_read_only: bool) {
        self.state.is_read_only = is_read_only;
    }

    /// Registers the program's custom merge functions with a replicated store. Call it before the log is read.
    pub fn set_policies(&mut self, policies: Policies) {
        self.kind.use_policies(&policies, &mut self.state.head);
        self.state.policies = policies;
    }

    /// Returns the store's triggers, so that callbacks can be subscribed and unsubscribed.
    pub fn triggers_mut(&mut self) -> &mut Triggers {
        &mut self.serving.triggers
    }

    /// Returns the tree that readers see. `O(1)`.
    #[must_use]
    pub fn published(&self) -> &Snapshot {
        &self.state.published.tree
    }

    /// Returns the revision of [`published`](Self::published).
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.state.revision()
    }

    /// Returns the store's address.
    #[must_use]
    pub fn address(&self) -> &StoreAddress {
        &self.state.address
    }

    /// Returns the id that replicas of the store share. It has no meaning for an owned store.
    #[must_use]
    pub fn id(&self) -> StoreId {
        let replica = self.kind.replica();
        replica.map_or_else(|| self.state.config.store_id(), |replica| replica.id)
    }

    /// Whether the store accepts writes.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.state.is_open()
    }

    /// Handles one input, and appends the resulting actions to `out` in execution order.
    pub fn step(&mut self, now: Time, input: Input, turn: Turn, out: &mut Vec<Output>) {
        let mut outputs = Outputs {
            list: std::mem::take(out),
        };
        self.step_into(now, input, turn, &mut outputs);
        *out = outputs.list;
    }

    fn step_into(&mut self, now: Time, input: Input, turn: Turn, out: &mut Outputs) {
        let is_write = matches!(
            &input,
            Input::Request {
                request: Request::Write(_),
                ..
            }
        );
        if turn == Turn::Continues && !is_write && !self.state.config.logged {
            // Without a log, a read sees all earlier writes.
            self.go_on(now, out);
        }
        self.state.head.deadlines.note_time(now);
        self.serving.forwards.now = now;
        self.take(now, input, out);
        // A full commit group would refuse the next write.
        if turn == Turn::Ends || !is_write || !self.is_open() || self.state.tickets.is_full() {
            self.finish(now, out);
        }
    }

    fn finish(&mut self, now: Time, out: &mut Outputs) {
        self.go_on(now, out);
        self.advance_sweep(out);
        if let Kind::Replicated(own) = &mut self.kind {
            own.check_clock(now, out);
            own.warn_of_merging(out);
            own.warn_of_growth(out);
        }
        self.kind.note_time(now);
        self.serving.forwards.finish_step(&self.state, out);
        let complaints = self.serving.derivations.take_complaints();
        out.extend(complaints.into_iter().map(Output::Warning));
    }

    fn take(&mut self, now: Time, input: Input, out: &mut Outputs) {
        let (state, serving) = (&mut self.state, &mut self.serving);
        match input {
            Input::Recovered { chunk, last } => self.recovered(now, chunk, last, out),
            Input::Request {
                id,
                caller,
                principal,
                timeout_ms,
                request,
            } => {
                if let Some(request) = self.unless_held(
                    now,
                    id,
                    (&caller, principal.as_ref()),
                    timeout_ms,
                    request,
                    out,
                ) {
                    let writer = self.begin_attribution_of(principal.as_ref(), &request);
                    self.request(now, id, (&caller, principal), timeout_ms, request, out);
                    self.end_attribution(writer);
                }
            }
            Input::Cancel(id) => {
                serving.cancel(state, now, id, out);
                self.change_log.cancel(id);
                if let Some(own) = self.kind.strong_mut() {
                    own.confirming.cancel(id);
                }
                if let Kind::Replicated(own) = &mut self.kind {
                    own.lanes.cancel(id);
                }
            }
            Input::Credit { id, changes } => serving.watches.credit(state, id, changes, out),
            Input::Durable { ticket } => {
                if let Some(sealed) = state.tickets.durable(ticket) {
                    self.release(now, sealed, out);
                }
            }
            Input::PersistFailed { message } => self.fence(message, out),
            Input::Checkpointed { is_written: true } if !state.was_open => self.found_checkpoint(),
            Input::Checkpointed { is_written } => {
                state.checkpoint.finish(is_written, &mut state.tickets);
                self.prune_if_possible(out);
            }
            Input::Resolved { flight, result } => {
                self.resolving().resolved(now, flight, result, out)
            }
            Input::ErrandDone { errand, result }
                if serving.forwards.errands.contains_key(&errand) =>
            {
                self.forwarding().errand_done(errand, result, out);
            }
            Input::ErrandDone { errand, result } => {
                self.with_kind(|kind, cx| kind.errand_done(cx, now, errand, result, out));
            }
            Input::Gossip(gossip) => self.gossip(now, gossip, out),
            Input::Source(source) => self.kind.source(now, *source, state.is_open()),
            Input::SlowLink(link) => self.change_link(now, link, |met| met.is_slow = true),
            Input::LinkWithoutStore(link) => {
                self.change_link(now, link, |met| met.lacks_store = true)
            }
            Input::LimitedLink(link, paths) => {
                self.change_link(now, link, |met| met.writable = Some(paths))
            }
            Input::BusyLink { link, for_ms } => {
                if let Kind::Replicated(replicated) = &mut self.kind {
                    replicated.postpone_retry(link, now.plus_ms(for_ms));
                }
            }
            Input::Worked(Worked(Done::Tried(mark))) => {
                self.with_kind(|kind, cx| kind.worked(cx, now, mark, out))
            }
            Input::Worked(Worked(Done::Searched(finished))) => {
                serving
                    .searches
                    .finish(state, &mut serving.reads, now, *finished, out)
            }
            Input::Worked(Worked(Done::Read(id, result))) => self.with_kind(|kind, cx| {
                if let Kind::Replicated(own) = kind {
                    own.finish_read(&mut cx.replica(), now, id, *result, out);
                }
            }),
            Input::Worked(Worked(Done::Replayed(id, page))) => {
                self.change_log
                    .finish(&mut serving.reads, now, id, *page, out)
            }
            Input::Worked(Worked(Done::Spooled(result))) => {
                serving.forwards.job_done(*result, out);
                if self.is_open() {
                    self.forwarding().pump_forwards(out);
                    self.prune_if_possible(out);
                }
            }
            Input::Strong(input) => self.take_strong(now, input, out),
            Input::Called { errand, outcome } => self.kind.called(errand, outcome),
            Input::Tick if state.checkpoint.is_stopping => {}
            Input::Tick => {
                serving.tick(state, now, out);
                self.forwarding().forwards_tick(now, out);
                self.end_due_waits(now, out);
                self.remove_expired(now, out);
                self.with_kind(|kind, cx| kind.tick(cx, now, out));
            }
        }
    }

    /// Returns the monotonic time in ms at which the store needs the next [`Input::Tick`](crate::Input::Tick). `None`:
    /// it waits for other inputs only.
    #[must_use]
    pub fn next_wake_ms(&self) -> Option<u64> {
        // Changes may have accumulated since the last input, for example from a new derived value.
        let now = (self.is_open() && self.state.tickets.is_due()).then_some(0);
        let serving = self.serving.next_wake_ms(&self.state);
        let kind = self.kind.next_wake_ms(&self.state, &self.neighbours);
        [
            now,
            serving,
            kind,
            self.next_expiry_ms(),
            self.next_sync_ms(),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// Seals and releases commit groups until one is being written to disk, or none is left.
    fn go_on(&mut self, now: Time, out: &mut Outputs) {
        // Until the log has been read, head may differ from the state on disk, so head must not be published.
        while self.is_open() {
            self.execute_emitted(now, out);
            self.hand_over_locks(now, out);
            self.follow_rules(now, out);
            if let Some(standing) = self.kind.standing() {
                self.state.tickets.note_standing(standing);
            }
            self.note_compaction();
            let due = self.checkpoint_is_due();
            self.with_kind(|kind, cx| kind.seal(cx, now, due));
            self.sync_if_due(now);
            if let Some(why) = self.state.defect.take() {
                return self.fence(why, out);
            }
            let due = self.checkpoint_is_due();
            if due {
                self.forwarding().end_spared(out);
            }
            let State {
                config,
                head,
                tickets,
                checkpoint,
                ..
            } = &mut self.state;
            let forwards = &mut self.serving.forwards;
            let image = |untold: &[Batch]| {
                due.then(|| {
                    let cursors = forwards.cursors_for_image(head, untold);
                    Box::new(head.image(cursors.forwards, cursors.topics, self.kind.image()))
                })
            };
            match tickets.seal(|| (head.bag.snapshot(), head.revision), image) {
                None => return self.show_without_revision(out),
                Some(Step::Persist { records, .. })
                    if let Some(strong) = self.kind.strong_mut()
                        && let Role::Leads(lead) = strong.role =>
                {
                    strong.proposed_cursors = head.propose_cursors();
                    return out.push(StrongOutput::Propose {
                        lead,
                        records: pack(&records),
                    });
                }
                Some(Step::Persist {
                    ticket,
                    records,
                    syncs,
                }) => {
                    if due {
                        checkpoint.begin(config, self.kind.history_bytes());
                    }
                    let is_routine = due
                        && checkpoint
                            .under_way
                            .is_some_and(|attempt| attempt.is_routine);
                    checkpoint.note_logged(records.iter().map(Vec::len).sum());
                    forwards.note_sealed(ticket, head);
                    out.push(Output::Persist {
                        ticket,
                        records,
                        syncs,
                        attributions: self.take_attributions(is_routine),
                    });
                    // Writes of triggers that waited for room come before later requests.
                    self.execute_emitted(now, out);
                    return;
                }
                Some(Step::Release(sealed)) => self.release(now, *sealed, out),
            }
        }
    }

    /// Opens a store whose log is new, or that has no log.
    fn opened_for_the_first_time(&mut self) {
        let incarnation = self.state.new_incarnation();
        self.state.log_and_replay(Record::Incarnation(incarnation));
        self.kind.create(&mut self.state, &self.setup);
        self.state.phase = Phase::Open;
    }

    /// Calls the kind with the other parts of the store.
    fn with_kind<T>(&mut self, call: impl FnOnce(&mut Kind, &mut Context<'_>) -> T) -> T {
        let mut cx = Context {
            state: &mut self.state,
            serving: &mut self.serving,
            neighbours: &self.neighbours,
            setup: &self.setup,
        };
        call(&mut self.kind, &mut cx)
    }

    fn resolving(&mut self) -> Resolving<'_> {
        self.serving.resolving(&mut self.state)
    }

    fn forwarding(&mut self) -> Forwarding<'_> {
        // A replica has to examine all its links to find out whether it lacks events.
        let is_asked = self.kind.replica().is_none() || self.serving.forwards.wants_comparison();
        let is_incomplete = (is_asked && !self.serving.forwards.is_empty())
            .then(|| !self.is_complete() || self.lacks_events());
        let setting = &mut self.serving.forwards.setting;
        setting.is_mirror = self.kind.mirror().is_some();
        setting.is_incomplete = is_incomplete;
        self.serving.forwarding(&mut self.state)
    }
}

//! The store as one state machine: it takes requests, and returns answers and changes.

mod inspection;
mod named_blobs;
mod notify;
mod recover;
mod status;

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Change, Name, Snapshot};
use dhlrs_clock::Time;
use dhlrs_feed::StoreId;
use dhlrs_path::{Pattern, StoreAddress, StoreName};
use dhlrs_reducer::{FieldRecords, KindView};
use dhlrs_resolver::Resolvers;
use dhlrs_trigger::{Triggers, touches};
use dhlrs_wire::{
    ExtendedRequest, Extra, Intent, ReadTree, Refusal, RefusalKind, Reply, Request, Revision,
};

use crate::config::{self, Config};
use crate::durable::checkpoint::Checkpointing;
use crate::durable::image::Image;
use crate::durable::record::Record;
use crate::durable::ticket::{Batch, Step, Tickets};
use crate::error::{StoreError, StoreErrorKind};
use crate::kinds::Authority;
use crate::kinds::ruled::{Ruled, Ruling};
use crate::port::extended::{ExtendedInput, ExtendedOutput, Outputs};
use crate::port::{Caller, Input, Output, RequestId};
use crate::serving::derivations::Derivations;
use crate::serving::forward::Forwards;
use crate::serving::reads::Reads;
use crate::serving::resolve::Waiting;
use crate::serving::watches::Watches;
use crate::state::emitted::Emitted;
use crate::state::head::Head;
use crate::state::{Core, Names, Published, State};
use crate::write::intent::{Admission, admit};

/// One store as a state machine without IO. [`handle`](Self::handle) takes an [`Input`] and returns the actions that follow
/// from it.
///
/// Every change passes the same five steps: intent, order, log, apply, notify. Each has a module of its own. The core is the
/// same for every store; the authority decides what is written.
#[derive(Debug)]
pub struct Store {
    pub(crate) core: Core,
    pub(crate) authority: Authority,
}

impl Store {
    /// Creates a store. It opens when its log has been recovered, or at once if it has no log.
    ///
    /// # Errors
    ///
    /// [`Config`](StoreErrorKind::Config) if a replica that keeps the control log is to retain all history, if there are
    /// more forwards than [`FORWARDS_MAX`](crate::FORWARDS_MAX), or if a derived value cannot be defined. In the last case,
    /// the source is a [`DefinitionError`](crate::DefinitionError).
    pub fn new(config: Config, resolvers: Resolvers) -> Result<Self, StoreError> {
        Self::with(config, resolvers, None)
    }

    /// Creates a store whose nodes are made by rules. [`Output::Reads`] names the stores whose trees it needs.
    ///
    /// # Errors
    ///
    /// Those of [`new`](Self::new).
    pub fn ruled(config: Config, resolvers: Resolvers, ruling: Ruling) -> Result<Self, StoreError> {
        Self::with(config, resolvers, Some(ruling))
    }

    fn with(
        mut config: Config,
        resolvers: Resolvers,
        ruling: Option<Ruling>,
    ) -> Result<Self, StoreError> {
        if config.forwards.len() > config::FORWARDS_MAX {
            let found = config.forwards.len();
            let limit = config::FORWARDS_MAX;
            let what = format!("too many forwards of one store: {found}, limit {limit}");
            return Err(StoreError::new(StoreErrorKind::Config, what));
        }
        let replication = config.replication.as_ref();
        if replication.is_some_and(|own| own.retains_all && own.keeps_control_log()) {
            let what = "the node with the root's key compacts the store's history: open the store with retain=all on \
                        another node";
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
        let names = Names::new(config.entropy);
        let head = Head::default();
        let published = Published {
            tree: head.bag.snapshot(),
            revision: 0,
        };
        let space = names.space();
        let core = Core {
            state: State::Opening(Box::default()),
            tickets: Tickets::new(),
            closed_sessions: Vec::new(),
            emitted: Emitted::default(),
            reads: Reads::default(),
            watches: Watches::new(&config.limits, space),
            triggers: Triggers::new(space),
            resolvers,
            waiting: Waiting::default(),
            forwards: Forwards::new(&config),
            derivations,
            derives: false,
            checkpoint: Checkpointing::default(),
            defect: None,
            begins: None,
            was_open: false,
            continues_feed: false,
            neighbours: BTreeMap::new(),
            ruling,
            stores: BTreeMap::new(),
            may_be_read: false,
            backlog: Default::default(),
            awaits_readers: false,
            catch_up: Default::default(),
            functions: None,
            names,
            head,
            published,
            address: config.address(),
            config,
        };
        let mut store = Self {
            core,
            authority: Authority::Owned,
        };
        if !store.core.config.logged {
            store.opened_for_the_first_time();
            let core = &mut store.core;
            core.derivations.show_all(&mut core.head.bag);
            core.published.tree = core.head.bag.snapshot();
            // Nothing waits yet, so there is no output.
            let (now, mut none) = (Time::default(), Outputs::default());
            store.authority.opened(core, now, &mut none);
            core.begin_forwards(now, true, &mut none);
        }
        Ok(store)
    }

    /// Lets the rules of other stores read this store. Call it before the log is read.
    pub fn show_to_rules(&mut self) {
        self.core.may_be_read = true;
    }

    /// Names the stores of the process, each with the stores that its rules read. If any rules read this store, it tells
    /// them its tree by [`Output::Shown`].
    pub fn know_stores(&mut self, stores: &BTreeMap<StoreName, BTreeSet<StoreName>>) {
        self.core.stores.clone_from(stores);
    }

    /// Whether one of these places has changed since a revision. This includes changes that readers do not see yet.
    #[must_use]
    pub fn has_changed(&self, since: u64, places: &[Pattern]) -> bool {
        let concerns = |change: &Change| places.iter().any(|place| touches(place, change));
        self.core.published.revision > since
            || self
                .core
                .tickets
                .untold()
                .any(|batch| batch.changes.list.iter().any(concerns))
    }

    /// Lets this process continue the feed of the process before it, in a replicated store without a root. This is for
    /// programs that start anew for each measurement. Call it before the log is read. The caller promises that the log is
    /// never restored from a backup or copied: two processes that continue one feed fork it.
    pub fn continue_feed(&mut self) {
        self.core.continues_feed = true;
    }

    /// The triggers of the store, to subscribe and unsubscribe callbacks.
    pub fn triggers_mut(&mut self) -> &mut Triggers {
        &mut self.core.triggers
    }

    /// The resolvers of the store, to register more.
    pub fn resolvers_mut(&mut self) -> &mut Resolvers {
        &mut self.core.resolvers
    }

    /// The tree that readers see. `O(1)`.
    #[must_use]
    pub fn published(&self) -> &Snapshot {
        &self.core.published.tree
    }

    /// The revision of [`published`](Self::published).
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.core.revision()
    }

    /// The store's address.
    #[must_use]
    pub fn address(&self) -> &StoreAddress {
        &self.core.address
    }

    /// The id that replicas of the store share. It has no meaning for an owned store.
    #[must_use]
    pub fn id(&self) -> StoreId {
        let replica = self.authority.replica();
        replica.map_or_else(|| self.core.config.store_id(), |replica| replica.id)
    }

    /// Whether the store takes writes.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.core.is_open()
    }

    /// Handles one input, and appends the actions that follow from it to `out`, in the order in which they are to be done.
    pub fn handle(&mut self, now: Time, input: Input, out: &mut Vec<Output>) {
        Outputs::plain(out, |out| self.step(now, input.into(), out));
    }

    /// Like [`handle`](Self::handle), but a write is not logged and published yet, because further inputs follow at once.
    /// After the last one, [`next_wake_ms`](Self::next_wake_ms) says whether an [`Input::Tick`] is due.
    pub fn gather(&mut self, now: Time, input: Input, out: &mut Vec<Output>) {
        Outputs::plain(out, |out| self.step_gathering(now, input.into(), out));
    }

    /// [`handle`](Self::handle) of the extended port. A driver that uses this port passes all inputs through it.
    pub fn handle_extended(
        &mut self,
        now: Time,
        input: ExtendedInput,
        out: &mut Vec<ExtendedOutput>,
    ) {
        Outputs::extended(out, |out| self.step(now, input, out));
    }

    /// [`gather`](Self::gather) of the extended port.
    pub fn gather_extended(
        &mut self,
        now: Time,
        input: ExtendedInput,
        out: &mut Vec<ExtendedOutput>,
    ) {
        Outputs::extended(out, |out| self.step_gathering(now, input, out));
    }

    fn step(&mut self, now: Time, input: ExtendedInput, out: &mut Outputs) {
        self.take(now, input, out);
        self.finish(now, out);
    }

    fn step_gathering(&mut self, now: Time, input: ExtendedInput, out: &mut Outputs) {
        let is_write = matches!(
            &input,
            ExtendedInput::Plain(Input::Request {
                request: Request::Write(_),
                ..
            }) | ExtendedInput::Request {
                request: ExtendedRequest::Write { .. },
                ..
            }
        );
        if !is_write && !self.core.config.logged {
            // Without a log, a read sees all writes before it.
            self.go_on(now, out);
        }
        self.take(now, input, out);
        // A full ticket would refuse the next write.
        if !is_write || !self.is_open() || self.core.tickets.is_full() {
            self.finish(now, out);
        }
    }

    fn finish(&mut self, now: Time, out: &mut Outputs) {
        self.go_on(now, out);
        if let Authority::Replicated(own) = &mut self.authority {
            own.check_clock(now, out);
        }
        self.authority.note_time(now);
        self.core.complain(out);
    }

    fn take(&mut self, now: Time, input: ExtendedInput, out: &mut Outputs) {
        match input {
            ExtendedInput::Plain(input) => self.take_plain(now, input, out),
            ExtendedInput::Request {
                id,
                caller,
                request,
                ..
            } => match request {
                ExtendedRequest::Write { intent, extras } => {
                    self.write(now, id, &caller, &intent, &extras, out);
                }
                _ => {
                    let message = "this request goes to a process, not to a store";
                    let result = Err(Refusal::new(RefusalKind::Unsupported, message));
                    out.push(Output::Answer { id, result });
                }
            },
        }
    }

    fn take_plain(&mut self, now: Time, input: Input, out: &mut Outputs) {
        let core = &mut self.core;
        match input {
            Input::Recovered { chunk, last } => self.recovered(now, chunk, last, out),
            Input::Request {
                id,
                caller,
                timeout_ms,
                request,
            } => {
                self.request(now, id, &caller, timeout_ms, request, out);
            }
            Input::Cancel(id) => core.cancel(now, id, out),
            Input::Credit { id, changes } => core.credit(id, changes, out),
            Input::Durable { ticket } => {
                if let Some(sealed) = core.tickets.durable(ticket) {
                    self.release(now, sealed, out);
                }
            }
            Input::PersistFailed { message } => core.fence(message, out),
            Input::Checkpointed { is_written: true } if !core.was_open => core.found_checkpoint(),
            Input::Checkpointed { is_written } => core.checkpointed(is_written, out),
            Input::Resolved { flight, result } => core.resolved(now, flight, result, out),
            Input::ErrandDone { errand, result } => {
                if !(self.authority).errand_done(core, now, errand, &result, out) {
                    core.errand_done(now, errand, result, out);
                }
            }
            Input::Gossip(gossip) => {
                let replicated = config::Authority::Replicated;
                let is_replica = self.authority.kind() == replicated
                    || core.config.authority == Some(replicated);
                core.note_neighbour(&gossip, is_replica, out);
                self.authority.message(core, now, gossip, out);
            }
            // A store asks for all these trees again when it opens.
            Input::Source(_) if !core.is_open() => {}
            Input::Source(source) => self.authority.source(source),
            Input::Called { errand, outcome } => self.authority.called(errand, outcome),
            Input::Tick => {
                core.tick(now, out);
                self.authority.tick(core, now, out);
            }
        }
    }

    /// Monotonic time in ms at which the store needs the next [`Input::Tick`]. `None`: it waits for other inputs only.
    #[must_use]
    pub fn next_wake_ms(&self) -> Option<u64> {
        let own = self.core.next_wake_ms();
        let authority = self.authority.next_wake_ms(&self.core);
        own.into_iter().chain(authority).min()
    }

    fn request(
        &mut self,
        now: Time,
        id: RequestId,
        caller: &Caller,
        timeout_ms: u64,
        request: Request,
        out: &mut Outputs,
    ) {
        let core = &mut self.core;
        let answer = |result| Output::Answer { id, result };
        match request {
            Request::OpenSession => core.open_session(id, caller, out),
            Request::CloseSession { session } => core.close_session(id, caller, session, out),
            Request::Write(intent) => self.write(now, id, caller, &intent, &[], out),
            Request::Read(read) if read.tree == ReadTree::Present => {
                core.read(now, id, caller, timeout_ms, *read, out);
            }
            Request::NextPage(cursor) => out.push(answer(core.next_page(now, caller, cursor))),
            Request::EndRead { read } => {
                core.reads.end(caller, read);
                out.push(answer(Ok(Reply::Done)));
            }
            Request::Refresh { path } => core.refresh(now, id, caller, timeout_ms, &path, out),
            Request::Watch(watch) => core.watch(id, &watch, out),
            Request::Status | Request::Topics => {
                let message = "a status request goes to a process, not to a store";
                out.push(answer(Err(Refusal::new(RefusalKind::Unsupported, message))));
            }
            Request::Blob(_) => {
                let message = "a blob request goes to a process, not to a store";
                out.push(answer(Err(Refusal::new(RefusalKind::Unsupported, message))));
            }
            Request::Checkpoint => core.checkpoint_now(id, out),
            Request::Read(_)
            | Request::Feeds { .. }
            | Request::Drafts(_)
            | Request::History(_)
            | Request::Control(_)
            | Request::MarkCheckpoint { .. } => {
                self.authority.ask(core, now, id, caller, request, out);
            }
        }
    }

    fn write(
        &mut self,
        now: Time,
        id: RequestId,
        caller: &Caller,
        intent: &Intent,
        extras: &[Extra],
        out: &mut Outputs,
    ) {
        if !self.core.takes_more(id, out) {
            return;
        }
        match admit(&self.core.head, caller, intent) {
            Admission::Judge { session } => {
                let result = self.carry_out(now, caller, intent, extras, session);
                self.core.reset_missing(out);
                self.core.tickets.answer(id, result);
            }
            Admission::Answered { ticket, result } => {
                self.core.tickets.answer_with(ticket, id, result);
            }
            Admission::Refused(refusal) => self.core.tickets.answer(id, Err(refusal)),
        }
    }

    /// Seals and releases tickets until one is on its way to the disk, or none is left.
    fn go_on(&mut self, now: Time, out: &mut Outputs) {
        // Until the log has been read, head may differ from the state on disk, so none of it may be shown.
        while self.is_open() {
            self.carry_out_emitted(now, out);
            self.follow_rules(now, out);
            let due = self.checkpoint_is_due();
            self.authority.seal(&mut self.core, now, due);
            if let Some(why) = self.core.defect.take() {
                return self.core.fence(why, out);
            }
            let due = self.checkpoint_is_due();
            let Core {
                head,
                tickets,
                forwards,
                checkpoint,
                ..
            } = &mut self.core;
            let image = |untold: &[Batch]| {
                due.then(|| {
                    let topics = forwards.topics_for_image(head.revision, untold);
                    let forwards = forwards.cursors_for_image(&head.forwards, untold);
                    Box::new(Image::new(head, forwards, topics, &self.authority))
                })
            };
            match tickets.seal(|| (head.bag.snapshot(), head.revision), image) {
                None => return self.show_if_caught_up(out),
                Some(Step::Persist { ticket, records }) => {
                    if due {
                        checkpoint.under_way = true;
                        checkpoint.bytes_since = 0;
                        checkpoint.changes_since = 0;
                        checkpoint.history_bytes = self.authority.history_bytes();
                    }
                    checkpoint.bytes_since += records.iter().map(Vec::len).sum::<usize>();
                    forwards.note_sealed(&head.forwards);
                    out.push(Output::Persist { ticket, records });
                    // Writes of triggers that waited for room come before later requests.
                    self.carry_out_emitted(now, out);
                    return;
                }
                Some(Step::Release(sealed)) => self.release(now, *sealed, out),
            }
        }
    }

    /// Opens a store whose log is new, or that has no log.
    pub(crate) fn opened_for_the_first_time(&mut self) {
        let core = &mut self.core;
        let incarnation = core.new_incarnation();
        core.log_and_replay(Record::Incarnation(incarnation));
        if core.config.authority == Some(config::Authority::Replicated) {
            let root = (core.config.replication.as_ref()).and_then(|replication| replication.root);
            let id = core.config.store_id();
            let record = Record::Replica { id, root };
            core.log(&record);
            let replication = core.config.replication.as_ref();
            let replayed = (self.authority).replay(&mut core.head, replication, record);
            if let Err(error) = replayed {
                core.defect = Some(error.to_string());
            }
        }
        if let Some(options) = core.ruling.as_ref().map(Ruling::options) {
            core.log(&Record::Rules(options.clone()));
            self.authority = Authority::Rules(Box::new(Ruled::new(options)));
        }
        core.state = State::Open;
    }
}

impl Core {
    fn next_wake_ms(&self) -> Option<u64> {
        // Changes may have gathered since the last input, for example by a new derived value.
        let now = (self.is_open() && self.tickets.is_due()).then_some(0);
        [
            now,
            self.resolvers.next_wake(),
            self.waiting.next_deadline_ms(),
            self.reads.next_deadline_ms(),
            // While the log is read again, no cursor can be logged, even if it is due.
            self.forwards.next_wake_ms().filter(|_| self.is_open()),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    fn tick(&mut self, now: Time, out: &mut Outputs) {
        self.reads.expire(now);
        self.resolver_tick(now, out);
        self.waiting_tick(now, out);
        self.forwards_tick(now, out);
    }
}

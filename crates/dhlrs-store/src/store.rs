//! The store as one state machine: it takes requests, and returns answers and changes.

mod publications;
mod queries;
#[cfg(feature = "replicated")]
mod replica;
#[cfg(feature = "rules")]
mod rules;
mod settings;

use dhlrs_clock::Time;
use dhlrs_path::NodeName;
use dhlrs_resolver::Resolvers;
use dhlrs_store_core::config::{self, Config};
use dhlrs_store_core::error::{StoreError, StoreErrorKind};
use dhlrs_store_core::port::{Input, Output, Outputs, Turn};
use dhlrs_store_core::serving::derivations::Derivations;
use dhlrs_store_core::state::deadlines::Counting;
use dhlrs_store_core::state::{Phase, State};
use dhlrs_store_outlets::{Duty, Forwards, Mirroring};
use dhlrs_wire::Request;

use crate::kinds::native::Native;
use crate::kinds::strong::{STRONG_GROUP_BYTES_MAX, Strong};
use crate::kinds::{Kind, KindName, Setup};
use crate::machine::commit_groups::go_on;
use crate::machine::deferred_sync::next_sync_ms;
use crate::machine::expiry::next_expiry_ms;
use crate::machine::inputs;
use crate::machine::recover::{Recovery, opened_for_the_first_time};
use crate::machine::writing::Writer;
use crate::serving::Serving;

/// One store as a state machine without IO. [`step`](Self::step) takes an [`Input`](crate::Input) and returns the actions that follow
/// from it.
///
/// Every change passes the same five steps: intent, order, log, apply, notify. The kind of the store decides what is written.
#[derive(Debug)]
pub struct Store {
    state: State,
    serving: Serving,
    kind: Kind,
    setup: Setup,
    /// The state of the log recovery in progress. Empty while the store is open.
    recovery: Box<Recovery>,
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

    /// Creates a read-only copy of another store. The mirror polls its source through
    /// [`Output::OutgoingRequest`](crate::Output::OutgoingRequest).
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
        let setup = Setup {
            #[cfg(feature = "rules")]
            rules: Default::default(),
            mirroring: Some(mirroring),
        };
        Self::with(config, resolvers, setup)
    }

    fn with(mut config: Config, resolvers: Resolvers, setup: Setup) -> Result<Self, StoreError> {
        if config.forwards.len() > config::FORWARDS_MAX {
            let found = config.forwards.len();
            let limit = config::FORWARDS_MAX;
            let what = format!("too many forwards for one store: {found}, limit {limit}");
            return Err(StoreError::new(StoreErrorKind::Config, what));
        }
        if let Some(kind) = KindName::asked(&config, &setup).filter(|kind| !kind.is_built()) {
            return Err(kind.lacks_feature());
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
        #[cfg(feature = "replicated")]
        config.views.extend(dhlrs_store_replica::records_view());
        let state = State::new(config);
        let mut store = Self {
            serving: Serving::new(&state, resolvers, derivations),
            state,
            kind: Kind::Owned,
            setup,
            recovery: Box::default(),
        };
        if !store.state.config.logged {
            opened_for_the_first_time(&mut store.writer());
            let state = &mut store.state;
            store.serving.derivations.show_all(&mut state.head.bag);
            state.published.tree = state.head.bag.snapshot();
            // Nothing waits yet, so there is no output.
            let (now, mut none) = (Time::default(), Outputs::default());
            store
                .writer()
                .with_kind(|kind, cx| kind.opened(cx, now, &mut none));
            store
                .writer()
                .forwarding()
                .begin_forwards(now, true, &mut none);
        }
        Ok(store)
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
            go_on(&mut self.writer(), now, out);
        }
        self.state.head.deadlines.note_time(now);
        self.serving.forwards.now = now;
        let (mut writer, recovery) = self.parts();
        inputs::take(&mut writer, recovery, now, input, out);
        // A full commit group would refuse the next write.
        if turn == Turn::Ends
            || !is_write
            || !self.state.is_open()
            || self.state.commit_groups.is_full()
        {
            inputs::finish(&mut self.writer(), now, out);
        }
    }

    /// Returns the monotonic time in ms at which the store needs the next [`Input::Tick`](crate::Input::Tick). `None`:
    /// it waits for other inputs only.
    #[must_use]
    pub fn next_wake_ms(&self) -> Option<u64> {
        // Changes may have accumulated since the last input, for example from a new derived value.
        let now = (self.state.is_open() && self.state.commit_groups.is_due()).then_some(0);
        let serving = self.serving.next_wake_ms(&self.state);
        let kind = self
            .kind
            .next_wake_ms(&self.state, &self.serving.neighbours);
        [
            now,
            serving,
            kind,
            next_expiry_ms(&self.state, &self.kind),
            next_sync_ms(&self.state),
        ]
        .into_iter()
        .flatten()
        .min()
    }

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
        state.commit_groups.bytes_max = STRONG_GROUP_BYTES_MAX;
        serving.forwards = Forwards::new(&state.config, cluster, Duty::StandsBy);
        serving.reads.number_from(state.random());
        serving.derivations.show_all(&mut state.head.bag);
        state.published.tree = state.head.bag.snapshot();
        Ok(store)
    }

    fn writer(&mut self) -> Writer<'_> {
        self.parts().0
    }

    fn parts(&mut self) -> (Writer<'_>, &mut Recovery) {
        let writer = Writer {
            state: &mut self.state,
            serving: &mut self.serving,
            kind: &mut self.kind,
            setup: &self.setup,
        };
        (writer, &mut self.recovery)
    }
}

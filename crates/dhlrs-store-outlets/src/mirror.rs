//! The mirror store kind. A mirror follows the tree of another store (its source), and accepts no other writes.
//!
//! A mirror repeatedly polls its source for the changes since its last revision; the code calls a poll a *question*.
//! The mirror writes the difference to its own tree as ordinary changes, so readers, watches and rules need no special
//! handling.

mod health;
mod source_requests;

use std::collections::VecDeque;

use dhlrs_bag::GuardedEdit;
use dhlrs_clock::Time;
use dhlrs_path::{Address, Path, StoreAddress};
use dhlrs_store_core::durable::freshness::{Standing, UNKNOWN_AGE_MS_MIN, UpToDate};
use dhlrs_store_core::durable::lineage::MirroredOrigin;
use dhlrs_store_core::durable::mirror::{MirrorOptions, Mirrored};
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::error::{StoreError, StoreErrorKind};
use dhlrs_store_core::kinds::concluded::Concluded;
use dhlrs_store_core::kinds::owned;
use dhlrs_store_core::port::Outputs;
use dhlrs_store_core::state::State;
use dhlrs_store_core::write::apply::Decided;
use dhlrs_store_core::write::order::Ordered;
use dhlrs_store_core::write::size_limit::Room;
use dhlrs_wire::{Intent, RESTORED_WITHOUT_REACTIONS, Refusal, RefusalKind, Revision};

use crate::mirror::health::Health;
use crate::mirror::source_requests::{Asking, Replacement};

/// The maximum number of source addresses per mirror.
const ADDRESSES_MAX: usize = 16;

/// The configuration of a mirror.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub struct Mirroring {
    addresses: Vec<StoreAddress>,
    path: Path<'static>,
    every_ms: u64,
}

impl Mirroring {
    /// Mirrors the bag node at this address, and its descendants.
    pub fn of(source_address: &Address) -> Self {
        Self {
            addresses: vec![source_address.store().clone()],
            path: source_address.path().borrowed().into_owned(),
            every_ms: 0,
        }
    }

    /// Adds a fallback store, which is polled if all previously added stores fail.
    pub fn or(mut self, store: StoreAddress) -> Self {
        self.addresses.push(store);
        self
    }

    /// Sets the pause between an answer and the next poll.
    pub fn every_ms(mut self, pause_ms: u64) -> Self {
        self.every_ms = pause_ms;
        self
    }

    /// Returns the part of the source that is copied.
    #[must_use]
    pub const fn path(&self) -> &Path<'static> {
        &self.path
    }

    pub fn check(&self, own: &StoreAddress) -> Result<(), StoreError> {
        let what = if !self.path.labels_only() || self.path.query().is_some() {
            format!("{}: the path of a mirror must consist of labels", self.path)
        } else if self.addresses.len() > ADDRESSES_MAX {
            format!("a mirror must have at most {ADDRESSES_MAX} addresses")
        } else if self.addresses.contains(own) {
            format!("{own} cannot be a mirror of itself")
        } else {
            return Ok(());
        };
        Err(StoreError::new(StoreErrorKind::Config, what))
    }

    pub fn options(&self) -> MirrorOptions {
        MirrorOptions {
            addresses: self.addresses.iter().map(ToString::to_string).collect(),
            path: self.path.to_string(),
            every_ms: self.every_ms,
        }
    }
}

/// The state that only a mirror has.
#[derive(Debug)]
pub struct Mirror {
    options: MirrorOptions,
    addresses: Vec<StoreAddress>,
    path: Path<'static>,
    /// The source state recorded in the log. `None`: the tree is incomplete.
    mirrored: Option<Mirrored>,
    /// The newest revision of the source that head equals. `None`: the next answer has to be a full copy.
    since: Option<Revision>,
    /// Whether the copy may be that of 0.1, whose children are in any order, so that the next answer has to be a full copy.
    lacks_order: bool,
    up_to_date: UpToDate,
    /// The index in `addresses` of the address that is being polled.
    asks: usize,
    phase: Phase,
    /// The addresses of the upstream mirrors, including the source itself if it is a mirror.
    pub upstream: Vec<String>,
    /// Whether the store itself is writing.
    pub is_writing: bool,
    health: Health,
    /// The store that answers in place of the source, until it is accepted. `None`: the last answer came from no such store.
    replacement: Option<Replacement>,
}

#[derive(Debug)]
enum Phase {
    /// The next poll is due at this monotonic time in ms.
    Paused(u64),
    Asking(Asking),
    Writing(PendingAnswer),
    /// The answer is in the commit group `commit_group`. The next poll follows `pause_ms` after its release.
    Storing {
        commit_group: u64,
        pause_ms: u64,
    },
}

/// An answer from the source that is being applied to the mirror's tree.
#[derive(Debug)]
struct PendingAnswer {
    /// The edits of each intent that remains to be applied.
    intents: VecDeque<Vec<GuardedEdit>>,
    revision: Revision,
    up_to_date: UpToDate,
    /// Whether the answer's revision is written to the log.
    is_logged: bool,
    is_restore: bool,
    /// Whether the source has a newer revision.
    has_more: bool,
}

impl Mirror {
    pub fn new(options: MirrorOptions, mirrored: Option<Mirrored>) -> Box<Self> {
        let addresses = options.addresses.iter().filter_map(|own| own.parse().ok());
        Box::new(Self {
            addresses: addresses.collect(),
            path: Path::parse(&options.path)
                .map(Path::into_owned)
                .unwrap_or_default(),
            options,
            mirrored,
            since: mirrored.map(|own| own.revision),
            lacks_order: false,
            up_to_date: UpToDate::NEVER,
            asks: 0,
            phase: Phase::Paused(0),
            upstream: Vec::new(),
            is_writing: false,
            health: Health::default(),
            replacement: None,
        })
    }

    /// Returns the mirror with new options. If the mirrored path has changed, the tree is marked as incomplete.
    pub fn with_options(&self, options: MirrorOptions) -> Box<Self> {
        let mirrored = self.mirrored.filter(|_| options.path == self.options.path);
        Self::new(options, mirrored)
    }

    pub fn set_mirrored(&mut self, mirrored: Option<Mirrored>) {
        (self.mirrored, self.since) = (mirrored, mirrored.map(|own| own.revision));
    }

    pub fn image(&self) -> (MirrorOptions, Option<Mirrored>) {
        (self.options.clone(), self.mirrored)
    }

    /// Starts the mirror once its store is open. `configured` is `None` if the mirror was found on disk but is not in
    /// the configuration.
    pub fn opened(&mut self, state: &mut State, now: Time, configured: Option<&Mirroring>) {
        let lacks_order = state.head.lineage.mirrored_origin == MirroredOrigin::Unknown;
        if let Some(options) = configured
            .map(Mirroring::options)
            .filter(|new| *new != self.options)
        {
            state.log(&Record::Mirror(options.clone()));
            if options.addresses.first() != self.options.addresses.first() {
                state.log_and_replay(Record::MirroredOrigin(None));
            }
            *self = *self.with_options(options);
        }
        self.lacks_order = lacks_order && self.mirrored.is_some();
        // The wall clock may have been set back.
        let age_ms = |own: Mirrored| {
            now.wall_ms
                .saturating_sub(own.wall_ms)
                .max(UNKNOWN_AGE_MS_MIN)
        };
        self.up_to_date = (self.mirrored).map_or(UpToDate::NEVER, |own| {
            UpToDate::aged(now.monotonic_ms, age_ms(own))
        });
        // Head is on disk, and readers get it at once.
        if state.published.revision == state.head.revision {
            state.published.standing = self.standing();
        }
    }

    /// Returns head's completeness and freshness.
    pub const fn standing(&self) -> Standing {
        Standing {
            is_complete: self.mirrored.is_some(),
            up_to_date: Some(self.up_to_date),
        }
    }

    pub fn order(
        &self,
        state: &mut State,
        intent: &Intent,
        revision: u64,
        room: Room,
    ) -> Result<(Ordered, Decided), Refusal> {
        if self.is_writing {
            return owned::order(state, intent, revision, room);
        }
        let (own, source_address) = (&state.config.name, self.source_address());
        let message = format!(
            "{own} is a mirror, and accepts no writes: write to its source, {source_address}"
        );
        Err(Refusal::new(RefusalKind::Invalid, message))
    }

    /// Returns the refusal of a read while the mirror is incomplete.
    pub fn incomplete(&self, state: &State) -> Refusal {
        let (own, source_address) = (&state.config.name, self.source_address());
        let mut message = format!("the mirror {own} has no complete copy of {source_address} yet");
        if let Some(error) = self.health.present_error() {
            message = format!("{message}: {error}");
        }
        Refusal::new(RefusalKind::Unavailable, message)
    }

    /// Returns the store that the mirror polls. `None`: that store depends on the mirror.
    pub fn source(&self) -> Option<&StoreAddress> {
        self.addresses
            .get(self.asks)
            .filter(|_| !self.health.is_in_circle)
    }

    fn source_address(&self) -> &str {
        self.options.addresses.first().map_or("", String::as_str)
    }

    /// Advances the mirror by one step. Returns the next edits from the source's answer, which the caller executes.
    /// `None`: there is nothing to write now.
    pub fn go_on(&mut self, state: &mut State, now: Time, out: &mut Outputs) -> Option<Concluded> {
        if let Phase::Writing(answer) = &mut self.phase {
            if !answer.intents.is_empty() {
                let edits = answer
                    .intents
                    .pop_front_if(|_| !state.commit_groups.is_full())?;
                // A crash may leave only a part of the answer in the log.
                if self.mirrored.take().is_some() {
                    state.log(&Record::Mirrored(None));
                }
                let address = self.options.addresses.get(self.asks)?;
                let reason = if answer.is_restore {
                    RESTORED_WITHOUT_REACTIONS.to_owned()
                } else {
                    format!("{address}@{}", answer.revision.number)
                };
                return Some(Concluded::of(edits, reason));
            }
            let (revision, wall_ms) = (answer.revision, now.wall_ms);
            if answer.is_logged {
                self.mirrored = Some(Mirrored { revision, wall_ms });
                state.log(&Record::Mirrored(self.mirrored));
            }
            (self.since, self.lacks_order) = (Some(revision), false);
            let (commit_group, mut pause_ms) = (state.commit_groups.number(), 0);
            if !answer.has_more {
                (self.up_to_date, pause_ms) = (answer.up_to_date, self.options.every_ms);
            }
            self.phase = Phase::Storing {
                commit_group,
                pause_ms,
            };
        }
        if let Phase::Storing {
            commit_group,
            pause_ms,
        } = self.phase
            && (commit_group <= state.commit_groups.released() || state.commit_groups.is_idle())
        {
            out.extend(self.health.published(now, self.up_to_date));
            self.phase = Phase::Paused(now.monotonic_ms.saturating_add(pause_ms));
        }
        if matches!(self.phase, Phase::Paused(until_ms) if until_ms <= now.monotonic_ms) {
            self.ask(state, now, out);
        }
        None
    }

    /// Returns the monotonic time in ms at which [`go_on`](Self::go_on) is due. `None`: the mirror waits for an answer
    /// or for the disk.
    pub const fn next_wake_ms(&self) -> Option<u64> {
        match self.phase {
            Phase::Paused(until_ms) => Some(until_ms),
            _ => None,
        }
    }
}

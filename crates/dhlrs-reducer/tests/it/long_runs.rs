//! Runs that a reducer keeps in place of their events: it tells the same as one that got the events alone.

use dhlrs_clock::{Stamp, Time};
use dhlrs_feed::{
    Cell, Dep, Epoch, Event, EventId, FeedEnd, FeedId, HomePath, NewEvent, Payload, RunLimits,
    RunWriter, StoreId, TreeOp,
};
use dhlrs_identity::KeyedHashSigner;
use dhlrs_process_testkit::{Random, repetitions};
use dhlrs_reducer::Reducer;

use crate::history::author;
use crate::images::{chunks, restored};
use crate::scene::label;

const NOW_MS: u64 = 1_000_000;

fn feed() -> FeedId {
    FeedId::new(author(0), Epoch::default())
}

/// Two reducers of one feed. Only `with_runs` gets the runs.
struct Pair {
    with_runs: Reducer,
    without: Reducer,
    events: Vec<(Event, EventId)>,
    stamps: u64,
}

impl Pair {
    fn new() -> Self {
        Self {
            with_runs: Reducer::without_root(),
            without: Reducer::without_root(),
            events: Vec::new(),
            stamps: 0,
        }
    }

    /// Writes a transaction as a run. The root has no scalar, so a write to it makes the transaction void.
    fn write(&mut self, count: usize, is_void: bool, as_run: bool) {
        let end = FeedEnd {
            seq: self.events.len() as u64,
            id: self.events.last().map_or(EventId::NONE, |(_, id)| *id),
        };
        let store = StoreId::new("main", None);
        let mut writer = RunWriter::resume(store, feed(), RunLimits::default(), end, None);
        let transaction = (0..count).map(|_| {
            self.stamps += 1;
            let leaf = label(&format!("n{}", self.stamps % 50));
            let node = match is_void {
                true => HomePath::root(),
                false => HomePath::root().child(leaf, 0).unwrap(),
            };
            let (cell, value) = (Cell::Scalar, (self.stamps as i64).into());
            NewEvent {
                stamp: Stamp::from_bits(self.stamps),
                deps: Vec::new(),
                payload: Payload::Tree(TreeOp::Write { node, cell, value }),
            }
        });
        let signer = KeyedHashSigner::new([0; 32], author(0));
        let written = writer.append(Time::default(), (0, EventId::NONE), transaction, &signer);
        let events = written.unwrap().events.into_vec();
        match writer.open_run().filter(|_| as_run) {
            Some(run) => self.with_runs.take_in_run(run, events.clone(), NOW_MS),
            None => self.with_runs.take_in(events.clone(), NOW_MS),
        }
        self.without.take_in(events.clone(), NOW_MS);
        self.events.extend(events);
        let changes = self.with_runs.reduce([], [], NOW_MS);
        assert_eq!(changes.nodes, self.without.reduce([], [], NOW_MS).nodes);
    }

    fn retract(&mut self, seq: usize) {
        self.events.truncate(seq);
        for reducer in [&mut self.with_runs, &mut self.without] {
            reducer.retract(&feed(), seq as u64, NOW_MS);
        }
    }

    fn assert_equal(&mut self) {
        let (own, other) = (&mut self.with_runs, &mut self.without);
        assert_eq!(own.state_hash(), other.state_hash());
        assert_eq!(
            own.history().reduced_of(&feed()),
            other.history().reduced_of(&feed())
        );
        let feed = feed();
        let stored = own.events_of(&feed, 0).map(|own| (own.event, own.id));
        assert!(stored.eq(self.events.iter().map(|(event, id)| (event, *id))));
        for &(Event { dot, .. }, id) in &self.events {
            assert_eq!(own.is_void(&dot), other.is_void(&dot));
            assert!(own.is_on_chain(&Dep { dot, id }));
            let id = EventId::NONE;
            assert_eq!(
                own.is_on_chain(&Dep { dot, id }),
                own.is_void(&dot).is_none()
            );
        }
    }
}

#[test]
fn runs_of_any_length_are_read_cut_and_restored_like_their_events() {
    for seed in 0..repetitions(10, 40) {
        let (mut pair, mut random) = (Pair::new(), Random::new(seed));
        for _ in 0..30 {
            match random.below(9) {
                0 => pair.retract(pair.events.len().saturating_sub(random.below(200))),
                1 => pair.with_runs = restored(&pair.with_runs),
                2 => pair.with_runs.shrink(),
                3 | 4 => (0..random.below(80)).for_each(|_| pair.write(1, false, false)),
                _ => pair.write(1 + random.below(200), random.one_in(5), !random.one_in(4)),
            }
            if random.one_in(3) {
                pair.assert_equal();
            }
        }
        pair.assert_equal();
        assert!(chunks(&restored(&pair.with_runs)) == chunks(&pair.with_runs));
    }
}

#[test]
fn an_image_has_no_ids_for_the_events_of_a_run() {
    let mut pair = Pair::new();
    (0..5).for_each(|_| pair.write(2_000, false, true));
    let bytes = |reducer| chunks(reducer).concat().len();
    assert!(bytes(&pair.with_runs) + 10_000 * 32 < bytes(&pair.without));
}

//! Measured guarantees of replicas: bytes on the wire, crashes without data loss, and malicious peers.
//!
//! The full size of the first two tests is `DHLRS_LINE_SETS=10000 DHLRS_CRASHES=1000`.

use std::sync::Arc;

use dhlrs_bag::{Label, Value};
use dhlrs_clock::{STAMP_AHEAD_MS_MAX, Stamp};
use dhlrs_feed::{Cell, HomePath, Payload, StoreId, TreeOp};
use dhlrs_identity::{KeyedHashSigner, PublicKey};
use dhlrs_sim::{Author, Loss, NodeIndex, Stranger, mesh::full_run_bytes, run_message};
use dhlrs_store::Store;
use dhlrs_wire::{Message, RefusalKind, Route};

use crate::replicas::{FIELD, Field};
use crate::world::set;

/// The realm of all keys of a simulation.
pub(crate) const REALM: [u8; 32] = [0x51; 32];
/// When simulated clocks begin, in milliseconds.
pub(crate) const WALL_MS: u64 = 1_700_000_000_000;

fn asked(name: &str, usual: u64) -> u64 {
    let asked = std::env::var(name).ok();
    asked.map_or(usual, |text| text.parse().unwrap())
}

pub(crate) fn store(field: &Field, at: usize) -> &Store {
    let engine = field.cluster.engine(field.nodes[at]).unwrap();
    engine.store(&FIELD.parse().unwrap()).unwrap()
}

/// Both ends of a line write while its middle is down; then each run goes over each wire once.
#[test]
fn two_ends_that_never_meet_are_equal_for_the_bytes_of_their_runs() {
    let sets = asked("DHLRS_LINE_SETS", 600);
    let mut field = Field::line(6, 3);
    let middle = field.nodes[1];
    field.cluster.crash(middle, Loss::Process);
    for n in 0..sets {
        for at in [0, 2] {
            let value = i64::try_from(n * 2).unwrap() + i64::try_from(at).unwrap() / 2;
            field.write(at, set(&format!("n{at}.v{n}"), value));
        }
        if n % 64 == 63 {
            field.cluster.run_for(10);
        }
    }
    field.cluster.run_for(2_000);
    let before: Vec<_> = (field.wires.iter())
        .map(|wire| field.cluster.traffic(*wire))
        .collect();
    field.cluster.restart(middle);
    let count = 2 * sets + 2;
    let all_there = field.cluster.run_until(120_000, |cluster| {
        (0..3).all(|at| {
            let tree = cluster.published(NodeIndex(at), FIELD);
            tree.is_some_and(|tree| tree.len() == count)
        })
    });
    assert!(all_there, "not in time");
    field.cluster.run_for(1_000);
    field.assert_equal();
    for at in 0..3 {
        let reduced = store(&field, at).replica().reduced();
        for (feed, state) in store(&field, at).replica().feeds_held() {
            assert_eq!(reduced[&feed].seq, state.end.seq, "lag of n{at}");
        }
    }
    let floor = store(&field, 1).replica().run_bytes();
    let full = full_run_bytes(store(&field, 1)).unwrap();
    for (wire, before) in field.wires.iter().zip(before) {
        let ways = field.cluster.traffic(*wire).into_iter().zip(before);
        let bytes: u64 = ways.map(|(now, before)| now.bytes - before.bytes).sum();
        println!(
            "{sets} sets at each end: {bytes} bytes over a wire, their runs have {floor}: {:.3} (runs of 64: {full})",
            bytes as f64 / floor as f64
        );
        assert!(bytes * 10 <= floor * 13, "{bytes} bytes, runs have {floor}");
    }
}

/// Power is lost again and again in the midst of writes.
#[test]
fn a_writer_that_loses_power_again_and_again_loses_nothing_and_forks_no_feed() {
    let crashes = asked("DHLRS_CRASHES", 60);
    let mut field = Field::line(8, 2);
    let writer = field.nodes[0];
    let target = format!("n0/p/{FIELD}");
    let (mut number, mut acknowledged) = (0_i64, Vec::new());
    for round in 0..crashes {
        let mut calls = Vec::new();
        for _ in 0..4 {
            number += 1;
            let path = format!("k{}.v{number}", number % 7);
            let edits = vec![set(&path, number)];
            calls.push((
                path,
                number,
                field.cluster.write(writer, &target, edits, 5_000),
            ));
            let pause_ms = field.cluster.dice().roll(5);
            field.cluster.run_for(pause_ms);
        }
        // Before an acknowledgement, or about when a run is signed.
        let most_ms = if round % 2 == 0 { 4 } else { 70 };
        let while_writing_ms = field.cluster.dice().roll(most_ms);
        field.cluster.run_for(while_writing_ms);
        let is_done = |call| matches!(field.cluster.answer(call), Some(Ok(_)));
        let done = calls.into_iter().filter(|(_, _, call)| is_done(*call));
        acknowledged.extend(done.map(|(path, value, _)| (path, value)));
        let loss = [Loss::Unsynced, Loss::Torn][usize::from(round % 3 == 0)];
        field.cluster.crash(writer, loss);
        field.cluster.restart(writer);
        field.cluster.run_for(30);
        assert!(
            store(&field, 0).is_open(),
            "crash {round}: it does not start"
        );
    }
    field.cluster.run_for(30_000);
    field.assert_equal();
    println!(
        "{crashes} crashes, {} writes acknowledged",
        acknowledged.len()
    );
    assert!(acknowledged.len() > crashes.try_into().unwrap());
    for at in 0..2 {
        let tree = field.cluster.published(field.nodes[at], FIELD).unwrap();
        for (path, value) in &acknowledged {
            assert_eq!(tree.get(path), Some(&Value::from(*value)), "{path}");
        }
        let feeds = store(&field, at).replica().feeds_held().count();
        assert!(
            feeds as u64 <= crashes,
            "{feeds} feeds: at most one a process"
        );
        assert_eq!(
            store(&field, at).replica().feeds_closed().count(),
            0,
            "no fork"
        );
        assert_eq!(
            store(&field, at).replica().draft_events().count(),
            0,
            "no drafts"
        );
    }
}

/// The same author for the same number, who has written nothing yet.
fn author(number: u32) -> Author {
    author_from(number, WALL_MS)
}

fn author_from(number: u32, wall_ms: u64) -> Author {
    let mut key = [7; 32];
    key[..4].copy_from_slice(&number.to_be_bytes());
    let signer = KeyedHashSigner::new(REALM, PublicKey::from_bytes(key));
    let first = Stamp::new(wall_ms, 0).unwrap();
    Author::new(StoreId::new(FIELD, None), Arc::new(signer), first)
}

/// A scalar at a path of one step.
fn scalar(label: &str, value: i64) -> Payload {
    let node = HomePath::root().child(Label::new(label).unwrap(), 0);
    Payload::Tree(TreeOp::Write {
        node: node.unwrap(),
        cell: Cell::Scalar,
        value: Value::from(value),
    })
}

/// Two processes, and a neighbour of the first that says what a test likes.
pub(crate) struct Hostile {
    pub(crate) field: Field,
    stranger: Stranger,
}

impl Hostile {
    fn new(seed: u64) -> Self {
        Self::of(Field::line(seed, 2))
    }

    pub(crate) fn of(mut field: Field) -> Self {
        let name = "evil/p".parse().unwrap();
        let mut stranger = field.cluster.stranger(&name, field.nodes[0]);
        let own = Route {
            node: name,
            hops: 0,
        };
        stranger.send(&mut field.cluster, &Message::Announce(vec![own]));
        Self { field, stranger }
    }

    pub(crate) fn says(&mut self, bytes: Vec<u8>) {
        let store = *store(&self.field, 0).id().as_bytes();
        let message = Message::Gossip { store, bytes };
        self.stranger.send(&mut self.field.cluster, &message);
        self.field.cluster.run_for(5);
    }

    fn feeds(&self, at: usize) -> usize {
        store(&self.field, at).replica().feeds_held().count()
    }

    /// Checks that both honest replicas still exchange their writes and converge.
    #[track_caller]
    fn the_honest_go_on(&mut self) {
        for at in 0..2 {
            self.field.write(at, set(&format!("honest{at}"), 1));
        }
        self.field.cluster.run_for(30_000);
        self.field.assert_equal();
        for at in 0..2 {
            let tree = self.field.cluster.published(self.field.nodes[at], FIELD);
            let tree = tree.unwrap();
            assert!(tree.get("honest0").is_some() && tree.get("honest1").is_some());
        }
    }
}

#[test]
fn a_strangers_event_under_any_name_is_refused_and_locks_nobody_out() {
    let mut hostile = Hostile::new(11);
    let run = author(1).write(scalar("forged", 1)).unwrap();
    // Signed by one author, but attributed to the listening process and to an unknown process.
    let mut names = vec![*author(2).feed()];
    hostile.field.write(0, set("mine", 1));
    hostile.field.cluster.run_for(500);
    names.extend(
        store(&hostile.field, 0)
            .replica()
            .feeds_held()
            .map(|(feed, _)| feed),
    );
    for feed in &names {
        hostile.says(run_message(feed, &run));
    }
    assert_eq!(hostile.feeds(0), 1);
    let mut changed = run_message(author(1).feed(), &run);
    *changed.last_mut().unwrap() ^= 1;
    hostile.says(changed);
    assert_eq!(hostile.feeds(0), 1, "a wrong signature");
    hostile.the_honest_go_on();
}

/// One event has the greatest stamp that is reduced, another one a greater: that one is held.
#[test]
fn a_stamp_of_the_far_future_uses_up_no_stamps() {
    let mut hostile = Hostile::new(12);
    let far_ms = STAMP_AHEAD_MS_MAX + WALL_MS;
    for (number, wall_ms) in [(1, far_ms), (2, far_ms + WALL_MS)] {
        let mut liar = author_from(number, wall_ms);
        let run = liar.write(scalar(&format!("far{number}"), 1)).unwrap();
        hostile.says(run_message(liar.feed(), &run));
    }
    hostile.the_honest_go_on();
    for at in 0..2 {
        assert_eq!(hostile.feeds(at), 4, "both are relayed");
        let tree = store(&hostile.field, at).published();
        assert_eq!(tree.get("far1"), Some(&Value::from(1_i64)));
        assert_eq!(tree.get("far2"), None);
    }
}

#[test]
fn a_fork_is_proven_to_all_and_ends_the_liar_alone() {
    let mut hostile = Hostile::new(13);
    let (mut one, mut other) = (author(1), author(1));
    let feed = *one.feed();
    let (first, second) = (
        one.write(scalar("fork", 1)).unwrap(),
        other.write(scalar("fork", 2)).unwrap(),
    );
    hostile.says(run_message(&feed, &first));
    hostile.field.cluster.run_for(1_000);
    hostile.says(run_message(&feed, &second));
    hostile.the_honest_go_on();
    for at in 0..2 {
        let closed: Vec<_> = store(&hostile.field, at).replica().feeds_closed().collect();
        assert_eq!(closed, [(feed, 0)]);
    }
}

#[test]
fn events_that_come_too_early_wait_within_a_bound_and_displace_no_genuine_one() {
    let mut hostile = Hostile::new(14);
    for number in 0..30 {
        let mut author = author(number);
        author.write(scalar("early", 0)).unwrap();
        for value in 0..20 {
            let run = author.write(scalar("early", value)).unwrap();
            hostile.says(run_message(author.feed(), &run));
        }
    }
    assert_eq!(hostile.feeds(0), 0, "none of them is whole");
    hostile.the_honest_go_on();
}

#[test]
fn malformed_and_repeated_messages_of_every_kind_change_nothing() {
    let mut hostile = Hostile::new(15);
    let mut author = author(1);
    let run = author.write(scalar("once", 1)).unwrap();
    let run = run_message(author.feed(), &run);
    for _ in 0..5 {
        hostile.says(run.clone());
    }
    let revision = store(&hostile.field, 0).revision();
    for kind in 0..=12_u8 {
        for length in [0, 1, 7, 40, 200] {
            let dice = hostile.field.cluster.dice();
            let noise = (0..length).map(|_| u8::try_from(dice.roll(256)).unwrap());
            let bytes = std::iter::once(kind).chain(noise).collect();
            hostile.says(bytes);
        }
        let mut cut = run.clone();
        cut[0] = kind;
        cut.truncate(usize::from(kind) * 9 + 2);
        hostile.says(cut);
    }
    assert_eq!(store(&hostile.field, 0).revision(), revision);
    hostile.the_honest_go_on();
}

#[test]
fn a_full_replica_keeps_its_feeds_and_refuses_new_feeds() {
    const AUTHORS_MAX: usize = 50;
    let mut field = Field::line_with(16, 2, |config| {
        if let Some(replication) = &mut config.replication {
            replication.limits.authors_max = AUTHORS_MAX;
        }
    });
    // One has a feed before the replica is full, the other has none.
    field.write(1, set("early", 1));
    field.cluster.run_for(1_000);
    let mut hostile = Hostile::of(field);
    for number in 0..400 {
        let mut author = author(number);
        let run = author.write(scalar("bogus", i64::from(number))).unwrap();
        hostile.says(run_message(author.feed(), &run));
    }
    hostile.field.cluster.run_for(20_000);
    for at in 0..2 {
        // A tenth more is taken from others.
        assert_eq!(hostile.feeds(at), AUTHORS_MAX * 11 / 10, "n{at}");
    }
    let node = hostile.field.nodes[0];
    let target = format!("n0/p/{FIELD}");
    let edits = vec![set("late", 1)];
    let call = hostile.field.cluster.write(node, &target, edits, 5_000);
    hostile.field.write(1, set("early", 2));
    hostile.field.cluster.run_for(10_000);
    let refusal = hostile.field.cluster.answer(call).unwrap().clone();
    assert_eq!(refusal.unwrap_err().kind(), RefusalKind::StoreFull);
    let tree = hostile.field.cluster.published(node, FIELD).unwrap();
    assert_eq!(tree.get("early"), Some(&Value::from(2_i64)));
    hostile.field.assert_equal();
}

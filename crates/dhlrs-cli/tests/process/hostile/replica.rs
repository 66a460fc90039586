//! A neighbour of a replica that forges, forks, floods and makes up authors.

use std::sync::Arc;
use std::time::{Instant, SystemTime};

use dhlrs_bag::{Label, Text, Value};
use dhlrs_clock::Stamp;
use dhlrs_feed::{Cell, FeedLimits, HomePath, Payload, StoreId, TreeOp};
use dhlrs_identity::{Ed25519Signer, SecretKey};
use dhlrs_sim::{Author, run_message};
use dhlrs_wire::{Message, Route};
use serde_json::Value as Json;

use super::GROWTH_KIB_MAX;
use super::peer::{Attacker, Attempt};
use crate::asked;
use crate::mesh::{feeds, replica, until_equal};
use crate::served::Served;

const STORE: &str = "field";
/// The total size of out-of-order events in the short run: more than twice the buffer limit.
const FLOOD_MIB: usize = 40;
/// The number of unknown authors in the short run.
const AUTHORS: usize = 500;
/// The number of feeds that a replica accepts with `--authors-max 10000`.
const FEEDS_MAX: usize = 11_000;
/// A payload of an event that waits for others.
const EARLY_BYTES: usize = 60_000;
/// Such events of one made-up author.
const EARLY_OF_ONE: usize = 20;
/// The memory that a replica may use for a feed with one event.
const FEED_BYTES_MAX: u64 = 6 * 1024;
/// Far enough in the future that an event is held instead of applied.
const FAR_MS: u64 = 5_000 * 365 * 86_400_000;

struct Liar {
    attempt: Attempt,
    wall_ms: u64,
    authors: u64,
}

impl Liar {
    fn new(victim: &Served) -> Self {
        let attacker = Attacker::new(0, victim.address());
        let mut attempt = attacker.greet(|frame| frame);
        let own = Route {
            node: attacker.name().parse().unwrap(),
            hops: 0,
        };
        attempt.say(&Message::Announce(vec![own]));
        let wall = SystemTime::UNIX_EPOCH.elapsed().unwrap();
        Self {
            attempt,
            wall_ms: u64::try_from(wall.as_millis()).unwrap(),
            authors: 0,
        }
    }

    /// Creates a new, unknown author.
    fn author(&mut self) -> Author {
        self.authors += 1;
        author(self.authors, self.wall_ms)
    }

    fn says(&mut self, bytes: Vec<u8>) {
        let store = *StoreId::new(STORE, None).as_bytes();
        self.attempt.say(&Message::Gossip { store, bytes });
    }

    /// Passes an event on as a replica does.
    fn tells(&mut self, author: &mut Author, payload: Payload) {
        let run = author.write(payload).unwrap();
        self.says(run_message(author.feed(), &run));
    }
}

fn author(number: u64, wall_ms: u64) -> Author {
    let mut key = [0x66; 32];
    key[..8].copy_from_slice(&number.to_le_bytes());
    let signer = Ed25519Signer::new(SecretKey::from_bytes(key));
    let first = Stamp::new(wall_ms, 0).unwrap();
    Author::new(StoreId::new(STORE, None), Arc::new(signer), first)
}

fn scalar(label: &str) -> Payload {
    let node = HomePath::root().child(Label::new(label).unwrap(), 0);
    Payload::Tree(TreeOp::Write {
        node: node.unwrap(),
        cell: Cell::Scalar,
        value: Value::from(1_i64),
    })
}

fn standing_of(state: &Json, author: &Author) -> Json {
    let key = author.feed().author.to_string();
    let rows = state["feeds"].as_array().unwrap();
    let row = rows.iter().find(|row| row["author"] == key.as_str());
    row.unwrap_or(&Json::Null).clone()
}

/// Waits until the replica's status satisfies `holds`, for as long as it makes progress.
fn until(victim: &Served, mut holds: impl FnMut(&Json) -> bool) -> Json {
    let mut last = (Json::Null, Instant::now());
    loop {
        let mut state = feeds(victim);
        if holds(&state) {
            return state;
        }
        let done = Json::from(vec![state["events"].clone(), state["refused"].clone()]);
        if last.0 != done {
            last = (done, Instant::now());
        }
        if last.1.elapsed().as_secs() >= 120 {
            state["feeds"].take();
            panic!("{state:#}");
        }
    }
}

#[test]
fn a_replica_refuses_its_lying_neighbour_says_so_and_keeps_its_bounds() {
    let rounds = asked("DHLRS_HOSTILE_ROUNDS", 300);
    let limits = FeedLimits::default();
    let victim = replica("v/main", None).serve();
    let friend = replica("f/main", Some(victim.url())).serve();
    for node in [&victim, &friend] {
        node.run(&["set", &format!("//field/before.{}", &node.name()[..1]), "1"]);
    }
    until_equal(&[&victim, &friend]);
    let mut liar = Liar::new(&victim);

    let known = feeds(&victim);
    let mut forger = liar.author();
    let run = forger.write(scalar("forged")).unwrap();
    let mut named = *forger.feed();
    named.author = known["own"]["author"].as_str().unwrap().parse().unwrap();
    let (foreign, mut spoiled) = (run_message(&named, &run), run_message(forger.feed(), &run));
    *spoiled.last_mut().unwrap() ^= 1;
    for _ in 0..rounds {
        liar.says(foreign.clone());
        liar.says(spoiled.clone());
    }
    liar.attempt.finish();
    let refused = 2 * rounds as u64;
    let state = until(&victim, |state| state["refused"] == refused);
    assert_eq!(state["feeds"].as_array().unwrap().len(), 2);
    println!(
        "{refused} events under another's name or with a wrong signature: refused and counted"
    );

    let mut twin = liar.author();
    let mut other = author(liar.authors, liar.wall_ms);
    liar.tells(&mut twin, scalar("fork"));
    liar.tells(&mut other, Payload::Seen);
    let is_forked = |state: &Json| standing_of(state, &twin)["standing"] == "forked";
    until(&victim, is_forked);
    until(&friend, is_forked);
    let mut prophet = author(u64::MAX, liar.wall_ms + FAR_MS);
    liar.tells(&mut prophet, scalar("far"));
    until(&victim, |state| standing_of(state, &prophet)["future"] == 1);
    println!("a fork: shown as one by both replicas; a stamp of the far future: held");

    let before_kib = victim.memory_kib();
    let early = || Payload::Other {
        kind: Text::from("flood"),
        bytes: vec![0x5a; EARLY_BYTES],
    };
    // One known author and many unknown ones. The first event of each is never sent.
    let mut known_author = liar.author();
    liar.tells(&mut known_author, Payload::Seen);
    known_author.write(early()).unwrap();
    let began = Instant::now();
    let (mut sent, mut most_kib) = (0, before_kib);
    let flood_bytes = asked("DHLRS_HOSTILE_MIB", FLOOD_MIB) << 20;
    while sent < flood_bytes {
        let mut made_up = liar.author();
        made_up.write(early()).unwrap();
        for _ in 0..EARLY_OF_ONE {
            liar.tells(&mut made_up, early());
            liar.tells(&mut known_author, early());
            sent += 2 * EARLY_BYTES;
            // Unread frames have a limit of their own, which is not measured here.
            liar.attempt.finish();
        }
        most_kib = most_kib.max(victim.memory_kib());
    }
    let state = feeds(&victim);
    let pending = state["pending_bytes"].as_u64().unwrap();
    let grown_kib = most_kib - before_kib;
    println!(
        "{} MiB of events that come too early, in {:.1} s: {pending} bytes wait, memory grew by {grown_kib} KiB",
        sent >> 20,
        began.elapsed().as_secs_f64()
    );
    let pending_max = limits.pending_bytes_max as u64;
    assert!((pending_max / 2..=pending_max).contains(&pending));
    assert!(grown_kib <= pending_max / 1024 + GROWTH_KIB_MAX);

    let authors = asked("DHLRS_HOSTILE_AUTHORS", AUTHORS);
    let before_kib = victim.memory_kib();
    let began = Instant::now();
    let mut told = Vec::new();
    for n in 0..authors {
        let mut bogus = liar.author();
        // Most write something of their own, some all the same.
        let label = match n % 4 {
            0 => "everybody's".to_owned(),
            _ => format!("bogus{n}"),
        };
        let run = bogus.write(scalar(&label)).unwrap();
        told.push(run_message(bogus.feed(), &run));
    }
    let most = authors.min(FEEDS_MAX);
    let state = until(&victim, |state| {
        let are_there = state["feeds"].as_array().unwrap().len() >= most;
        if !are_there {
            // The replica drops events while its disk is busy, so send them again.
            told.iter().for_each(|bytes| liar.says(bytes.clone()));
            liar.attempt.finish();
        }
        are_there
    });
    let held = state["feeds"].as_array().unwrap().len();
    assert!(held <= FEEDS_MAX);
    assert_eq!(state["full"], authors > FEEDS_MAX);
    let grown_kib = victim.memory_kib().saturating_sub(before_kib);
    println!(
        "{authors} bogus authors in {:.1} s: {held} feeds held, memory grew by {grown_kib} KiB",
        began.elapsed().as_secs_f64()
    );
    assert!(grown_kib <= held as u64 * FEED_BYTES_MAX / 1024 + GROWTH_KIB_MAX);
    drop(liar);

    for node in [&victim, &friend] {
        node.run(&["set", &format!("//field/after.{}", &node.name()[..1]), "1"]);
    }
    until_equal(&[&victim, &friend]);
    for node in [&victim, &friend] {
        assert_eq!(node.run(&["ls", "//field/after"]).lines().count(), 2);
    }
    println!("the honest go on");
}

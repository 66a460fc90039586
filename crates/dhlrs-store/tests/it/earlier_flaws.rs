//! Known flaws of earlier replicated event logs. Each test states the property that rules one out.
//!
//! The others stand with what they are about: an author that loses its last events forks itself, `replicas`; one stamp
//! from the future, a stranger under any name, events that come too early, forks in silence, `mesh_proofs` of
//! `dhlrs-sim`.

use std::path::Path;

use allocation_counter::measure;
use dhlrs_bag::{Label, Text, Value};
use dhlrs_feed::{Cell, HomePath, OrderKey, Payload, TreeOp};
use dhlrs_storage::{Log, LogOptions};
use dhlrs_store::{GOSSIP_INTERVAL_MS, Gossip, Input, Output};

use crate::bench::Bench;
use crate::damage::{DIR, disk_of, disk_of_batches, read};
use crate::feeds::feeds;
use crate::mesh::Mesh;
use crate::stranger::{LINK, REALM, Stranger};

/// The maximum size of an announcement, regardless of how much there is to announce.
const ANNOUNCEMENT_BYTES_MAX: usize = 256;

fn first_segment() -> std::path::PathBuf {
    Path::new(DIR).join("00000000000000000001.log")
}

#[test]
fn a_last_record_that_was_cut_short_stops_no_start_and_sticks_to_no_other() {
    let mut node = Mesh::of(1).nodes.remove(0);
    for n in 0..20 {
        node.set("a", n);
    }
    // A write and its signature.
    let last = node.disk.split_off(node.disk.len() - 2);
    let whole = disk_of_batches(node.disk.chunks(1).chain([last.as_slice()]));
    let before = disk_of(&node.disk).read(&first_segment()).unwrap().len();
    let content = whole.read(&first_segment()).unwrap();
    assert!(content.len() > before + last.concat().len());
    for length in before..content.len() {
        let disk = whole.duplicate();
        let cut = content[..length].to_vec();
        disk.overwrite(&first_segment(), cut).unwrap();
        node.disk = read(&disk).unwrap();
        node.restart_as(crate::mesh::replicated(1, true), crate::bench::resolvers());
        assert_eq!(node.shown("a").as_deref(), Some("18"), "{length} bytes");

        // The next write must not continue a half-written record.
        let mut log = Log::open(disk.clone(), DIR, [1; 16], LogOptions::default()).unwrap();
        log.append(&last).unwrap();
        log.sync().unwrap();
        drop(log);
        node.disk = read(&disk).unwrap();
        node.restart_as(crate::mesh::replicated(1, true), crate::bench::resolvers());
        assert_eq!(node.shown("a").as_deref(), Some("19"), "{length} bytes");
    }
}

#[test]
fn data_altered_on_disk_is_not_taken_for_the_written_data() {
    let mut node = Mesh::of(1).nodes.remove(0);
    node.set("order", "unpaid");
    let at_value = |record: &Vec<u8>| record.windows(6).position(|bytes| bytes == b"unpaid");
    let written = node
        .disk
        .iter()
        .position(|record| at_value(record).is_some());
    node.disk.truncate(written.unwrap() + 1);
    let last = node.disk.last().unwrap();
    let disk = disk_of(&node.disk);
    let mut content = disk.read(&first_segment()).unwrap();
    // Between the value and the end of the file stands the rest of its record, and one byte.
    let at = content.len() - 1 - last.len() + at_value(last).unwrap();
    content[at] ^= 1;
    disk.overwrite(&first_segment(), content).unwrap();
    assert!(read(&disk).unwrap_err().is_damage());
}

/// The bytes that a replica sends to a new neighbour before it gets an answer.
fn greeting_bytes(node: &mut Bench) -> usize {
    let mut mesh = Mesh::of(2);
    std::mem::swap(&mut mesh.nodes[0], node);
    mesh.nodes[0].outputs.clear();
    mesh.link(0, 1);
    let said = |output: &Output| match output {
        Output::Gossip { bytes, .. } => bytes.len(),
        _ => 0,
    };
    let bytes = mesh.nodes[0].outputs.iter().map(said).sum();
    mesh.cut(0, 1);
    std::mem::swap(&mut mesh.nodes[0], node);
    bytes
}

#[test]
fn events_that_are_refused_leave_nothing_in_the_frontier() {
    const AUTHORS: usize = 20_000;
    let mut node = Mesh::of(1).nodes.remove(0);
    node.set("a", 1);
    node.pass_ms(100);
    let before = greeting_bytes(&mut node);
    let forged = (0..AUTHORS).map(|_| vec![Payload::Seen]);
    let mut stranger = Stranger::holding(&node, [66; 32], forged);
    let mut rounds = 0;
    stranger.meet_until(&mut node, |node, _| {
        rounds += 1;
        feeds(node).refused >= AUTHORS as u64 || rounds == 50
    });
    node.handle(Input::Gossip(Gossip::Closed { link: LINK }));
    let status = feeds(&mut node);
    assert!(status.refused >= AUTHORS as u64, "{}", status.refused);
    assert_eq!((status.feeds, status.pending_bytes), (1, 0));
    let after = greeting_bytes(&mut node);
    // A counter in it may have grown by a byte.
    assert!(after <= before + 8, "{before} bytes, then {after}");
}

/// Two replicas that hold the same feeds of so many authors.
fn equal_pair(authors: u64) -> Mesh {
    let mut mesh = Mesh::of(2);
    for node in &mut mesh.nodes {
        Stranger::of(node, authors, 1).meet(node);
        node.handle(Input::Gossip(Gossip::Closed { link: LINK }));
        assert_eq!(node.store.replica().feeds_held().count() as u64, authors);
    }
    mesh.link(0, 1);
    mesh.settle();
    mesh
}

#[test]
fn announcements_go_on_however_many_authors_there_are() {
    for authors in [1, 9, 10, 2_000] {
        let mut mesh = equal_pair(authors);
        for round in 0..3 {
            mesh.nodes[0].outputs.clear();
            mesh.nodes[0].pass_ms(GOSSIP_INTERVAL_MS);
            let said = mesh.nodes[0].outputs.iter();
            let said = said.filter_map(|output| match output {
                Output::Gossip { bytes, .. } => Some(bytes.len()),
                _ => None,
            });
            let said: Vec<usize> = said.collect();
            assert_eq!(said.len(), 1, "{authors} authors, round {round}");
            assert!(said[0] <= ANNOUNCEMENT_BYTES_MAX, "{} bytes", said[0]);
        }
    }
}

#[test]
fn a_round_of_gossip_costs_no_more_for_thousands_of_authors_than_for_one() {
    let round = |authors| {
        let mut mesh = equal_pair(authors);
        mesh.bytes = 0;
        for node in &mut mesh.nodes {
            node.pass_ms(GOSSIP_INTERVAL_MS);
        }
        mesh.settle();
        mesh.bytes
    };
    let (one, many) = (round(1), round(2_000));
    println!("{one} bytes a round for 1 author, {many} for 2,000");
    assert!(one > 0 && many <= 2 * ANNOUNCEMENT_BYTES_MAX);
}

#[test]
fn events_sent_to_a_neighbour_are_not_sent_again() {
    let mut mesh = Mesh::of(3);
    mesh.link(0, 1);
    mesh.link(1, 2);
    mesh.said = Some(std::collections::BTreeMap::new());
    for n in 0..300 {
        mesh.nodes[0].set(&format!("a.n{n}"), "from one end");
        mesh.nodes[2].set(&format!("c.n{n}"), "from the other end");
        if n % 50 == 0 {
            mesh.settle();
        }
    }
    mesh.settle();
    mesh.assert_equal();
    let said = mesh.said.take().unwrap();
    let of_content = |bytes: &[u8]| {
        bytes
            .windows(8)
            .any(|part| part == b"from one" || part == b"from the")
    };
    let runs: Vec<_> = said
        .iter()
        .filter(|((_, _, bytes), _)| of_content(bytes))
        .collect();
    assert!(runs.len() >= 4 * 2 * 300 / 64, "{}", runs.len());
    for ((from, to, _), times) in runs {
        assert_eq!(*times, 1, "from {from} to {to}");
    }
}

#[test]
fn a_payload_that_makes_no_sense_spoils_nothing_but_itself() {
    let label = |text: &str| Label::new(text).unwrap();
    let there = HomePath::root().child(label("there"), 0).unwrap();
    let inside = there.child(label("inside"), 0).unwrap();
    let write = |node: &HomePath| {
        Payload::Tree(TreeOp::Write {
            node: node.clone(),
            cell: Cell::Scalar,
            value: Value::from(7_i64),
        })
    };
    let into = |node: &HomePath, parent: &HomePath| {
        Payload::Tree(TreeOp::Move {
            node: node.clone(),
            parent: parent.clone(),
            order: OrderKey::default(),
        })
    };
    let other = |kind: &str, bytes: &[u8]| Payload::Other {
        kind: Text::from(kind),
        bytes: bytes.to_vec(),
    };
    let payloads = vec![
        write(&HomePath::root()),
        into(&HomePath::root(), &there),
        into(&there, &inside),
        into(&there, &there),
        other("field.set", b"\xff{ no json"),
        other("", b""),
        write(&there),
    ];
    let count = payloads.len() as u64;
    let mut mesh = Mesh::of(2);
    mesh.link(0, 1);
    mesh.nodes[0].set("before", 1);
    mesh.settle();
    let feeds_of_one = payloads
        .into_iter()
        .map(|payload| vec![payload, write(&there)]);
    Stranger::holding(&mesh.nodes[0], REALM, feeds_of_one).meet(&mut mesh.nodes[0]);
    mesh.settle();
    mesh.nodes[1].set("after", 1);
    mesh.settle();
    mesh.restart(0);
    mesh.settle();
    mesh.assert_equal();
    for node in &mut mesh.nodes {
        let shown = ["before", "after", "there"].map(|path| node.shown(path));
        assert_eq!(shown.map(Option::unwrap), ["1", "1", "7"]);
        assert_eq!(feeds(node).feeds, 2 + count, "kept and passed on");
    }
}

/// Allocations for one look at a replica, for an event of its own, and for one of a neighbour.
fn work(events: i64) -> [u64; 3] {
    let mut mesh = Mesh::of(2);
    mesh.link(0, 1);
    for n in 0..events {
        mesh.nodes[0].set(&format!("a{}.b", n % 50), n);
        if n % 200 == 0 {
            mesh.settle();
        }
    }
    mesh.settle();
    let node = &mut mesh.nodes[0];
    let look = measure(|| {
        assert!(node.shown("a7.b").is_some());
        assert!(node.store.state_hash().is_some());
    });
    let own = measure(|| assert!(node.set("a7.b", -1) > 0));
    mesh.nodes[1].set("a8.b", -2);
    let there = measure(|| mesh.settle());
    assert_eq!(mesh.nodes[0].shown("a8.b").as_deref(), Some("-2"));
    [look, own, there].map(|counted| counted.count_total)
}

#[test]
fn a_look_and_a_new_event_cost_the_same_after_a_long_history() {
    let (short, long) = (work(200), work(3_000));
    println!("allocations for a look, an own event and a neighbour's: {short:?}, later {long:?}");
    for (short, long) in short.into_iter().zip(long) {
        assert!(
            long <= short + short / 2 + 20,
            "{short} allocations, later {long}"
        );
    }
}

//! Control records take effect on every process, despite dishonest peers and wrong clocks.

use std::sync::Arc;

use dhlrs_bag::{Edit, GuardedEdit, ImageRow, Label, Name, Value};
use dhlrs_clock::Stamp;
use dhlrs_feed::{Capability, Cell, HomePath, OnConcurrentWrite, OrderKey, Payload, TreeOp};
use dhlrs_identity::{KeyedHashSigner, PublicKey};
use dhlrs_sim::{Author, NodeIndex, run_message};
use dhlrs_store::ControlKeeper;
use dhlrs_wire::{ControlRequest, Reply, Request};

use crate::mesh_proofs::{Hostile, REALM, WALL_MS, store};
use crate::replicas::{FIELD, Field};
use crate::world::set;

const ROOT: PublicKey = PublicKey::from_bytes([0x7f; 32]);
/// Of the neighbour that has a feed and does not keep to what it was granted.
const LIAR: PublicKey = PublicKey::from_bytes([0x66; 32]);

/// A chain of processes. The first has the root key, and is the only one that may write so far.
fn line(seed: u64, count: usize) -> Field {
    Field::line_with(seed, count, |config| {
        let is_first = config.node.as_str() == "n0/p";
        if let Some(replication) = &mut config.replication {
            replication.root = Some(ROOT);
            replication.keeper =
                is_first.then(|| ControlKeeper::new(Arc::new(KeyedHashSigner::new(REALM, ROOT))));
        }
    })
}

fn decide(field: &mut Field, request: ControlRequest) {
    let (root, request) = (field.nodes[0], Request::Control(Box::new(request)));
    let target = field.cluster.name(root);
    let call = (field.cluster).request(root, &target, Some(FIELD), request, 5_000);
    field.cluster.run_for(1_000);
    assert!(matches!(field.cluster.answer(call), Some(Ok(_))));
}

fn home(path: &str) -> HomePath {
    let labels = path.split('.').filter(|label| !label.is_empty());
    labels.fold(HomePath::root(), |path, label| {
        path.child(Label::new(label).unwrap(), 0).unwrap()
    })
}

fn write(path: &str, value: i64) -> Payload {
    let (node, cell, value) = (home(path), Cell::Scalar, Value::from(value));
    Payload::Tree(TreeOp::Write { node, cell, value })
}

fn moved(from: &str, to: &str) -> GuardedEdit {
    let path = |text: &str| text.parse().unwrap();
    let (path, to, position) = (path(from), path(to), None);
    Edit::Move { path, to, position }.into()
}

/// Two replicas of a store, and an author that may write below `teams.a`.
fn with_a_member(seed: u64, feed_bytes_max: Option<u64>) -> (Hostile, Author) {
    let mut field = line(seed, 2);
    for (path, value) in [
        ("teams.a.plan", 1),
        ("teams.b.plan", 1),
        ("teams.b.guest", 1),
    ] {
        field.write(0, set(path, value));
    }
    // It shows where the member may write, and is at home where it may not.
    field.write(0, moved("teams.b.guest", "teams.a.guest"));
    let capability = Capability {
        prefix: ["teams", "a"]
            .map(|label| Label::new(label).unwrap())
            .into(),
        feed_bytes_max,
        ..Capability::default()
    };
    decide(
        &mut field,
        ControlRequest::Grant {
            author: LIAR,
            capability,
        },
    );
    let log = store(&field, 0).replica().control_log().unwrap();
    let (feed, _) = log.grants_of(&LIAR).next().unwrap();
    let (signer, first) = (
        KeyedHashSigner::new(REALM, LIAR),
        Stamp::new(WALL_MS + 10_000, 0).unwrap(),
    );
    let id = store(&field, 0).id();
    let author = Author::of_feed(id, *feed, log.head(), Arc::new(signer), first);
    (Hostile::of(field), author)
}

/// All that one of them shows.
fn rows(field: &Field, at: usize) -> Vec<ImageRow> {
    let mut rows: Vec<_> = store(field, at).published().image().collect();
    // When each learnt of it is its own affair.
    rows.iter_mut().for_each(|row| row.revision = 0);
    rows
}

#[test]
fn writes_outside_of_a_grant_have_no_effect_anywhere() {
    let (mut hostile, mut liar) = with_a_member(31, None);
    let mut tell = |hostile: &mut Hostile, payload| {
        let run = liar.write(payload).unwrap();
        hostile.says(run_message(run.feed(), &run));
    };
    tell(&mut hostile, write("teams.a.plan", 2));
    hostile.field.cluster.run_for(2_000);
    let before = rows(&hostile.field, 0);
    let own = |hostile: &Hostile| {
        hostile
            .field
            .cluster
            .published(NodeIndex(1), FIELD)
            .and_then(|tree| tree.get("teams.a.plan").cloned())
    };
    assert_eq!(
        own(&hostile),
        Some(Value::from(2_i64)),
        "what it may write shows"
    );
    let order = OrderKey::between(None, None).unwrap();
    let (keep, remove) = (OnConcurrentWrite::Keep, OnConcurrentWrite::Remove);
    let outside = [
        TreeOp::Write {
            node: home("teams.b.plan"),
            cell: Cell::Scalar,
            value: Value::from(666_i64),
        },
        TreeOp::Write {
            node: home("teams"),
            cell: Cell::Attribute(Name::new("colour").unwrap()),
            value: Value::from("red"),
        },
        TreeOp::Create {
            node: home("teams.c"),
            order: order.clone(),
        },
        TreeOp::Move {
            node: home("teams.b.plan"),
            parent: home("teams.a"),
            order: order.clone(),
        },
        TreeOp::Move {
            node: home("teams.a.plan"),
            parent: home(""),
            order: order.clone(),
        },
        TreeOp::Reorder {
            node: home("teams.b"),
            parent: home("teams"),
            order,
        },
        TreeOp::Rename {
            node: home("teams.b.plan"),
            label: Label::new("mine").unwrap(),
        },
        TreeOp::Rename {
            node: home("teams.a"),
            label: Label::new("b").unwrap(),
        },
        TreeOp::Remove {
            node: home("teams.b"),
            unseen: remove,
        },
        TreeOp::Remove {
            node: home("teams"),
            unseen: keep,
        },
        TreeOp::Clear {
            node: home("teams"),
            unseen: remove,
        },
        TreeOp::Clear {
            node: home(""),
            unseen: keep,
        },
        // These show where it may write, and are at home where it may not.
        TreeOp::Write {
            node: home("teams.b.guest"),
            cell: Cell::Scalar,
            value: Value::from(666_i64),
        },
        TreeOp::Clear {
            node: home("teams.b.guest"),
            unseen: remove,
        },
        TreeOp::Remove {
            node: home("teams.b.guest"),
            unseen: remove,
        },
    ];
    let count = 1 + outside.len() as u64;
    for op in outside {
        tell(&mut hostile, Payload::Tree(op));
    }
    hostile.field.cluster.run_for(5_000);
    hostile.field.assert_equal();
    for at in 0..2 {
        let reduced = store(&hostile.field, at).replica().reduced();
        assert_eq!(
            reduced[liar.feed()].seq,
            count,
            "n{at} has reduced all of it"
        );
        assert_eq!(rows(&hostile.field, at), before, "n{at}");
    }
}

#[test]
fn writes_beyond_a_quota_are_neither_stored_nor_passed_on() {
    const BYTES_MAX: u64 = 2_000;
    let (mut hostile, mut liar) = with_a_member(32, Some(BYTES_MAX));
    let (mut told, mut granted) = (0, 0);
    for value in 0..60 {
        let run = liar.write(write("teams.a.plan", value)).unwrap();
        told += run.bytes().len() as u64;
        granted += u64::from(told <= BYTES_MAX);
        hostile.says(run_message(run.feed(), &run));
    }
    assert!(
        told > 2 * BYTES_MAX && granted > 5,
        "{told} bytes, {granted} runs"
    );
    hostile.field.cluster.run_for(20_000);
    hostile.field.assert_equal();
    for at in 0..2 {
        let mut feeds = store(&hostile.field, at).replica().feeds_held();
        let held = feeds.find(|(feed, _)| feed == liar.feed()).unwrap().1;
        assert_eq!(held.end.seq, granted, "n{at}");
        let tree = store(&hostile.field, at).published();
        let plan = tree.get("teams.a.plan");
        assert_eq!(plan, Some(&Value::from(granted as i64 - 1)), "n{at}");
    }
}

const HOUR_MS: u64 = 3_600_000;
const TWO_DAYS_MS: i64 = 48 * 3_600_000;
/// By how much a process is told that its clock is slow.
fn warned_ms(field: &mut Field, at: usize) -> Option<i64> {
    let node = field.nodes[at];
    let (target, request) = (field.cluster.name(node), Request::Feeds { after: None });
    let call = (field.cluster).request(node, &target, Some(FIELD), request, 5_000);
    field.cluster.run_for(10);
    match field.cluster.answer(call) {
        Some(Ok(Reply::Feeds(status))) => status.clock_ahead_ms,
        other => panic!("{other:?}"),
    }
}

/// Beside three right clocks one is two days early and one two days late. They meet for some minutes an hour, and for some
/// hours the late one does not.
#[test]
fn clocks_that_are_days_off_delay_nothing_and_are_reported() {
    const MEETING_MS: u64 = 60_000;
    let (early, late) = (3, 4);
    let mut field = line(33, 5);
    for node in field.nodes.clone().into_iter().skip(1) {
        let (author, capability) = (field.cluster.key(node).unwrap(), Capability::default());
        decide(&mut field, ControlRequest::Grant { author, capability });
    }
    field.cluster.skew(field.nodes[early], TWO_DAYS_MS);
    field.cluster.skew(field.nodes[late], -TWO_DAYS_MS);
    let mut written = Vec::new();
    for hour in 0..12 {
        for at in 0..5 {
            let path = format!("n{at}.h{hour}");
            field.write(at, set(&path, 1));
            written.push(path);
        }
        let is_alone = (4..8).contains(&hour);
        let wires = field.wires[..late - usize::from(is_alone)].to_vec();
        wires.iter().for_each(|wire| field.cluster.heal(*wire));
        field.cluster.run_for(MEETING_MS);
        if !is_alone {
            let tree = store(&field, 0).published();
            let missing = written.iter().find(|path| tree.get(path).is_none());
            assert_eq!(missing, None, "hour {hour}");
        }
        if hour == 3 {
            // Each compares its clock with those of its neighbours.
            let warned = [0, 1, 2, 3, 4].map(|at| warned_ms(&mut field, at));
            let is_about = |at: usize, days: i64| {
                let off_ms = warned[at].unwrap_or(0) - days * TWO_DAYS_MS / 2;
                assert!(off_ms.abs() < 1_000, "n{at}: {warned:?}");
            };
            assert_eq!(warned[..2], [None; 2], "{warned:?}");
            is_about(2, 2);
            is_about(early, -4);
            is_about(late, 4);
        }
        wires.iter().for_each(|wire| field.cluster.cut(*wire));
        field.cluster.run_for(HOUR_MS - MEETING_MS);
    }
    let trees = [0, 1, 2, 3, 4].map(|at| rows(&field, at));
    assert!(trees.iter().all(|tree| *tree == trees[0]));
    let tree = store(&field, 0).published();
    for path in &written {
        assert_eq!(tree.get(path), Some(&Value::from(1_i64)), "{path}");
    }
}

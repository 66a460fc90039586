//! A store replaces a value whole, and lists the loser across compaction and restarts.

use std::time::Duration;

use dhlrs_bag::document::Action;
use dhlrs_bag::{Edit, GuardedEdit};
use dhlrs_reducer::RemovedRecord;
use dhlrs_wire::{Extra, Request, Watch, views};
use serde::{Deserialize, Serialize};

use crate::bench::{Bench, intent, local, path};
use crate::kept_conflicts::{compact, view};
use crate::mesh::Mesh;
use crate::watches::{begin, begin_with, lines, watch};

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Pump {
    make: String,
    pause: Duration,
}

#[test]
fn a_loser_is_listed_after_compaction_and_a_restart_until_it_is_restored() {
    let mut mesh = Mesh::around_root(2);
    mesh.nodes[0].write(vec![save(1_500)]).unwrap();
    mesh.settle();
    mesh.cut(0, 1);
    mesh.nodes[0].write(vec![save(500)]).unwrap();
    mesh.nodes[1].pass_ms(1_000);
    mesh.nodes[1].write(vec![save(1_000)]).unwrap();
    mesh.link(0, 1);
    compact(&mut mesh);
    for at in 0..2 {
        mesh.nodes[at].request_of(local(), Request::Checkpoint);
        mesh.restart(at);
        assert_eq!(pause_ms(&mesh.nodes[at]), 1_000);
        let [loser] = losers(&mut mesh.nodes[at]).try_into().unwrap();
        assert_eq!(loser.to_type::<Duration>().unwrap().as_millis(), 500);
    }

    let (node, pause) = (&mut mesh.nodes[1], path("pump.pause"));
    let restore = losers(node)[0].to_edit(pause.clone());
    let edits = vec![
        Edit::document(pause.clone(), Action::Whole).into(),
        restore.into(),
    ];
    let extras = vec![
        Extra::Literal,
        Extra::Settle {
            path: pause,
            is_all: false,
        },
    ];
    let id = node.write_with(local(), intent([0; 16], 0, edits), extras);
    node.answer(id).unwrap().unwrap();
    mesh.link(0, 1);
    compact(&mut mesh);
    mesh.assert_equal();
    for node in &mut mesh.nodes {
        assert_eq!(pause_ms(node), 500);
        assert_eq!(losers(node), []);
    }
}

#[test]
fn a_watch_that_follows_a_bag_node_follows_its_replacements() {
    let mut mesh = Mesh::around_root(2);
    mesh.nodes[0].write(vec![save(1)]).unwrap();
    mesh.settle();
    let id = begin(&mut mesh.nodes[1], "pump.#1", None);
    for ms in [2, 3] {
        mesh.nodes[0].write(vec![save(ms)]).unwrap();
        mesh.settle();
    }
    mesh.nodes[0].set("pump.pause.secs", 4);
    mesh.settle();
    let lines = lines(mesh.nodes[1].deliveries(id));
    let changes = Vec::from_iter(lines.iter().map(|line| line.split_once(' ').unwrap().1));
    assert_eq!(
        changes,
        [
            "replace pump.pause",
            "replace pump.pause",
            "value pump.pause.secs"
        ]
    );
}

#[test]
fn a_watch_resumes_with_the_id_of_a_replaced_bag_node() {
    let mut mesh = Mesh::of(1);
    let bench = &mut mesh.nodes[0];
    bench.write(vec![save(1)]).unwrap();
    let node = bench
        .store
        .published()
        .node(&path("pump.pause"))
        .map(|node| node.id());
    bench.write(vec![save(2)]).unwrap();
    let from = bench.write(vec![save(3)]).unwrap().revision.number;
    let id = begin_with(
        bench,
        Watch {
            node,
            ..watch("pump.#1", Some(from.into()), 100)
        },
    );
    bench.set("pump.pause.secs", 4);
    let expected = [
        format!("{from} replace pump.pause"),
        format!("{} value pump.pause.secs", from + 1),
    ];
    assert_eq!(lines(bench.deliveries(id)), expected);
}

#[test]
fn a_record_is_removed_whole_after_many_replacements_of_a_field() {
    let mut mesh = Mesh::around_root(2);
    for ms in 0..1_100 {
        mesh.nodes[0].write(vec![save(ms)]).unwrap();
    }
    mesh.settle();
    mesh.cut(0, 1);
    mesh.nodes[0].remove("pump");
    mesh.nodes[1].set("pump.make", "new");
    mesh.meet(&[0, 1]);
    assert_eq!(mesh.nodes[0].shown("pump.make"), None);
}

fn save(ms: u64) -> GuardedEdit {
    let pump = Pump {
        make: "old".into(),
        pause: Duration::from_millis(ms),
    };
    Edit::set_from(path("pump"), &pump).unwrap().into()
}

fn pause_ms(node: &Bench) -> u128 {
    let pump: Pump = node
        .store
        .published()
        .node(&path("pump"))
        .unwrap()
        .to_type()
        .unwrap();
    pump.pause.as_millis()
}

fn losers(node: &mut Bench) -> Vec<RemovedRecord> {
    let rows = view(node, views::CONFLICTS).into_iter();
    let records = rows.filter(|row| row.attributes.get(views::RECORD).is_some());
    Vec::from_iter(records.map(|row| {
        dhlrs_codec::decode(row.value.unwrap().as_bytes().unwrap(), usize::MAX).unwrap()
    }))
}

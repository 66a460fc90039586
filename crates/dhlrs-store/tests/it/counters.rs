//! Adds: atomic in an owned store, and all counted in a replicated one.

use dhlrs_bag::{Decimal, Edit, Value};
use dhlrs_wire::{ControlRequest, RefusalKind};

use crate::bench::{Bench, path, set};
use crate::mesh::{Mesh, key};
use crate::rooted::let_the_root_mark;

fn decimal(text: &str) -> Value {
    text.parse::<Decimal>().unwrap().into()
}

fn each_kind() -> [Bench; 2] {
    [Bench::logged(), Mesh::of(1).nodes.remove(0)]
}

#[track_caller]
pub(crate) fn assert_met(mesh: &mut Mesh, at: &str, value: &str) {
    mesh.meet(&Vec::from_iter(0..mesh.nodes.len()));
    mesh.assert_equal();
    assert_eq!(mesh.nodes[0].shown(at).as_deref(), Some(value));
}

#[test]
fn missing_and_null_count_as_zero_and_a_decimal_makes_the_sum_one() {
    for mut store in each_kind() {
        store.set("null", Value::Null);
        store.set("plain", 40);
        for at in ["new.below", "null", "plain"] {
            store.add(at, 2).unwrap();
        }
        store.add("plain", decimal("-0.50")).unwrap();
        let shown = ["new.below", "null", "plain"].map(|at| store.shown(at).unwrap());
        assert_eq!(shown, ["2", "2", "41.50"]);
    }
}

#[test]
fn only_a_replica_refuses_to_add_to_a_float() {
    let [mut owned, mut replica] = each_kind();
    owned.set("tips", 1.5);
    owned.add("tips", 1).unwrap();
    owned.add("tips", decimal("0.25")).unwrap();
    assert_eq!(
        owned.store.published().get("tips"),
        Some(&Value::Float(2.75))
    );
    replica.set("tips", 1.5);
    assert_eq!(
        replica.add("tips", 1).unwrap_err().kind(),
        RefusalKind::Invalid
    );
}

#[test]
fn other_values_bags_attributes_and_overflows_are_refused() {
    for mut store in each_kind() {
        store.set("bag.text", "seven");
        store.set("float", f64::INFINITY);
        store.set("most", i64::MAX);
        store.set("long", decimal("79228162514264337593543950335"));
        let before = store.revision();
        for at in ["bag.text", "float", "bag", "", "most?n", "most", "long"] {
            assert_eq!(
                store.add(at, 1).unwrap_err().kind(),
                RefusalKind::Invalid,
                "{at}"
            );
        }
        for amount in [1.0.into(), "1".into(), Value::Null] {
            assert_eq!(
                store.add("new", amount).unwrap_err().kind(),
                RefusalKind::Invalid
            );
        }
        assert_eq!(
            store.add("long", decimal("-0.1")).unwrap_err().kind(),
            RefusalKind::Invalid
        );
        assert_eq!(store.revision(), before);
    }
}

#[test]
fn adds_follow_the_edits_of_their_transaction_and_fail_with_them() {
    for mut store in each_kind() {
        let adds = [("n", 1.into()), ("n", 2.into()), ("m", 4.into())];
        for (round, m) in ["4", "8"].into_iter().enumerate() {
            let written = store.write_and_add(vec![set("n", 10)], &adds).unwrap();
            assert_eq!(written.revision.number, round as u64 + 1);
            assert_eq!(
                [store.shown("n").unwrap(), store.shown("m").unwrap()],
                ["13", m]
            );
        }
        let refused =
            store.write_and_add(vec![set("n", "text")], &[("m", 1.into()), ("n", 1.into())]);
        assert!(refused.unwrap_err().message().starts_with("edit 2: "));
        assert_eq!(
            [store.shown("n").unwrap(), store.shown("m").unwrap()],
            ["13", "8"]
        );
    }
}

#[test]
fn two_concurrent_sets_and_an_offline_add_give_67() {
    let mut mesh = Mesh::of(3);
    mesh.nodes[0].add("stock", 70).unwrap();
    assert_met(&mut mesh, "stock", "70");
    mesh.nodes[0].set("stock", 68);
    mesh.nodes[1].set("stock", 68);
    mesh.nodes[2].add("stock", -1).unwrap();
    assert_met(&mut mesh, "stock", "67");
}

#[test]
fn a_concurrent_sum_stops_at_the_limit_of_its_type() {
    let mut mesh = Mesh::of(2);
    for node in &mut mesh.nodes {
        node.add("int", i64::MAX - 1).unwrap();
        node.add("decimal", decimal("-79228162514264337593543950330"))
            .unwrap();
    }
    assert_met(&mut mesh, "int", "9223372036854775807");
    assert_met(&mut mesh, "decimal", "-79228162514264337593543950335");
}

#[test]
fn a_share_whose_total_is_full_is_continued_by_another() {
    let mut mesh = Mesh::of(2);
    for _ in 0..3 {
        mesh.nodes[0].set("n", 0);
        mesh.nodes[0].add("n", i64::MAX).unwrap();
    }
    mesh.nodes[0].add("n", -7).unwrap();
    assert_met(&mut mesh, "n", "9223372036854775800");
}

#[test]
fn a_counter_moves_with_its_shares_and_concurrent_adds_follow_it() {
    let mut mesh = Mesh::of(2);
    mesh.nodes[0].add("old", 1).unwrap();
    assert_met(&mut mesh, "old", "1");
    let (path, to) = (path("old"), path("new"));
    mesh.nodes[0]
        .write(vec![
            Edit::Move {
                path,
                to,
                position: None,
            }
            .into(),
        ])
        .unwrap();
    mesh.nodes[0].add("new", 2).unwrap();
    mesh.nodes[1].add("old", 4).unwrap();
    assert_met(&mut mesh, "new", "7");
    assert_eq!(mesh.nodes[1].store.published().len(), 1);
}

#[test]
fn children_hide_a_counter_until_they_are_removed() {
    let mut mesh = Mesh::with_window(2, Some(1));
    mesh.nodes[0].add("n", 3).unwrap();
    mesh.nodes[1].set("n.child", true);
    assert_met(&mut mesh, "n.child", "true");
    mesh.restart(0);
    assert_eq!(mesh.nodes[0].store.published().len(), 2);
    mesh.nodes[0].remove("n.child");
    assert_met(&mut mesh, "n", "3");
}

#[test]
fn other_content_ends_a_counter() {
    let mut mesh = Mesh::of(2);
    mesh.nodes[0].add("text", 3).unwrap();
    mesh.nodes[0].add("bag", 3).unwrap();
    mesh.nodes[0].set("text", "closed");
    let mut through = Edit::set(path("bag.child"), 1);
    if let Edit::Set { overwrite, .. } = &mut through {
        *overwrite = true;
    }
    mesh.nodes[0].write(vec![through.into()]).unwrap();
    assert_met(&mut mesh, "text", "closed");
    assert_met(&mut mesh, "bag.child", "1");
    assert!(!mesh.nodes[1].store.replica().has_shares());
}

#[test]
fn a_null_below_a_hidden_counter_does_not_end_it() {
    let mut mesh = Mesh::of(2);
    mesh.nodes[0].set("n", Value::Null);
    mesh.meet(&[0, 1]);
    mesh.nodes[0].add("n", 5).unwrap();
    mesh.nodes[1].set("n.child", true);
    assert_met(&mut mesh, "n.child", "true");
    mesh.nodes[0].remove("n.child");
    assert_met(&mut mesh, "n", "5");
}

#[test]
fn a_set_ends_the_digits_of_earlier_adds() {
    for mut store in each_kind() {
        store.add("n", decimal("0.25")).unwrap();
        store.set("n", 10);
        store.add("n", 1).unwrap();
        assert_eq!(store.shown("n").unwrap(), "11");
    }
}

/// Runs `apart` while replica 1 is cut off, evicts it, runs `after`, and lets it return.
fn evicted(apart: impl FnOnce(&mut Bench), after: impl FnOnce(&mut Mesh)) -> Mesh {
    let mut mesh = Mesh::around_root(2);
    mesh.nodes[0].set("plain", 50);
    mesh.nodes[0].set("note", "old");
    mesh.nodes[0].add("n", 100).unwrap();
    mesh.settle();
    mesh.cut(0, 1);
    apart(&mut mesh.nodes[1]);
    mesh.settle();
    mesh.decide(ControlRequest::Evict { author: key(2) })
        .unwrap();
    after(&mut mesh);
    mesh.link(0, 1);
    (0..3).for_each(|_| mesh.settle());
    mesh.assert_equal();
    mesh
}

#[test]
fn the_adds_of_an_evicted_replica_count_after_a_compaction_point() {
    let mesh = evicted(
        |away| drop(away.add("n", 10).unwrap()),
        |mesh| {
            let marks = mesh.control(0).standing.mark;
            for number in 0..5_000 {
                mesh.nodes[0].set("busy", number);
            }
            let_the_root_mark(mesh);
            assert!(mesh.control(0).standing.mark > marks);
        },
    );
    assert_eq!(mesh.nodes[0].shown("n").unwrap(), "110");
}

#[test]
fn a_withdrawn_set_does_not_replace_the_newer_start_of_a_counter() {
    let mesh = evicted(
        |away| _ = away.set("plain", 10),
        |mesh| {
            mesh.nodes[0].add("plain", 5).unwrap();
            mesh.nodes[0].set("plain", 100);
        },
    );
    assert_eq!(mesh.nodes[0].shown("plain").unwrap(), "100");
}

#[test]
fn a_later_add_does_not_carry_the_add_of_a_draft_that_is_held_back() {
    let mesh = evicted(
        |away| {
            let adds = [("n", (-5).into())];
            away.write_and_add(vec![set("note", "mine")], &adds)
                .unwrap();
            away.add("n", 1).unwrap();
        },
        |mesh| _ = mesh.nodes[0].set("note", "theirs"),
    );
    assert_eq!(mesh.nodes[0].shown("n").unwrap(), "100");
}

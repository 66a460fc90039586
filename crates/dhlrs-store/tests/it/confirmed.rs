//! A confirmed set wins over an earlier concurrent write, also if it changes nothing where it is made.

use dhlrs_bag::{Branch, GuardedEdit, Label, Row};
use dhlrs_wire::Extra;

use crate::bench::{Bench, intent, local, set};
use crate::mesh::Mesh;

fn write(node: &mut Bench, edit: GuardedEdit, extras: &[Extra]) {
    let id = node.write_with(local(), intent([0; 16], 1, vec![edit]), extras.to_vec());
    node.answer(id).unwrap().unwrap();
}

/// Both replicas have `same`. The first one writes `other`, and later the second one writes `same` again.
fn raced(same: &GuardedEdit, other: &GuardedEdit, extras: &[Extra]) -> Mesh {
    let mut mesh = Mesh::of(2);
    mesh.link(0, 1);
    write(&mut mesh.nodes[0], same.clone(), &[]);
    mesh.settle();
    mesh.cut(0, 1);
    write(&mut mesh.nodes[0], other.clone(), &[]);
    mesh.nodes[1].now.wall_ms = mesh.nodes[0].now.wall_ms + 1_000;
    let before = mesh.nodes[1].revision();
    write(&mut mesh.nodes[1], same.clone(), extras);
    assert_eq!(mesh.nodes[1].revision(), before);
    mesh.restart(1);
    mesh.link(0, 1);
    mesh.settle();
    mesh.assert_equal();
    mesh
}

#[test]
fn values_attributes_and_bags_are_confirmed() {
    let gate = Branch::from_rows([Row::value(0, Label::new("open").unwrap(), 1)]).unwrap();
    for (same, other, unconfirmed) in [
        (set("gate.open", 1), set("gate.open", 2), 1_i64),
        (set("gate?open", 1), set("gate?open", 2), 2),
        (set("gate", gate), set("gate.open", 2), 2),
    ] {
        for (extras, wins) in [(&[][..], unconfirmed), (&[Extra::Confirm], 1)] {
            let mesh = raced(&same, &other, extras);
            let tree = mesh.nodes[0].store.published();
            let gate = tree.root().children().next().unwrap();
            let shown = tree.get("gate.open").or(gate.attributes().get("open"));
            assert_eq!(shown, Some(&wins.into()), "{same:?}");
        }
    }
}

#[test]
fn an_owned_store_takes_a_confirmed_set_like_another() {
    let mut store = Bench::logged();
    for _ in 0..2 {
        write(&mut store, set("gate", 7), &[Extra::Confirm]);
        assert_eq!(store.revision().number, 1);
    }
}

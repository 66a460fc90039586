//! The root-key node has lost writes in a restore, and each phone has another prefix of them.

use std::collections::BTreeMap;

use dhlrs_bag::Edit;

use crate::bench::{path, set};
use crate::drafts;
use crate::mesh::Mesh;
use crate::rooted::let_the_root_mark;

const FIELDS: [&str; 3] = ["x", "y", "z"];

/// Returns the base and its phones, and a backup of the base. All fields are 0.
fn backed_up(phones: u8) -> (Mesh, Vec<Vec<u8>>) {
    let mut mesh = Mesh::around_root(phones + 1);
    for field in FIELDS {
        mesh.nodes[0].set(field, 0);
    }
    mesh.nodes[0].add("n", 0).unwrap();
    mesh.settle();
    let backup = mesh.nodes[0].disk.clone();
    (mesh, backup)
}

impl Mesh {
    /// Delivers the base's writes, and then takes a phone offline.
    fn leave(&mut self, phone: usize) {
        self.settle();
        self.cut(0, phone);
    }

    fn recover(&mut self, backup: &[Vec<u8>]) {
        self.restore_base(backup);
        self.adopt_head();
        self.settle();
    }

    /// Returns the replica of the phone, which is a new one if the phone `rejoins`.
    fn come_back(&mut self, phone: usize, rejoins: bool) -> usize {
        if rejoins {
            return self.bring_back(phone);
        }
        self.link(0, phone);
        self.settle();
        assert_eq!(self.control(phone).forked_at, None);
        phone
    }

    fn apply_drafts(&mut self, phone: usize) {
        drafts::apply(&mut self.nodes[phone], false);
        self.settle();
    }
}

#[test]
fn the_older_writes_of_one_phone_do_not_replace_the_newer_ones_of_another() {
    for rejoins in [false, true] {
        let (mut mesh, backup) = backed_up(2);
        for (phone, amount) in [(1_u8, 1), (2, 5)] {
            mesh.nodes[0].set("x", i64::from(phone));
            mesh.nodes[0].add("n", amount).unwrap();
            mesh.leave(phone.into());
        }
        mesh.recover(&backup);
        for phone in [1, 2] {
            let phone = mesh.come_back(phone, rejoins);
            mesh.apply_drafts(phone);
        }
        let values = ["x", "n"].map(|field| mesh.at_base(field));
        assert_eq!(values, ["2", "6"], "{rejoins}");
    }
}

#[test]
fn a_lost_write_does_not_undo_an_edit_from_the_outage() {
    for rejoins in [false, true] {
        let (mut mesh, backup) = backed_up(2);
        mesh.nodes[0].set("x", "open");
        mesh.leave(1);
        mesh.leave(2);
        mesh.nodes[2].set("x", "done");
        mesh.settle();
        mesh.recover(&backup);
        let [anna, ben] = [1, 2].map(|phone| mesh.come_back(phone, rejoins));
        if !rejoins {
            mesh.apply_drafts(anna);
        }
        assert_eq!(mesh.at_base("x"), "done", "{rejoins}");
        assert_eq!(mesh.drafted(ben), [""; 0], "{rejoins}");
    }
}

#[test]
fn a_lost_write_is_a_draft_until_one_phone_applies_it() {
    for rejoins in [false, true] {
        let (mut mesh, backup) = backed_up(2);
        mesh.nodes[0].set("x", 1);
        mesh.leave(1);
        mesh.leave(2);
        mesh.recover(&backup);
        let [anna, ben] = [1, 2].map(|phone| mesh.come_back(phone, rejoins));
        assert_eq!(mesh.at_base("x"), "0", "{rejoins}");
        assert_eq!(mesh.drafted(ben), ["x"], "{rejoins}");
        mesh.apply_drafts(anna);
        mesh.nodes[anna].set("x", 2);
        mesh.settle();
        mesh.restart(ben);
        assert_eq!(mesh.drafted(ben), [""; 0], "{rejoins}");
    }
}

#[test]
fn a_lost_record_comes_back_with_the_edits_that_were_made_on_top_of_it() {
    for rejoins in [false, true] {
        let (mut mesh, backup) = backed_up(1);
        let order = BTreeMap::from([("site", 1), ("state", 1)]);
        let orders = BTreeMap::from(["dam", "mill", "quay"].map(|name| (name, &order)));
        let orders = Edit::set_from(path("orders"), &orders).unwrap();
        mesh.nodes[0].write(vec![orders.into()]).unwrap();
        mesh.settle();
        mesh.nodes[1].set("orders.dam.state", 2);
        mesh.nodes[1].remove("orders.quay");
        mesh.leave(1);
        mesh.recover(&backup);
        let anna = mesh.come_back(1, rejoins);
        mesh.apply_drafts(anna);
        let fields = ["dam.site", "dam.state", "mill.state", "quay.site"];
        let values = fields.map(|field| mesh.at_base(&format!("orders.{field}")));
        assert_eq!(values, ["1", "2", "1", ""], "{rejoins}");
        assert_eq!(mesh.drafted(anna), [""; 0], "{rejoins}");
    }
}

#[test]
fn lost_writes_outlast_restarts_and_compaction() {
    let (mut mesh, backup) = backed_up(1);
    mesh.nodes[0].write(vec![set("x", 1), set("y", 1)]).unwrap();
    mesh.leave(1);
    mesh.nodes[1].set("x", 2);
    mesh.recover(&backup);
    mesh.come_back(1, false);
    let_the_root_mark(&mut mesh);
    mesh.restart(1);
    mesh.settle();
    mesh.apply_drafts(1);
    assert_eq!(["x", "y"].map(|field| mesh.at_base(field)), ["2", "1"]);
}

/// A linear congruential generator.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u8) -> u8 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005);
        self.0 = self.0.wrapping_add(1_442_695_040_888_963_407);
        u8::try_from((self.0 >> 33) % u64::from(bound)).unwrap()
    }
}

/// Sets, removes or adds, on a node and in the model. `value` is one that no field has had.
fn edit(mesh: &mut Mesh, at: usize, model: &mut Model, random: &mut Random, value: i64) {
    let field = FIELDS[usize::from(random.below(3))];
    match random.below(4) {
        0 => add(mesh, at, model, value),
        1 if model.remove(field).is_some() => mesh.nodes[at].remove(field),
        _ => {
            mesh.nodes[at].set(field, value);
            model.insert(field, value);
        }
    }
}

fn add(mesh: &mut Mesh, at: usize, model: &mut Model, amount: i64) {
    mesh.nodes[at].add("n", amount).unwrap();
    *model.entry("n").or_default() += amount;
}

type Model = BTreeMap<&'static str, i64>;

#[test]
fn the_drafts_of_the_last_phone_bring_back_the_newest_values_and_each_increment_once() {
    for seed in 0..40 {
        let mut random = Random(seed);
        let (mut mesh, backup) = backed_up(3);
        let mut model = Model::from([("x", 0), ("y", 0), ("z", 0), ("n", 0)]);
        for phone in 1..=3_u8 {
            for step in 0..random.below(4) {
                let value = i64::from(phone * 10 + step);
                edit(&mut mesh, 0, &mut model, &mut random, value);
            }
            mesh.leave(phone.into());
        }
        for phone in 1..=3 {
            add(&mut mesh, phone, &mut model, 100 << phone);
        }
        let (rejoins, all_apply) = (seed % 2 == 0, seed % 4 < 2);
        // An older draft overwrites such an edit if its phone applies it.
        if !all_apply {
            let field = FIELDS[usize::from(random.below(3))];
            mesh.nodes[3].set(field, 99);
            model.insert(field, 99);
        }
        mesh.recover(&backup);

        let (mut away, mut phones) = (vec![1, 2, 3], BTreeMap::new());
        for count in [3, 2, 1] {
            let phone = away.remove(random.below(count).into());
            phones.insert(phone, mesh.come_back(phone, rejoins));
        }
        for (phone, replica) in &phones {
            if all_apply || *phone == 3 {
                mesh.apply_drafts(*replica);
            }
        }
        for replica in phones.into_values().chain([0]) {
            for field in ["x", "y", "z", "n"] {
                let expected = model.get(field).map(ToString::to_string);
                let shown = mesh.nodes[replica].shown(field);
                assert_eq!(shown, expected, "seed {seed}, node {replica}, {field}");
            }
        }
    }
}

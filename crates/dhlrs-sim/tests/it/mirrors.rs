//! Mirrors: their content, their traffic, and their refusals.

use dhlrs_bag::document::{Action, Document};
use dhlrs_bag::{Edit, GuardedEdit, Position, SortField, Value};
use dhlrs_process_testkit::repetitions;
use dhlrs_sim::{Cluster, Dice, Happening, Loss, NodeIndex, WireId};
use dhlrs_store::{Authority, Mirroring, RuleConfig};
use dhlrs_wire::{Read, ReadTree, Refusal, RefusalKind, Reply, Request, Selection, View};

use crate::world::{set, shown};

/// `hub/p/orders`, and the node `edge/p` that mirrors it.
struct Pair {
    cluster: Cluster,
    hub: NodeIndex,
    edge: NodeIndex,
    wire: WireId,
}

impl Pair {
    fn new(seed: u64, path: &str) -> Self {
        let mut cluster = Cluster::new(seed);
        let (hub, edge) = (cluster.add_node("hub/p"), cluster.add_node("edge/p"));
        let wire = cluster.connect(edge, hub);
        cluster.add_store(hub, "orders", |config| config.logged = true);
        let mut pair = Self {
            cluster,
            hub,
            edge,
            wire,
        };
        pair.mirror(path);
        pair.cluster.run_for(1_000);
        pair
    }

    /// Starts the edge again, with a mirror of this path.
    fn mirror(&mut self, path: &str) {
        self.cluster.crash(self.edge, Loss::Process);
        let mirroring = Mirroring::of(&format!("hub/p/orders/{path}").parse().unwrap());
        (self.cluster).add_mirror(self.edge, "orders", mirroring, |config| {
            config.logged = true
        });
        self.cluster.restart(self.edge);
    }

    fn write(&mut self, edits: Vec<GuardedEdit>) {
        let call = self.cluster.write(self.hub, "hub/p/orders", edits, 5_000);
        self.cluster.run_for(50);
        assert!(matches!(self.cluster.answer(call), Some(Ok(_))));
    }

    fn read(
        &mut self,
        path: &str,
        tree: ReadTree,
    ) -> Result<Vec<(String, Option<Value>)>, Refusal> {
        let read = Read {
            selection: Selection::Path(path.parse().unwrap()),
            depth: 1,
            view: View::Stored,
            arguments: Default::default(),
            tree,
        };
        let (edge, request) = (self.cluster.name(self.edge), Request::Read(Box::new(read)));
        let call = self
            .cluster
            .request(self.edge, &edge, Some("orders"), request, 1_000);
        self.cluster.run_for(10);
        match self.cluster.answer(call).unwrap().clone()? {
            Reply::Page(page) => Ok(page
                .rows
                .into_iter()
                .map(|row| (row.name.to_string(), row.value))
                .collect()),
            other => panic!("{other:?}"),
        }
    }

    fn status(&mut self, field: &str) -> Value {
        let rows = self
            .read("", ReadTree::Reduced("status".parse().unwrap()))
            .unwrap();
        rows.into_iter()
            .find(|row| row.0 == field)
            .unwrap()
            .1
            .unwrap()
    }

    fn shown(&self, path: &str) -> Option<i64> {
        shown(&self.cluster, self.edge, "orders", path)
    }
}

#[test]
fn after_a_cut_with_1000_changes_to_10_bag_nodes_10_rows_travel() {
    let mut pair = Pair::new(1, "");
    pair.write((0..500).map(|n| set(&format!("stock.s{n}"), 0)).collect());
    let rows = pair.status("rows").as_int().unwrap();
    pair.cluster.cut(pair.wire);
    for n in 1..=1_000 {
        pair.write(vec![set(&format!("stock.s{}", n % 10), n)]);
    }
    assert_eq!(
        (pair.status("health"), pair.status("link")),
        ("degraded".into(), "disconnected".into())
    );
    assert_eq!(pair.shown("stock.s0"), Some(0));
    pair.cluster.heal(pair.wire);
    pair.cluster.run_for(1_000);
    assert_eq!(pair.shown("stock.s0"), Some(1_000));
    assert_eq!(pair.status("rows"), Value::Int(rows + 10));
    assert_eq!(
        (pair.status("health"), pair.status("full_copies")),
        ("healthy".into(), 1.into())
    );
    assert!(pair.status("outage_ms").as_int() >= Some(49_000));
}

#[test]
fn a_mirror_answers_after_a_restart_without_its_original_and_counts_as_a_day_old() {
    let mut pair = Pair::new(2, "a");
    pair.write(vec![set("a.n", 1), set("b.n", 2)]);
    pair.cluster.crash(pair.hub, Loss::Process);
    pair.mirror("a");
    pair.cluster.run_for(1_000);
    assert_eq!(
        pair.read("a.n", ReadTree::Present).unwrap()[0].1,
        Some(1.into())
    );
    assert_eq!(pair.shown("b.n"), None);
    assert!(pair.status("age_ms").as_int() >= Some(86_400_000));

    // It has no copy of another path.
    pair.mirror("b");
    pair.cluster.run_for(1_000);
    let refusal = pair.read("b.n", ReadTree::Present).unwrap_err();
    assert_eq!(
        (refusal.kind(), pair.status("health")),
        (RefusalKind::Unavailable, "failed".into())
    );
    pair.cluster.restart(pair.hub);
    pair.cluster.run_for(10_000);
    assert_eq!((pair.shown("a.n"), pair.shown("b.n")), (None, Some(2)));
}

#[test]
fn a_mirror_refuses_writes_and_names_its_original() {
    let mut pair = Pair::new(3, "");
    let call = pair
        .cluster
        .write(pair.edge, "edge/p/orders", vec![set("n", 1)], 1_000);
    pair.cluster.run_for(100);
    let refusal = pair.cluster.answer(call).unwrap().clone().unwrap_err();
    assert_eq!(refusal.kind(), RefusalKind::Invalid);
    assert!(refusal.message().contains("hub/p/orders"), "{refusal}");
}

#[test]
fn a_crash_during_a_large_answer_never_shows_a_part_of_it() {
    // The answer exceeds a ticket.
    const PARTS: i64 = 100;
    let mut incomplete = 0;
    for seed in 0..repetitions(2, 6) {
        let mut pair = Pair::new(seed, "");
        pair.cluster.cut(pair.wire);
        // Until the last question is answered.
        pair.cluster.run_for(3_000);
        for n in 0..PARTS {
            let large = Edit::set(format!("parts.p{n}").parse().unwrap(), "x".repeat(200_000));
            pair.write(vec![large.into()]);
        }
        pair.cluster.heal(pair.wire);
        let edge = pair.edge;
        let revision = |cluster: &Cluster| {
            cluster
                .engine(edge)
                .unwrap()
                .store(&"orders".parse().unwrap())
                .unwrap()
                .revision()
                .number
        };
        assert!(
            pair.cluster
                .run_until(60_000, |cluster| revision(cluster) > 0)
        );
        pair.cluster.cut(pair.wire);
        pair.mirror("");
        pair.cluster.run_for(1_000);
        incomplete += usize::from(pair.read("nothing", ReadTree::Present).is_err());
        pair.cluster.heal(pair.wire);
        pair.cluster.run_for(60_000);
        let mut counts = Vec::new();
        for happening in pair.cluster.take_happenings() {
            if let Happening::Published { node, tree, .. } = happening
                && node == edge
            {
                counts.push(
                    tree.root()
                        .child("parts")
                        .map_or(0, |own| own.children().count() as i64),
                );
            }
        }
        assert!(
            counts.iter().all(|count| [0, PARTS].contains(count)) && counts.ends_with(&[PARTS]),
            "{counts:?}"
        );
    }
    assert!(incomplete > 0);
}

/// The calls of a rule that would match only between two revisions of one answer.
fn calls_for_half_an_answer() -> usize {
    let mut pair = Pair::new(4, "");
    let text = r#"
        fact Left(text = "") at "orders/left.{k}.text"
        fact Right(text = "") at "orders/right.{k}.text"
        rule "alone" when l: Left() not Right(k == l.k) then call tell(k: l.k)
        rule "other" when r: Right() not Left(k == r.k) then call tell(k: r.k)"#;
    let rule_config = RuleConfig {
        text: Some(text.to_owned()),
        ..RuleConfig::default()
    };
    (pair.cluster).add_rules(pair.edge, "alarms", rule_config, |config| {
        config.logged = true
    });
    pair.cluster.run_for(3_000);
    let large = |path: &str| Edit::set(path.parse().unwrap(), "x".repeat(200_000)).into();
    pair.write(vec![large("left.k1.text"), large("right.k1.text")]);
    pair.cluster.run_for(3_000);
    let calls = pair.cluster.rule_calls().len();
    pair.write(vec![large("left.k2.text")]);
    pair.cluster.run_for(3_000);
    assert!(pair.cluster.rule_calls().len() > calls);
    calls
}

#[test]
fn rules_never_see_half_an_answer() {
    assert_eq!(calls_for_half_an_answer(), 0);
    #[cfg(feature = "_planted-faults")]
    {
        dhlrs_store::MirrorFault::HalfAnAnswer.plant();
        assert_ne!(calls_for_half_an_answer(), 0);
    }
}

#[test]
fn a_mirror_follows_a_label_conflict_of_its_original() {
    let mut cluster = Cluster::new(5);
    let [a, b] = ["a/p", "b/p"].map(|name| cluster.add_node(name));
    for node in [a, b] {
        cluster.add_store(node, "field", |config| {
            config.authority = Some(dhlrs_store::Authority::Replicated)
        });
    }
    cluster.add_mirror(
        a,
        "copy",
        Mirroring::of(&"a/p/field".parse().unwrap()),
        |_| {},
    );
    let write = |cluster: &mut Cluster, node, edit: Edit| {
        let target = format!("{}/field", cluster.name(node));
        cluster.write(node, &target, vec![edit.into()], 1_000);
        cluster.run_for(5_000);
    };
    for (node, label) in [(a, "x"), (b, "y")] {
        write(
            &mut cluster,
            node,
            Edit::set(format!("w.{label}.n").parse().unwrap(), 1),
        );
        let path = format!("w.{label}").parse().unwrap();
        write(
            &mut cluster,
            node,
            Edit::Rename {
                path,
                label: "z".parse().unwrap(),
            },
        );
    }
    cluster.connect(a, b);
    cluster.run_for(5_000);
    let labels = |cluster: &Cluster, store| -> Vec<String> {
        let bag = cluster
            .published(a, store)
            .unwrap()
            .root()
            .child("w")
            .unwrap();
        let mut labels: Vec<_> = bag.children().map(|own| own.label().to_string()).collect();
        labels.sort();
        labels
    };
    let displaced = labels(&cluster, "field")[1].clone();
    assert_eq!(labels(&cluster, "copy"), ["z", &displaced]);
    write(
        &mut cluster,
        a,
        Edit::Remove {
            path: format!("w.{displaced}").parse().unwrap(),
        },
    );
    assert_eq!(labels(&cluster, "copy"), ["z"]);
}

#[test]
fn rules_react_again_when_their_source_no_longer_reads_a_mirror() {
    let mut pair = Pair::new(6, "");
    let copying = |store| {
        format!(
            r#"fact In(n) at "{store}/in.{{k}}" fact Out(k) key k rule "r" when i: In() then emit Out(k: i.k)"#
        )
    };
    let calling = r#"fact Out(k) at "first/Out.*" fresh 30s rule "r" per o when o: Out() then call tell(k: o.k)"#;
    pair.cluster.add_store(pair.edge, "own", |_| {});
    for (store, text) in [("first", copying("orders")), ("second", calling.to_owned())] {
        let rule_config = RuleConfig {
            text: Some(text),
            ..RuleConfig::default()
        };
        pair.cluster
            .add_rules(pair.edge, store, rule_config, |_| {});
    }
    pair.cluster.run_for(3_000);
    let load = Edit::set("rules".parse().unwrap(), copying("own"));
    pair.cluster
        .write(pair.edge, "edge/p/first", vec![load.into()], 1_000);
    pair.cluster.run_for(60_000);
    pair.cluster
        .write(pair.edge, "edge/p/own", vec![set("in.a.n", 1)], 1_000);
    pair.cluster.run_for(1_000);
    assert!(!pair.cluster.rule_calls().is_empty());
}

/// An edit below `top` that may change the order of a bag. It may be refused.
fn reordering(dice: &mut Dice) -> Edit {
    let bag = *dice.pick(&["top", "top", "top.a", "top.b"]).unwrap();
    let [one, other, sibling] =
        [(); 3].map(|()| *dice.pick(&["a", "b", "c", "d", "e", "f"]).unwrap());
    let path = format!("{bag}.{one}").parse().unwrap();
    let position = Some(match dice.roll(4) {
        0 => Position::First,
        1 => Position::Last,
        _ => Position::BeforeLabel(sibling.parse().unwrap()),
    });
    match dice.roll(12) {
        0 => Edit::Remove { path },
        1 => Edit::Rename {
            path,
            label: other.parse().unwrap(),
        },
        2 => Edit::Sort {
            path: bag.parse().unwrap(),
            by: SortField::Value.into(),
        },
        3 => Edit::Move {
            path,
            to: format!("top.{other}").parse().unwrap(),
            position,
        },
        4..7 => Edit::Move {
            to: path.clone(),
            path,
            position,
        },
        _ => {
            let content = Some(Value::Int(dice.roll(9).cast_signed()).into());
            Edit::Set {
                path,
                content,
                attributes: None,
                position,
                overwrite: true,
            }
        }
    }
}

#[test]
fn a_mirror_has_the_order_of_its_source_after_any_edits() {
    for seed in 0..repetitions(12, 200) {
        let mut cluster = Cluster::new(2 * seed);
        let (hub, edge) = (cluster.add_node("hub/p"), cluster.add_node("edge/p"));
        cluster.connect(edge, hub);
        cluster.add_store(hub, "s", move |config| {
            config.authority = (seed % 2 == 1).then_some(Authority::Replicated);
            // A mirror that is further behind makes a full copy.
            config.limits.window_changes_max = 8;
        });
        cluster.add_mirror(
            edge,
            "copy",
            Mirroring::of(&"hub/p/s/top".parse().unwrap()),
            |_| {},
        );
        cluster.write(
            hub,
            "hub/p/s",
            vec![set("before", 0), set("top.a.a", 0)],
            5_000,
        );
        cluster.run_for(20_000);
        for round in 0..40 {
            for _ in 0..cluster.dice().between(1, 16) {
                let edit = reordering(cluster.dice());
                cluster.write(hub, "hub/p/s", vec![edit.into()], 5_000);
            }
            cluster.run_for(500);
            let rows = |node, store| {
                Vec::from_iter(
                    cluster
                        .published(node, store)
                        .unwrap()
                        .root()
                        .child("top")
                        .unwrap()
                        .rows(),
                )
            };
            assert_eq!(rows(edge, "copy"), rows(hub, "s"), "{seed}: {round}");
        }
    }
}

/// An edit of the list `top.list`. It may be refused.
fn list_edit(dice: &mut Dice) -> Edit {
    let record = |number: u64| {
        let field = ("n".into(), Document::Scalar(number.cast_signed().into()));
        Document::Object([field].into_iter().collect())
    };
    let list = "top.list".parse().unwrap();
    let item = format!("top.list.#{}", dice.roll(4)).parse().unwrap();
    let position = Position::At(dice.roll(4).cast_signed());
    match dice.roll(7) {
        // Without its mark, a list has the stored order of its children.
        6 => Edit::set(
            "top.list?_json".parse().unwrap(),
            *dice.pick(&["list", "object"]).unwrap(),
        ),
        0 | 1 => {
            let items = (0..4).map(|_| record(dice.roll(6)));
            Edit::document(list, Action::set(Document::List(items.collect())))
        }
        2 => Edit::document(
            item,
            Action::Move {
                list: None,
                position,
            },
        ),
        3 => Edit::document(item, Action::set(record(dice.roll(6)))),
        4 => Edit::Remove { path: item },
        _ => Edit::document(list, Action::insert(record(dice.roll(6)), Some(position))),
    }
}

#[test]
fn a_mirror_has_the_items_of_a_list_in_the_order_of_its_source() {
    for seed in 0..repetitions(6, 200) {
        let mut cluster = Cluster::new(2 * seed);
        let (hub, edge) = (cluster.add_node("hub/p"), cluster.add_node("edge/p"));
        cluster.connect(edge, hub);
        cluster.add_store(hub, "s", move |config| {
            config.authority = (seed % 2 == 1).then_some(Authority::Replicated);
            config.limits.window_changes_max = 24;
        });
        cluster.add_mirror(
            edge,
            "copy",
            Mirroring::of(&"hub/p/s/top".parse().unwrap()),
            |_| {},
        );
        cluster.run_for(20_000);
        let mut lengths = 0;
        for round in 0..40 {
            for _ in 0..cluster.dice().between(1, 4) {
                let edit = list_edit(cluster.dice());
                cluster.write(hub, "hub/p/s", vec![edit.into()], 5_000);
            }
            cluster.run_for(500);
            let list = |node, store| {
                let tree = cluster.published(node, store)?;
                Some(Document::of(tree.root().child("top")?.child("list")?))
            };
            let source = list(hub, "s");
            assert_eq!(list(edge, "copy"), source, "seed {seed}, round {round}");
            if let Some(Document::List(items)) = source {
                lengths += items.iter().count();
            }
        }
        assert!(lengths > 40, "seed {seed}");
    }
}

//! Rules over data that other nodes write: replicas and mirrors, online and offline.

use std::collections::BTreeMap;

use dhlrs_bag::Edit;
use dhlrs_clock::Time;
use dhlrs_engine::{CallId, Input, Write};
use dhlrs_sim::{Cluster, Loss, NodeIndex, WireId};
use dhlrs_store::{Authority, Mirroring, RuleConfig};

use crate::world::set;

const SHIP: &str = r#"fact Order(total: int) at "shop/orders.{id}"
    rule "ship" per o when o: Order(total > 0) then call ship(id: o.id)"#;

/// The node `far` writes to its store `shop`, and the rules run on the node `near`.
struct Pair {
    cluster: Cluster,
    far: NodeIndex,
    near: NodeIndex,
    restores: u64,
}

impl Pair {
    fn new() -> Self {
        let mut cluster = Cluster::new(3);
        let [far, near] = ["far/p", "near/p"].map(|name| cluster.add_node(name));
        Self {
            cluster,
            far,
            near,
            restores: 0,
        }
    }

    fn replicated() -> Self {
        let mut pair = Self::new();
        pair.add_replica(pair.far);
        pair.add_replica(pair.near);
        pair
    }

    fn mirrored(original: &str, every_ms: u64) -> Self {
        let mut pair = Self::new();
        pair.cluster
            .add_store(pair.far, "shop", |config| config.logged = true);
        let mirroring = Mirroring::of(&original.parse().unwrap()).every_ms(every_ms);
        pair.cluster
            .add_mirror(pair.near, "shop", mirroring, |config| config.logged = true);
        pair
    }

    fn add_replica(&mut self, node: NodeIndex) {
        self.cluster.add_store(node, "shop", |config| {
            (config.logged, config.authority) = (true, Some(Authority::Replicated));
        });
        self.cluster.run_for(500);
    }

    fn add_rules(&mut self, node: NodeIndex, store: &str, text: &str, reacts: &str) {
        let rule_config = RuleConfig {
            text: Some(text.to_owned()),
            reacts: reacts.parse().ok(),
            ..RuleConfig::default()
        };
        self.cluster
            .add_rules(node, store, rule_config, |config| config.logged = true);
        self.cluster.run_for(500);
    }

    fn connect(&mut self) -> WireId {
        let wire = self.cluster.connect(self.near, self.far);
        self.cluster.run_for(10_000);
        wire
    }

    fn write(&mut self, edit: Edit) {
        self.cluster
            .write(self.far, "far/p/shop", vec![edit.into()], 5_000);
        self.cluster.run_for(500);
    }

    fn order(&mut self, id: &str, total: i64) {
        self.write(Edit::set(
            format!("orders.{id}.total").parse().unwrap(),
            total,
        ));
    }

    fn restore(&mut self, edits: Vec<Edit>) {
        self.restores += 1;
        let write = Write {
            edits: edits.into_iter().map(Into::into).collect(),
            atomic: true,
            incarnation: None,
            reason: Some("restored without reactions".to_owned()),
            emitted: Vec::new(),
            extras: Vec::new(),
        };
        let input = Input::Write {
            cause: Vec::new(),
            principal: None,
            call: CallId(u64::MAX - self.restores),
            target: "far/p/shop".parse().unwrap(),
            write,
            timeout_ms: 5_000,
        };
        self.cluster.local(self.far, input);
        self.cluster.run_for(500);
    }

    /// The first argument of each call with a key of its own, sorted.
    fn called(&mut self) -> Vec<String> {
        self.cluster.run_for(60_000);
        let calls = self.cluster.rule_calls().iter();
        let calls =
            BTreeMap::from_iter(calls.map(|call| (&call.key, call.arguments[0].1.to_string())));
        let mut called = Vec::from_iter(calls.into_values());
        called.sort();
        called
    }

    fn problems(&mut self) -> String {
        // The clock of a node is ahead of the cluster's by less than 2^20 ms.
        let now = Time {
            monotonic_ms: self.cluster.now_ms() + (1 << 20),
            ..Time::default()
        };
        let engine = self.cluster.engine_mut(self.near).unwrap();
        let problems = engine.problems_of(now, &"desk".parse().unwrap());
        format!("{problems:?}")
    }
}

#[test]
fn reactions_over_a_replica_need_the_option() {
    for (reacts, called) in [
        ("", 0),
        ("none", 0),
        ("far/p", 0),
        ("here", 1),
        ("near/p", 1),
    ] {
        let mut pair = Pair::replicated();
        pair.add_rules(pair.near, "desk", SHIP, reacts);
        pair.connect();
        pair.order("a", 1);
        assert_eq!(pair.called().len(), called, "{reacts}");
        let problems = pair.problems();
        let names_both = problems.contains("reacts=here") && problems.contains("reacts=none");
        assert_eq!(names_both, reacts.is_empty(), "{reacts}: {problems}");
    }
}

#[test]
fn each_match_that_came_and_went_offline_calls() {
    for is_restarted in [false, true] {
        let mut pair = Pair::replicated();
        pair.add_rules(pair.near, "desk", SHIP, "here");
        let wire = pair.connect();
        pair.order("known", 0);
        pair.cluster.run_for(10_000);
        pair.cluster.cut(wire);
        for total in [1, 0, 2, 0] {
            pair.order("a", total);
            // The backlog is old, and does not fit one message.
            pair.write(Edit::set(
                "photo".parse().unwrap(),
                format!("{total:>60000}"),
            ));
            pair.cluster.run_for(120_000);
        }
        if is_restarted {
            pair.cluster.crash(pair.near, Loss::Process);
            pair.cluster.restart(pair.near);
        }
        pair.cluster.heal(wire);
        assert_eq!(pair.called(), ["a", "a"], "{is_restarted}");
    }
}

#[test]
fn writes_that_arrive_before_their_causes_are_seen_one_by_one() {
    for last in ["far", "third"] {
        let mut pair = Pair::replicated();
        let third = pair.cluster.add_node("third/p");
        pair.add_replica(third);
        pair.cluster.connect(third, pair.far);
        pair.add_rules(pair.near, "desk", SHIP, "here");
        let wire = pair.connect();
        pair.order("lost", 1);
        let path = "orders.lost".parse().unwrap();
        pair.write(Edit::Remove { path });
        pair.cluster.run_for(10_000);
        pair.cluster.cut(wire);
        let at_third = |pair: &mut Pair, id: &str, total: i64| {
            pair.cluster.run_for(5_000);
            let edit = set(&format!("orders.{id}.total"), total);
            pair.cluster.write(third, "third/p/shop", vec![edit], 5_000);
            pair.cluster.run_for(5_000);
        };
        // Each writer has seen the writes of the other.
        pair.restore(vec![Edit::set("orders.lost.total".parse().unwrap(), 1)]);
        at_third(&mut pair, "new", 1);
        at_third(&mut pair, "short", 1);
        at_third(&mut pair, "short", 0);
        pair.order("brief", 1);
        pair.order("brief", 0);
        if last == "third" {
            at_third(&mut pair, "idle", 0);
        }
        pair.cluster.heal(wire);
        assert_eq!(pair.called(), ["brief", "lost", "new", "short"], "{last}");
        let revision = |pair: &Pair| {
            pair.cluster
                .published(pair.near, "shop")
                .unwrap()
                .revision()
        };
        let before = revision(&pair);
        pair.cluster.crash(pair.near, Loss::Process);
        pair.cluster.restart(pair.near);
        assert_eq!(
            (pair.called().len(), revision(&pair)),
            (4, before),
            "{last}"
        );
    }
}

#[test]
fn a_new_replica_calls_for_short_matches_only_from_its_start_on() {
    let mut pair = Pair::new();
    pair.add_replica(pair.far);
    pair.order("lasting", 1);
    for total in 1..=40 {
        pair.order("before", total);
        pair.write(Edit::set(
            "photo".parse().unwrap(),
            format!("{total:>20000}"),
        ));
        pair.order("before", 0);
    }
    pair.add_replica(pair.near);
    pair.add_rules(pair.near, "desk", SHIP, "here");
    pair.order("since", 1);
    pair.order("since", 0);
    pair.connect();
    assert_eq!(pair.called(), ["lasting", "since"]);
}

#[test]
fn an_undo_repeats_no_call_and_hides_no_other() {
    const COPY: &str = r#"fact Order(total: int) at "shop/orders.{id}" fact Due(id, total) key id
        rule "due" when o: Order() then emit Due(id: o.id, total: o.total)"#;
    for layout in ["replica", "mirror", "slow mirror", "conclusions"] {
        for is_offline in [false, true] {
            let mut pair = match layout {
                "replica" => Pair::replicated(),
                "mirror" => Pair::mirrored("far/p/shop", 0),
                "slow mirror" => Pair::mirrored("far/p/shop", 8_000),
                _ => Pair::mirrored("far/p/due", 0),
            };
            let mut text = SHIP.to_owned();
            if layout == "conclusions" {
                pair.add_rules(pair.far, "due", COPY, "");
                text = text.replace("orders", "Due");
            }
            pair.add_rules(pair.near, "desk", &text, "here");
            let wire = pair.connect();
            pair.order("lost", 1);
            assert_eq!(pair.called(), ["lost"], "{layout}");
            pair.write(Edit::Remove {
                path: "orders".parse().unwrap(),
            });
            pair.cluster.run_for(20_000);
            if is_offline {
                pair.cluster.cut(wire);
            }
            pair.order("before", 1);
            pair.restore(vec![Edit::set("orders.lost.total".parse().unwrap(), 1)]);
            pair.order("after", 1);
            pair.cluster.heal(wire);
            assert_eq!(
                pair.called(),
                ["after", "before", "lost"],
                "{layout}, {is_offline}"
            );
            let desk = pair.cluster.published(pair.near, "desk").unwrap();
            let fired = desk.node(&"fired.ship".parse().unwrap()).unwrap();
            assert_eq!(fired.children().count(), 3, "{layout}, {is_offline}");
        }
    }
}

#[test]
fn a_gateway_that_restarts_offline_reports_no_age() {
    let mut pair = Pair::mirrored("far/p/shop", 0);
    pair.add_rules(pair.near, "desk", SHIP, "");
    pair.order("a", 0);
    let wire = pair.connect();
    pair.cluster.cut(wire);
    pair.cluster.crash(pair.near, Loss::Process);
    pair.cluster.restart(pair.near);
    pair.cluster.run_for(1_000);
    let problems = pair.problems();
    assert!(
        problems.contains("shop is unconfirmed since a restart"),
        "{problems}"
    );
}

#[test]
fn a_stale_mirror_suspends_only_a_not_an_aggregate_or_a_limit() {
    const FIRST: &str = r#"fact Order(total: int) at "shop/orders.{id}"
        fact Known(id) key id fact Sum(id, total) key id
        rule "known" when o: Order() then emit Known(id: o.id)
        rule "sum" when s: from Order() by id take total = sum(total) then emit Sum(id: s.id, total: s.total)"#;
    let order = r#"fact Order(total: int) at "shop/orders.{id}""#;
    let (known, sum) = (
        r#"fact Known(id) at "first/Known.*""#,
        r#"fact Sum(id) at "first/Sum.*""#,
    );
    for (fact, condition, goes_on) in [
        (order, "o: Order()", true),
        (order, "exists Order()", true),
        (order, "o: Order() not Tank(id == \"spare\")", true),
        (known, "k: Known()", true),
        (order, "not Order(total > 5)", false),
        (order, "s: from Order() by id take n = count()", false),
        (known, "not Known(id == t.id)", false),
        (sum, "s: Sum()", false),
        (&format!("{order} fresh 1m"), "o: Order()", false),
        (&format!("{known} fresh 1m"), "k: Known()", false),
        (&format!("{order} fresh 365d"), "not Order(total > 5)", true),
    ] {
        let mut pair = Pair::mirrored("far/p/shop", 0);
        pair.cluster
            .add_store(pair.near, "plant", |config| config.logged = true);
        pair.add_rules(pair.near, "first", FIRST, "");
        let text = format!(
            r#"{fact} fact Tank() at "plant/tanks.{{id}}" rule "stop" per t when t: Tank() {condition} then call stop(id: t.id)"#
        );
        pair.add_rules(pair.near, "desk", &text, "");
        pair.order("a", 1);
        let wire = pair.connect();
        pair.cluster.cut(wire);
        pair.cluster.run_for(120_000);
        pair.cluster
            .write(pair.near, "near/p/plant", vec![set("tanks.t", 1)], 5_000);
        assert_eq!(
            pair.called().len(),
            usize::from(goes_on),
            "{fact} {condition}"
        );
        assert_eq!(
            pair.problems().contains("reactions wait"),
            !goes_on,
            "{fact} {condition}"
        );
        pair.cluster.heal(wire);
        assert_eq!(pair.called(), ["t"], "{fact} {condition}");
    }
}

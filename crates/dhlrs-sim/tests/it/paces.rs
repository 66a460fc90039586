//! A burst slows a rule down, and a rule that begins to react holds the existing matches.

use std::collections::BTreeSet;

use dhlrs_bag::Edit;
use dhlrs_expr::FunctionOptions;
use dhlrs_sim::{Cluster, Loss, NodeIndex};
use dhlrs_store::{Authority, RuleConfig};

use crate::world::{set, shown};

const ITEM: &str = r#"fact Item(n: int) at "main/items.{id}" "#;
const TELL: &str = r#"rule "tell" when i: Item(n == 1) then call tell(id: i.id) "#;
const CLOSE: &str = r#"rule "close" when i: Item(n == 1) then set i.n = 2 "#;

fn rule_config(rules: &str) -> RuleConfig {
    RuleConfig {
        text: Some([ITEM, rules].concat()),
        ..RuleConfig::default()
    }
}

struct Site {
    cluster: Cluster,
    node: NodeIndex,
}

impl Site {
    fn new() -> Self {
        let mut cluster = Cluster::new(1);
        let node = cluster.add_node("a/p");
        cluster.add_store(node, "main", |config| config.logged = true);
        cluster.run_for(100);
        Self { cluster, node }
    }

    /// Starts the node again, with this configuration of its rule store.
    fn start(&mut self, rule_config: RuleConfig) {
        self.cluster.crash(self.node, Loss::Process);
        self.cluster
            .add_rules(self.node, "r", rule_config, |config| config.logged = true);
        self.cluster.restart(self.node);
        self.cluster.run_for(3_000);
    }

    fn add(&mut self, ids: std::ops::Range<u32>) {
        let edits = ids.map(|id| set(&format!("items.i{id}.n"), 1)).collect();
        self.cluster.write(self.node, "a/p/main", edits, 5_000);
        self.cluster.run_for(5_000);
    }

    fn write_rules(&mut self, edit: Edit) {
        self.cluster
            .write(self.node, "a/p/r", vec![edit.into()], 5_000);
        self.cluster.run_for(5_000);
    }

    fn remove(&mut self, path: &str) {
        let path = path.parse().unwrap();
        self.write_rules(Edit::Remove { path });
    }

    fn calls(&self) -> usize {
        BTreeSet::from_iter(self.cluster.rule_calls().iter().map(|call| &call.key)).len()
    }

    fn records(&self, path: &str) -> usize {
        let tree = self.cluster.published(self.node, "r").unwrap();
        let bag = tree.node(&path.parse().unwrap());
        bag.map_or(0, |bag| bag.children().count())
    }
}

#[test]
fn a_burst_of_calls_is_paced_by_default_also_across_restarts() {
    let mut site = Site::new();
    site.start(rule_config(TELL));
    site.add(0..1_500);
    (0..3).for_each(|_| site.start(rule_config(TELL)));
    // 14 s allow 233 calls after the burst, and each restart may forgive one second.
    assert!((1_000..1_290).contains(&site.calls()), "{}", site.calls());
    site.cluster.run_for(60_000);
    assert_eq!(site.calls(), 1_500);
}

#[test]
fn a_burst_of_writes_is_not_paced() {
    let mut site = Site::new();
    site.start(rule_config(CLOSE));
    site.add(0..1_100);
    site.cluster.run_for(25_000);
    assert_eq!(site.records("paced"), 0);
    for id in 0..1_100 {
        let path = format!("items.i{id}.n");
        assert_eq!(shown(&site.cluster, site.node, "main", &path), Some(2));
    }
}

#[test]
fn a_cycle_through_two_replicas_is_paced() {
    let mut cluster = Cluster::new(1);
    let nodes = [("a/p", 1, 2), ("b/p", 2, 1)].map(|(name, from, to)| {
        let node = cluster.add_node(name);
        cluster.add_store(node, "main", |config| {
            config.authority = Some(Authority::Replicated);
        });
        let text = format!(r#"rule "flip" when i: Item(n == {from}) then set i.n = {to}"#);
        let rule_config = RuleConfig {
            reacts: name.parse().ok(),
            ..rule_config(&text)
        };
        cluster.add_rules(node, "r", rule_config, |_| {});
        node
    });
    cluster.connect(nodes[0], nodes[1]);
    cluster.run_for(3_000);
    let edits = (0..20)
        .map(|id| set(&format!("items.i{id}.n"), 1))
        .collect();
    cluster.write(nodes[0], "a/p/main", edits, 5_000);
    let has_debt = |cluster: &Cluster| {
        let tree = cluster.published(nodes[0], "r").unwrap();
        tree.node(&"paced.flip".parse().unwrap()).is_some()
    };
    assert!(cluster.run_until(30_000, has_debt));
}

#[test]
fn a_halted_rule_stays_halted_without_its_brake() {
    let mut site = Site::new();
    site.start(RuleConfig {
        reactions_max: Some(5),
        ..rule_config(TELL)
    });
    site.add(0..10);
    site.start(rule_config(TELL));
    assert_eq!((site.records("halted"), site.calls()), (1, 0));
    site.remove("halted.tell");
    assert_eq!(site.calls(), 10);
}

#[test]
fn a_new_store_holds_the_existing_matches() {
    let mut site = Site::new();
    site.add(0..2);
    site.start(rule_config(TELL));
    site.add(2..3);
    site.start(rule_config(TELL));
    assert_eq!((site.records("old.tell"), site.calls()), (2, 1));
    site.remove("old");
    assert_eq!((site.records("old.tell"), site.calls()), (0, 3));
}

#[test]
fn a_new_rule_holds_the_existing_matches_and_a_changed_one_reacts() {
    let other = TELL.replace("tell", "note");
    let next = [TELL, &other].concat();
    for is_loaded in [false, true] {
        let mut site = Site::new();
        site.start(rule_config(&TELL.replace("n == 1", "n == 7")));
        site.add(0..2);
        if is_loaded {
            site.write_rules(Edit::set("rules".parse().unwrap(), [ITEM, &next].concat()));
        } else {
            site.start(rule_config(&next));
        }
        assert_eq!((site.records("old.note"), site.calls()), (2, 2));
    }
}

#[test]
fn a_node_holds_the_delays_that_ended_while_another_one_reacted() {
    let at = |node: &str| RuleConfig {
        reacts: node.parse().ok(),
        ..rule_config(&TELL.replace("when", "after 7s when"))
    };
    let mut site = Site::new();
    site.start(at("b/p"));
    site.add(0..2);
    site.add(2..3);
    site.start(at("a/p"));
    assert_eq!((site.records("old.tell"), site.calls()), (2, 1));
}

#[test]
fn an_added_rule_holds_its_matches_whenever_the_node_crashes() {
    for crash_ms in 0..12 {
        let mut site = Site::new();
        site.start(rule_config(&CLOSE.replace("n == 1", "n == 7")));
        site.add(0..2);
        let edit = Edit::set("rules".parse().unwrap(), [ITEM, TELL].concat());
        site.cluster
            .write(site.node, "a/p/r", vec![edit.into()], 5_000);
        site.cluster.run_for(crash_ms);
        site.start(RuleConfig::default());
        assert_eq!(site.calls(), 0, "{crash_ms}");
    }
}

#[test]
fn restored_commands_keep_the_order_of_their_topic() {
    let restart = |site: &mut Site, options: FunctionOptions| {
        site.cluster.crash(site.node, Loss::Process);
        site.cluster.restart(site.node);
        let engine = site.cluster.engine_mut(site.node).unwrap();
        let store = engine.store_mut(&"r".parse().unwrap()).unwrap();
        store.know_functions(&[("tell".to_owned(), options)].into());
    };
    let mut site = Site::new();
    site.start(rule_config(TELL));
    restart(&mut site, FunctionOptions::new().fetched(0));
    site.cluster.run_for(1_000);
    site.add(0..40);
    restart(
        &mut site,
        FunctionOptions::new().for_commands(600_000, "one", &[]).0,
    );
    site.cluster.run_for(120_000);
    let mut keys = Vec::from_iter(site.cluster.rule_calls().iter().map(|call| &call.key));
    assert!(keys.len() > 40, "no call has failed");
    // Nothing comes between the attempts of a call.
    keys.dedup();
    assert_eq!(keys.len(), 40);
}

#[test]
fn a_node_holds_the_matches_that_began_while_another_one_reacted() {
    let at = |node: &str| RuleConfig {
        reacts: node.parse().ok(),
        ..rule_config(TELL)
    };
    let mut site = Site::new();
    site.start(at("a/p"));
    site.add(0..1);
    site.start(at("b/p"));
    site.add(1..3);
    site.start(at("a/p"));
    assert_eq!((site.records("old.tell"), site.calls()), (2, 1));
}

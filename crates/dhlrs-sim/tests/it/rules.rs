//! Rule stores: whenever the process dies, what follows from the facts is there in the end, and each match has reacted.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Edit, Snapshot, Value};
use dhlrs_process_testkit::repetitions;
use dhlrs_sim::{Cluster, Happening, Loss, NodeIndex};
use dhlrs_store::RuleConfig;

/// The rules, with the amount from which an order is large.
fn rules(large: i64) -> String {
    format!(
        r#"
fact Order(customer, amount: int, state) at "shop/orders.{{order}}"
fact Large(order, amount) key order
fact Total(customer, amount) key customer

rule "large"
when o: Order(amount >= {large})
then emit Large(order: o.order, amount: o.amount)

rule "total"
when t: from Order(state == "sent") by customer take amount = sum(amount)
then emit Total(customer: t.customer, amount: t.amount)

rule "send"
when o: Order(state == "new")
then set o.state = "sent"

rule "tell" per l, l.amount
when l: Large()
then call tell(order: l.order, amount: l.amount)
"#
    )
}

fn write(cluster: &mut Cluster, node: NodeIndex, store: &str, edits: Vec<Edit>) {
    let edits = edits.into_iter().map(Into::into).collect();
    cluster.write(node, &format!("a/p/{store}"), edits, 5_000);
}

fn set(path: &str, value: impl Into<Value>) -> Edit {
    Edit::set(path.parse().unwrap(), value)
}

/// Something happens in the shop.
fn trade(cluster: &mut Cluster, node: NodeIndex) {
    let order = cluster.dice().roll(12);
    let amount = cluster.dice().roll(100) as i64;
    let customer = cluster.dice().roll(4);
    let place = format!("orders.o{order}");
    let edits = match cluster.dice().roll(6) {
        0 => vec![Edit::Remove {
            path: place.parse().unwrap(),
        }],
        1 => vec![set(&format!("{place}.amount"), amount)],
        _ => vec![
            set(&format!("{place}.customer"), format!("c{customer}")),
            set(&format!("{place}.amount"), amount),
            set(&format!("{place}.state"), "new"),
        ],
    };
    write(cluster, node, "shop", edits);
}

fn rows(tree: &Snapshot, path: &str, field: &str) -> BTreeMap<String, i64> {
    let bag = tree.node(&path.parse().unwrap());
    let children = bag.iter().flat_map(|bag| bag.children());
    children
        .filter_map(|child| {
            let label = child.label().to_string();
            let value = tree.get(&format!("{path}.{label}.{field}"))?;
            Some((label, value.as_int().unwrap()))
        })
        .collect()
}

fn labels(tree: &Snapshot, path: &str) -> BTreeSet<String> {
    let bag = tree.node(&path.parse().unwrap());
    let children = bag.iter().flat_map(|bag| bag.children());
    children.map(|child| child.label().to_string()).collect()
}

/// Checks the settled store against the expected content, computed without the rule engine.
#[track_caller]
fn is_right(cluster: &Cluster, node: NodeIndex, seed: u64) {
    let shop = cluster.published(node, "shop").unwrap();
    let desk = cluster.published(node, "desk").unwrap();
    let text = desk.get("rules").unwrap().to_string();
    let large = if text == rules(50) { 50 } else { 30 };
    let amounts = rows(shop, "orders", "amount");
    let expected = amounts.iter().filter(|(_, amount)| **amount >= large);
    let expected: BTreeMap<String, i64> = expected
        .map(|(order, amount)| (order.clone(), *amount))
        .collect();
    assert_eq!(rows(desk, "Large", "amount"), expected, "seed {seed}");
    let mut totals: BTreeMap<String, i64> = BTreeMap::new();
    for (order, amount) in &amounts {
        let field = |name: &str| shop.get(&format!("orders.{order}.{name}"));
        // An amount may have been set of an order that was gone.
        let Some(state) = field("state") else {
            continue;
        };
        assert_eq!(state.to_string(), "sent", "seed {seed}, {order}");
        let customer = field("customer").unwrap().to_string();
        *totals.entry(customer).or_default() += amount;
    }
    assert_eq!(rows(desk, "Total", "amount"), totals, "seed {seed}");
    // One record for each large order, and a call behind each.
    let fired = labels(desk, "fired.tell");
    assert_eq!(fired.len(), expected.len(), "seed {seed}");
    let calls = cluster.rule_calls();
    for key in &fired {
        let is_made = calls.iter().any(|call| call.key.starts_with(key.as_str()));
        assert!(is_made, "seed {seed}: no call for {key}");
    }
    let mut told = BTreeMap::new();
    for call in calls {
        let before = told.insert(&call.key, &call.arguments);
        assert!(
            before.is_none_or(|before| *before == call.arguments),
            "seed {seed}"
        );
    }
}

/// Counts how often each large order has appeared with each amount, as readers have seen it.
#[derive(Default)]
struct Appeared {
    shown: BTreeMap<String, i64>,
    counts: BTreeMap<(String, i64), usize>,
}

impl Appeared {
    #[track_caller]
    fn look(&mut self, cluster: &mut Cluster) {
        for happening in cluster.take_happenings() {
            match happening {
                Happening::Published { store, tree, .. } if store.as_str() == "desk" => {
                    let shown = rows(&tree, "Large", "amount");
                    for (order, amount) in &shown {
                        if self.shown.get(order) != Some(amount) {
                            *self.counts.entry((order.clone(), *amount)).or_default() += 1;
                        }
                    }
                    self.shown = shown;
                }
                Happening::Broken(_, what) => panic!("{what}"),
                _ => {}
            }
        }
    }
}

#[test]
fn conclusions_and_reactions_are_complete_whenever_the_process_dies() {
    let (mut deaths, mut called) = (0, 0);
    let seeds = repetitions(6, 60);
    for seed in 0..seeds {
        let mut cluster = Cluster::new(seed);
        let node = cluster.add_node("a/p");
        cluster.add_store(node, "shop", |config| config.logged = true);
        let rule_config = RuleConfig {
            text: Some(rules(50)),
            ..RuleConfig::default()
        };
        cluster.add_rules(node, "desk", rule_config, |config| config.logged = true);
        cluster.run_for(100);
        let mut appeared = Appeared::default();
        for _ in 0..80 {
            trade(&mut cluster, node);
            if cluster.dice().chance(3) {
                let large = if cluster.dice().chance(50) { 50 } else { 30 };
                write(&mut cluster, node, "desk", vec![set("rules", rules(large))]);
            }
            let pause_ms = cluster.dice().roll(30);
            cluster.run_for(pause_ms);
            appeared.look(&mut cluster);
            if cluster.dice().chance(10) {
                let losses = [Loss::Process, Loss::Unsynced, Loss::Torn];
                let loss = *cluster.dice().pick(&losses).unwrap();
                cluster.crash(node, loss);
                cluster.restart(node);
                deaths += 1;
            }
        }
        // A function that fails rests, each time longer.
        cluster.run_for(3_600_000);
        is_right(&cluster, node, seed);
        appeared.look(&mut cluster);
        // A match that lasts has one call, however often the process died and the function failed. Readers may miss one that
        // did not last.
        let mut keys: BTreeMap<(String, i64), BTreeSet<&String>> = BTreeMap::new();
        for call in cluster.rule_calls() {
            let [(_, order), (_, amount)] = &*call.arguments else {
                panic!("{call:?}");
            };
            let order = (order.to_string(), amount.as_int().unwrap());
            keys.entry(order).or_default().insert(&call.key);
        }
        for (order, keys) in keys {
            let count = appeared.counts.get(&order).copied().unwrap_or(1);
            assert!(
                keys.len() <= count,
                "seed {seed}: {order:?} has appeared {count} times: {keys:?}"
            );
            called += keys.len();
        }
    }
    assert!(
        deaths > 200 * seeds / 60 && called as u64 > 500 * seeds / 60,
        "{deaths} {called}"
    );
}

const GATES: &str = r#"
fact Gate(opening: int) at "field/gates.{gate}"
rule "open" per g, g.opening when g: Gate(opening > 0) then call ring(opening: g.opening)
"#;

fn gates(text: &str) -> RuleConfig {
    RuleConfig {
        text: Some(text.to_owned()),
        reacts: "a/p".parse().ok(),
        ..RuleConfig::default()
    }
}

/// The keys of the calls for each opening.
fn rung(cluster: &Cluster) -> BTreeMap<i64, BTreeSet<&str>> {
    let mut rung: BTreeMap<i64, BTreeSet<&str>> = BTreeMap::new();
    for call in cluster.rule_calls() {
        let opening = call.arguments[0].1.as_int().unwrap();
        rung.entry(opening).or_default().insert(&call.key);
    }
    rung
}

#[test]
fn each_acknowledged_short_match_has_one_call_whenever_the_process_dies() {
    // The same calls, from the conclusions of another rule store.
    const OPEN: &str = r#"
        fact Gate(opening: int) at "field/gates.{gate}"
        fact Open(gate, opening) key gate
        rule "open" when g: Gate(opening > 0) then emit Open(gate: g.gate, opening: g.opening)
    "#;
    let mut acknowledged = 0;
    let seeds = repetitions(6, 30);
    for seed in 0..seeds {
        let mut cluster = Cluster::new(seed);
        let node = cluster.add_node("a/p");
        let text = match seed % 3 {
            0 => {
                cluster.add_rules(node, "open", gates(OPEN), |config| config.logged = true);
                GATES.replace("field/gates", "open/Open")
            }
            _ => GATES.to_owned(),
        };
        cluster.add_store(node, "field", |config| config.logged = true);
        cluster.add_rules(node, "bell", gates(&text), |config| config.logged = true);
        cluster.crash(node, Loss::Process);
        cluster.restart(node);
        cluster.run_for(200);
        let mut writes = Vec::new();
        for opening in 1..=60 {
            let gate = format!("gates.g{}.opening", cluster.dice().roll(3));
            let open = vec![set(&gate, opening).into()];
            writes.push((opening, cluster.write(node, "a/p/field", open, 5_000)));
            write(&mut cluster, node, "field", vec![set(&gate, 0)]);
            let pause_ms = cluster.dice().roll(8);
            cluster.run_for(pause_ms);
            if cluster.dice().chance(15) {
                let losses = [Loss::Process, Loss::Unsynced, Loss::Torn];
                let loss = *cluster.dice().pick(&losses).unwrap();
                cluster.crash(node, loss);
                cluster.restart(node);
                cluster.run_for(100);
            }
        }
        cluster.run_for(120_000);
        let rung = rung(&cluster);
        for (opening, write) in writes {
            let keys = rung.get(&opening).map_or(0, BTreeSet::len);
            let least = usize::from(matches!(cluster.answer(write), Some(Ok(_))));
            assert!(
                (least..=1).contains(&keys),
                "seed {seed}: {opening} has {keys} keys"
            );
            acknowledged += least;
        }
        let bell = cluster.published(node, "bell").unwrap();
        assert_eq!(labels(bell, "pending"), BTreeSet::new(), "seed {seed}");
        assert!(!warns_of_a_gap(&mut cluster), "seed {seed}");
    }
    assert!(acknowledged as u64 > 1_000 * seeds / 30, "{acknowledged}");
}

fn warns_of_a_gap(cluster: &mut Cluster) -> bool {
    let mut all = cluster.take_happenings().into_iter();
    all.any(|own| matches!(own, Happening::Warning(_, line) if line.contains("cannot replay")))
}

#[test]
fn missed_revisions_are_replayed_or_named_in_a_warning() {
    for (window_changes_max, is_replayed) in [(1_000, true), (1, false)] {
        let mut cluster = Cluster::new(1);
        let node = cluster.add_node("a/p");
        cluster.add_store(node, "field", move |config| {
            config.logged = true;
            config.limits.window_changes_max = window_changes_max;
        });
        let restart = |cluster: &mut Cluster, text: &str, logged: bool| {
            cluster.crash(node, Loss::Process);
            cluster.add_rules(node, "bell", gates(text), move |own| own.logged = logged);
            cluster.restart(node);
            cluster.run_for(1_000);
        };
        restart(&mut cluster, GATES, true);
        // The log of the rules sees nothing of this process.
        restart(&mut cluster, "", false);
        for opening in [1, 0, -1, -2, -3] {
            let edits = vec![set("gates.g.opening", opening)];
            write(&mut cluster, node, "field", edits);
            cluster.run_for(100);
        }
        restart(&mut cluster, GATES, true);
        assert_eq!(rung(&cluster).len(), usize::from(is_replayed));
        assert_eq!(warns_of_a_gap(&mut cluster), !is_replayed);
    }
}

#[test]
fn each_short_match_in_pipelined_writes_of_a_neighbour_gets_its_call() {
    let replica = |config: &mut dhlrs_store::Config| {
        config.logged = true;
        config.authority = Some(dhlrs_store::Authority::Replicated);
    };
    let mut cluster = Cluster::new(1);
    let (office, post) = (cluster.add_node("a/p"), cluster.add_node("b/p"));
    cluster.add_rules(office, "bell", gates(GATES), |config| config.logged = true);
    cluster.add_store(office, "field", replica);
    cluster.add_store(post, "field", replica);
    cluster.connect(office, post);
    cluster.run_for(5_000);
    for opening in (1..=50).flat_map(|opening| [opening, 0]) {
        let edits = vec![set("gates.main.opening", opening).into()];
        cluster.write(post, "b/p/field", edits, 5_000);
    }
    cluster.run_for(30_000);
    let revision = |cluster: &Cluster| cluster.published(office, "field").unwrap().revision();
    let before = revision(&cluster);
    cluster.crash(office, Loss::Process);
    cluster.restart(office);
    cluster.run_for(30_000);
    assert_eq!(revision(&cluster), before);
    assert!(
        rung(&cluster).into_keys().eq(1..=50),
        "{:?}",
        rung(&cluster)
    );
    assert!(rung(&cluster).values().all(|keys| keys.len() == 1));
}

#[test]
fn a_file_that_was_hashed_with_its_byte_order_mark_counts_as_unchanged() {
    let mut cluster = Cluster::new(1);
    let node = cluster.add_node("a/p");
    cluster.add_store(node, "field", |config| config.logged = true);
    let restart = |cluster: &mut Cluster, file: &str| {
        cluster.crash(node, Loss::Process);
        cluster.add_rules(node, "bell", gates(file), |config| config.logged = true);
        cluster.restart(node);
        cluster.run_for(1_000);
    };
    restart(&mut cluster, &format!("\u{feff}{GATES}"));
    write(&mut cluster, node, "bell", vec![set("rules", "# loaded")]);
    cluster.run_for(1_000);
    restart(&mut cluster, GATES);
    let text = cluster.published(node, "bell").unwrap().get("rules");
    assert_eq!(text, Some(&Value::from("# loaded")));
}

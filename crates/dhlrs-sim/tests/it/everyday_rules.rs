//! The first rules that people write, alone and in layouts of several stores.

use std::collections::BTreeSet;

use dhlrs_bag::{Edit, GuardedEdit, Timestamp, Value};
use dhlrs_sim::{Cluster, Happening, Loss, NodeIndex};
use dhlrs_store::{Authority, Mirroring, RuleConfig};

use crate::world::{set, shown};

struct Site(Cluster);

impl Site {
    /// Nodes with the store `main`, each connected to the first one.
    fn new<const N: usize>(names: [&str; N]) -> (Self, [NodeIndex; N]) {
        let mut cluster = Cluster::new(7);
        let nodes = names.map(|name| cluster.add_node(&format!("{name}/p")));
        for node in nodes {
            cluster.add_store(node, "main", |config| config.logged = true);
            if node != nodes[0] {
                cluster.connect(node, nodes[0]);
            }
        }
        (Self(cluster), nodes)
    }

    fn rules(&mut self, node: NodeIndex, store: &str, text: &str) {
        let rule_config = RuleConfig {
            text: Some(text.to_owned()),
            ..RuleConfig::default()
        };
        self.0
            .add_rules(node, store, rule_config, |config| config.logged = true);
        self.0.run_for(200);
    }

    fn mirror(&mut self, node: NodeIndex, store: &str, original: &str) {
        self.0.add_mirror(
            node,
            store,
            Mirroring::of(&original.parse().unwrap()),
            |config| config.logged = true,
        );
    }

    fn replica(&mut self, node: NodeIndex) {
        self.0.add_store(node, "field", |config| {
            (config.logged, config.authority) = (true, Some(Authority::Replicated))
        });
    }

    fn write(
        &mut self,
        node: NodeIndex,
        store: &str,
        edits: impl IntoIterator<Item = GuardedEdit>,
        pause_ms: u64,
    ) {
        let target = format!("{}/{store}", self.0.name(node));
        self.0
            .write(node, &target, edits.into_iter().collect(), 5_000);
        self.0.run_for(pause_ms);
    }

    fn count(&self, node: NodeIndex, store: &str, path: &str) -> usize {
        let bag = self
            .0
            .published(node, store)
            .unwrap()
            .node(&path.parse().unwrap());
        bag.map_or(0, |bag| bag.children().count())
    }

    /// The number of calls with different keys.
    fn calls(&self) -> usize {
        self.0
            .rule_calls()
            .iter()
            .map(|call| &call.key)
            .collect::<BTreeSet<_>>()
            .len()
    }

    /// The warnings with these words since the last look.
    fn warnings(&mut self, words: &str) -> Vec<String> {
        let all = self.0.take_happenings().into_iter();
        all.filter_map(|happening| match happening {
            Happening::Warning(_, line) if line.contains(words) => Some(line),
            _ => None,
        })
        .collect()
    }

    /// Writes leases that end 2 ms apart, from two minutes on.
    fn lease(&mut self, node: NodeIndex, count: i64) {
        self.rules(
            node,
            "clock",
            r#"fact Now(k, at) key k rule "now" when c: Clock() then emit Now(k: "it", at: c.at)"#,
        );
        let Some(&Value::Timestamp(now)) =
            self.0.published(node, "clock").unwrap().get("Now.it.at")
        else {
            panic!("no time");
        };
        let end = |n| Timestamp::from_ns(now.as_ns() + (120_000 + 2 * n) * 1_000_000);
        let edits = (0..count)
            .map(|n| Edit::set(format!("leases.l{n}.end").parse().unwrap(), end(n)).into());
        self.write(node, "main", edits, 1_000);
        assert_eq!(self.count(node, "main", "leases"), count as usize);
    }
}

#[test]
fn a_renamed_rule_repeats_no_call_whenever_the_process_dies() {
    let text = |name: &str| {
        format!(
            r#"fact Order() at "main/orders.{{id}}" rule "{name}" when o: Order() then call f(id: o.id)"#
        )
    };
    for pause_ms in [0, 1, 2, 3, 5, 8, 13, 200] {
        let (mut site, [a]) = Site::new(["a"]);
        site.rules(a, "desk", &text("r1"));
        let orders = (0..30).map(|n| set(&format!("orders.o{n}.total"), n));
        site.write(a, "main", orders, 2_000);
        for name in ["r2", "charge"] {
            let rename = || [Edit::set("rules".parse().unwrap(), text(name)).into()];
            site.write(a, "desk", rename(), pause_ms);
            site.0.crash(a, Loss::Process);
            site.0.restart(a);
            site.0.run_for(2_000);
            site.write(a, "desk", rename(), 2_000);
        }
        site.write(a, "main", [set("orders.last.total", 1)], 2_000);
        let records = ["fired", "fired.charge", "old"].map(|path| site.count(a, "desk", path));
        assert_eq!((site.calls(), records), (31, [1, 31, 0]), "{pause_ms} ms");

        let retyped = text("charge").replace("Order", "Sale");
        site.write(
            a,
            "desk",
            [Edit::set("rules".parse().unwrap(), retyped).into()],
            2_000,
        );
        assert_eq!(
            (site.calls(), site.count(a, "desk", "old.charge")),
            (31, 31)
        );
    }
}

#[test]
fn a_per_that_loses_its_field_holds_the_existing_matches() {
    let text = |per: &str| {
        format!(
            r#"fact Tank(level) at "main/tanks.{{id}}" rule "low" per {per} when t: Tank() then call f(id: t.id)"#
        )
    };
    let (mut site, [a]) = Site::new(["a"]);
    site.rules(a, "desk", &text("t, t.level"));
    site.write(a, "main", [set("tanks.t1.level", 1)], 2_000);
    let load = Edit::set("rules".parse().unwrap(), text("t"));
    site.write(a, "desk", [load.into()], 2_000);
    assert_eq!((site.calls(), site.count(a, "desk", "old.low")), (1, 1));
}

const LEASE: &str = "fact Lease(end: timestamp) at \"main/leases.{id}\"\n";
const OVER: &str =
    r#"fact Over(id) key id rule "over" when l: Lease(end < now) then emit Over(id: l.id)"#;

#[test]
fn all_of_600_deadlines_act_that_pass_2_ms_apart() {
    for ending in [
        r#"rule "end" when l: Lease(end < now) then remove l"#,
        r#"fact Over() at "first/Over.{id}" rule "end" when l: Lease() o: Over(id == l.id) then remove l"#,
    ] {
        let (mut site, [a]) = Site::new(["a"]);
        site.rules(a, "first", &format!("{LEASE}{OVER}"));
        site.rules(a, "second", &format!("{LEASE}{ending}"));
        site.lease(a, 600);
        site.0.run_for(180_000);
        assert_eq!(
            (site.count(a, "main", "leases"), site.warnings("loop").len()),
            (0, 0),
            "{ending}"
        );
    }
}

#[test]
fn chained_rules_see_a_deadline_pass_together_also_across_restarts() {
    // The deadlines pass while the node runs, or while it is down.
    for (down_ms, up_ms) in [(0, 35_000), (35_000, 1_000)] {
        let (mut site, [a]) = Site::new(["a"]);
        site.rules(a, "first", &format!("{LEASE}{OVER}"));
        let second = r#"fact Over() at "first/Over.{id}"
        rule "late" when l: Lease(end < now) not Over(id == l.id) then call f(id: l.id)
        rule "early" when l: Lease(end >= now) exists Over(id == l.id) then call f(id: l.id)
        rule "both" when l: Lease(end < now) exists Over(id == l.id) then call f(id: l.id)"#;
        site.rules(a, "second", &format!("{LEASE}{second}"));
        site.lease(a, 50);
        for _ in 0..8 {
            site.0.crash(a, Loss::Process);
            site.0.run_for(down_ms);
            site.0.restart(a);
            site.0.run_for(up_ms);
        }
        site.0.run_for(180_000);
        assert_eq!(
            (site.calls(), site.count(a, "second", "fired.both")),
            (50, 50)
        );
    }
}

#[test]
fn waiting_matches_act_and_a_rule_that_feeds_itself_acts_once() {
    let (mut site, [a]) = Site::new(["a"]);
    let text = r#"fact Guest(seated, n) at "main/guests.{id}" fact Hall(free) at "main/halls.{id}"
        rule "seat" when g: Guest(seated == 0) h: Hall(free > 0) then set g.seated = 1 set h.free = h.free - 1
        rule "invite" when o: Guest(n == 0) then put Guest(id: o.id + "x", n: 0)"#;
    site.rules(a, "r", text);
    let guests = (0..25).map(|n| set(&format!("guests.g{n}.seated"), 0));
    site.write(
        a,
        "main",
        guests.chain([set("halls.h.free", 20), set("guests.g0.n", 0)]),
        10_000,
    );
    let shown = |path: &str| shown(&site.0, a, "main", path).unwrap();
    assert_eq!(
        (0..25)
            .map(|n| shown(&format!("guests.g{n}.seated")))
            .sum::<i64>(),
        20
    );
    assert_eq!(shown("halls.h.free"), 0);
    assert_eq!(site.count(a, "main", "guests"), 26);
    let cut = site.warnings("a loop was stopped");
    assert!(
        cut.len() == 1 && cut.iter().all(|line| !line.contains("rule seat")),
        "{cut:?}"
    );
}

#[test]
fn a_chained_rule_writes_while_the_first_store_is_busy() {
    let (mut site, [a]) = Site::new(["a"]);
    let first = r#"fact Tick(n) at "main/ticks.{id}" fact Seen(id, n) key id rule "see" when t: Tick() then emit Seen(id: t.id, n: t.n)"#;
    let second = r#"fact Seen() at "first/Seen.*" fact Job(done) at "main/jobs.*" rule "do" when j: Job(done == 0) then set j.done = 1"#;
    site.rules(a, "first", first);
    site.rules(a, "second", second);
    for n in 0..400 {
        let job = (n == 100).then(|| set("jobs.j.done", 0));
        site.write(a, "main", job.into_iter().chain([set("ticks.t.n", n)]), 1);
    }
    assert_eq!(shown(&site.0, a, "main", "jobs.j.done"), Some(1));
}

#[test]
fn two_engines_exchange_types_that_do_not_depend_on_themselves() {
    let (mut site, [a, b]) = Site::new(["a", "b"]);
    // The offer goes to b, and its quote comes back.
    site.mirror(a, "peer", "b/p/r/Quote");
    site.mirror(b, "peer", "a/p/out/Offer");
    let copy = |from: &str, to: &str| {
        format!(
            r#"fact For{to}(n) at "{from}.{{k}}" fact {to}(k, n) key k rule "{to}" when i: For{to}() then emit {to}(k: i.k, n: i.n + 1) "#
        )
    };
    let tell = r#"rule "tell" when d: Deal() then call f(k: d.k)"#;
    site.rules(
        a,
        "r",
        &[
            &copy("main/wish", "Wish"),
            &copy("peer/Quote", "Deal"),
            tell,
        ]
        .concat(),
    );
    site.rules(a, "out", &copy("r/Wish", "Offer"));
    site.rules(b, "r", &copy("peer/Offer", "Quote"));
    for round in 1..=3 {
        site.write(a, "main", [set(&format!("wish.w{round}.n"), 10)], 100_000);
        assert_eq!(
            (
                shown(&site.0, a, "r", &format!("Deal.w{round}.n")),
                site.calls()
            ),
            (Some(14), round)
        );
        for node in [a, b] {
            site.0.crash(node, Loss::Process);
            site.0.restart(node);
        }
        site.0.run_for(1_000);
    }
    assert_eq!(site.warnings("cycle"), [""; 0]);
}

#[test]
fn rules_keep_their_memos_and_conclusions_while_a_mirror_has_no_copy() {
    let (mut site, [a, b]) = Site::new(["a", "b"]);
    site.0.add_mirror(
        a,
        "far",
        Mirroring::of(&"b/p/main".parse().unwrap()),
        |config| config.logged = false,
    );
    let text = r#"fact Fire() at "far/fires.{id}" fact Alarm(id) key id
        rule "alarm" when f: Fire() then emit Alarm(id: f.id) rule "tell" when x: Alarm() then call f(id: x.id)"#;
    site.rules(a, "r", text);
    site.write(b, "main", [set("fires.f1", 1)], 20_000);
    [a, b]
        .into_iter()
        .for_each(|node| site.0.crash(node, Loss::Process));
    for node in [a, b] {
        site.0.restart(node);
        site.0.run_for(60_000);
        assert_eq!(
            [
                site.count(a, "r", "Alarm"),
                site.count(a, "r", "fired.tell"),
                site.calls()
            ],
            [1; 3]
        );
    }
}

#[test]
fn a_refilling_replica_raises_no_alarm_through_a_mirror() {
    for original in ["branch/p/field/Badge", "branch/p/out/Badge"] {
        let (mut site, [office, branch]) = Site::new(["office", "branch"]);
        let (base, spare) = (site.0.add_node("base/p"), site.0.add_node("spare/p"));
        let wire = site.0.connect(branch, base);
        [base, branch]
            .into_iter()
            .for_each(|node| site.replica(node));
        let out = r#"fact In() at "field/Badge.{id}" fact Badge(id) key id rule "out" when i: In() then emit Badge(id: i.id)"#;
        site.rules(branch, "out", out);
        site.mirror(office, "copy", original);
        let text = r#"fact Person() at "main/people.{id}" fact Badge() at "copy/Badge.{id}" fresh 1h
            rule "stranger" when p: Person() not Badge(id == p.id) then call f(id: p.id)"#;
        site.rules(office, "gate", text);
        for n in 0..40 {
            let badge = Edit::set(
                format!("Badge.p{n}").parse().unwrap(),
                format!("{n:>20000}"),
            );
            site.write(base, "field", [badge.into()], 500);
        }
        site.write(
            office,
            "main",
            (0..40).map(|n| set(&format!("people.p{n}"), 1)),
            1_000,
        );

        site.0.cut(wire);
        site.0.crash(branch, Loss::Process);
        let empty = site.0.disk(spare).unwrap().clone();
        site.0.replace_disk(branch, &empty);
        site.0.restart(branch);
        site.0.run_for(1_000);
        site.write(branch, "field", [set("heartbeat", 1)], 1_000);
        site.write(base, "field", [set("Badge.new", 1)], 120_000);
        assert_eq!(
            (
                site.count(branch, "field", "Badge"),
                site.count(office, "copy", "Badge")
            ),
            (0, 40)
        );
        site.0.heal(wire);
        site.0.run_for(120_000);
        assert_eq!(
            (site.count(office, "copy", "Badge"), site.calls()),
            (41, 0),
            "{original}"
        );
    }
}

#[test]
fn a_reaction_to_a_not_over_a_mirror_warns_unless_its_layout_is_safe() {
    const FACTS: &str = r#"fact Here() at "main/a.{k}" fact One() at "one/a.{k}" fact Also() at "one/b.{k}" fact Two() at "two/a.{k}" "#;
    let (mut site, [a, _]) = Site::new(["a", "b"]);
    site.mirror(a, "one", "b/p/main");
    site.mirror(a, "two", "b/p/main");
    let gap =
        r#"fact Gap(k) key k rule "gap" when x: One() not Two(k == x.k) then emit Gap(k: x.k)"#;
    site.rules(a, "first", &format!("{FACTS}{gap}"));
    for (number, (when, warnings)) in [
        ("when x: One() not Two(k == x.k)", 1),
        ("when x: Here() not One(k == x.k)", 1),
        ("when x: Gap()", 1),
        ("after 5s when x: One() not Two(k == x.k)", 0),
        ("when x: One() not Also(k == x.k)", 0),
        ("when x: One() not Here(k == x.k)", 0),
        ("when x: One() exists Two(k == x.k)", 0),
    ]
    .into_iter()
    .enumerate()
    {
        let text = format!(
            r#"{FACTS} fact Gap() at "first/Gap.{{k}}" rule "tell" {when} then call f(k: x.k)"#
        );
        site.rules(a, &format!("r{number}"), &text);
        assert_eq!(
            site.warnings("can react too early").len(),
            warnings,
            "{when}"
        );
    }
}

#[test]
fn only_the_reactions_that_depend_on_a_stopped_rule_wait() {
    const ITEM: &str = r#"fact Item() at "main/items.{k}" fact Job() at "main/jobs.{k}" "#;
    let first = |more| {
        format!(
            r#"{ITEM} fact Known(k) key k rule "know" when j: Job() {more} then emit Known(k: j.k)"#
        )
    };
    let second = r#"fact Known() at "first/Known.{k}"
        rule "unknown" when j: Job() not Known(k == j.k) then call f(k: j.k)
        rule "known" when j: Known() then call f(k: j.k)
        rule "any" when j: Job() then call f(k: j.k)"#;
    let (mut site, [a]) = Site::new(["a"]);
    site.rules(a, "first", &first("x: Item() y: Item()"));
    site.rules(a, "second", &format!("{ITEM}{second}"));
    site.write(
        a,
        "main",
        (0..1_100)
            .map(|n| set(&format!("items.i{n}"), 1))
            .chain([set("jobs.j", 1)]),
        20_000,
    );
    assert_eq!(
        [
            site.calls(),
            site.count(a, "second", "fired.any"),
            site.warnings("rule unknown is paused").len()
        ],
        [1; 3]
    );
    site.write(
        a,
        "first",
        [Edit::set("rules".parse().unwrap(), first("")).into()],
        20_000,
    );
    assert_eq!(
        (site.calls(), site.count(a, "second", "fired.known")),
        (2, 1)
    );
}

#[test]
fn a_mirror_holds_back_only_the_rules_that_depend_on_it() {
    const CONCLUSIONS: &str = r#"fact Door() at "main/doors.{id}" fact Permit() at "copy/permits.{id}"
        fact Open(id) key id fact Forced(id) key id
        rule "open" when d: Door() then emit Open(id: d.id)
        rule "forced" when d: Door() not Permit(id == d.id) then emit Forced(id: d.id)"#;
    const CHAINED: &str = r#"fact Open(id) at "first/Open.*" fact Forced(id) at "first/Forced.*""#;
    const REACTIONS: &str = r#"fact Lamp(on) at "main/lamps.{id}"
        rule "lamp" when o: Open() then put Lamp(id: o.id, on: true)
        rule "chime" per o when o: Open() then call f(id: o.id)
        rule "siren" per o when o: Forced() then call f(id: o.id)"#;
    for facts in [CONCLUSIONS, CHAINED] {
        let (mut site, [hut]) = Site::new(["hut"]);
        let office = site.0.add_node("office/p");
        site.0
            .add_store(office, "main", |config| config.logged = true);
        site.mirror(hut, "copy", "office/p/main");
        site.rules(hut, "first", CONCLUSIONS);
        site.rules(hut, "alarms", &format!("{facts} {REACTIONS}"));
        let open = |site: &mut Site, door: &str| {
            site.0.run_for(60_000);
            site.write(hut, "main", [set(&format!("doors.{door}"), 1)], 120_000);
            let reactions = ["lamp", "chime", "siren"]
                .map(|rule| site.count(hut, "alarms", &format!("fired.{rule}")));
            assert_eq!(site.calls(), reactions[1] + reactions[2]);
            reactions
        };
        assert_eq!(open(&mut site, "a"), [1, 1, 0], "absent");
        let wire = site.0.connect(hut, office);
        assert_eq!(open(&mut site, "b"), [2, 2, 2], "fresh");
        site.0.cut(wire);
        assert_eq!(open(&mut site, "c"), [3, 3, 2], "too old");
        site.0.crash(hut, Loss::Process);
        site.0.restart(hut);
        assert_eq!(open(&mut site, "d"), [4, 4, 2], "restarted");
        site.write(office, "main", [set("permits.c", 1)], 100);
        site.0.heal(wire);
        assert_eq!(open(&mut site, "e"), [5, 5, 4], "fresh again");
    }
}

//! Executions that must end in one way, whatever led there.

use dhlrs_bag::{Timestamp, Value};
use dhlrs_rules::{Changes, Functions, Reasoner, Rules, Step};

const WELLS: &str = r#"
fact Well(level: number, place)  at "field/wells.{well}"
fact Visit(at: timestamp)        at "field/wells.{well}.visits.*"
fact Dry(well, place)            key well
rule "dry"
when w: Well(level < 2)
     not Visit(well == w.well, at > now - 3d)
then emit Dry(well: w.well, place: w.place)
"#;

fn reasoner(text: &str) -> Reasoner {
    Reasoner::new(Rules::parse(text).unwrap(), Functions::new()).unwrap()
}

fn at(time: &str) -> Timestamp {
    time.parse().unwrap()
}

/// `Dry.w7: null -> {…}`, a line for each change.
#[track_caller]
fn follows(step: &Step, expected: &[&str]) {
    let values = |fields: &Option<Vec<(_, Value)>>| match fields {
        Some(fields) => {
            let values: Vec<String> = fields.iter().map(|(_, value)| value.to_string()).collect();
            values.join(" ")
        }
        None => "nothing".to_owned(),
    };
    let changes = step.conclusions.iter();
    let lines = changes.map(|change| {
        format!(
            "{}: {} -> {}",
            change.path,
            values(&change.old),
            values(&change.new)
        )
    });
    assert_eq!(lines.collect::<Vec<_>>(), expected);
}

#[test]
fn conclusion_lasts_as_long_as_its_match() {
    let mut reasoner = reasoner(WELLS);
    let morning = at("2026-11-21T10:00:00Z");
    let well = |changes: Changes, level: f64| {
        changes.put(
            "Well",
            "wells.w7",
            [level.into(), "valley".into(), "w7".into()],
        )
    };
    follows(
        &reasoner.step(morning, well(Changes::new(), 1.4)),
        &["Dry.w7: nothing -> w7 valley"],
    );
    follows(&reasoner.step(morning, well(Changes::new(), 1.3)), &[]);
    assert_eq!(reasoner.next_wake(), None);
    let visit = [at("2026-11-20T10:00:00Z").into(), "w7".into()];
    let step = reasoner.step(
        morning,
        Changes::new().put("Visit", "wells.w7.visits.1", visit),
    );
    follows(&step, &["Dry.w7: w7 valley -> nothing"]);
    // Three days pass without another visit.
    let later = at("2026-11-23T10:00:00Z");
    assert_eq!(reasoner.next_wake(), Some(later));
    follows(
        &reasoner.step(later, Changes::new()),
        &["Dry.w7: nothing -> w7 valley"],
    );
    follows(
        &reasoner.step(later, well(Changes::new(), 3.0)),
        &["Dry.w7: w7 valley -> nothing"],
    );
}

#[test]
fn changes_of_a_revision_count_at_once() {
    let now = at("2026-11-21T10:00:00Z");
    let changes = Changes::new()
        .put(
            "Well",
            "wells.w7",
            [1.4.into(), "valley".into(), "w7".into()],
        )
        .put("Visit", "wells.w7.visits.1", [now.into(), "w7".into()]);
    follows(&reasoner(WELLS).step(now, changes), &[]);
}

#[test]
fn greatest_row_of_a_key_counts() {
    let mut reasoner = reasoner(
        r#"
        fact Report(well, level: int) at "field/reports.*"
        fact Level(well, level) key well
        rule "level" when r: Report() then emit Level(well: r.well, level: r.level)
        "#,
    );
    let now = Timestamp::from_ns(0);
    let reports = Changes::new()
        .put("Report", "reports.1", ["w7".into(), 3.into()])
        .put("Report", "reports.2", ["w7".into(), 5.into()]);
    follows(&reasoner.step(now, reports), &["Level.w7: nothing -> w7 5"]);
    let step = reasoner.step(now, Changes::new().remove("Report", "reports.2"));
    follows(&step, &["Level.w7: w7 5 -> w7 3"]);
}

#[test]
fn facts_in_a_cycle_do_not_keep_each_other() {
    let mut reasoner = reasoner(
        r#"
        fact Pipe(from_well, to_well) at "field/pipes.*"
        fact Spring(well) at "field/springs.*"
        fact Wet(well)
        rule "spring" when s: Spring() then emit Wet(well: s.well)
        rule "pipe" when w: Wet() p: Pipe(from_well == w.well) then emit Wet(well: p.to_well)
        "#,
    );
    let now = Timestamp::from_ns(0);
    let mut changes = Changes::new().put("Spring", "springs.1", ["a".into()]);
    for (id, from, to) in [("1", "a", "b"), ("2", "b", "c"), ("3", "c", "b")] {
        changes = changes.put("Pipe", id, [from.into(), to.into()]);
    }
    let wet = [
        "Wet.a: nothing -> a",
        "Wet.b: nothing -> b",
        "Wet.c: nothing -> c",
    ];
    follows(&reasoner.step(now, changes), &wet);
    // b and c still lead to each other.
    let step = reasoner.step(now, Changes::new().remove("Pipe", "1"));
    follows(&step, &["Wet.b: b -> nothing", "Wet.c: c -> nothing"]);
}

#[test]
fn a_new_fact_can_end_a_cycle() {
    let mut reasoner = reasoner(
        r#"
        fact Pipe(from_well, to_well) at "field/pipes.*"
        fact Valve(well) at "field/valves.*"
        fact Wet(well)
        rule "spring" when p: Pipe(from_well == null) then emit Wet(well: p.to_well)
        rule "pipe" when w: Wet() not Valve(well == w.well) p: Pipe(from_well == w.well)
        then emit Wet(well: p.to_well)
        "#,
    );
    let now = Timestamp::from_ns(0);
    let mut changes = Changes::new().put("Pipe", "0", [Value::Null, "a".into()]);
    for (id, from, to) in [("1", "a", "b"), ("2", "b", "c"), ("3", "c", "b")] {
        changes = changes.put("Pipe", id, [from.into(), to.into()]);
    }
    assert_eq!(reasoner.step(now, changes).conclusions.len(), 3);
    let step = reasoner.step(now, Changes::new().put("Valve", "1", ["a".into()]));
    follows(&step, &["Wet.b: b -> nothing", "Wet.c: c -> nothing"]);
}

#[test]
fn a_fact_does_not_exist_because_it_exists() {
    let mut reasoner = reasoner(
        r#"
        fact Fire(place) at "field/fires.*"
        fact Alarm(place)
        fact Siren(place)
        rule "fire" when f: Fire() then emit Alarm(place: f.place)
        rule "siren" when exists Alarm() then emit Siren(place: "tower")
        rule "echo" when s: Siren() then emit Alarm(place: s.place)
        "#,
    );
    let now = Timestamp::from_ns(0);
    let step = reasoner.step(now, Changes::new().put("Fire", "1", ["mill".into()]));
    assert_eq!(step.conclusions.len(), 3);
    let step = reasoner.step(now, Changes::new().remove("Fire", "1"));
    assert_eq!(step.conclusions.len(), 3);
    assert!(
        step.conclusions
            .iter()
            .all(|conclusion| conclusion.new.is_none())
    );
}

#[test]
fn groups_follow_their_facts() {
    let mut reasoner = reasoner(
        r#"
        fact Order(customer, amount: number) at "shop/orders.*"
        fact Total(customer, total, n) key customer
        fact All(n) key n
        rule "total" when t: from Order(amount != null) by customer take total = sum(amount), n = count()
        then emit Total(customer: t.customer, total: t.total, n: t.n)
        rule "all" when t: from Order() take n = count() then emit All(n: t.n)
        "#,
    );
    let now = Timestamp::from_ns(0);
    follows(
        &reasoner.step(now, Changes::new()),
        &["All.0: nothing -> 0"],
    );
    let order = |id: &'static str, amount: f64| {
        Changes::new().put("Order", id, ["ann".into(), amount.into()])
    };
    let step = reasoner.step(now, order("1", 0.1));
    follows(
        &step,
        &[
            "All.0: 0 -> nothing",
            "All.1: nothing -> 1",
            "Total.ann: nothing -> ann 0.1 1",
        ],
    );
    reasoner.step(now, order("2", 1e300));
    reasoner.step(now, order("3", 0.2));
    let step = reasoner.step(now, Changes::new().remove("Order", "2"));
    // Exact: nothing of 1e300 is left, and nothing of the others is lost.
    follows(
        &step,
        &[
            "All.2: nothing -> 2",
            "All.3: 3 -> nothing",
            "Total.ann: ann 1e300 3 -> ann 0.30000000000000004 2",
        ],
    );
}

#[test]
fn aggregates_read_numeric_strings_among_numbers() {
    let mut reasoner = reasoner(
        r#"
        fact Order(amount) at "shop/orders.*"
        fact All(id, total, least, most) key id
        rule "all" when t: from Order() take total = sum(amount), least = min(amount), most = max(amount)
        then emit All(id: "a", total: t.total, least: t.least, most: t.most)
        "#,
    );
    let mut step = |changes| reasoner.step(Timestamp::from_ns(0), changes);
    let orders = Changes::new()
        .put("Order", "1", [5.into()])
        .put("Order", "2", ["3".into()])
        .put("Order", "3", [100.into()])
        .put("Order", "4", ["none".into()]);
    follows(&step(orders), &["All.a: nothing -> a 108 3 100"]);
    follows(
        &step(Changes::new().put("Order", "2", ["700".into()])),
        &["All.a: a 108 3 100 -> a 805 5 700"],
    );
    follows(
        &step(Changes::new().remove("Order", "1").remove("Order", "3")),
        &["All.a: a 805 5 700 -> a 700 700 none"],
    );
}

#[test]
fn rule_that_matches_too_much_stops_alone() {
    let mut reasoner = reasoner(
        r#"
        fact A(x: int) at "s/a.*"
        fact Pair(a, b)
        fact Big(x)
        fact Seen(x)
        rule "big" when a: A(x > 1000) then emit Big(x: a.x)
        rule "pairs" when a: A() b: A() then emit Pair(a: a.x, b: b.x)
        rule "seen" when p: Pair(a == 1) then emit Seen(x: p.b)
        "#,
    );
    let now = Timestamp::from_ns(0);
    let few = (0..3).fold(Changes::new(), |changes, x| {
        changes.put("A", &x.to_string(), [x.into()])
    });
    assert_eq!(reasoner.step(now, few).conclusions.len(), 12);
    let many = (3..1002).fold(Changes::new(), |changes, x| {
        changes.put("A", &x.to_string(), [x.into()])
    });
    let step = reasoner.step(now, many);
    let halted: Vec<&str> = step
        .halted
        .iter()
        .map(|halted| halted.rule.as_str())
        .collect();
    assert_eq!(halted, ["pairs", "seen"]);
    assert_eq!(step.conclusions.len(), 1);
    // The conclusions of the stopped rules remain, and the other rules continue.
    let step = reasoner.step(now, Changes::new().remove("A", "1").remove("A", "1001"));
    assert_eq!(step.conclusions.len(), 1);
    assert_eq!(step.halted, []);
    // With fewer facts the rules can go on.
    let fewer = (100..1001).fold(Changes::new(), |changes, x| {
        changes.remove("A", &x.to_string())
    });
    reasoner.step(now, fewer);
    assert_eq!(reasoner.halted().len(), 2);
    // Of 9 pairs 4 are left, and 9,797 come; what was seen with 1 goes.
    let step = reasoner.resume(now, "pairs").unwrap();
    assert_eq!(
        (step.conclusions.len(), reasoner.halted()),
        (9_805, Vec::new())
    );
}

#[test]
fn facts_stay_while_texts_come_and_go() {
    let text = |types: &[&str], limit: u32| {
        let facts = types
            .iter()
            .map(|name| format!("fact {name}(x) at \"s/{name}.*\"\n"));
        let rule = format!("fact Big(x) rule \"big\" when b: B(x > {limit}) then emit Big(x: b.x)");
        Rules::parse(&(facts.collect::<String>() + &rule)).unwrap()
    };
    let now = Timestamp::from_ns(0);
    let mut reasoner = Reasoner::new(text(&["A", "B", "C", "D"], 0), Functions::new()).unwrap();
    let without = Rules::parse("fact A(x) at \"s/A.*\"").unwrap();
    reasoner.replace(now, without, Changes::new()).unwrap();
    let again = text(&["A", "B"], 0);
    assert_eq!(reasoner.missing(&again).len(), 1);
    let given = Changes::new().put("B", "B.1", [5.into()]);
    assert_eq!(
        reasoner
            .replace(now, again, given)
            .unwrap()
            .conclusions
            .len(),
        1
    );
    let other = text(&["A", "B"], 1);
    assert!(reasoner.missing(&other).is_empty());
    follows(&reasoner.replace(now, other, Changes::new()).unwrap(), &[]);
}

/// More than one condition may compare, if it compared each with each.
#[test]
fn latest_of_many_readings_is_found_in_any_order() {
    const READINGS: i64 = 30_000;
    let text = r#"
fact Reading(level: int, at: int, well) at "field/readings.*"
fact Latest(well, level) key well
rule "latest"
when r: Reading()
     not Reading(well == r.well, at > r.at)
then emit Latest(well: r.well, level: r.level)
"#;
    let reading = |changes: Changes, at: i64, is_there: bool| {
        let values = [at.into(), at.into(), "w7".into()];
        let id = format!("readings.r{at}");
        match is_there {
            true => changes.put("Reading", &id, values),
            false => changes.remove("Reading", &id),
        }
    };
    let now = at("2026-11-21T10:00:00Z");
    let orders: [Vec<i64>; 2] = [(0..READINGS).collect(), (0..READINGS).rev().collect()];
    for order in orders {
        let mut reasoner = reasoner(text);
        let all = order
            .iter()
            .fold(Changes::new(), |all, at| reading(all, *at, true));
        follows(
            &reasoner.step(now, all),
            &["Latest.w7: nothing -> w7 29999"],
        );
        follows(
            &reasoner.step(now, reading(Changes::new(), READINGS - 1, false)),
            &["Latest.w7: w7 29999 -> w7 29998"],
        );
        assert!(reasoner.halted().is_empty());
    }
}

/// Each new fact would otherwise be compared with all that have one already.
#[test]
fn one_of_many_facts_is_enough_for_exists() {
    const COUNT: i64 = 30_000;
    let text = r#"
fact Order(shop) at "shop/orders.{id}"
fact Open(shop)  at "shop/open.{id}"
fact Ready(id)   key id
rule "ready"
when o: Order()
     exists Open(shop == o.shop)
then emit Ready(id: o.id)
"#;
    let ids = || (0..COUNT).map(|number| number.to_string());
    let all = |fact: &str| {
        ids().fold(Changes::new(), |all, id| {
            all.put(fact, &format!("{fact}.{id}"), ["north".into(), id.into()])
        })
    };
    let now = at("2026-11-21T10:00:00Z");
    let mut reasoner = reasoner(text);
    reasoner.step(now, all("Order"));
    reasoner.step(now, all("Open"));
    assert_eq!(reasoner.conclusions().count(), COUNT as usize);
    reasoner.step(now, all("Open"));
    let gone = ids().fold(Changes::new(), |all, id| {
        all.remove("Open", &format!("Open.{id}"))
    });
    reasoner.step(now, gone);
    assert_eq!(reasoner.conclusions().count(), 0);
    assert!(reasoner.halted().is_empty());
}

#[test]
fn a_rule_takes_another_one_s_conditions_while_their_facts_change() {
    let facts = r#"
fact A(x) at "s/a.{id}"
fact B(x) at "s/b.{id}"
fact C(x) at "s/c.{id}"
"#;
    let pairs = "when b: B() c: C(x == b.x) then log b.id + c.id";
    let texts = [
        format!(
            "{facts} rule \"7\" when a: A(x == 7) then log a.id rule \"8\" when a: A(x == 8) then log a.id \
             rule \"changed\" when a: A() then log a.id rule \"pairs\" {pairs}"
        ),
        format!("{facts} rule \"changed\" when a: A() then log a.id rule \"pairs\" {pairs}"),
        format!("{facts} rule \"changed\" {pairs} rule \"pairs\" {pairs}"),
    ];
    let put = |changes: Changes, fact: &str, id: &str| changes.put(fact, id, [1.into(), id.into()]);
    let all = [("A", "a1"), ("A", "a2"), ("B", "b1"), ("C", "c1")];
    let all = all
        .into_iter()
        .fold(Changes::new(), |all, (fact, id)| put(all, fact, id));
    let now = at("2026-11-21T10:00:00Z");
    let mut reasoner = reasoner(&texts[0]);
    reasoner.step(now, all);
    let mut replace = |text: &str, changes: Changes| {
        reasoner
            .replace(now, Rules::parse(text).unwrap(), changes)
            .unwrap();
        let status = reasoner.status("changed").unwrap();
        (status.matches, status.due)
    };
    assert_eq!(replace(&texts[1], Changes::new()), (2, 2));
    let other = put(Changes::new().remove("B", "b1"), "B", "b2");
    assert_eq!(replace(&texts[2], other), (1, 1));
}

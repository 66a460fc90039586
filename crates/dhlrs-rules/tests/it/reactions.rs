//! Reactions, as a store carries them out.

use dhlrs_bag::{Timestamp, Value};
use dhlrs_rules::{
    Action, Changes, Functions, HaltReason, Options, Outcome, Reaction, Reasoner, Record,
    RecordState, Rules, Step, Write,
};

const SECOND: i64 = 1_000_000_000;

fn at(seconds: i64) -> Timestamp {
    Timestamp::from_ns(1_800_000_000 * SECOND + seconds * SECOND)
}

fn reasoner(text: &str) -> Reasoner {
    let options = Options::of_store([7; 16]);
    let rules = Rules::parse_saved("rules", text).unwrap();
    Reasoner::with_options(rules, Functions::new(), options).unwrap()
}

const ORDERS: &str = r#"
fact Order(state, amount: number) at "shop/orders.{id}"
fact Big(id) key id
rule "big" when o: Order(amount > 100) then emit Big(id: o.id)
"#;

fn order(id: &str, state: &str, amount: i64) -> Changes {
    Changes::new().put(
        "Order",
        &format!("orders.{id}"),
        [state.into(), amount.into(), id.into()],
    )
}

/// `fired tell`, a line for each record that changed.
fn records(step: &Step) -> Vec<String> {
    let states = step.records.iter().map(|change| {
        let state = match &change.state {
            Some(RecordState::Waiting { .. }) => "waiting",
            Some(RecordState::Fired { .. }) => "fired",
            Some(RecordState::Failed { .. }) => "failed",
            Some(_) => "pending",
            None => "none",
        };
        format!("{state} {}", change.rule)
    });
    let mut states: Vec<String> = states.collect();
    states.sort();
    states
}

fn call(reaction: &Reaction) -> (&str, String) {
    match &reaction.action {
        Action::Call { key, arguments, .. } => (key, arguments[0].1.to_string()),
        other => panic!("{other:?}"),
    }
}

fn answered(answer: &str) -> Outcome {
    Outcome::Answered {
        answer: answer.into(),
    }
}

#[test]
fn match_reacts_once_and_again_when_it_comes_back() {
    let mut reasoner = reasoner(&format!(
        "{ORDERS} rule \"tell\" per b after 10s when b: Big() then call sms(text: \"big \" + b.id)"
    ));
    let step = reasoner.step(at(0), order("1", "new", 200));
    assert_eq!(records(&step), ["waiting tell"]);
    assert_eq!(reasoner.next_wake(), Some(at(10)));
    assert_eq!(reasoner.next(at(9)), None);
    let first = reasoner.next(at(10)).unwrap();
    assert_eq!(call(&first).1, "big 1");
    assert_eq!(first.record, None, "it has been waiting");
    assert_eq!(reasoner.next(at(10)), None);
    let step = reasoner.settle(at(11), &first, answered("ok"));
    assert_eq!(records(&step), ["fired tell", "none tell"]);
    assert_eq!(reasoner.next(at(99)), None);

    let step = reasoner.step(at(100), order("1", "new", 2));
    assert_eq!(records(&step), ["none tell"]);
    reasoner.step(at(100), order("1", "new", 300));
    let second = reasoner.next(at(110)).unwrap();
    assert_eq!(second.key, first.key);
    assert_ne!(call(&second).0, call(&first).0, "a new call");
}

#[test]
fn call_is_repeated_with_its_key_after_a_crash() {
    let text = format!("{ORDERS} rule \"tell\" when b: Big() then call sms(text: b.id)");
    let mut before = reasoner(&text);
    before.step(at(0), order("1", "new", 200));
    let first = before.next(at(1)).unwrap();
    let record = first.record.clone().unwrap();

    let mut after = reasoner(&text);
    let other = Record {
        key: "00000000000000000000000000000001".parse().unwrap(),
        ..record.clone()
    };
    after.restore([record, other]);
    // The match of the other record has ended meanwhile.
    let step = after.step(at(500), order("1", "new", 200));
    assert_eq!(records(&step), ["none tell", "pending tell"]);
    let again = after.next(at(500)).unwrap();
    assert_eq!(call(&again), call(&first));
}

#[test]
fn a_restart_does_not_begin_the_time_again() {
    let text = format!("{ORDERS} rule \"late\" after 3d when b: Big() then call sms(text: b.id)");
    let mut known: Vec<Record> = Vec::new();
    let mut hour = 0;
    let reaction = loop {
        let now = at(hour * 3600);
        let mut reasoner = reasoner(&text);
        reasoner.restore(known.clone());
        let step = reasoner.step(now, order("1", "new", 200));
        known.extend(step.records.into_iter().map(|change| Record {
            rule: change.rule,
            key: change.key,
            state: change.state.unwrap(),
        }));
        if let Some(reaction) = reasoner.next(now) {
            break reaction;
        }
        hour += 1;
    };
    assert_eq!(hour, 72);
    assert_eq!(call(&reaction).1, "1");
}

#[test]
fn write_depends_on_the_reads_of_its_match() {
    let mut reasoner = reasoner(&format!(
        "{ORDERS} rule \"send\" when o: Order(state == \"paid\") then set o.state = \"sent\" \
         put Order(id: o.id + \"/2\", amount: 1) log \"sends \" + o.id"
    ));
    let changes = order("1", "paid", 1).and("shop", 12);
    reasoner.step(at(0), changes);
    let reaction = reasoner.next(at(0)).unwrap();
    let Action::Write(transaction) = &reaction.action else {
        panic!("{reaction:?}");
    };
    assert_eq!(
        (transaction.store.as_str(), transaction.revision),
        ("shop", Some(12))
    );
    assert_eq!(
        (&*transaction.reads, transaction.reads_more),
        (&["orders.1".into()][..], false)
    );
    assert_eq!(reaction.logs, ["sends 1"]);
    let Write::Put { path, fields } = &transaction.writes[1] else {
        panic!("{transaction:?}");
    };
    assert_eq!(path.as_str(), "orders.1\\/2");
    assert_eq!(fields[0].1, Value::Int(1));
    // A condition has failed: the rules see the newer revision first, then judge again.
    reasoner.settle(at(0), &reaction, Outcome::Changed);
    assert_eq!(reasoner.next(at(0)), None);
    reasoner.step(at(1), order("1", "paid", 5).and("shop", 13));
    let again = reasoner.next(at(1)).unwrap();
    let step = reasoner.settle(at(1), &again, Outcome::Written { revision: 14 });
    assert_eq!(records(&step), ["fired send"]);
    // The next reaction waits for that revision, but not for ever.
    let step = reasoner.step(at(1), order("2", "paid", 5));
    assert!(step.is_empty());
    assert_eq!(
        (reasoner.next(at(5)), reasoner.next_wake()),
        (None, Some(at(6)))
    );
    let step = reasoner.step(
        at(5),
        order("1", "sent", 5).and("shop", 14).caused_by(["send"]),
    );
    assert_eq!(records(&step), ["none send"]);
    assert_eq!(reasoner.next(at(5)).unwrap().causes, ["send"]);
}

#[test]
fn rules_that_lead_to_each_other_react_once() {
    let mut reasoner = reasoner(
        r#"
        fact Light(on) at "home/lights.{id}"
        rule "off" when l: Light(on) then set l.on = false
        rule "on" when l: Light(not on) then set l.on = true
        "#,
    );
    let light = |on: bool| Changes::new().put("Light", "lights.1", [on.into(), "1".into()]);
    reasoner.step(at(0), light(true));
    let mut reacted = Vec::new();
    let mut on = true;
    let mut revision = 0;
    while let Some(reaction) = reasoner.next(at(0)) {
        reacted.push(reaction.rule.to_string());
        revision += 1;
        on = !on;
        reasoner.settle(at(0), &reaction, Outcome::Written { revision });
        let causes: Vec<&str> = reaction.causes.iter().map(|cause| cause.as_str()).collect();
        reasoner.step(at(0), light(on).and("home", revision).caused_by(causes));
    }
    assert_eq!(reacted, ["off", "on"]);
    assert_eq!(reasoner.status("off").unwrap().loops_cut, 1);
}

#[test]
fn rate_limit_halts_a_flood_and_other_rules_continue() {
    let mut reasoner = reasoner(&format!(
        "{ORDERS} rule \"flood\" when o: Order() then call sms(text: o.id) \
         rule \"big one\" when b: Big() then call sms(text: b.id)"
    ));
    let many = (0..1_001).fold(Changes::new(), |changes, id| {
        let id = id.to_string();
        changes.put(
            "Order",
            &id,
            [
                Value::Null,
                Value::Int(if id == "5" { 200 } else { 1 }),
                id.as_str().into(),
            ],
        )
    });
    let step = reasoner.step(at(0), many);
    assert_eq!(
        step.halted[0].why,
        HaltReason::Flood {
            reactions_max: 1_000
        }
    );
    let reaction = reasoner.next(at(0)).unwrap();
    assert_eq!(reaction.rule, "big one");
    assert_eq!(reasoner.next(at(0)), None);
    // Removing the record resumes the rule, including the matches that were due.
    reasoner.resume(at(0), "flood").unwrap();
    assert_eq!(reasoner.next(at(0)).unwrap().rule, "flood");
}

#[test]
fn call_that_fails_waits_and_is_given_up_after_a_day() {
    let mut reasoner = reasoner(&format!(
        "{ORDERS} rule \"tell\" when o: Order() then call sms(text: o.id)"
    ));
    reasoner.step(at(0), order("1", "", 1));
    let first = reasoner.next(at(0)).unwrap();
    reasoner.step(at(0), order("2", "", 1));
    let failed = || Outcome::NoAnswer {
        why: "no signal".into(),
    };
    reasoner.settle(at(0), &first, failed());
    let second = reasoner.next(at(0)).unwrap();
    assert_eq!(call(&second).1, "2");
    reasoner.settle(at(0), &second, answered(""));
    assert_eq!(
        (reasoner.next(at(0)), reasoner.next_wake()),
        (None, Some(at(1)))
    );
    let again = reasoner.next(at(1)).unwrap();
    reasoner.settle(at(1), &again, failed());
    assert_eq!(
        (reasoner.next(at(2)), reasoner.next_wake()),
        (None, Some(at(3)))
    );
    assert_eq!(
        reasoner.status("tell").unwrap().last_error.unwrap(),
        "no signal"
    );
    // After a day it gives up.
    let mut now = 3;
    let gave_up = loop {
        let reaction = reasoner.next(at(now)).unwrap();
        let step = reasoner.settle(at(now), &reaction, failed());
        if records(&step) == ["failed tell", "none tell"] {
            break now;
        }
        now = (reasoner.next_wake().unwrap().as_ns() - at(0).as_ns()) / SECOND;
    };
    assert!((86_400..86_400 + 1_300).contains(&gave_up), "{gave_up}");
}

#[test]
fn conclusion_follows_from_an_answer_as_long_as_the_match_lasts() {
    let text = format!(
        "{ORDERS} fact Score(id, risk) key id rule \"risk\" when o: Order(amount > 10) \
         then call risk(id: o.id) into Score(id: o.id, risk: answer.risk)"
    );
    let mut before = reasoner(&text);
    before.step(at(0), order("1", "", 20));
    let reaction = before.next(at(0)).unwrap();
    let step = before.settle(
        at(0),
        &reaction,
        answered("{\"risk\": 0.7, \"days\": 3, \"by\": {\"x\": 1}}"),
    );
    assert_eq!(step.conclusions[0].path, "Score.1");
    assert_eq!(
        step.conclusions[0].new.as_ref().unwrap()[1].1,
        Value::Float(0.7)
    );
    // Nor does another text that reads more of the answer, and uses the same values of the match.
    let more = text.replace("Score(id, risk)", "Score(id, risk, days)");
    let more = more.replace("risk: answer.risk", "risk: answer.risk, days: answer.days");
    let changed = before
        .replace(at(0), Rules::parse(&more).unwrap(), Changes::new())
        .unwrap();
    assert_eq!(
        changed.conclusions[0].new.as_ref().unwrap()[2].1,
        Value::Int(3)
    );
    assert_eq!(before.next(at(0)), None);
    // A restart does not call again.
    let mut kept = step.records.iter().filter(|record| record.state.is_some());
    let record = kept.next().unwrap().clone();
    let mut after = reasoner(&text);
    after.restore([Record {
        rule: record.rule,
        key: record.key,
        state: record.state.unwrap(),
    }]);
    let step = after.step(at(1), order("1", "", 20));
    assert_eq!(step.conclusions[0].path, "Score.1");
    assert_eq!(after.next(at(1)), None);
    let step = after.step(at(2), order("1", "", 2));
    assert_eq!(
        (step.conclusions[0].new.as_ref(), records(&step)),
        (None, vec!["none risk".to_owned()])
    );
}

#[test]
fn records_stay_with_their_rule_when_the_text_changes() {
    let rule = "rule \"tell\" when o: Order() then call sms(text: o.id)";
    let mut reasoner = reasoner(&format!("{ORDERS} {rule}"));
    reasoner.step(at(0), order("1", "", 20));
    let reaction = reasoner.next(at(0)).unwrap();
    reasoner.settle(at(0), &reaction, answered(""));
    let replace = |reasoner: &mut Reasoner, rule: &str| {
        let rules = Rules::parse(&format!("{ORDERS} {rule}")).unwrap();
        assert!(reasoner.missing(&rules).is_empty());
        reasoner.replace(at(0), rules, Changes::new()).unwrap()
    };
    let step = replace(
        &mut reasoner,
        "rule \"tell\" when o: Order(amount != 3) then call sms(text: o.id)",
    );
    assert_eq!((records(&step).len(), reasoner.next(at(0))), (0, None));
    let step = replace(
        &mut reasoner,
        "rule \"other\" when o: Order() then call sms(text: o.id)",
    );
    assert_eq!(records(&step), ["fired other", "none tell"]);
    assert_eq!(reasoner.next(at(0)), None);
}

#[test]
fn matches_of_a_former_text_leave_in_any_order() {
    let rule =
        "rule \"r\" when o: Order() p: Order(amount == o.amount) b: Big() then log o.id + p.id";
    let mut reasoner = reasoner(&format!("{ORDERS} {rule}"));
    let orders = ["1", "2", "3"].map(|id| order(id, "", 200));
    orders
        .into_iter()
        .for_each(|order| drop(reasoner.step(at(0), order)));
    assert_eq!(reasoner.status("r").unwrap().due, 27);
    // No rule makes `Big` any more, so it is another type.
    let other = ORDERS
        .lines()
        .filter(|line| !line.starts_with("rule"))
        .collect::<Vec<_>>()
        .join("\n");
    let rules = Rules::parse(&format!("{other} {rule}")).unwrap();
    reasoner.replace(at(0), rules, Changes::new()).unwrap();
    assert_eq!(reasoner.status("r").unwrap().due, 0);
}

#[test]
fn the_oldest_match_of_a_rule_reacts_first() {
    let mut reasoner = reasoner(&format!(
        "{ORDERS} rule \"low\" salience -1 when o: Order() then log \"low \" + o.id \
         rule \"a\" when o: Order() then log \"a \" + o.id \
         rule \"b\" when o: Order() p: Order(amount == o.amount, id != o.id) then log \"b \" + o.id"
    ));
    reasoner.step(at(0), order("1", "", 1));
    reasoner.step(at(0), order("2", "", 1));
    let lines: Vec<String> = std::iter::from_fn(|| reasoner.next(at(0)))
        .map(|reaction| reaction.logs[0].to_string())
        .collect();
    assert_eq!(lines, ["b 1", "b 2", "a 1", "a 2", "low 1", "low 2"]);
}

#[test]
fn a_match_that_time_makes_during_a_write_is_no_loop() {
    let mut reasoner = reasoner(
        r#"fact Fine(due: timestamp, sum: int) at "city/fines.{id}"
           rule "raise" when f: Fine(due < now) then set f.sum = f.sum + 5"#,
    );
    let fine = |id: &str, due, sum: i64| {
        Changes::new().put("Fine", id, [at(due).into(), sum.into(), id.into()])
    };
    for (id, due) in [("a", 0), ("b", 2), ("c", 4)] {
        reasoner.step(at(1), fine(id, due, 10));
    }
    let first = reasoner.next(at(1)).unwrap();
    reasoner.settle(at(3), &first, Outcome::Written { revision: 1 });
    reasoner.step(at(5), fine("a", 0, 15).and("city", 1).caused_by(["raise"]));
    assert_eq!(reasoner.status("raise").unwrap().due, 2);
    let cut = ["a", "b", "c"].map(|id| {
        reasoner
            .cut_matches("raise", &[("f.id", id.into())])
            .unwrap()
    });
    assert_eq!(cut, [1, 0, 0]);
}

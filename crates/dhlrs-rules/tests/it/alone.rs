//! Rules without a tree: a program inserts facts and lets them react.

use dhlrs_bag::{Timestamp, Value};
use dhlrs_rules::{Functions, Outcome, Reasoner, Rules, RunEnd};

const NOW: Timestamp = Timestamp::from_ns(0);

fn reasoner(text: &str) -> Reasoner {
    Reasoner::new(Rules::parse_alone("test", text).unwrap(), Functions::new()).unwrap()
}

const MANNERS: &str = include_str!("../programs/manners.rules");

fn seat_guests(count: i64) -> (u64, Vec<String>) {
    let mut reasoner = reasoner(MANNERS);
    let mut insert = |fact: &str, fields: &[(&str, Value)]| {
        reasoner.insert(fact, fields.iter().cloned()).unwrap();
    };
    for guest in 0..count {
        let sex = if guest % 2 == 0 { "f" } else { "m" };
        // Every guest has the first hobby, so every seating can be extended.
        for hobby in [0, 1 + guest * guest % 3] {
            let name = Value::from(format!("guest {guest}"));
            insert(
                "Guest",
                &[("name", name), ("sex", sex.into()), ("hobby", hobby.into())],
            );
        }
    }
    insert("Last", &[("seat", count.into())]);
    insert("Count", &[("next", 1.into())]);
    insert("Context", &[("state", "start".into())]);
    let run = reasoner.run(NOW, 1_000_000);
    assert_eq!(run.end, RunEnd::Halt);
    (
        run.reactions,
        run.logs.iter().map(ToString::to_string).collect(),
    )
}

#[test]
fn manners_reacts_as_often_as_in_clips() {
    for (guests, reactions) in [(8, 59), (16, 183), (32, 623)] {
        let (count, seats) = seat_guests(guests);
        assert_eq!(count, reactions, "{guests} guests");
        assert_eq!(seats.len(), guests as usize);
    }
}

#[test]
fn run_ends_where_it_should() {
    let mut loops = reasoner(
        r#"
        fact Count(n)
        rule "up" when c: Count() then set c.n = c.n + 1
        "#,
    );
    loops.insert("Count", [("n", 1.into())]).unwrap();
    let run = loops.run(NOW, 10);
    assert_eq!((run.reactions, run.end), (10, RunEnd::Limit));
    assert_eq!(loops.facts("Count")[0][0].1, Value::Int(11));

    let mut calls = reasoner(
        r#"
        fact Well(name, level) key name
        fact Alarm(well, at: timestamp) key well
        rule "call" when w: Well(level < 2) then call sms(text: "no water: " + w.name)
        "#,
    );
    calls
        .insert("Well", [("name", "w7".into()), ("level", 1.into())])
        .unwrap();
    let run = calls.run(NOW, 10);
    let RunEnd::Call(reaction) = run.end else {
        panic!("{run:?}");
    };
    calls.settle(
        NOW,
        &reaction,
        Outcome::Answered {
            answer: "sent".into(),
        },
    );
    assert_eq!(calls.run(NOW, 10).end, RunEnd::Done);
    // A fact with the same key is the same fact, so its match goes on.
    calls
        .insert("Well", [("name", "w7".into()), ("level", 0.into())])
        .unwrap();
    assert_eq!(calls.run(NOW, 10).reactions, 0);
    assert_eq!(calls.facts("Well").len(), 1);
}

#[test]
fn says_what_cannot_be_inserted() {
    let mut reasoner = reasoner(
        r#"
        fact A(x)
        fact B(x)
        rule "b" when a: A() then emit B(x: a.x)
        "#,
    );
    let mut refuse = |fact: &str, field: &str| {
        reasoner
            .insert(fact, [(field, 1.into())])
            .unwrap_err()
            .to_string()
    };
    assert_eq!(refuse("C", "x"), "there is no type \"C\"");
    assert_eq!(refuse("A", "y"), "A has no field \"y\"");
    assert_eq!(
        refuse("B", "x"),
        "rules conclude B, so it cannot be inserted; insert the facts that it is derived from"
    );
}

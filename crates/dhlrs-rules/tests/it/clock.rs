//! The built-in fact `Clock`.

use dhlrs_bag::Timestamp;
use dhlrs_rules::{Changes, Functions, Outcome, Reasoner, Rules};

const SHIFTS: &str = r#"
fact Ticket(open: bool) at "desk/tickets.{id}"
rule "ring"
when t: Ticket(open)
     exists Clock(weekday(at, "+02:00") <= 5, hour(at, "+02:00") >= 8, hour(at, "+02:00") < 17)
then call ring(ticket: t.id)
"#;

fn reasoner(text: &str) -> Reasoner {
    Reasoner::new(Rules::parse(text).unwrap(), Functions::new()).unwrap()
}

#[test]
fn a_rule_reacts_once_when_working_hours_begin() {
    let mut reasoner = reasoner(SHIFTS);
    // A Friday.
    let mut now: Timestamp = "2027-01-08T14:58:30Z".parse().unwrap();
    let ticket = Changes::new().put("Ticket", "t", [true.into(), "t".into()]);
    reasoner.step(now, ticket);
    let mut rung = Vec::new();
    while now < "2027-01-12T12:00:00Z".parse().unwrap() {
        while let Some(call) = reasoner.next(now) {
            rung.push(now.to_string());
            reasoner.settle(now, &call, Outcome::Answered { answer: "".into() });
        }
        now = reasoner.next_wake().unwrap();
        if now.to_string().ends_with("10:00:00Z") {
            let same = Rules::parse(SHIFTS).unwrap();
            reasoner.replace(now, same, Changes::new()).unwrap();
        }
        reasoner.step(now, Changes::new());
    }
    let expected = [
        "2027-01-08T14:58:30Z",
        "2027-01-11T06:00:00Z",
        "2027-01-12T06:00:00Z",
    ];
    assert_eq!(rung, expected);
}

#[test]
fn the_clock_needs_no_join() {
    let named = Rules::parse(&SHIFTS.replace("exists Clock", "c: Clock")).unwrap();
    assert_eq!(named.warnings(), []);
}

#[test]
fn a_text_may_declare_a_clock_of_its_own_but_not_make_the_built_in_one() {
    let emits = r#"fact A(x) at "s/a.*" rule "r" when a: A() then emit Clock(at: a.x)"#;
    let error = Rules::parse(emits).unwrap_err().to_string();
    assert!(error.contains("Clock is built in"), "{error}");
    let mut own = reasoner(&format!("fact Clock(at) {emits}"));
    own.step(Timestamp::from_ns(0), Changes::new());
    assert_eq!(own.next_wake(), None);
}

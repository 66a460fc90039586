//! A fact has its device's time, and a delay also ends by that time.

use dhlrs_bag::{Timestamp, Value};
use dhlrs_rules::{Action, Changes, Functions, Outcome, Reasoner, Record, Rules};

const NOON: &str = "2027-01-15T12:00:00Z";
/// Minutes of a reading that are before 2000, and after its arrival.
const UNSET: i64 = -29_000_000;
const AHEAD: i64 = 24 * 60;
const FACTS: &str = r#"
fact Probe(celsius) at "plant/probes.{id}" time "seen"
fact Limit(high) at "plant/limits.{id}"
"#;
const DIRECT: &str =
    r#"rule "thaw" per p after 15m when p: Probe(celsius > -15) then call page(id: p.id)"#;

fn at(text: &str) -> Timestamp {
    text.parse().unwrap()
}

fn reasoner(text: &str) -> Reasoner {
    Reasoner::new(Rules::parse(text).unwrap(), Functions::new()).unwrap()
}

/// The time of a fact with this value, and the number of type mismatches.
fn read(zone: &str, value: impl Into<Value>, arrival: &str) -> (String, usize) {
    let mut reasoner = reasoner(&format!(r#"fact A() at "s/a.*" time "seen" {zone}"#));
    let changes = Changes::new().put("A", "a.1", [value.into(), at(arrival).into()]);
    reasoner.step(at("2030-01-01T00:00:00Z"), changes);
    let time = reasoner.facts("A")[0][0].1.to_string();
    (time, reasoner.misfits().len())
}

/// A reading at a minute of the morning. All arrive at noon.
fn reading(id: &str, minute: i64, celsius: i64) -> Changes {
    let seen = at("2027-01-15T08:00:00Z").as_ns() / 1_000_000_000 + 60 * minute;
    Changes::new().put("Probe", id, [celsius.into(), id.into(), seen.into()])
}

fn calls(reasoner: &mut Reasoner, now: Timestamp) -> usize {
    let mut count = 0;
    while let Some(call) = reasoner.next(now) {
        assert!(matches!(call.action, Action::Call { .. }));
        reasoner.settle(now, &call, Outcome::Answered { answer: "".into() });
        count += 1;
    }
    count
}

/// The calls after a backlog of minutes and temperatures.
fn calls_after(rules: &str, backlog: &[(i64, i64)]) -> usize {
    let mut reasoner = reasoner(&format!("{FACTS}{rules}"));
    for (minute, celsius) in backlog {
        reasoner.step(at(NOON), reading("ice", *minute, *celsius));
    }
    calls(&mut reasoner, at(NOON))
}

#[test]
fn a_time_is_a_timestamp_a_text_seconds_or_milliseconds() {
    let expected = ("2027-01-15T08:00:00Z".to_owned(), 0);
    for value in [
        Value::from(at("2027-01-15T08:00:00Z")),
        "2027-01-15T09:00:00+01:00".into(),
        1_800_000_000.into(),
        1_800_000_000.0.into(),
        "1800000000".into(),
        1_800_000_000_000_i64.into(),
    ] {
        assert_eq!(read("", value.clone(), NOON), expected, "{value}");
    }
    let zone = r#"in "+02:00""#;
    assert_eq!(read(zone, "2027-01-15 10:00:00", NOON), expected);
    assert_eq!(read(zone, "2027-01-15T08:00:00Z", NOON), expected);
}

#[test]
fn a_wrong_time_counts_as_the_arrival() {
    for value in [
        Value::Null,
        "1999-12-31T23:59:59Z".into(),
        "1970-01-01T00:04:10".into(),
        "2027-01-15T12:00:01Z".into(),
        250.into(),
        i64::MAX.into(),
    ] {
        let found = read(r#"in "+00:00""#, value.clone(), NOON);
        let mismatches = usize::from(!value.is_null());
        assert_eq!(found, (NOON.to_owned(), mismatches), "{value}");
    }
    for unreadable in ["yesterday", "2027-01-15T10:00:00"] {
        assert_eq!(read("", unreadable, NOON), (NOON.to_owned(), 1));
    }
}

#[cfg(feature = "time-zones")]
#[test]
fn a_local_time_that_occurs_twice_is_the_last_one_before_the_arrival() {
    let twice = |arrival| read(r#"in "Europe/Berlin""#, "2026-10-25T02:30:00", arrival).0;
    assert_eq!(twice("2026-10-25T00:30:01Z"), "2026-10-25T00:30:00Z");
    assert_eq!(twice("2026-10-25T01:30:01Z"), "2026-10-25T01:30:00Z");
}

#[test]
fn a_misplaced_time_is_refused() {
    for (line, words) in [
        (r#"fact A(x) key x time "t""#, "read from a store"),
        (r#"fact A(time) at "s/*" time "t""#, "adds the field"),
        (r#"fact A() at "s/*" time "t" in "Mars""#, "no time zone"),
    ] {
        let error = Rules::parse(line).unwrap_err().to_string();
        assert!(error.contains(words), "{error}");
    }
}

#[test]
fn a_thaw_in_a_backlog_calls_if_it_has_lasted() {
    let keyed = r#"fact Reading(id, celsius) key id
        rule "read" when p: Probe() then emit Reading(id: p.id, celsius: p.celsius)"#;
    let through_key = format!("{keyed} {}", DIRECT.replace("Probe", "Reading"));
    let through_two = format!(
        r#"{keyed} fact Warm(id)
        rule "thaw" after 15m when w: Warm() then call page(id: w.id)
        rule "warm" when r: Reading(celsius > -15) then emit Warm(id: r.id)"#
    );
    let through_own = r#"fact Alarm(id) key id
        rule "raise" per p after 15m when p: Probe(celsius > -15) not Alarm(id == p.id) then put Alarm(id: p.id)
        rule "clear" when a: Alarm() exists Probe(id == a.id, celsius < -17) then remove a
        rule "page" when a: Alarm() then call page(id: a.id)"#;
    for rules in [DIRECT, &through_key, &through_two, through_own] {
        for (backlog, expected) in [
            (&[(0, -2), (10, -2), (15, -2)][..], 1),
            (&[(0, -2), (10, -2), (14, -2)], 0),
            (&[(0, -2), (20, -2), (40, -3), (41, -20)], 1),
            // The device reports only changes.
            (&[(0, -2), (15, -20)], 1),
            (&[(0, -2), (14, -20), (15, -2), (28, -2), (29, -20)], 0),
            (&[(0, -2), (20, -20), (30, -2), (50, -20)], 2),
            // A late reading does not move the start.
            (&[(60, -2), (0, -2), (61, -2)], 0),
            (&[(60, -20), (0, -2), (90, -20)], 0),
            // A wrong clock neither ends a delay, nor loses its count.
            (&[(0, -20), (1, -2), (UNSET, -20)], 0),
            (&[(0, -20), (1, -2), (AHEAD, -20)], 0),
            (&[(0, -20), (UNSET, -2), (60, -20)], 0),
            (&[(0, -2), (UNSET, -2), (15, -20)], 1),
        ] {
            assert_eq!(calls_after(rules, backlog), expected, "{backlog:?} {rules}");
        }
    }
}

#[test]
fn the_clock_still_ends_a_delay_and_other_devices_do_not() {
    let mut reasoner = reasoner(&format!("{FACTS}{DIRECT}"));
    reasoner.step(at(NOON), reading("ice", 0, -2));
    reasoner.step(at(NOON), reading("fish", 60, -20));
    assert_eq!(calls(&mut reasoner, at("2027-01-15T12:14:59Z")), 0);
    assert_eq!(calls(&mut reasoner, at("2027-01-15T12:15:00Z")), 1);
}

#[test]
fn a_match_that_another_fact_begins_counts_from_the_next_reading() {
    let mut reasoner = reasoner(&format!(
        r#"{FACTS} rule "thaw" per p after 15m
        when p: Probe() l: Limit(id == p.id, high < p.celsius) then call page(id: p.id)"#
    ));
    let limit = Changes::new().put("Limit", "ice", [(-15).into(), "ice".into()]);
    for (changes, expected) in [
        (reading("ice", 0, -2), 0),
        (limit, 0),
        (reading("ice", 20, -2), 0),
        (reading("ice", 35, -2), 1),
    ] {
        reasoner.step(at(NOON), changes);
        assert_eq!(calls(&mut reasoner, at(NOON)), expected);
    }
}

#[test]
fn arrivals_count_while_a_clock_is_wrong() {
    let mut reasoner = reasoner(&format!("{FACTS}{DIRECT}"));
    reasoner.step(at(NOON), reading("ice", 0, -20));
    for (minute, celsius) in [(1, -20), (2, -2), (17, -20)] {
        let stamp = at(&format!("2027-01-15T12:{minute:02}:00Z"));
        let values = [celsius.into(), "ice".into(), Value::Null, stamp.into()];
        let changes = Changes::new().put("Probe", "ice", values);
        reasoner.step(at("2027-01-15T13:00:00Z"), changes);
    }
    assert_eq!(calls(&mut reasoner, at("2027-01-15T13:00:00Z")), 1);
}

#[test]
fn neither_a_restart_nor_a_new_text_starts_a_count_at_an_old_reading() {
    let text = format!(
        r#"{FACTS} rule "thaw" per p after 15m when p: Probe() l: Limit() then call page(id: p.id)"#
    );
    let limit = |changes: Changes| changes.put("Limit", "ice", [0.into(), "ice".into()]);
    let mut first = reasoner(&text);
    first.step(at(NOON), reading("ice", 0, -2));
    let mut step = first.step(at(NOON), limit(Changes::new()));
    let saved = step.records.remove(0);
    let mut second = reasoner(&text);
    second.restore([Record {
        rule: saved.rule,
        key: saved.key,
        state: saved.state.unwrap(),
    }]);
    second.step(at(NOON), limit(reading("ice", 0, -2)));
    let rules = Rules::parse(&text).unwrap();
    first
        .replace(at(NOON), rules, reading("ice", 0, -2))
        .unwrap();
    for mut reasoner in [first, second] {
        for (minute, expected) in [(60, 0), (75, 1)] {
            reasoner.step(at(NOON), reading("ice", minute, -2));
            assert_eq!(calls(&mut reasoner, at(NOON)), expected);
        }
    }
}

#[test]
fn a_path_at_which_no_fact_has_a_time_is_a_warning() {
    let mut reasoner = reasoner(FACTS);
    let changes = Changes::new().put("Probe", "ice", [1.into(), "ice".into(), Value::Null]);
    reasoner.step(at(NOON), changes);
    assert!(reasoner.fact_warnings()[0].contains("for the field time"));
}

#[test]
fn per_cannot_name_the_time() {
    let text = format!("{FACTS}{}", DIRECT.replace("per p", "per p, p.time"));
    let error = Rules::parse(&text).unwrap_err().to_string();
    assert!(error.contains("a restart can change"), "{error}");
}

#[test]
fn a_call_whose_object_is_too_large_fails() {
    let mut reasoner = reasoner(
        r#"fact Job(body) at "s/jobs.*" rule "run" per j when j: Job() then call run(job: j.body)"#,
    );
    let changes = Changes::new().put("Job", "jobs.1", [dhlrs_rules::unfit_argument()]);
    reasoner.step(at(NOON), changes);
    assert_eq!(calls(&mut reasoner, at(NOON)), 0);
    let records = reasoner.step(at(NOON), Changes::new()).records;
    assert!(
        format!("{records:?}").contains("exceeds 256 KiB"),
        "{records:?}"
    );
}

#[test]
fn the_time_of_a_conclusion_is_invisible() {
    let mut reasoner = reasoner(&format!(
        r#"{FACTS} fact Warm(room)
        rule "warm" when p: Probe(celsius > -15) then emit Warm(room: "cellar")
        rule "thaw" after 15m when w: Warm() then call page(room: w.room)"#
    ));
    let first = reasoner.step(at(NOON), reading("ice", 0, -2)).conclusions;
    assert_eq!(first[0].path, "Warm.cellar");
    assert_eq!(first[0].new, Some(vec![("room".into(), "cellar".into())]));
    for changes in [
        reading("ice", 1, -2),
        reading("fish", 2, -2),
        reading("fish", 3, -20),
    ] {
        assert_eq!(reasoner.step(at(NOON), changes).conclusions, []);
        assert_eq!(reasoner.fact_warnings(), [""; 0]);
        assert_eq!(reasoner.why("Warm.cellar").len(), 1);
    }
    let last = reasoner.step(at(NOON), reading("ice", 4, -20)).conclusions;
    assert_eq!((last.len(), &last[0].new), (1, &None));
}

//! A write to a source store is refused if it accumulates, and is reported if a burst loses it.

use dhlrs_bag::Timestamp;
use dhlrs_rules::{Changes, Functions, Options, Outcome, Reasoner, Rules};

const TYPES: &str = r#"
fact Tank(level: int, state, note) at "main/tanks.{id}"
fact Peak(level: int, n: int)      at "main/peaks.{id}"
fact Same(top = "level")           at "main/peaks.{tank}"
fact Bill(no)                      at "main/bills.{id}"
fact Higher(id) key id
fact Own(id, level) key id
rule "higher" when t: Tank() p: Peak(id == t.id, level < t.level) then emit Higher(id: t.id)
"#;
const MAXIMUM: &str = "t: Tank() p: Peak(id == t.id, level < t.level) then set p.level = t.level";

fn text(rule: &str) -> String {
    format!("{TYPES} rule \"r\" when {rule}")
}

#[test]
fn a_write_that_depends_on_what_it_writes_is_refused_unless_it_was_saved() {
    for rule in [
        MAXIMUM,
        "p: Peak() then set p.n = p.n + 1",
        r#"t: Tank(state != "closed") p: Peak() then set t.state = "open" set p.n = p.n + 1"#,
        r#"t: Tank(state == "new") p: Peak() then set t.state = "new" set p.n = p.n + 1"#,
        "t: Tank(note != null) p: Peak() then set t.note = now set p.n = p.n + 1",
        "t: Tank() p: Peak(id == t.id) then set p.level = max(p.level, t.level)",
        "t: Tank() p: Peak(id == t.id, level == null or level < t.level) then set p.level = t.level",
        "t: Tank() not Peak(id == t.id, level >= t.level) then put Peak(id: t.id, level: t.level)",
        "t: Tank() p: Peak(id == t.id) exists Higher(id == t.id) then set p.level = t.level",
        "t: Tank() s: Same(tank == t.id, top < t.level) then put Peak(id: t.id, level: t.level)",
        "t: Tank() p: Peak(level != t.level) then set p.n = p.n + 1 set p.level = t.level",
    ] {
        let error = Rules::parse(&text(rule)).expect_err(rule).to_string();
        assert!(
            error.contains("writes Peak.") || error.contains("writes Same."),
            "{error}"
        );
        assert!(error.contains("own facts"), "{error}");
        Rules::parse_saved("rules", &text(rule)).expect(rule);
    }
}

#[test]
fn a_write_that_is_idempotent_or_consumes_its_match_is_accepted() {
    for rule in [
        r#"t: Tank(state == "new") then set t.state = "seen""#,
        "t: Tank(level > 10) then set t.level = 10",
        "t: Tank(note != lower(note)) then set t.note = lower(t.note)",
        r#"t: Tank(state != "seen") p: Peak() then set t.state = "seen" set p.n = p.n + 1"#,
        "t: Tank(note != level * 2) then set t.note = t.level * 2",
        "t: Tank() not Tank(level < t.level) then remove t",
        "o: Own() then put Peak(id: o.id, level: o.level)",
        "t: Tank() o: Own(id == t.id, level < t.level) then set o.level = t.level",
        r#"t: Tank(state == "new") p: Peak() then set t.state = "seen" set p.n = p.n + 1"#,
        "t: Tank(note == null) p: Peak() then set t.note = p.n set p.n = p.n + 1",
        "t: Tank() p: Peak() then set p.n = p.n + t.level remove t",
        "t: Tank() p: Peak() not Bill(id == t.id) then put Bill(id: t.id, no: p.n) set p.n = p.n + 1",
    ] {
        Rules::parse(&text(rule)).expect(rule);
    }
}

const NOW: Timestamp = Timestamp::from_ns(0);

fn tank(level: i64) -> Changes {
    let values = [level.into(), "new".into(), "".into(), "t".into()];
    Changes::new().put("Tank", "tanks.t", values)
}

fn reasoner(rule: &str) -> Reasoner {
    let rules = Rules::parse_saved("rules", &text(rule)).unwrap();
    let options = Options::of_store([1; 16]);
    let mut reasoner = Reasoner::with_options(rules, Functions::new(), options).unwrap();
    reasoner.set_reacts(true);
    let peak = [0.into(), 0.into(), "t".into()];
    reasoner.step(NOW, Changes::new().put("Peak", "peaks.t", peak));
    reasoner
}

#[test]
fn arithmetic_that_would_erase_its_field_fails_the_whole_write() {
    let mut reasoner = reasoner(
        r#"t: Tank(state == "new") p: Peak() then set t.state = "seen" set p.n = p.n - t.note"#,
    );
    reasoner.step(NOW, tank(1));
    assert_eq!(reasoner.next(NOW), None);
    assert_eq!(reasoner.status("r").unwrap().failed, 1);
}

#[test]
fn arithmetic_erases_no_value_by_a_put_or_in_an_own_fact() {
    let own = r#"rule "own" salience 1 when p: Peak() then put Own(id: p.id, level: 5)"#;
    for (write, failed) in [
        ("put Peak(id: t.id, n: p.n - t.note)", 1),
        ("put Own(id: t.id, level: o.level - t.note)", 1),
        ("set o.level = abs(o.level - t.note)", 1),
        ("set p.level = t.level * t.note", 1),
        ("put Bill(id: t.id, no: t.level * t.note)", 0),
        ("put Own(id: 7, level: t.level * t.note)", 0),
        ("set o.level = null", 0),
    ] {
        let when = "t: Tank() p: Peak() o: Own(level == 5)";
        let mut reasoner = reasoner(&format!("{when} then {write} {own}"));
        reasoner.step(NOW, tank(1));
        reasoner.next(NOW);
        assert_eq!(reasoner.status("r").unwrap().failed, failed, "{write}");
    }
}

#[test]
fn a_dropped_write_is_lost_unless_a_later_write_replaces_it() {
    for (rule, is_lost) in [
        ("t: Tank(level > 90) then put Bill(id: t.id, no: 1)", true),
        ("t: Tank(level > 90) then set t.note = 1", true),
        ("t: Tank() then put Bill(id: t.level, no: 1)", true),
        (MAXIMUM, true),
        ("t: Tank() then put Bill(id: t.id, no: t.level)", false),
        ("t: Tank(level > 0) then set t.note = t.level", false),
        ("t: Tank(level > 90) then set t.level = 90", false),
    ] {
        for is_in_flight in [false, true] {
            let mut reasoner = reasoner(rule);
            reasoner.step(NOW, tank(95));
            let write = is_in_flight.then(|| reasoner.next(NOW).unwrap());
            reasoner.step(NOW, tank(10));
            if let Some(write) = write {
                reasoner.settle(NOW, &write, Outcome::Changed);
            }
            let lost = reasoner.take_lost_writes();
            let rules = lost.get("main").map(|rule| rule.as_str());
            assert_eq!(rules, is_lost.then_some("r"), "{rule}, {is_in_flight}");
        }
    }
}

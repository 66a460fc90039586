//! Values that rules cannot use are counted, and reported once.

use dhlrs_bag::{Timestamp, Value};
use dhlrs_rules::{Changes, Functions, Reasoner, Rules};

/// The mismatches of a rule with these conditions, after two meters have come with this reading.
fn mismatches(kind: &str, conditions: &str, reading: impl Into<Value>) -> Vec<String> {
    let text = format!(
        r#"fact Meter(reading{kind}) at "s/meters.*"
           fact Tariff(step: int) at "s/tariffs.*"
           rule "r" when {conditions} then log "x""#
    );
    let mut reasoner = Reasoner::new(Rules::parse(&text).unwrap(), Functions::new()).unwrap();
    let (reading, mut warnings) = (reading.into(), 0);
    for id in ["m1", "m2"] {
        let changes = Changes::new().put("Tariff", "t", [7.into()]);
        let changes = changes.put("Meter", id, [reading.clone()]);
        warnings += reasoner.step(Timestamp::from_ns(0), changes).warnings.len();
    }
    let mismatches = reasoner.misfits();
    assert_eq!(warnings, mismatches.len());
    assert!(
        mismatches.iter().all(|own| own.count >= 2),
        "{mismatches:?}"
    );
    let shown = mismatches.iter().map(|own| {
        let example = own.example.split(',').next().unwrap();
        format!("{}: {example}", own.place)
    });
    shown.collect()
}

#[test]
fn values_that_cannot_be_converted() {
    let expected = [r#"Meter.reading: the text "7x" at m1 cannot be converted to float"#];
    assert_eq!(mismatches(": float", "m: Meter()", "7x"), expected);
    assert_eq!(
        mismatches("", "m: Meter(float(reading) > 1)", "7x"),
        expected
    );
}

#[test]
fn texts_in_arithmetic_and_in_sums() {
    let expected = [r#"Meter.reading: the text "7" at m1 cannot be converted to number"#];
    for conditions in [
        "m: Meter(reading * 2 > 1)",
        "m: Meter(9 - reading > 1)",
        "m: Meter(-reading > 1)",
    ] {
        assert_eq!(mismatches("", conditions, "7"), expected, "{conditions}");
    }
    for conditions in [
        "t: from Meter() take total = sum(reading)",
        "t: from Meter() take mean = avg(reading)",
    ] {
        assert!(mismatches("", conditions, "7").is_empty(), "{conditions}");
        assert_eq!(
            mismatches("", conditions, "low"),
            [r#"Meter.reading: the text "low" at m1 cannot be converted to number"#]
        );
    }
}

#[test]
fn texts_that_meet_numbers_or_times() {
    let with = |kind| {
        [format!(
            r#"Meter.reading: the text "7" at m1 is compared with a value of type {kind}"#
        )]
    };
    for conditions in [
        "m: Meter(reading == 7)",
        "m: Meter(7 != reading)",
        "m: Meter(reading in [6, 7])",
        "t: Tariff() m: Meter(reading == t.step)",
    ] {
        assert_eq!(mismatches("", conditions, "7"), with("int"), "{conditions}");
    }
    assert_eq!(
        mismatches("", "m: Meter(reading < 9)", "low"),
        [r#"Meter.reading: the text "low" at m1 is compared with a value of type int"#]
    );
    assert_eq!(
        mismatches("", "m: Meter(reading < now - 1h)", "7"),
        with("timestamp")
    );
    assert_eq!(
        mismatches("", "m: Meter(reading == \"7\")", 7),
        ["Meter.reading: the int 7 at m1 is compared with a value of type text"]
    );
}

#[test]
fn missing_and_fitting_values_are_not_type_mismatches() {
    let none: [&str; 0] = [];
    assert_eq!(mismatches(": int", "m: Meter(reading < 9)", "7"), none);
    assert_eq!(mismatches("", "m: Meter(reading < 9)", "7"), none);
    assert_eq!(mismatches("", "m: Meter(reading != null)", "7"), none);
    assert_eq!(
        mismatches(
            "",
            "m: Meter(reading != \"a\", int(reading) < 9)",
            Value::Null
        ),
        none
    );
}

#[test]
fn an_order_reads_a_numeric_text_beside_a_number() {
    let holds = |test: &str, reading: &str, limit: Value| {
        let text = format!(
            r#"fact Meter(reading, at) at "s/meters.{{id}}"
               fact Limit(high) at "s/limits.*"
               fact Hot(id)
               rule "r" when l: Limit() m: Meter({test}) then emit Hot(id: m.id)"#
        );
        let mut reasoner = Reasoner::new(Rules::parse(&text).unwrap(), Functions::new()).unwrap();
        let meter = [reading.into(), Timestamp::from_ns(0).into(), "12".into()];
        let changes = Changes::new().put("Limit", "l", [limit]);
        let changes = changes.put("Meter", "m", meter);
        let step = reasoner.step(Timestamp::from_ms(60_000), changes);
        !step.conclusions.is_empty()
    };
    assert!(holds("reading > l.high", "100", 30.into()));
    assert!(!holds("reading > l.high", "4", 30.into()));
    assert!(holds("l.high <= reading", " 30.5", 30.5.into()));
    assert!(!holds(
        "reading > l.high",
        "0.1",
        Value::Decimal("0.1".parse().unwrap())
    ));
    assert!(holds("id > 9", "", Value::Null));
    assert!(holds("now - at > reading", "59", Value::Null));
    assert!(!holds("now - at > reading", "60", Value::Null));
    assert!(!holds("reading == l.high", "30", 30.into()));
    assert!(holds("reading > l.high", "4", "30".into()));
}

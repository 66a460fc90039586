//! Rules that are probably wrong say what to write, and explanations name their facts.

use dhlrs_bag::{Timestamp, Value};
use dhlrs_rules::{Changes, Functions, Reasoner, Rules, RulesError};

fn parse(rule: &str) -> Result<Rules, RulesError> {
    Rules::parse(&format!(
        r#"fact Bin(kg, at = "?at") at "yard/bins.{{id}}" fact Out(id, v) key id rule "r" {rule}"#
    ))
}

fn with_bins(rule: &str, functions: Functions) -> Reasoner {
    let mut reasoner = Reasoner::new(parse(rule).unwrap(), functions).unwrap();
    let bins = (0..30).fold(Changes::new(), |bins, kg: i64| {
        bins.put(
            "Bin",
            &format!("bins.b{kg}"),
            [kg.into(), Value::Null, format!("b{kg}").into()],
        )
    });
    reasoner.step(Timestamp::from_ns(0), bins);
    reasoner
}

#[test]
fn errors_say_what_to_write() {
    for (rule, remedy) in [
        ("when b: Bin(kg > 1) for 5m then log 1", "`after 5m`"),
        ("when b: Bin(kg > 1) or c: Bin() then log 1", "two rules"),
        ("when b: Bin() then log 1 else log 2", "second rule"),
        ("when b: Bin(kg = 1) then log 1", "`==`"),
        ("every 5m when b: Bin() then log 1", "Clock("),
        ("when o: Out() then set o.id = 1", "`put` and `remove`"),
        (
            "when b: Bin() o: Out() then remove o remove b",
            "a rule of its own",
        ),
    ] {
        let error = parse(rule).unwrap_err().to_string();
        assert!(error.contains(remedy), "{error}");
    }
}

#[test]
fn a_call_or_a_delay_with_a_changing_field_is_refused_with_both_spellings() {
    let heaviest = "when g: from Bin() by at take top = max(kg) then";
    for (rule, facts, fields) in [
        (
            "when b: Bin() then call f(id: b.id, kg: b.kg + 1)",
            "b",
            "b.at, b.kg",
        ),
        ("when b: Bin(kg > 9) then call f(id: b.id)", "b", "b.at"),
        (
            "when b: Bin() then call f(kg: b.kg, at: b.at)",
            "b",
            "b.at, b.kg",
        ),
        (
            "when b: Bin() o: Out() then call f(v: o.v)",
            "b, o",
            "b.at, o.v",
        ),
        (
            "after 1m when b: Bin() then put Out(id: b.id, v: b.kg)",
            "b",
            "b.kg",
        ),
        (
            "after 1m when b: Bin() then call f(kg: b.kg) into Out(id: b.id)",
            "b",
            "b.kg",
        ),
        (&format!("after 1m {heaviest} log g.top"), "g", "g.top"),
    ] {
        let error = parse(rule).unwrap_err().to_string();
        for per in [format!("per {facts}"), format!("per {facts}, {fields}")] {
            assert!(error.contains(&format!("`{per}`")), "{error}");
            parse(&format!("{per} {rule}")).unwrap();
        }
    }
    let error = parse("when b: Bin() Out() then call f(kg: b.kg)").unwrap_err();
    assert!(error.to_string().contains("without a variable"), "{error}");
    for rule in [
        "when b: Bin(at < now - 5m) then call f(id: b.id)",
        "after 1m when b: Bin(kg > 9) then call f(id: b.id)",
        "when o: Out() then call f(id: o.id)",
        "when b: Bin() then log b.kg",
        "when b: Bin() then call f(kg: b.kg) into Out(id: b.id, v: answer.v)",
        "after b.kg when b: Bin() then log b.id",
        &format!("after 1m {heaviest} log g.at"),
    ] {
        parse(rule).unwrap();
    }
}

#[test]
fn a_field_in_per_must_exist_and_needs_its_fact() {
    for (per, remedy) in [("b.kg", "write `per b, b.kg`"), ("b, b.gk", "it has kg")] {
        let error = parse(&format!("per {per} when b: Bin() then log 1")).unwrap_err();
        assert!(error.to_string().contains(remedy), "{error}");
    }
}

#[test]
fn a_field_that_no_fact_has_and_a_contested_key_warn() {
    let warnings = with_bins(
        "when b: Bin() then emit Out(id: 1, v: b.kg)",
        Functions::new(),
    )
    .fact_warnings();
    assert_eq!(warnings.len(), 2);
    assert!(
        warnings[0].contains("field at") && warnings[1].contains("same key of Out"),
        "{warnings:?}"
    );
}

#[test]
fn min_max_and_minute_yield_to_the_functions_of_a_program() {
    let rule = |value: &str| format!("when b: Bin(kg == 7) then emit Out(id: 1, v: {value})");
    let value = |value: &str, functions| {
        with_bins(&rule(value), functions).facts("Out")[0][1]
            .1
            .clone()
    };
    for (text, expected) in [
        ("min(b.kg, 9, b.at)", 7),
        ("max(b.kg, 9)", 9),
        (r#"minute(@2027-01-01T10:05Z, "+05:30")"#, 35),
    ] {
        assert_eq!(value(text, Functions::new()), expected.into());
    }
    assert_eq!(
        value("max(1)", Functions::new().pure("max", |_| 3.into())),
        3.into()
    );
    assert!(
        parse(&rule("max(1)"))
            .unwrap()
            .check_functions(&Functions::new())
            .is_err()
    );
}

#[test]
fn why_names_the_facts_behind_an_aggregate() {
    let rule =
        "when b: Bin() t: from Bin(kg < b.kg) take v = sum(kg) then emit Out(id: b.id, v: t.v)";
    let reasoner = with_bins(rule, Functions::new());
    let facts = |path| reasoner.why(path).remove(0).facts;
    assert_eq!(
        Vec::from_iter(facts("Out.b2").iter().map(|fact| fact.path.as_str())),
        ["bins.b2", "", "bins.b0", "bins.b1"]
    );
    assert_eq!(
        facts("Out.b25").last().unwrap().fields,
        [("more".into(), 5.into())]
    );
}

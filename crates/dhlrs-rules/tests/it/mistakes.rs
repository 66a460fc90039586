//! Each mistake has a message with its place and a remedy.

use dhlrs_rules::{
    EXPRESSION_DEPTH_MAX, Functions, MistakeKind, RULES_MAX, Reasoner, Rules, TEXT_BYTES_MAX,
};

const FACTS: &str = r#"
fact Well(level: number, place) at "field/wells.{well}"
fact Visit(at: timestamp) at "field/wells.{well}.visits.*"
fact Stock(count: int) at "shop/stock.{id}"
fact Dry(well, place) key well
fact Near(a, b)
fact Far(a, b)
"#;

/// Refuses `text`, which stands on line 9, and says so at this column.
#[track_caller]
fn refuses(text: &str, column: u32, kind: MistakeKind, message: &str) {
    let whole = format!("{FACTS}\n{text}");
    let error = Rules::parse(&whole).map(|_| ()).unwrap_err();
    let mistake = &error.mistakes()[0];
    let place = (mistake.line(), mistake.column());
    assert!(mistake.message().contains(message), "{text}\n{error}");
    assert_eq!(
        (place, mistake.kind()),
        ((9, column), kind),
        "{text}\n{error}"
    );
}

#[test]
fn a_syntax_error_has_a_position_and_a_hint() {
    use MistakeKind::Syntax;
    for (text, column, message) in [
        ("fact X(a b)", 10, "expected `,` or `)`"),
        ("fact x(a)", 6, "a type, which must begin with a capital"),
        ("fact X(A)", 8, "must not begin with a capital"),
        ("fact X(null)", 8, "`null` is reserved"),
        ("fact X(a) at field", 14, "STORE/PATTERN in double quotes"),
        ("fact X(a) at \"field\"", 14, "the store's name is missing"),
        (
            "fact X(a) at \"field/a.**\"",
            14,
            "`**` and `~` have no meaning here",
        ),
        ("fact X(a) at \"field/a..b\"", 14, "empty step"),
        ("fact X(a) fresh 5", 17, "a duration like `10s`"),
        ("rules \"r\"", 1, "expected `fact` or `rule`"),
        (
            "rule r when Well() then log 1",
            6,
            "the rule's name in double quotes",
        ),
        ("rule \"r\" Well()", 10, "`when`, then the conditions"),
        (
            "rule \"r\" when then log 1",
            15,
            "a condition like `w: Well()`",
        ),
        ("rule \"r\" when Well() emit", 22, "a condition, or `then`"),
        ("rule \"r\" when Well() then", 26, "an action: emit, put"),
        (
            "rule \"r\" when Well(level = 2) then log 1",
            26,
            "`,` or `)`",
        ),
        (
            "rule \"r\" when Well(1 < level < 2) then log 1",
            20,
            "a < b and b < c",
        ),
        (
            "rule \"r\" when Well(level < 2w) then log 1",
            28,
            "durations must end in ms, s, m, h or d",
        ),
        (
            "rule \"r\" when Well(place == 'x') then log 1",
            29,
            "double quotes",
        ),
        (
            "rule \"r\" when Well(place == \"x) then log 1",
            29,
            "is not closed",
        ),
        (
            "rule \"r\" when Well(place == \"\\x\") then log 1",
            29,
            "invalid escape",
        ),
        (
            "rule \"r\" when Well(level > 1 && level < 2) then log 1",
            30,
            "write `and`",
        ),
        (
            "rule \"r\" when Visit(at > @2026-13-01T10:00Z) then log 1",
            26,
            "is not a time",
        ),
        (
            "rule \"r\" when Well(level > 99999999999999999999) then log 1",
            28,
            "does not fit in 64 bits",
        ),
        (
            "rule \"r\" when from Well() take n = count() then log 1",
            15,
            "`t: from …`",
        ),
        (
            "rule \"r\" when t: from Well() then log 1",
            30,
            "take total = sum(amount)",
        ),
        (
            "rule \"r\" when Well(matches(place, \"(\")) then log 1",
            35,
            "invalid regular expression",
        ),
    ] {
        refuses(text, column, Syntax, message);
    }
}

#[test]
fn says_which_names_there_are() {
    use MistakeKind::Name;
    for (text, column, message) in [
        ("fact Well()", 6, "Well has two `fact` lines"),
        ("fact X(a, a)", 11, "\"a\" appears twice"),
        ("fact X(a: string)", 11, "expected one of bool, int, float"),
        (
            "fact X(a) key b",
            15,
            "no field \"b\" for its key; it has a",
        ),
        (
            "rule \"r\" when Wel() then log 1",
            15,
            "use one of Well, Visit, Stock",
        ),
        (
            "rule \"r\" when Well(levle < 2) then log 1",
            20,
            "Well has no field \"levle\"; it has level, place, well",
        ),
        (
            "rule \"r\" when Well(v.x == 1) then log 1",
            20,
            "no earlier condition binds `v`",
        ),
        (
            "rule \"r\" when w: Well() if level < 2 then log 1",
            28,
            "write `variable.level`",
        ),
        (
            "rule \"r\" when w: Well() if w then log 1",
            28,
            "write one of its fields",
        ),
        (
            "rule \"r\" when w: Well() w: Visit() then log 1",
            25,
            "`w` is already bound to a fact",
        ),
        (
            "rule \"r\" per v when w: Well() then log 1",
            14,
            "use one of w",
        ),
        (
            "rule \"r\" when t: from Well() take n = total(level) then log 1",
            39,
            "sum, count, min",
        ),
        (
            "rule \"r\" when t: from Well() take n = count() then log t.m",
            58,
            "it has n",
        ),
        (
            "rule \"r\" when w: Well() then emit Dry(place: 1)",
            35,
            "the key field \"well\" is missing",
        ),
        (
            "rule \"a\\n\" when w: Well() then log 1",
            6,
            "control character",
        ),
        (
            "rule \"r\" when w: Well() then put Well(level: 1)",
            34,
            "add `well: …`",
        ),
    ] {
        refuses(text, column, Name, message);
    }
    let twice = "rule \"r\" when Well() then log 1 rule \"r\" when Well() then log 1";
    refuses(twice, 38, Name, "two rules are named \"r\"");
    let other = "rule \"r\" when w: Well() then emit Near(a: 1, b: 2) emit Near(a: 1)";
    refuses(other, 57, Name, "names a, b");
}

#[test]
fn refuses_values_that_never_fit() {
    use MistakeKind::Type;
    for (text, column, message) in [
        (
            "rule \"r\" when Well(level == \"2\") then log 1",
            29,
            "number and text values are never equal",
        ),
        (
            "rule \"r\" when Well(well in [1]) then log 1",
            29,
            "text and int values are never equal",
        ),
        (
            "rule \"r\" when Well(level) then log 1",
            20,
            "a test must be true or false",
        ),
        (
            "rule \"r\" when Well(level < null) then log 1",
            20,
            "only `==` and `!=`",
        ),
        (
            "rule \"r\" when Well(level in 3) then log 1",
            29,
            "`in` needs a list",
        ),
        (
            "rule \"r\" when Well(lower(level) == \"a\") then log 1",
            26,
            "lower takes text",
        ),
        (
            "rule \"r\" when Well(lower() == \"a\") then log 1",
            20,
            "lower takes 1 arguments",
        ),
        (
            "rule \"r\" when v: Visit() if v.at * 2 == 1 then log 1",
            36,
            "`*` is not defined",
        ),
        (
            "rule \"r\" when t: from Well() take n = sum(well) then log 1",
            43,
            "sum needs numbers",
        ),
        (
            "rule \"r\" when s: Stock() then set s.count = @2026-11-21T10:00Z",
            45,
            "\"count\" holds int",
        ),
    ] {
        refuses(text, column, Type, message);
    }
}

#[test]
fn refuses_misplaced_constructs() {
    use MistakeKind::Place;
    for (text, column, message) in [
        ("fact X(a = \"b\")", 12, "only a type with `at` can read"),
        ("fact X(a) at \"s/a.*\" key a", 26, "leave out `key`"),
        ("fact X(a) fresh 5m", 17, "add `at`, or remove `fresh`"),
        (
            "rule \"r\" when v: Visit(at == now) then log 1",
            24,
            "`now` is allowed only on one side",
        ),
        (
            "rule \"r\" when Visit(at > now or at == null) then log 1",
            21,
            "`now` is allowed only",
        ),
        (
            "rule \"r\" when Visit(at > now + (now - now)) then log 1",
            21,
            "`now` is allowed only",
        ),
        (
            "rule \"r\" when w: Well() not Visit(at > now - w.level) then log 1",
            35,
            "can use only the fields of its own fact",
        ),
        (
            "rule \"r\" when w: Well() then emit Dry(well: now)",
            35,
            "cannot use `now`",
        ),
        (
            "rule \"r\" when w: Well() then emit Well(well: \"a\")",
            35,
            "write it with `put`",
        ),
        (
            "rule \"r\" when w: Well() then put Near(a: \"a\")",
            34,
            "add `at \"STORE/PATTERN\"`",
        ),
        (
            "rule \"r\" when w: Well() then set w.well = \"a\"",
            36,
            "a step of the path",
        ),
        (
            "rule \"r\" when w: Well() then put Visit(well: w.well)",
            34,
            "replace each `*` with a name",
        ),
        (
            "rule \"r\" after 5s when w: Well() then emit Dry(well: 1, place: 2)",
            16,
            "only to reactions",
        ),
        (
            "rule \"r\" when w: Well() then emit Dry(well: 1, place: 2) log 1",
            58,
            "cannot also react",
        ),
        (
            "rule \"r\" when w: Well() then remove w call f()",
            39,
            "write or make one call",
        ),
        (
            "rule \"r\" when w: Well() s: Stock(id == w.well) then remove w remove s",
            62,
            "this rule already writes to `field`",
        ),
        (
            "rule \"r\" when t: from Well() take n = count() then remove t",
            59,
            "`t` is computed",
        ),
        (
            "rule \"r\" when Well(matches(place, well)) then log 1",
            35,
            "write the regular expression here",
        ),
        (
            "rule \"r\" when t: from Well() take n = max(now) then log 1",
            43,
            "values of the facts being grouped",
        ),
    ] {
        refuses(text, column, Place, message);
    }
}

#[test]
fn names_the_types_of_a_cycle() {
    use MistakeKind::Cycle;
    let not = "rule \"r\" when n: Near() not Far(a == n.a) then emit Far(a: n.a, b: n.b) \
               rule \"s\" when f: Far() then emit Near(a: f.b, b: f.a)";
    refuses(
        not,
        25,
        Cycle,
        "Far → Far depend on each other in a cycle, which must not pass through `not`",
    );
    let key = "rule \"r\" when n: Near() then emit Dry(well: n.a, place: n.b) \
               rule \"s\" when d: Dry() then emit Near(a: d.well, b: 1)";
    refuses(key, 15, Cycle, "Dry → Near → Dry");
    let computed = "rule \"r\" when n: Near() then emit Near(a: n.a, b: n.b + 1)";
    refuses(computed, 15, Cycle, "must only copy fields");
}

#[test]
fn reports_every_statement_that_is_wrong() {
    let text = "fact A(x,)\nfact B(x)\nrule 3\nrule \"r\" when B() then log )";
    let error = Rules::parse_file("a.rules", text).unwrap_err();
    let lines: Vec<u32> = error
        .mistakes()
        .iter()
        .map(|mistake| mistake.line())
        .collect();
    assert_eq!(lines, [1, 3, 4], "{error}");
    assert!(
        error
            .to_string()
            .starts_with("a.rules:1:10: found `)`; expected a field")
    );
}

#[test]
fn every_size_has_a_limit() {
    #[track_caller]
    fn limits(text: &str) {
        let error = Rules::parse(text).unwrap_err();
        assert_eq!(error.kind(), MistakeKind::Limit, "{error}");
    }
    limits(&" ".repeat(TEXT_BYTES_MAX + 1));
    limits(
        &(0..=RULES_MAX)
            .map(|n| format!("rule \"{n}\"when A()then log 1\n"))
            .collect::<String>()
            .replace("rule \"0\"", "fact A()rule \"0\""),
    );
    let deep = |open: &str, close: &str| {
        let (open, close) = (
            open.repeat(EXPRESSION_DEPTH_MAX),
            close.repeat(EXPRESSION_DEPTH_MAX),
        );
        format!("fact A(x) rule \"r\" when a: A() then log {open}a.x{close}")
    };
    limits(&deep("(", ")"));
    limits(&deep("-", ""));
    limits(&deep("not ", ""));
    limits(&deep("[", "]"));
    limits(&deep("abs(", ")"));
    limits(&format!("fact {}()", "A".repeat(101)));
    limits("fact A(a, b, c, d, e, f, g, h, i) key a, b, c, d, e, f, g, h, i");
    limits(&format!(
        "fact A() rule \"r\" when {} then log 1",
        "A() ".repeat(33)
    ));
    limits("fact A(x) rule \"r\" when A(matches(x, \"(a{1000}){1000}\")) then log 1");
}

#[test]
fn large_texts_of_any_kind_are_answered() {
    use MistakeKind::{Cycle, Limit, Name, Syntax};

    let filled = |start: &str, part: &str, end: &str| {
        let room = TEXT_BYTES_MAX - start.len() - end.len();
        format!("{start}{}{end}", part.repeat(room / part.len()))
    };
    let rule = "fact A(x) rule \"r\" when a: A(";
    for (text, mistake) in [
        (filled("", "rule ", ""), Some(Syntax)),
        (filled("", "fact A()\n", ""), Some(Name)),
        (filled("", "fact A() ", ""), Some(Name)),
        (
            filled("", "rule \"r\" when B() then log 1\n", ""),
            Some(Name),
        ),
        (filled("", "\"", ""), Some(Syntax)),
        (filled("", "@", ""), Some(Syntax)),
        (filled("", "#\n", ""), None),
        (filled("fact A(", "x,", ")"), Some(Syntax)),
        (filled(rule, "(", ""), Some(Limit)),
        (filled(rule, "x == 1, ", "x) then log 1"), None),
        (filled(rule, "x or ", "x) then log 1"), None),
        (filled(rule, "f(x) or ", "x) then log 1"), Some(Name)),
        (filled(rule, "x not ", ""), Some(Syntax)),
        (
            filled(&format!("{rule}x == 1"), " + 1", ") then log 1"),
            None,
        ),
        (
            filled(&format!("{rule}x in ["), "1,", "1]) then log 1"),
            None,
        ),
        (filled(&format!("{rule}) then"), " log a.x", ""), None),
        (
            filled(&format!("{rule}) then"), " emit A(x: a.x)", ""),
            None,
        ),
        (
            filled(&format!("{rule}) then"), " emit A(x: -a.x)", ""),
            Some(Cycle),
        ),
    ] {
        let answer = Rules::parse(&text).and_then(|rules| Reasoner::new(rules, Functions::new()));
        assert_eq!(
            answer.err().map(|error| error.kind()),
            mistake,
            "{text:.60}"
        );
    }
}

//! Checks: each changed record passes, and a refused write changes nothing.

mod callers;
mod law;

use dhlrs_bag::document::{Action, Document};
use dhlrs_bag::formats::ReadLimits;
use dhlrs_bag::{Bag, Branch, Edit, GuardedEdit, SubscriberId, Value};
use dhlrs_store::Check;
use dhlrs_wire::{Extra, Intent, RESTORED_WITHOUT_REACTIONS, Refusal, Request, Ttl, WriteOutcome};

use crate::bench::{Bench, intent, local, path, set, written};
use crate::mesh::Mesh;

fn check(bench: &mut Bench, checks: &[(&str, &str)]) {
    let parse = |(pattern, formula): &(&str, &str)| Check::parse(pattern, formula).unwrap();
    bench
        .store
        .set_checks(checks.iter().map(parse).collect())
        .unwrap();
}

fn checked(checks: &[(&str, &str)]) -> Bench {
    let mut bench = Bench::logged();
    check(&mut bench, checks);
    bench
}

fn branch(json: &str) -> Branch {
    let bag = Bag::from_json(json.as_bytes(), &ReadLimits::default());
    bag.unwrap().root().branch()
}

fn remove(at: &str) -> GuardedEdit {
    Edit::Remove { path: path(at) }.into()
}

fn rename(at: &str, label: &str) -> GuardedEdit {
    let label = label.parse().unwrap();
    Edit::Rename {
        path: path(at),
        label,
    }
    .into()
}

fn merge(at: &str, json: &str) -> GuardedEdit {
    let branch = branch(json);
    Edit::Merge {
        path: path(at),
        branch,
    }
    .into()
}

fn send(
    bench: &mut Bench,
    edits: Vec<GuardedEdit>,
    change: impl FnOnce(&mut Intent),
) -> Result<WriteOutcome, Refusal> {
    let mut intent = intent([0; 16], 0, edits);
    change(&mut intent);
    bench
        .ask(local(), Request::Write(Box::new(intent)))
        .map(written)
}

fn as_batch(intent: &mut Intent) {
    intent.atomic = false;
}

fn as_restore(intent: &mut Intent) {
    intent.reason = Some(RESTORED_WITHOUT_REACTIONS.to_owned());
}

#[track_caller]
fn refuses(bench: &mut Bench, edits: Vec<GuardedEdit>, words: &str) {
    let before = bench.revision();
    let message = bench.write(edits).unwrap_err().to_string();
    assert!(message.contains(words), "{message}");
    assert_eq!(bench.revision(), before);
}

#[test]
fn a_record_is_tested_after_all_edits_and_adds_of_its_write() {
    let mut bench = checked(&[("stock.*", "count >= 0 and name != null")]);
    refuses(
        &mut bench,
        vec![set("stock.tea.count", 1)],
        "stock.tea fails the check `stock.*: count >= 0 and name != null`",
    );
    bench
        .write(vec![
            set("stock.tea.count", 1),
            set("stock.tea.name", "Tea"),
        ])
        .unwrap();
    bench.add("stock.tea.count", -1).unwrap();
    bench.add("stock.tea.count", -1).unwrap_err();
    refuses(
        &mut bench,
        vec![remove("stock.tea.name")],
        "stock.tea fails",
    );
    refuses(&mut bench, vec![set("stock.rye", 5)], "stock.rye fails");
    bench.set("draft.oat.count", -1);
    bench.remove("stock");
    refuses(
        &mut bench,
        vec![rename("draft", "stock")],
        "stock.oat fails",
    );
    bench.restart();
    assert_eq!(bench.shown("draft.oat.count").as_deref(), Some("-1"));
}

#[test]
fn a_value_that_does_not_fit_fails_also_under_not() {
    for (formula, value) in [
        ("not n < 0", "-1".into()),
        ("n != 0", Value::from("0")),
        ("not n * n > 100", i64::MAX.into()),
        ("not min(n, 5) < 0", "-1".into()),
        (r#"fold(n) != "x""#, 7.into()),
    ] {
        refuses(
            &mut checked(&[("a.*", formula)]),
            vec![set("a.b.n", value)],
            "`: ",
        );
    }
}

#[test]
fn old_fixes_a_field_that_is_missing_or_nested() {
    let mut bench = checked(&[(
        "orders.*",
        "$old == null or (lines == $old.lines and note == $old.note)",
    )]);
    let order = |count: u8, status: &str| {
        vec![set(
            "orders.o1",
            branch(&format!(
                r#"{{"status":"{status}","lines":[{{"n":{count}}}]}}"#
            )),
        )]
    };
    bench.write(order(1, "new")).unwrap();
    bench.write(order(1, "paid")).unwrap();
    refuses(&mut bench, order(2, "paid"), "orders.o1 fails");
    refuses(
        &mut bench,
        vec![set("orders.o1.note", "late")],
        "orders.o1 fails",
    );
    refuses(
        &mut bench,
        [vec![remove("orders.o1")], order(2, "new")].concat(),
        "orders.o1 fails",
    );
    let one_null = Value::List(dhlrs_bag::List::new(vec![Value::Null]).unwrap());
    for (at, value) in [("lines", one_null), ("note?blob", "another file".into())] {
        let edits = vec![
            set("orders.o1.note", Value::Null),
            set(&format!("orders.o1.{at}"), value),
        ];
        refuses(&mut bench, edits, "orders.o1 fails");
    }
    send(&mut bench, order(2, "paid"), as_restore).unwrap();
    bench.set("orders.o2.note", "other");
    bench
        .write(vec![remove("orders.o1"), rename("orders.o2", "o1")])
        .unwrap();
}

#[test]
fn only_a_check_with_removed_forbids_a_removal_and_no_required_field_expires() {
    let mut bench = checked(&[
        ("orders.*", r#"not $removed or status == "done""#),
        ("orders.*", "status != null"),
    ]);
    bench.set("orders.a.status", "open");
    bench.set("orders.b.status", "done");
    for edit in [
        remove("orders.a"),
        remove("orders"),
        rename("orders.a", "c"),
        set("orders", Branch::new()),
    ] {
        refuses(&mut bench, vec![edit], "the removal of orders.a fails");
    }
    bench.remove("orders.b");
    for (at, expires) in [("orders.a.status", false), ("orders.a", true)] {
        let ttl = Some(Ttl {
            ms: 10,
            is_held: false,
        });
        let path = path(at);
        let extras = vec![Extra::Expire {
            path: path.clone(),
            ttl,
        }];
        let written = send(&mut bench, Vec::new(), |intent| intent.extras = extras);
        assert_eq!(written.is_ok(), expires);
        bench.pass_ms(20_000);
        assert_eq!(bench.store.published().node(&path).is_none(), expires);
        assert!(bench.problems().is_empty());
    }
}

#[test]
fn a_batch_skips_all_edits_of_a_failing_record_and_no_others() {
    let mut bench = checked(&[("stock.*", "count >= 0")]);
    let import = vec![merge(
        "",
        r#"{"stock":{"a":{"count":1},"b":{"name":"B","count":-1},"c":{"count":3}}}"#,
    )];
    assert_eq!(send(&mut bench, import, as_batch).unwrap().skipped, 3);
    assert_eq!(bench.problems(), [""; 0]);
    let edits = vec![
        remove("stock.a"),
        set("stock.d.name", "D"),
        set("stock.a.count", -1),
        set("stock.d.count", 4),
    ];
    let forwarded = send(&mut bench, edits, |intent| {
        as_batch(intent);
        intent.cause = vec![SubscriberId([1; 16])];
    });
    let forwarded = forwarded.unwrap();
    assert_eq!(forwarded.skipped, 2);
    assert_eq!(forwarded.refused, ["stock.a"]);
    // A forward reports its refusals itself.
    assert_eq!(bench.problems(), [""; 0]);
    let reaction = send(&mut bench, vec![set("stock.a.count", -1)], |intent| {
        intent.atomic = true;
        intent.cause = vec![SubscriberId([1; 16])];
    });
    assert!(reaction.is_err());
    assert_eq!(bench.problems(), ["changes_refused"]);
    bench.restart();
    let shown = ["a.count", "b.name", "c.count", "d.count"]
        .map(|at| bench.shown(&format!("stock.{at}")).unwrap_or_default());
    assert_eq!(shown, ["1", "", "3", "4"]);
}

#[test]
fn the_items_of_a_list_value_are_records_and_attributes_can_be_forbidden() {
    let mut bench = checked(&[
        ("carts.*.tags.*", "len($value) <= 3"),
        ("carts.*", "$attributes == 0"),
    ]);
    let tags = |items: &[&str]| {
        Value::List(
            dhlrs_bag::List::new(items.iter().map(|item| Value::from(*item)).collect()).unwrap(),
        )
    };
    bench.set("carts.a.tags", tags(&["red", "big"]));
    refuses(
        &mut bench,
        vec![set("carts.a.tags", tags(&["red", "green"]))],
        "carts.a.tags.1 fails",
    );
    refuses(
        &mut bench,
        vec![set("carts.b", branch(r#"{"tags":["green"]}"#))],
        "carts.b.tags.0 fails",
    );
    refuses(
        &mut bench,
        vec![set("carts.a.tags?junk", 1)],
        "carts.a fails",
    );
}

#[test]
fn a_number_in_the_pattern_checks_whichever_item_is_at_that_position() {
    let mut bench = checked(&[("points.*.0", "$value <= 90"), ("hosts.0", "primary")]);
    let put = |at: &str, json: &str| -> Vec<GuardedEdit> {
        vec![Edit::document(path(at), Action::set(Document::parse(json).unwrap())).into()]
    };
    bench.write(put("points.p", "[45,170]")).unwrap();
    refuses(&mut bench, vec![remove("points.p.0")], "`points.*.0:");
    refuses(&mut bench, vec![set("points.p.0", 91)], "`points.*.0:");
    bench.write(vec![set("points.p.1", 171)]).unwrap();
    refuses(&mut bench, vec![set("points.p.0", 91)], "`points.*.0:");
    refuses(&mut bench, vec![remove("points.p.0")], "`points.*.0:");

    let [first, second] = [true, false].map(|flag| format!(r#"{{"primary":{flag}}}"#));
    let swapped = format!("[{second},{first}]");
    refuses(&mut bench, put("hosts", &swapped), "`hosts.0:");
    bench
        .write(put("hosts", &format!("[{first},{second}]")))
        .unwrap();
    refuses(&mut bench, put("hosts", &swapped), "`hosts.0:");
    refuses(&mut bench, vec![set("hosts.0.primary", false)], "`hosts.0:");
    refuses(&mut bench, vec![remove("hosts.0")], "`hosts.0:");
    bench.write(vec![set("hosts.1.primary", true)]).unwrap();
    bench.write(vec![remove("hosts.0")]).unwrap();
}

#[test]
fn the_items_of_a_list_of_scalars_keep_their_past_when_it_becomes_a_bag() {
    let rising = ("levels.*.*", "$old == null or $value > $old");
    let mut bench = checked(&[rising, ("levels.*.*", "not $removed")]);
    let list = |at| Edit::document(path(at), Action::set(Document::parse("[5,7]").unwrap()));
    bench
        .write(vec![list("levels.a").into(), list("levels.b").into()])
        .unwrap();
    refuses(&mut bench, vec![set("levels.a.0", 4)], "$value > $old");
    refuses(&mut bench, vec![remove("levels.a.0")], "not $removed");
    bench.write(vec![set("levels.a.0", 6)]).unwrap();
    bench.write(vec![set("levels.b.2", 1)]).unwrap();
}

#[test]
fn records_that_already_fail_are_counted_and_block_no_other_record() {
    let mut bench = Bench::logged();
    for label in ["a", "b"] {
        bench.set(&format!("stock.{label}.count"), -1);
    }
    check(&mut bench, &[("stock.*", "count >= 0")]);
    let message = |bench: &mut Bench| {
        bench
            .store
            .problems(bench.now)
            .pop()
            .map(|problem| problem.message)
    };
    assert!(
        message(&mut bench)
            .unwrap()
            .ends_with(": 2, such as stock.a")
    );
    bench.set("stock.c.count", 1);
    refuses(&mut bench, vec![set("stock.a.name", "A")], "stock.a fails");
    bench.set("stock.a.count", 0);
    assert!(
        message(&mut bench)
            .unwrap()
            .ends_with(": 1, such as stock.b")
    );
    bench.remove("stock");
    assert_eq!(message(&mut bench), None);
}

#[test]
fn a_replica_and_a_wrong_declaration_are_refused() {
    let checks = vec![Check::parse("a.*", "true").unwrap()];
    let error = Mesh::of(1).nodes[0].store.set_checks(checks).unwrap_err();
    assert!(error.to_string().contains("replicas write offline"));
    for (pattern, formula, words) in [
        ("a.**", "true", "without `**`"),
        ("", "true", "pattern"),
        ("a.*", "n = 1", "`==`"),
        ("a.*", "$new.n > 1", "variables are `$value`"),
        ("a.*", "", "expected"),
    ] {
        let message = Check::parse(pattern, formula).unwrap_err().to_string();
        assert!(message.contains(words), "{message}");
    }
}

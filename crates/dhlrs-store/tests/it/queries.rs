//! Indexes and live queries: a search costs its result, and a write the results that it can change.

mod asker;
mod law;
mod oracle;

use asker::{Asker, index, search};
use dhlrs_bag::{Edit, List, ResolverRef, Value};
use dhlrs_store::Input;
use dhlrs_store::{Derived, IndexedField, RequestId};
use dhlrs_wire::{RefusalKind, Request, Search, Searched};

use crate::bench::{Bench, set};

/// The bird `n` has the ring `n`.
fn birds(count: i64, indexed: &[&str]) -> (Bench, Asker) {
    let mut bench = Bench::in_memory();
    index(&mut bench.store, "birds.*", indexed);
    let numbers = Vec::from_iter((0..count).map(|n| n * 7 % count));
    for part in numbers.chunks(1_000) {
        let edits = part.iter().map(|n| set(&format!("birds.{n}.ring"), *n));
        bench.write(edits.collect()).unwrap();
    }
    (bench, Asker::default())
}

fn labels(found: &Searched) -> String {
    let rows = found.page.rows.iter();
    Vec::from_iter(rows.filter_map(|row| row.name.strip_prefix("birds."))).join(" ")
}

#[test]
fn lists_alternatives_prefixes_and_labels_need_no_scan() {
    let (mut bench, mut asker) = birds(3_000, &["ring", "name"]);
    let names = (0..3_000).map(|n| set(&format!("birds.{n}.name"), format!("n{n}")));
    bench.write(names.collect()).unwrap();
    for (filter, sort, wanted) in [
        ("ring in [2100, 2800, 2100, 5000]", None, "2100 2800"),
        (r#"ring == 2800 or name == "n2100""#, None, "2100 2800"),
        ("ring > 2998 or ring < 1", Some("-ring"), "2999 0"),
        (r#"starts_with(name, "n2800")"#, None, "2800"),
        (
            r#"starts_with(name, "n2")"#,
            Some("name"),
            "2 20 200 2000 2001",
        ),
        (r#"$label in ["2800", "2100", "none"]"#, None, "2100 2800"),
        (r#"$label == "2800" or ring == 2100"#, None, "2100 2800"),
    ] {
        let request = Request::Search(Box::new(search("birds.*", filter, sort)));
        let id = asker.send(&mut bench.store, request);
        assert!(asker.work.is_empty(), "{filter}");
        assert_eq!(
            labels(&asker.result(&mut bench.store, id)),
            wanted,
            "{filter}"
        );
    }
}

#[test]
fn a_label_needs_no_index_and_keeps_the_note_on_an_unknown_field() {
    let (mut bench, mut asker) = birds(3_000, &[]);
    bench.set("birds.2800.age", 1);
    let store = &mut bench.store;
    let own = search("birds.*", r#"$label == "2100""#, None);
    let id = asker.send(store, Request::Search(Box::new(own)));
    assert!(asker.work.is_empty());
    assert_eq!(labels(&asker.result(store, id)), "2100");
    for (field, notes) in [("age", 0), ("aeg", 1)] {
        let filter = format!(r#"$label == "7" and {field} == 1"#);
        assert_eq!(
            asker
                .find(store, &search("birds.*", &filter, None))
                .notes
                .len(),
            notes
        );
    }
}

#[test]
fn a_long_list_is_looked_up_in_another_thread() {
    let (mut bench, mut asker) = birds(10_100, &["ring"]);
    let mut search = search("birds.*", "true", None);
    let rings = (0..4_096).map(|n| Value::Int(10_099 + n)).collect();
    let rings = Value::List(List::new(rings).unwrap());
    search.arguments.insert("rings".parse().unwrap(), rings);
    // A scan would need more steps than a query has.
    search.filter = Some("ring in $rings".to_owned() + &", ring + 0 in $rings".repeat(7));
    let id = asker.send(&mut bench.store, Request::Search(Box::new(search)));
    assert_eq!(asker.work.len(), 1);
    assert_eq!(labels(&asker.result(&mut bench.store, id)), "10099");
}

#[test]
fn an_index_of_fold_does_not_hide_a_number_from_a_list() {
    let (mut bench, mut asker) = birds(9, &["fold(name)"]);
    let search = search("birds.*", r#"fold(name) in ["emu"]"#, None);
    for (name, notes) in [(Value::Int(4), 1), ("Kea".into(), 0)] {
        bench.set("birds.4.name", name);
        assert_eq!(asker.find(&mut bench.store, &search).notes.len(), notes);
    }
}

#[test]
fn an_index_answers_without_a_scan() {
    let (mut bench, mut asker) = birds(3_000, &["ring", "nest"]);
    (256..800).for_each(|n| bench.remove(&format!("birds.{n}")));
    let store = &mut bench.store;
    for (filter, sort, first) in [
        ("ring == 2500", None, 2500),
        ("ring > 255", Some("ring"), 800),
        ("ring < 2 * 900", Some("-ring"), 1799),
        ("ring >= 2990", Some("nest"), 2990),
        ("true", Some("nest"), 0),
    ] {
        let mut search = Search {
            limit: 100,
            ..search("birds.*", filter, sort)
        };
        assert_eq!(
            asker.find(store, &search).page.rows[0].name,
            format!("birds.{first}")
        );
        loop {
            let id = asker.send(store, Request::Search(Box::new(search.clone())));
            assert!(asker.work.is_empty(), "{search:?}");
            search.after = asker.result(store, id).after;
            if search.after.is_none() {
                break;
            }
        }
    }
    let sizes = store
        .indexes()
        .into_iter()
        .map(|index| (index.records, index.values));
    assert_eq!(Vec::from_iter(sizes), [(2_456, 2_456), (2_456, 0)]);
}

#[test]
fn a_wrong_type_has_its_note_with_an_index_and_a_removal_sees_all_records() {
    let (mut bench, mut asker) = birds(9, &["ring"]);
    let found = asker.find(&mut bench.store, &search("birds.*", "ring == \"4\"", None));
    assert!(found.notes[0].message.contains("int is compared with text"));
    bench.set("birds.8.ring", "8");
    let mut search = search("birds.*", "ring == 4", None);
    assert_eq!(asker.find(&mut bench.store, &search).notes.len(), 1);
    search.is_shallow = true;
    assert_eq!(asker.find(&mut bench.store, &search).notes.len(), 1);
}

#[test]
fn an_index_of_fold_serves_conditions_and_sorts() {
    let (mut bench, mut asker) = birds(3_000, &["fold(name)"]);
    for (ring, name) in [(1, "zebra finch"), (2, "Émeu"), (3, "emu"), (4, "EMEU")] {
        bench.set(&format!("birds.{ring}.name"), name);
    }
    for (filter, sort, rings) in [
        (r#"fold(name) == fold("Emèu")"#, None, "24"),
        (r#"fold(name) > "a""#, Some("fold(name), ring"), "2431"),
    ] {
        let id = asker.send(
            &mut bench.store,
            Request::Search(Box::new(search("birds.*", filter, sort))),
        );
        assert!(asker.work.is_empty(), "{filter}");
        let rows = asker.result(&mut bench.store, id).page.rows;
        let found = String::from_iter(
            rows.iter()
                .filter_map(|row| row.name.strip_prefix("birds.")),
        );
        assert_eq!(found, rings);
    }
    assert_eq!(bench.store.indexes()[0].field, "fold(name)");
}

#[test]
fn a_slow_query_names_its_index_once() {
    let (mut bench, mut asker) = birds(10_100, &[]);
    for filter in ["rnig == 1", "ring in [1, 2]", "ring == 2"] {
        asker.find(&mut bench.store, &search("birds.*", filter, None));
    }
    assert_eq!(asker.warnings.len(), 1);
    assert!(asker.warnings[0].contains("--index 'orders/birds.*:ring'"));
}

#[test]
fn an_index_takes_one_field_of_one_bag() {
    for pattern in [
        "birds",
        "birds.**",
        "*.birds.*",
        "birds.*.ring",
        "birds.*?a",
    ] {
        assert!(IndexedField::parse(pattern, "ring").is_err(), "{pattern}");
    }
    for field in ["", "a, b", "-a", "lower(a)", "e-mail", "7", "$a"] {
        assert!(IndexedField::parse("birds.*", field).is_err(), "{field}");
    }
}

#[test]
fn a_write_outdates_only_the_results_that_it_can_change() {
    let (mut bench, mut asker) = birds(30, &[]);
    let count = Search {
        counts: true,
        limit: 0,
        ..search("birds.*", "ring > 20", None)
    };
    let queries = [
        search("birds.*", "ring == 12", None),
        search("birds.*", "true", Some("ring")),
        count,
    ];
    let queries = queries.map(|search| asker.watch(&mut bench.store, search));
    for (path, value, wanted) in [
        ("birds.25.ring", 26, [false, false, false]),
        ("nests.1.ring", 12, [false, false, false]),
        ("birds.12.age", 1, [true, false, false]),
        ("birds.15.ring", -1, [false, true, false]),
        ("birds.29.ring", 12, [true, false, true]),
    ] {
        for live in &queries {
            let id = asker.again(&mut bench.store, live);
            asker.result(&mut bench.store, id);
        }
        bench.set(path, value);
        asker.collect(&mut bench);
        assert_eq!(
            queries
                .each_ref()
                .map(|live| asker.outdated.contains(&live.token)),
            wanted,
            "{path}"
        );
    }
    asker.again(&mut bench.store, &queries[0]);
    assert!(
        asker.work.is_empty(),
        "a whole result needs no further scan"
    );
}

#[test]
fn many_live_queries_all_get_their_turn_and_let_another_search_pass() {
    let (mut bench, mut asker) = birds(2, &[]);
    let (store, all) = (&mut bench.store, search("birds.*", "true", None));
    let asked = Vec::from_iter((0..1_100).map(|_| {
        let live = asker.watch(store, all.clone());
        asker.again(store, &live)
    }));
    asker.find(store, &all);
    assert!(asker.answers.len() < 4);
    for id in asked {
        asker.result(store, id);
    }
}

#[test]
fn a_token_serves_only_its_own_search_and_ends_with_its_stream() {
    let (mut bench, mut asker) = birds(2, &[]);
    let store = &mut bench.store;
    let own = asker.watch(store, search("birds.*", "true", None));
    let mut other = own.clone();
    other.search.pattern = "nests.*".parse().unwrap();
    for live in [other, own] {
        let id = asker.again(store, &live);
        assert_eq!(
            asker.answers[&id].as_ref().unwrap_err().kind(),
            RefusalKind::Missing
        );
        asker.step(store, Input::Cancel(RequestId(live.token)));
    }
    assert_eq!(store.status().watches, 0);
}

#[test]
fn only_a_live_query_with_now_is_outdated_by_time() {
    let (mut bench, mut asker) = birds(2, &[]);
    let seen = dhlrs_bag::Timestamp::from_ns(bench.now.wall_ms as i64 * 1_000_000);
    bench.set("birds.0.seen", dhlrs_bag::Value::Timestamp(seen));
    asker.collect(&mut bench);
    let [recent, ringed] = ["seen > now - 5s", "ring == 0"]
        .map(|filter| asker.watch(&mut bench.store, search("birds.*", filter, None)));
    for live in [&recent, &ringed] {
        let id = asker.again(&mut bench.store, live);
        assert!(!asker.result(&mut bench.store, id).page.rows.is_empty());
    }
    assert!(bench.store.next_wake_ms().unwrap() <= bench.now.monotonic_ms + 1_000);
    bench.pass_ms(6_000);
    asker.collect(&mut bench);
    assert_eq!(asker.outdated, [recent.token].into());
    let id = asker.again(&mut bench.store, &recent);
    assert_eq!(asker.result(&mut bench.store, id).page.rows, []);
}

#[test]
fn an_index_does_not_hide_a_value_that_is_not_resolved() {
    let (config, resolvers) = crate::bindings::configured();
    let mut bench = Bench::of(config, resolvers);
    index(&mut bench.store, "p.*", &["ring"]);
    bench.set("p.a", dhlrs_bag::Value::Null);
    let ask = |bench: &mut Bench| {
        let (mut asker, search) = (Asker::default(), search("p.*", "ring == 1", None));
        let id = asker.send(&mut bench.store, Request::Search(Box::new(search)));
        asker.answer(&mut bench.store, id)
    };
    assert_eq!(ask(&mut bench).unwrap_err().kind(), RefusalKind::Invalid);
    crate::bindings::resolve(&mut bench, "p.a", crate::bindings::branch());
    assert!(ask(&mut bench).is_ok());
}

#[test]
fn an_index_does_not_hide_a_field_with_its_own_resolver() {
    let mut bench = Bench::in_memory();
    index(&mut bench.store, "q.*", &["n"]);
    bench.set("q.a.n", 1);
    let ask = |bench: &mut Bench, resolver| {
        let path = crate::bench::path("q.b.n");
        bench
            .write(vec![
                Edit::SetResolver {
                    path,
                    resolver,
                    content: None,
                    attributes: None,
                    position: None,
                }
                .into(),
            ])
            .unwrap();
        let (mut asker, search) = (Asker::default(), search("q.*", "n == 1", None));
        let id = asker.send(&mut bench.store, Request::Search(Box::new(search)));
        asker.answer(&mut bench.store, id)
    };
    let resolver = ResolverRef::new(dhlrs_bag::Name::new("count").unwrap());
    assert_eq!(
        ask(&mut bench, Some(resolver)).unwrap_err().kind(),
        RefusalKind::Invalid
    );
    assert!(ask(&mut bench, None).is_ok());
}

#[test]
fn a_list_marker_outdates_the_order_of_derived_records() {
    let (mut bench, mut asker) = birds(0, &[]);
    for at in ["birds.2", "birds.1"] {
        let derived = Derived::new(at, ["unused"], |_| Ok(1)).unwrap();
        bench.store.define(derived).unwrap();
    }
    bench.handle(Input::Tick);
    let live = asker.watch(&mut bench.store, search("birds.*", "true", None));
    let id = asker.again(&mut bench.store, &live);
    assert_eq!(labels(&asker.result(&mut bench.store, id)), "2 1");
    bench.set("birds?_json", "list");
    asker.collect(&mut bench);
    assert_eq!(asker.outdated, [live.token].into());
    let id = asker.again(&mut bench.store, &live);
    assert_eq!(labels(&asker.result(&mut bench.store, id)), "1 2");
}

#[test]
fn resolved_records_leave_indexes_and_live_queries_with_their_overlay() {
    let path = crate::bench::path("p.a");
    let removal = Edit::Remove { path: path.clone() };
    let other_resolver = Edit::SetResolver {
        path,
        resolver: Some(ResolverRef::new("remote".parse().unwrap())),
        content: None,
        attributes: None,
        position: None,
    };
    for edit in [removal, other_resolver] {
        for pattern in ["p.a.*", "p.a.y.*"] {
            let (config, resolvers) = crate::bindings::configured();
            let (mut bench, mut asker) = (Bench::of(config, resolvers), Asker::default());
            index(&mut bench.store, pattern, &["z"]);
            bench.set("p.a", Value::Null);
            crate::bindings::resolve(&mut bench, "p.a", crate::bindings::branch());
            let live = asker.watch(&mut bench.store, search(pattern, "true", None));
            let id = asker.again(&mut bench.store, &live);
            assert_ne!(asker.result(&mut bench.store, id).page.rows, []);
            bench.write(vec![edit.clone().into()]).unwrap();
            asker.collect(&mut bench);
            let indexed = bench.store.indexes()[0].records;
            assert_eq!(
                (asker.outdated.len(), indexed),
                (1, 0),
                "{pattern}: {edit:?}"
            );
        }
    }
}

//! Searches say when they leave records out, and when a type does not fit.

use std::collections::BTreeMap;

use dhlrs_bag::{List, Timestamp, Value};
use dhlrs_node::{Hit, Node, StoreHandle};
use dhlrs_wire::RefusalKind;

use crate::mesh::{Mesh, soon, start, store};
use crate::warnings;

async fn shop() -> (Node, StoreHandle) {
    let node = start(Mesh::default().owner("shop")).await;
    let store = store(&node, "shop");
    (node, store)
}

/// Two books with fields of each type, and one without.
async fn library() -> (Node, StoreHandle) {
    let (node, store) = shop().await;
    let list = |item: &str| Value::List(List::new(vec![item.into()]).unwrap());
    for (path, value) in [
        ("a.title", "Emma".into()),
        ("a.pages", 474.into()),
        ("a.lent", false.into()),
        ("a.due", Timestamp::from_ns(1).into()),
        ("a.genres", list("novel")),
        ("a.roles.ana", "owner".into()),
        ("a.copies.0.shelf", 1.into()),
        ("b.title", "Ulysses".into()),
        ("b.pages", Value::Float(730.0)),
        ("b.lent", true.into()),
        ("b.due", Timestamp::from_ns(2).into()),
        ("b.genres", list("saga")),
        ("b.roles.bo", "reader".into()),
        ("c.title", Value::Null),
    ] {
        store.set(format!("books.{path}"), value).await.unwrap();
    }
    (node, store)
}

#[tokio::test]
async fn a_search_without_a_limit_is_whole_or_refused() {
    let (_node, store) = shop().await;
    let stamps = BTreeMap::from_iter((0..10_002).map(|n| (format!("s{n:05}"), n)));
    store.set_from("stamps", &stamps).await.unwrap();
    let search = || store.search("stamps.*");

    let named = search().limit(1_000).await.unwrap();
    assert!(named.more && named.to_types::<i32>().is_ok());
    let whole = search().filter("$value < 10000").await.unwrap();
    assert_eq!((whole.more, whole.records.len()), (false, 10_000));
    let all: Vec<i32> = search().all().into_types().await.unwrap();
    assert_eq!(all, Vec::from_iter(0..10_002));
    let some = search().limit(10_001).all().into_types::<i32>();
    assert_eq!(some.await.unwrap(), all[..10_001]);

    let mut sorted = search().sort("$value").all();
    let first = sorted.next().await.unwrap().unwrap();
    store.set(first.path, 20_000).await.unwrap();
    assert_eq!(sorted.into_types::<i32>().await.unwrap(), all[1..]);
    store.set("stamps.s00000", 0).await.unwrap();

    let error = search().await.unwrap_err();
    assert_eq!(error.refusal(), Some(RefusalKind::TooLarge));
    let mut results = search().follow().await.unwrap();
    assert!(soon(results.next()).await.unwrap().is_err());
    search().filter("$value < 2").remove().await.unwrap();
    while soon(results.next()).await.unwrap().is_err() {}
}

#[tokio::test]
async fn a_missing_sort_field_does_not_choose_the_records_of_a_removal() {
    let (_node, store) = library().await;
    let shortest = store.search("books.*").sort("pages").limit(1);
    let error = shortest.clone().remove().await.unwrap_err();
    assert!(
        error.to_string().contains("`books.c` has no `pages`"),
        "{error}"
    );
    shortest.filter("pages != null").remove().await.unwrap();
    let rest = store.search("books.*").await.unwrap().records;
    assert_eq!(String::from_iter(rest.iter().map(Hit::label)), "bc");
}

#[tokio::test]
async fn everyday_regular_expressions_work_in_a_live_query() {
    let (_node, store) = library().await;
    let names = r#"matches(title, "^\\w{3,30}$") and matches(title, "^\\p{L}{2,40}$")"#;
    let mut results = store
        .search("books.*")
        .filter(names)
        .follow()
        .await
        .unwrap();
    assert_eq!(
        soon(results.next()).await.unwrap().unwrap().records.len(),
        2
    );
    store.set("books.c.title", "Ödipus").await.unwrap();
    assert_eq!(
        soon(results.next()).await.unwrap().unwrap().records.len(),
        3
    );
}

#[tokio::test]
async fn a_result_without_rows_says_whether_any_record_matches() {
    let (_node, store) = library().await;
    for (filter, more) in [("pages > 500", true), ("pages > 900", false)] {
        let hits = store
            .search("books.*")
            .filter(filter)
            .limit(0)
            .await
            .unwrap();
        assert_eq!((hits.more, hits.count), (more, None));
    }
}

#[tokio::test]
async fn each_type_mismatch_is_a_note_and_stops_a_removal() {
    let (_node, store) = library().await;
    for (test, words) in [
        ("lent == 1", "bool is compared with int"),
        ("1700000000 < due", "`due` has a type"),
        ("$label == 1", "`$label` has a type"),
        ("genres == \"novel\"", "list is compared with text"),
        ("genres == [1]", "text is compared with int"),
        ("genres < [\"z\"]", "`<` does not accept list"),
        ("lent in [0, 1]", "bool is compared with int"),
        ("7 in genres", "text is compared with int"),
        ("7 in pages", "`in` does not accept int"),
        ("\"mm\" in title", "contains(TEXT, PART)"),
        ("\"ana\" in roles", "OBJECT.KEY != null"),
        ("1 in copies", "nested"),
        ("contains(genres, \"saga\")", "ITEM in LIST"),
        ("pages", "true or false, not int"),
        ("len(pages) > 1", "`len` does not accept int"),
        ("year(title) > 1", "`year` does not accept text"),
        ("matches(pages, \"4\")", "`matches` does not accept int"),
        ("choose(pages, true, false)", "`choose` does not accept int"),
        ("-lent < 0", "`-` does not accept bool"),
        ("due + lent > due", "`+` does not accept bool"),
        ("due * 2 > 0", "`*` does not accept timestamp"),
        ("title + 1 > 0", "computed from `title`"),
        ("int(title) > 0", "cannot be converted to int"),
        ("due > time(\"monday\")", "a constant or an argument"),
    ] {
        let search = store.search("books.*").filter(&format!("not ({test})"));
        let notes =
            dhlrs_wire::Note::messages(&search.clone().limit(1).await.unwrap().note_details);
        assert!(notes.concat().contains(words), "{test}: {notes:?}");
        let error = search.remove().await.unwrap_err();
        assert_eq!(error.refusal(), Some(RefusalKind::Invalid), "{test}");
    }
    assert_eq!(store.search("books.*").await.unwrap().records.len(), 3);
}

#[tokio::test]
async fn nan_in_an_argument_stops_a_removal() {
    let (_node, store) = library().await;
    let nan = Value::Float(f64::NAN);
    let list = Value::List(List::new(vec![474.into(), nan.clone()]).unwrap());
    for (test, kept) in [("pages != $kept", nan), ("not (pages in $kept)", list)] {
        let search = store.search("books.*").filter(test).argument("kept", kept);
        let error = search.remove().await.unwrap_err();
        assert!(error.to_string().contains("`$kept` holds NaN"), "{error}");
    }
    assert_eq!(store.search("books.*").await.unwrap().records.len(), 3);
}

#[tokio::test]
async fn collecting_all_records_logs_the_notes() {
    warnings::listen();
    let (_node, store) = library().await;
    let all = store.search("books.*").filter("chapters > 3").all();
    assert_eq!(all.into_types::<i32>().await.unwrap().len(), 0);
    assert_eq!(warnings::heard("chapters").len(), 1);
}

#[tokio::test]
async fn null_and_fitting_types_are_no_mismatch() {
    let (_node, store) = library().await;
    for test in [
        "lent",
        "title == null or roles != null",
        "-pages * 2 < 0.5",
        "time(\"2020-01-01T00:00:00Z\") - due > pages",
        "title in genres",
        "\"owner\" in roles",
        "len(copies) > len(title)",
        "contains(lower(title), \"e\") or matches(title, \"U\")",
        "choose(lent, pages, null) > sqrt(-pages)",
        "pages / 0 > int(pages)",
        "$label == \"c\" and title > 1",
    ] {
        let notes = dhlrs_wire::Note::messages(
            &store
                .search("books.*")
                .filter(test)
                .await
                .unwrap()
                .note_details,
        );
        assert!(notes.is_empty(), "{test}: {notes:?}");
    }
}

#[tokio::test]
async fn a_minus_sorts_each_type_downwards_across_pages() {
    let (_node, store) = library().await;
    for key in [
        "-due",
        "-title",
        "-pages",
        "-lent",
        "-genres",
        "-lower(title)",
    ] {
        let search = store.search("books.*").sort(key).limit(2);
        let first = search.clone().await.unwrap();
        let second = search.after(first.after.unwrap()).await.unwrap();
        let labels = first.records.iter().chain(&second.records).map(Hit::label);
        assert_eq!(String::from_iter(labels), "bac", "{key}");
    }
    store.set("books.c.pages", "90").await.unwrap();
    let notes = dhlrs_wire::Note::messages(
        &store
            .search("books.*")
            .sort("-pages")
            .await
            .unwrap()
            .note_details,
    );
    assert!(notes.concat().contains("text is compared with int"));
}

#[tokio::test]
async fn a_direction_of_sql_gets_its_remedy() {
    let (_node, store) = shop().await;
    for (sort, remedy) in [
        ("title, due desc", "write `-due` to sort downwards"),
        ("a + b DESC, c", "write `-(a + b)`"),
        ("desc asc", "write `desc` to sort upwards"),
    ] {
        let error = store.search("books.*").sort(sort).await.unwrap_err();
        assert!(error.to_string().contains(remedy), "{error}");
    }
}

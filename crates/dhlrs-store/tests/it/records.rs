//! Revisions as topic records, for programs that know nothing of stores.

use dhlrs_bag::{Edit, GuardedEdit, Value};
use dhlrs_store::{Publication, Recorded, TopicCursor, content_from_json};

use crate::bench::{Bench, config, path, resolvers, set};

/// The records of these transactions, a line each, `/` after each transaction.
fn records(pattern: &str, transactions: Vec<Vec<GuardedEdit>>) -> Vec<String> {
    let publication = Publication {
        pattern: pattern.parse().unwrap(),
        topic: "t".to_owned(),
    };
    let recorded = Recorded::new(&publication.pattern);
    let mut bench = Bench::publishing(config(true), resolvers(), vec![publication]);
    for transaction in transactions {
        bench.write(transaction).unwrap();
    }
    let lacking = bench.store.lacking(0, TopicCursor::default()).unwrap();
    let mut lines = Vec::new();
    for revision in &lacking.revisions {
        let records = revision.payload(&recorded).unwrap().unwrap().nodes;
        let line = |(path, body): (String, Option<String>)| {
            format!("{path} {}", body.as_deref().unwrap_or("-"))
        };
        lines.extend(records.into_iter().map(line));
        lines.push("/".to_owned());
    }
    lines
}

fn remove(at: &str) -> GuardedEdit {
    Edit::Remove { path: path(at) }.into()
}

fn rename(from: &str, to: &str) -> GuardedEdit {
    Edit::Move {
        path: path(from),
        to: path(to),
        position: None,
    }
    .into()
}

#[test]
fn a_pattern_of_any_depth_tells_of_scalars() {
    let changes = vec![
        vec![set("orders.o1.status", "new"), set("orders.o1.price", 5)],
        vec![set("other.o1", 1)],
        vec![
            set("orders.o1.status", "paid"),
            set("orders.o1.status", "new"),
        ],
        vec![set("orders.o1.status?by", "ada")],
        vec![rename("orders.o1", "orders.o2")],
        vec![set("orders.o2.price", Value::Null)],
        vec![remove("orders.o2")],
        vec![set("orders", 1)],
    ];
    let told = [
        r#"orders.o1.status "new""#,
        "orders.o1.price 5",
        "/",
        // Neither attributes nor nodes that were created and removed in between produce a record.
        "/",
        "/",
        "orders.o1.status -",
        "orders.o1.price -",
        r#"orders.o2.status "new""#,
        "orders.o2.price 5",
        "/",
        "orders.o2.price null",
        "/",
        "orders.o2.status -",
        "orders.o2.price -",
        "/",
        "orders 1",
        "/",
    ];
    assert_eq!(records("orders.**", changes), told);
}

#[test]
fn any_other_pattern_tells_of_whole_branches() {
    let changes = vec![
        vec![set("orders.o1.status", "new"), set("orders.o1.price", 5)],
        vec![set("orders.o1.to.city", "a \"b\"")],
        vec![set("orders.o2", 1), set("orders.o1.price", 6)],
        vec![remove("orders.o1.status"), remove("orders.o1.price")],
        vec![remove("orders.o1.to.city")],
        vec![remove("orders")],
    ];
    let told = [
        r#"orders.o1 {"status":"new","price":5}"#,
        "/",
        r#"orders.o1 {"status":"new","price":5,"to":{"city":"a \"b\""}}"#,
        "/",
        "orders.o2 1",
        r#"orders.o1 {"status":"new","price":6,"to":{"city":"a \"b\""}}"#,
        "/",
        r#"orders.o1 {"to":{"city":"a \"b\""}}"#,
        "/",
        r#"orders.o1 {"to":{}}"#,
        "/",
        "orders.o1 -",
        "orders.o2 -",
        "/",
    ];
    assert_eq!(records("orders.*", changes), told);
}

#[test]
fn a_path_tells_of_one_node() {
    let changes = vec![
        vec![set("a.b", 1)],
        vec![set("a.c", Value::Float(1.0))],
        vec![remove("a")],
    ];
    let told = [r#"a {"b":1}"#, "/", r#"a {"b":1,"c":1.0}"#, "/", "a -", "/"];
    assert_eq!(records("a", changes), told);
}

fn document(at: &str, json: &str) -> GuardedEdit {
    Edit::set(path(at), content_from_json(json.as_bytes()).unwrap()).into()
}

#[test]
fn a_pattern_of_any_depth_tells_of_a_list_as_one_array() {
    let changes = vec![
        vec![document(
            "orders.o1",
            r#"{"n":1,"lines":[{"sku":"tea"},{"sku":[[2]]}]}"#,
        )],
        vec![set("orders.o1.lines.#0.sku", "milk")],
        vec![rename("orders.o1.lines.#1", "orders.o1.lines.#0")],
        vec![set("orders.o1.n", 2)],
        vec![remove("orders.o1.lines.#0")],
        vec![remove("orders.o1")],
    ];
    let told = [
        "orders.o1.n 1",
        r#"orders.o1.lines [{"sku":"tea"},{"sku":[[2]]}]"#,
        "/",
        r#"orders.o1.lines [{"sku":"milk"},{"sku":[[2]]}]"#,
        "/",
        r#"orders.o1.lines [{"sku":[[2]]},{"sku":"milk"}]"#,
        "/",
        "orders.o1.n 2",
        "/",
        r#"orders.o1.lines [{"sku":"milk"}]"#,
        "/",
        "orders.o1.n -",
        "orders.o1.lines -",
        "/",
    ];
    assert_eq!(records("orders.**", changes), told);
}

#[test]
fn a_list_that_is_too_large_for_a_record_is_told_of_by_its_values() {
    let long = "x".repeat(300_000);
    let changes = vec![
        vec![document("log", r#"[{"a":1},{"b":2}]"#)],
        vec![set("log.#1.b", long.as_str())],
        vec![set("log.#0.a", 3)],
        vec![set("log.#1.b", 4)],
    ];
    let told = records("**", changes).into_iter().map(|line| {
        // The labels of items are opaque.
        match line.splitn(3, '.').collect::<Vec<_>>()[..] {
            [list, _, rest] => format!("{list}.ITEM.{}", rest.replace(&long, "LONG")),
            _ => line.clone(),
        }
    });
    let expected = [
        r#"log [{"a":1},{"b":2}]"#,
        "/",
        "log -",
        "log.ITEM.a 1",
        r#"log.ITEM.b "LONG""#,
        "/",
        "log.ITEM.a 3",
        "/",
        "log.ITEM.a -",
        "log.ITEM.b -",
        r#"log [{"a":3},{"b":4}]"#,
        "/",
    ];
    assert_eq!(told.collect::<Vec<_>>(), expected);
}

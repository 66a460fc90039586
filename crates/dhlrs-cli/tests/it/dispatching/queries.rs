//! Queries and live queries in several stores.

use std::collections::BTreeMap;

use dhlrs::{FollowedSearch, Hit, Node, RefusalKind, StoreGroup, StoreOptions};
use dhlrs_process_testkit::{PATIENCE, Random};
use serde_json::json;

use crate::world::{Running, World};

const STORES: [&str; 3] = ["tech-a", "tech-b", "tech-c"];

/// The total of each order, by its label and store.
type Model = BTreeMap<(String, String), u64>;
/// Total, label and store.
type Row = (u64, String, String);

async fn node() -> Node {
    let node = Node::builder("base/main".parse().unwrap())
        .store(StoreOptions::owned("tech-a").index("orders.*", "total"))
        .store(StoreOptions::replicated("tech-b"))
        .store(StoreOptions::owned("tech-c"))
        .store(StoreOptions::owned("tech-empty"))
        .store(StoreOptions::owned("techno"));
    let node = node.start().await.unwrap();
    let other = node.store("techno").await.unwrap();
    other.set("orders.o0.total", 1).await.unwrap();
    node
}

/// Few labels and totals, so that records tie within a store and between stores.
async fn edit(node: &Node, model: &mut Model, random: &mut Random) {
    let name = random.pick(&STORES);
    let (store, label) = (
        node.store(name).await.unwrap(),
        format!("o{}", random.below(8)),
    );
    let path = format!("orders.{label}");
    if random.below(4) == 0 {
        store.remove(path).await.unwrap();
        model.remove(&(label, name.to_owned()));
    } else {
        let total = random.roll(4);
        store
            .set_from(path, &json!({ "total": total }))
            .await
            .unwrap();
        model.insert((label, name.to_owned()), total);
    }
}

/// Returns the orders with a total above 0, in the order of their paths and stores.
fn matches(model: &Model) -> Vec<Row> {
    let rows = model.iter().filter(|(_, total)| **total > 0);
    Vec::from_iter(rows.map(|((label, store), total)| (*total, label.clone(), store.clone())))
}

fn row(hit: &Hit) -> Row {
    let order: BTreeMap<String, u64> = hit.to_type().unwrap();
    (
        order["total"],
        hit.label(),
        hit.store.as_ref().unwrap().to_string(),
    )
}

async fn pages(
    group: &StoreGroup,
    sort: Option<&str>,
    is_descending: bool,
    limit: usize,
) -> Vec<Row> {
    let mut search = group.search("orders.*").filter("total > 0").limit(limit);
    if let Some(sort) = sort {
        search = search.sort(sort);
    }
    if is_descending {
        search = search.descending();
    }
    let mut rows = Vec::new();
    loop {
        let page = search.clone().await.unwrap();
        rows.extend(page.records.iter().map(row));
        let Some(after) = page.after else {
            return rows;
        };
        assert!(page.more && page.records.len() == limit);
        search = search.after(after);
    }
}

async fn until_shown(followed: &mut FollowedSearch, rows: &[Row], count: usize) {
    let shown = async {
        loop {
            let hits = followed.next().await.unwrap().unwrap();
            if Vec::from_iter(hits.records.iter().map(row)) == rows
                && hits.count == Some(count as u64)
            {
                return assert_eq!(hits.more, count > rows.len());
            }
        }
    };
    tokio::time::timeout(PATIENCE, shown).await.unwrap();
}

#[tokio::test]
async fn pages_have_each_match_once_in_the_order_of_the_sort() {
    let (node, mut model, mut random) = (node().await, Model::new(), Random::new(1));
    let group = node.stores("tech-*").await.unwrap();
    for _ in 0..60 {
        edit(&node, &mut model, &mut random).await;
    }
    for sort in [None, Some("total"), Some("-total")] {
        let mut expected = matches(&model);
        match sort {
            Some("total") => expected.sort_by_key(|row| row.0),
            Some(_) => expected.sort_by_key(|row| std::cmp::Reverse(row.0)),
            None => {}
        }
        for is_descending in [false, true] {
            for limit in [1, 2, 5, 100] {
                let found = pages(&group, sort, is_descending, limit).await;
                assert_eq!(found, expected, "{sort:?} {is_descending} {limit}");
            }
            expected.reverse();
        }
    }
    let counted = group.search("orders.*").counted().limit(0).await.unwrap();
    assert_eq!(
        (counted.count, counted.more),
        (Some(model.len() as u64), true)
    );
}

#[tokio::test]
async fn a_live_query_equals_a_model_after_each_write() {
    let (node, mut model, mut random) = (node().await, Model::new(), Random::new(2));
    let search = node.stores("tech-*").await.unwrap().search("orders.*");
    let search = search.filter("total > 0").sort("total").limit(3).counted();
    let mut followed = search.follow().await.unwrap();
    let mut last = None;
    for _ in 0..200 {
        let mut rows = matches(&model);
        let count = rows.len();
        rows.sort();
        rows.truncate(3);
        if last.replace((rows.clone(), count)) != Some((rows.clone(), count)) {
            until_shown(&mut followed, &rows, count).await;
        }
        edit(&node, &mut model, &mut random).await;
    }
}

#[tokio::test]
async fn a_field_is_unknown_only_if_no_store_has_it() {
    let node = node().await;
    for (store, path) in [("tech-a", "orders.o1.rush"), ("tech-b", "orders.o2.paid")] {
        node.store(store)
            .await
            .unwrap()
            .set(path, false)
            .await
            .unwrap();
    }
    let search = node.stores("tech-*").await.unwrap().search("orders.*");
    let known = search.clone().filter("rush == true").await.unwrap();
    assert_eq!(known.note_details, []);
    let unknown = search.clone().filter("rsuh == true").await.unwrap();
    assert_eq!(unknown.note_details.len(), 1);
    let removal = search.filter("true").remove().await.unwrap_err();
    assert_eq!(removal.refusal(), Some(RefusalKind::Invalid));
    let none = node.stores("none-*").await.unwrap().search("orders.*");
    assert!(none.clone().await.unwrap().records.is_empty());
    assert!(none.filter("total >").await.is_err());
}

#[test]
fn the_command_line_names_the_store_and_follows_a_new_one() {
    let world = World::new();
    let node = world.serve(&["--store", "tech-a=replicated", "--store", "main"]);
    let run = |words: &[&str]| node.dhlrs(&world, words);
    run(&["set", "//tech-a/orders.o1.n", "1"]).ok();
    let printed = run(&["query", "//tech-*/orders.*"]).ok();
    assert_eq!(printed, "//tech-a/orders.o1\t{\"n\":1}\n");
    let words = node.words(&["query", "//tech-*/orders.*", "--follow", "--count"]);
    let mut counts = Running::of(world.command(&words).spawn().unwrap());
    assert_eq!(counts.line().trim(), "1");
    run(&["store", "add", "tech-b"]).ok();
    run(&["set", "//tech-b/orders.o1.n", "2"]).ok();
    assert_eq!(counts.line().trim(), "2");
    let last = run(&[
        "query",
        "//tech-*/orders.*",
        "--sort",
        "-n",
        "--limit",
        "1",
        "--json",
    ]);
    let row = r#"{"store":"tech-b","path":"orders.o1","label":"o1","value":{"n":2}}"#;
    assert_eq!(last.out.trim(), row);
    assert!(
        run(&["get", "//tech-*/orders"])
            .fails(2)
            .contains("only `query`")
    );
}

//! Values of serde types: written, read and updated.

use std::collections::BTreeMap;
use std::time::Duration;

use dhlrs_bag::{Edit, Value};
use dhlrs_node::{ErrorKind, Identity, NodeBuilder, StoreHandle, StoreOptions};
use dhlrs_process_testkit::until_async;
use dhlrs_storage::MemoryVfs;
use dhlrs_wire::{EXTRAS_MAX, RefusalKind};
use futures_util::{FutureExt, TryStreamExt};
use serde::{Deserialize, Serialize};

use crate::mesh::{Mesh, join, start, store, value};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Order {
    total: u32,
    note: Option<String>,
    #[serde(default)]
    lines: Vec<Line>,
    #[serde(default)]
    ship: Line,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Line {
    what: String,
    count: u32,
}

fn line(what: &str, count: u32) -> Line {
    let what = what.to_owned();
    Line { what, count }
}

async fn change(store: &StoreHandle, mut change: impl FnMut(&mut Order) + Send) -> Order {
    let updated = store.update("o1", |order: Option<Order>| {
        let mut order = order.unwrap_or_default();
        change(&mut order);
        order
    });
    let written = updated.await.unwrap().unwrap();
    assert_eq!(store.get_into("o1").await.unwrap().as_ref(), Some(&written));
    written
}

#[tokio::test]
async fn a_struct_comes_back_from_every_kind_of_store() {
    let mesh = Mesh::default();
    let far = start(mesh.owner("far").store(StoreOptions::replicated("field"))).await;
    let near = join(mesh.node("near"), &["far"]).await;
    let order = Order {
        total: 7,
        note: Some("ring twice".to_owned()),
        lines: vec![line("tea", 2), line("rye", 1)],
        ship: line("van", 1),
    };
    for (node, name) in [
        (&far, "main"),
        (&near, "far/main/main"),
        (&near, "far/main/field"),
    ] {
        let store = node.store(name).await.unwrap();
        let path = ["users", "ana@example.org", "#1 *"];
        store.set_from(path, &order).if_missing().await.unwrap();
        assert_eq!(
            store.get_into(path.to_vec()).await.unwrap(),
            Some(order.clone())
        );
        let users: BTreeMap<String, BTreeMap<String, Order>> =
            store.get_into("users").await.unwrap().unwrap();
        assert_eq!(users["ana@example.org"]["#1 *"], order);
        store.set_from("users?sizes", &[1, 2]).await.unwrap();
        assert_eq!(store.get_into("users?sizes").await.unwrap(), Some([1, 2]));
        assert_eq!(store.get_into::<u8>("users?other").await.unwrap(), None);
        store.remove("users").await.unwrap();
        assert_eq!(store.get_into::<Order>(path).await.unwrap(), None);
    }
}

#[tokio::test]
async fn a_mismatch_names_the_field() {
    let node = start(Mesh::default().owner("here")).await;
    let here = store(&node, "here");
    here.set("all.o1.total", "seven").await.unwrap();
    let unread = here.get_into::<Order>("all.#0").await.unwrap_err();
    let unwritten = here
        .set_from("big", &BTreeMap::from([("n", 1_u128 << 64)]))
        .await
        .unwrap_err();
    let unchanged = here
        .update("all.o1", |order: Option<Order>| order)
        .await
        .unwrap_err();
    for (error, start) in [
        (unread, "all.o1.total: "),
        (unwritten, "big.n: "),
        (unchanged, "all.o1.total: "),
    ] {
        assert_eq!(error.kind(), ErrorKind::WrongType);
        assert!(error.message().starts_with(start), "{error}");
    }
}

#[tokio::test]
async fn a_read_of_many_pages_is_a_stream_and_a_value() {
    let node = start(Mesh::default().owner("here")).await;
    let here = store(&node, "here");
    let texts: BTreeMap<u32, String> = (0..700).map(|n| (n, "x".repeat(1_000))).collect();
    here.set_from("texts", &texts).await.unwrap();
    let rows: Vec<_> = here
        .read("texts")
        .await
        .unwrap()
        .try_collect()
        .await
        .unwrap();
    assert_eq!((rows.len(), rows[700].name.as_str()), (701, "699"));
    assert_eq!(
        here.read("texts").await.unwrap().into_type().await.unwrap(),
        Some(texts)
    );
}

#[tokio::test]
async fn an_update_writes_only_the_fields_that_differ() {
    let node = start(Mesh::default().owner("here")).await;
    let here = store(&node, "here");
    for (path, number) in [("o1.total", 1), ("o1.total?unit", 2), ("o1.foreign", 3)] {
        here.set(path, number).await.unwrap();
    }
    for label in ["b", "a"] {
        here.set_from(["o1", "lines", label], &line(label, 1))
            .await
            .unwrap();
    }
    change(&here, |order| order.total += 1).await;
    assert_eq!(value(&here, "o1.lines.a.count").await, Some(1.into()));
    assert_eq!(value(&here, "o1.note").await, None);
    change(&here, |order| order.ship.count = 5).await;
    change(&here, |order| order.lines.truncate(1)).await;
    let order = change(&here, |order| order.note = Some("late".to_owned())).await;
    assert_eq!((order.total, order.lines), (2, vec![line("b", 1)]));
    assert_eq!(here.get_into("o1.total?unit").await.unwrap(), Some(2));
    assert_eq!(value(&here, "o1.foreign").await, Some(3.into()));

    let (_, before) = here.published().unwrap();
    change(&here, |_| {}).await;
    let declined = here.update("o1", |_: Option<Order>| None::<Order>).await;
    assert_eq!(declined.unwrap(), None);
    assert_eq!(here.published().unwrap().1, before);
}

#[tokio::test]
async fn an_update_creates_missing_nodes_and_removes_dropped_nodes() {
    let node = start(Mesh::default().owner("here")).await;
    let here = store(&node, "here");
    assert_eq!(change(&here, |order| order.total += 1).await.total, 1);
    assert_eq!(change(&here, |order| order.total += 1).await.total, 2);
    here.set("o1", Value::Null).await.unwrap();
    assert_eq!(change(&here, |order| order.total += 1).await.total, 1);

    for path in ["n", "n?a", "m?a"] {
        for expected in [1, 2] {
            let counted = here.update(path, |n: Option<i64>| n.unwrap_or(0) + 1).await;
            assert_eq!(counted.unwrap(), Some(expected), "{path}");
        }
    }
    here.set_from("map", &BTreeMap::from([("a", 1), ("b", 2)]))
        .await
        .unwrap();
    let without_a = |map: Option<BTreeMap<String, u8>>| map.map(|mut map| map.split_off("b"));
    here.update("map", without_a).await.unwrap();
    assert_eq!(value(&here, "map.a").await, None);
    assert_eq!(value(&here, "map.b").await, Some(2.into()));
}

#[tokio::test]
async fn a_map_with_numbers_as_keys_is_updated_by_its_keys() {
    let node = start(Mesh::default().owner("here")).await;
    let here = store(&node, "here");
    for label in ["0", "1"] {
        here.set_from(["seats", label], &line("free", 0))
            .await
            .unwrap();
    }
    here.set("seats.0.foreign", 3).await.unwrap();
    let without = |seat: u32| {
        here.update("seats", move |seats: Option<BTreeMap<u32, Line>>| {
            let mut seats = seats.unwrap();
            seats.remove(&seat).unwrap();
            seats
        })
    };
    without(1).await.unwrap();
    assert_eq!(value(&here, "seats.0.foreign").await, Some(3.into()));
    assert!(here.get("seats.1").await.unwrap().is_none());
}

#[tokio::test]
async fn a_change_of_a_field_that_is_stored_under_an_alias_is_refused() {
    #[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
    struct Ticket {
        #[serde(alias = "remark", skip_serializing_if = "Option::is_none")]
        note: Option<String>,
    }
    let node = start(Mesh::default().owner("here")).await;
    let here = store(&node, "here");
    here.set("t.remark", "old").await.unwrap();
    for note in [None, Some("new")] {
        let change = |_: Option<Ticket>| Ticket {
            note: note.map(str::to_owned),
        };
        let error = here.update("t", change).await.unwrap_err();
        assert!(
            error
                .message()
                .starts_with("t: cannot update a field that is stored under")
        );
    }
    assert_eq!(value(&here, "t.remark").await, Some("old".into()));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_repeats_after_a_conflict_until_its_time_is_over() {
    let node = start(Mesh::default().owner("here")).await;
    let here = store(&node, "here");
    let runtime = tokio::runtime::Handle::current();
    let meddle = |total: u32| {
        let write = here.set("o1.total", i64::from(total)).into_future();
        tokio::task::block_in_place(|| runtime.block_on(write)).unwrap();
    };
    let mut seen = Vec::new();
    let order = change(&here, |order| {
        seen.push(order.total);
        if order.total < 20 {
            meddle(order.total + 10);
        }
        order.total += 1;
    });
    assert_eq!(order.await.total, 21);
    assert_eq!(seen, [0, 10, 20]);

    let hopeless = here.update("o1.total", |total: Option<u32>| {
        meddle(total.unwrap() + 1);
        0
    });
    let error = hopeless.retry_for(Duration::ZERO).await.unwrap_err();
    assert_eq!(error.refusal(), Some(RefusalKind::PreconditionFailed));
    assert_eq!(value(&here, "o1.total").await, Some(22.into()));
}

#[tokio::test]
async fn a_transaction_is_guarded_by_its_reads() {
    let mesh = Mesh::default();
    let _far = start(mesh.owner("far")).await;
    let near = join(mesh.node("near"), &["far"]).await;
    let there = store(&near, "far");
    let read = there.set("prices.tea", 3).await.unwrap().revision;
    let book = |n: i64| there.transaction(vec![Edit::set("booked".parse().unwrap(), n).into()]);
    book(1).guard("prices", read).await.unwrap();
    there
        .set("prices.tea", 4)
        .keep_branch()
        .if_unchanged_since(read)
        .await
        .unwrap();
    let refused = book(2).guard("prices", read).await.unwrap_err();
    assert_eq!(
        refused.message(),
        "prices has changed since revision 1: read again"
    );
    let overguarded = (0..=EXTRAS_MAX).fold(book(3), |write, _| write.guard("booked", read));
    assert_eq!(
        overguarded.await.unwrap_err().refusal(),
        Some(RefusalKind::TooLarge)
    );
    assert_eq!(value(&there, "booked").await, Some(1.into()));
    book(4).await.unwrap();
}

#[tokio::test]
async fn updates_of_copies_merge_and_a_guard_sees_the_other_copy() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let copy = |name| mesh.node(name).store(StoreOptions::replicated("main"));
    let durable = |builder: NodeBuilder| {
        builder
            .identity(Identity::from_seed([1; 32]))
            .vfs(disk.clone())
            .data_dir("data")
    };
    let on_disk = || durable(copy("hill"));
    let (hill_node, coast_node) = (start(on_disk()).await, join(copy("coast"), &["hill"]).await);
    let (hill, coast) = (store(&hill_node, "hill"), store(&coast_node, "coast"));
    change(&hill, |order| order.total = 1).await;
    until_async("the order", || async {
        value(&coast, "o1.total").await.is_some()
    })
    .await;
    let read = hill.published().unwrap().1;
    change(&coast, |order| order.ship.count = 2).await;
    until_async("the count", || async {
        value(&hill, "o1.ship.count").await == Some(2.into())
    })
    .await;
    let fresh = hill.published().unwrap().1;
    hill.checkpoint().await.unwrap();
    hill_node.shutdown().await;

    change(&coast, |order| order.note = Some("apart".to_owned())).await;
    // On another bus, so that the copies stay apart.
    let apart = Mesh::default()
        .node("hill")
        .store(StoreOptions::replicated("main"));
    let hill_node = start(durable(apart)).await;
    let hill = store(&hill_node, "hill");
    let refused = hill
        .remove("o1")
        .if_unchanged_since(read)
        .await
        .unwrap_err();
    assert_eq!(refused.refusal(), Some(RefusalKind::PreconditionFailed));
    hill.touch("o1").if_unchanged_since(fresh).await.unwrap();
    change(&hill, |order| order.total = 9).await;
    hill_node.shutdown().await;

    let _hill_node = start(on_disk()).await;
    until_async("the total", || async {
        value(&coast, "o1.total").await == Some(9.into())
    })
    .await;
    assert_eq!(value(&coast, "o1.note").await, Some("apart".into()));
}

#[tokio::test]
async fn structs_are_appended_and_written_in_transactions() {
    let node = start(Mesh::default().owner("here")).await;
    let here = store(&node, "here");
    let tea = line("tea", 2);
    let appended = here.append_from("lines", &tea).await.unwrap();
    let first = Edit::set_from("a".parse().unwrap(), &tea).unwrap();
    here.transaction(vec![first.into()])
        .set_from("b", &tea)
        .await
        .unwrap();

    let refused = here.remove("a").set_from("b", &u128::MAX).await;
    assert_eq!(refused.unwrap_err().kind(), ErrorKind::WrongType);
    for path in [appended.path.as_str(), "a", "b"] {
        assert_eq!(here.get_into(path).await.unwrap().as_ref(), Some(&tea));
    }
}

#[tokio::test]
async fn an_update_ends_with_its_lock_also_in_a_busy_store() {
    let node = start(Mesh::default().owner("here")).await;
    let here = store(&node, "here");
    let lock = here.lock("locks.n").await.unwrap();
    let holder = lock.holder().clone();
    here.update("n", |_: Option<i64>| 1_i64)
        .if_locked(&holder)
        .await
        .unwrap();
    lock.release().await.unwrap();

    let mut calls = 0;
    let update = here.update("n", |_: Option<i64>| {
        calls += 1;
        // The first poll sends the write.
        here.set("other", calls).into_future().now_or_never();
        2_i64
    });
    let error = update.if_locked(&holder).await.unwrap_err();
    assert_eq!(error.refusal(), Some(RefusalKind::PreconditionFailed));
    assert_eq!(calls, 1);
    assert_eq!(here.get_as("n").await.unwrap(), Some(1_i64));
}

#[tokio::test]
async fn updates_of_one_process_on_one_path_take_one_try_each() {
    let node = start(Mesh::default().owner("here")).await;
    let here = store(&node, "here");
    let mut tries = [0; 100];
    let updates = tries.iter_mut().map(|tries| {
        let update = here.update("visits", move |visits: Option<u32>| {
            *tries += 1;
            visits.unwrap_or(0) + 1
        });
        update.into_future()
    });
    futures_util::future::try_join_all(updates).await.unwrap();
    assert_eq!(tries, [1; 100]);
    assert_eq!(here.get_into("visits").await.unwrap(), Some(100));
}

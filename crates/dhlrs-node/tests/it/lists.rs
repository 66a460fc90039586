//! Lists of serde types.

use std::collections::BTreeSet;
use std::time::Duration;

use dhlrs_node::{ErrorKind, Node, StoreHandle, StoreOptions};
use futures_util::FutureExt;
use futures_util::future::try_join_all;
use serde::{Deserialize, Serialize};

use crate::mesh::{Mesh, join, start};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Pump {
    id: u32,
    #[serde(alias = "remark")]
    note: Option<String>,
}

fn pumps(ids: &[u32]) -> Vec<Pump> {
    ids.iter().map(|&id| Pump { id, note: None }).collect()
}

/// An owned and a replicated store, behind a link.
async fn stores() -> ([StoreHandle; 2], [Node; 2]) {
    let mesh = Mesh::default();
    let far = start(mesh.owner("far").store(StoreOptions::replicated("field"))).await;
    let near = join(mesh.node("near"), &["far"]).await;
    let owned = near.store("far/main/main").await.unwrap();
    (
        [owned, near.store("far/main/field").await.unwrap()],
        [near, far],
    )
}

async fn change(store: &StoreHandle, change: impl Fn(&mut Vec<Pump>) + Sync) {
    let update = store.update("l", |old: Option<Vec<Pump>>| {
        let mut all = old.unwrap_or_default();
        change(&mut all);
        all
    });
    assert_eq!(update.await.unwrap(), store.get_into("l").await.unwrap());
}

async fn number(store: &StoreHandle, path: &str) -> Option<u32> {
    store.get_into(path).await.unwrap()
}

#[tokio::test]
async fn numbers_reach_the_items_that_a_rust_program_has_written() {
    let (stores, _nodes) = stores().await;
    for store in stores {
        change(&store, |all| all.extend(pumps(&[7, 8]))).await;
        change(&store, |all| all.extend(pumps(&[9]))).await;
        change(&store, |all| drop(all.remove(0))).await;
        assert_eq!(number(&store, "l.0.id").await, Some(8));
        assert_eq!(number(&store, "l.2.id").await, None);
        store.set("l.0.id", 18).await.unwrap();
        assert_eq!(store.add("l.1.id", 10).sum().await.unwrap(), 19.into());
        assert_eq!(store.get_into("l").await.unwrap(), Some(pumps(&[18, 19])));
        store
            .set_from("l.1", &pumps(&[29])[0])
            .if_present()
            .await
            .unwrap();
        let revision = store.get("l.0").await.unwrap().unwrap().revision;
        store
            .remove("l.0")
            .if_unchanged_since(revision)
            .await
            .unwrap();
        assert_eq!(store.get_into("l").await.unwrap(), Some(pumps(&[29])));
    }
}

#[tokio::test(start_paused = true)]
async fn a_moved_item_keeps_its_deadline_and_unknown_fields() {
    let ([store, _], _nodes) = stores().await;
    store.set_from("l", &pumps(&[1, 2, 3])).await.unwrap();
    store.set("l.0.depth", 40).await.unwrap();
    store.expire("l.2", Duration::from_secs(60)).await.unwrap();
    change(&store, |all| all.reverse()).await;
    assert_eq!(number(&store, "l.2.depth").await, Some(40));
    tokio::time::sleep(Duration::from_secs(70)).await;
    assert_eq!(store.get_into("l").await.unwrap(), Some(pumps(&[2, 1])));
    change(&store, |all| all[0].note = Some("leaks".into())).await;
    assert_eq!(number(&store, "l.1.depth").await, Some(40));
}

#[tokio::test(start_paused = true)]
async fn a_save_keeps_the_deadlines_of_its_fields_and_clears_its_own() {
    let ([store, _], _nodes) = stores().await;
    let minute = Duration::from_secs(60);
    store
        .set_from("p", &pumps(&[1])[0])
        .ttl(minute)
        .await
        .unwrap();
    store.expire("p.note", minute).await.unwrap();
    let note = Some("leaks".to_owned());
    store.set_from("p", &Pump { id: 2, note }).await.unwrap();
    tokio::time::sleep(2 * minute).await;
    assert_eq!(store.get_into("p").await.unwrap(), pumps(&[2]).pop());
}

#[tokio::test(start_paused = true)]
async fn a_ttl_reaches_the_item_that_its_position_has_named() {
    let ([store, _], _nodes) = stores().await;
    let minute = Duration::from_secs(60);
    store.set_from("l", &pumps(&[1, 2])).await.unwrap();
    let moved = store
        .set_from("l.0", &pumps(&[1])[0])
        .position(dhlrs_bag::Position::Last);
    moved.ttl(minute).await.unwrap();
    store.set_from("tags", &["a", "b"]).await.unwrap();
    store.expire("tags.0", minute).await.unwrap();
    tokio::time::sleep(2 * minute).await;
    assert_eq!(store.get_into("l").await.unwrap(), Some(pumps(&[2])));
    assert_eq!(
        store.get_into("tags").await.unwrap(),
        Some(["b".to_owned()])
    );
}

#[tokio::test]
async fn a_set_type_and_an_alias_in_an_item_mix_up_nothing() {
    let (stores, _nodes) = stores().await;
    for store in stores {
        store.set_from("l", &pumps(&[3, 1, 2])).await.unwrap();
        store.set("l.0.depth", 30).await.unwrap();
        let without_first =
            |old: Option<BTreeSet<Pump>>| BTreeSet::from_iter(old.unwrap().into_iter().skip(1));
        store.update("l", without_first).await.unwrap();
        assert_eq!(store.get_into("l").await.unwrap(), Some(pumps(&[2, 3])));
        assert_eq!(number(&store, "l.#1.depth").await, Some(30));
        store.rename("l.#0.note", "remark").await.unwrap();
        let aliased = store.update("l", |old: Option<Vec<Pump>>| {
            let mut all = old.unwrap();
            all[0].note = Some("leaks".into());
            all
        });
        assert_eq!(aliased.await.unwrap_err().kind(), ErrorKind::WrongType);
        assert_eq!(number(&store, "l.#1.depth").await, Some(30));
    }
}

#[tokio::test]
async fn a_burst_of_writes_keeps_the_order_of_their_first_polls() {
    let (stores, _nodes) = stores().await;
    for store in stores {
        let write = |number: i64| store.set("n", number).timeout(Duration::from_secs(180));
        let writes = (0..1_000).map(|number| write(number).into_future());
        let written = try_join_all(writes).await.unwrap();
        assert!(written.is_sorted_by_key(|write| write.revision.number));
    }
}

#[tokio::test]
async fn documents_and_appends_keep_the_order_of_their_first_polls() {
    let (stores, _nodes) = stores().await;
    for store in stores {
        let writes = (0..20).flat_map(|id| {
            [
                store.set_from("p", &pumps(&[id])[0]),
                store.set("ready", id),
            ]
        });
        let written = try_join_all(writes.map(IntoFuture::into_future))
            .await
            .unwrap();
        assert!(written.is_sorted_by(|a, b| a.revision.number < b.revision.number));

        store.set_from("l", &pumps(&[])).await.unwrap();
        let all = pumps(&[1, 2, 3]);
        for pump in &all {
            assert!(
                store
                    .append_from("l", pump)
                    .into_future()
                    .now_or_never()
                    .is_none()
            );
        }
        store.set("ready", true).await.unwrap();
        assert_eq!(store.get_into("l").await.unwrap(), Some(all));
    }
}

#[tokio::test]
async fn a_number_counts_the_items_that_remain() {
    let (stores, _nodes) = stores().await;
    for store in stores {
        change(&store, |all| all.extend(pumps(&[10, 11, 12, 13, 14]))).await;
        for item in ["l.0", "l.0", "l.2"] {
            store.remove(item).await.unwrap();
        }
        store.set_from("l.2.id", &5).await.unwrap_err();
        store.set("l.0.depth", 7).if_missing().await.unwrap();
        store.move_to("l.0.depth", "l.1.depth").await.unwrap();
        assert_eq!(number(&store, "l.#1.depth").await, Some(7));
        store.move_to("l.1", "l.0").await.unwrap();
        assert_eq!(store.get_into("l").await.unwrap(), Some(pumps(&[13, 12])));

        let write = store.transaction(Vec::new()).set_from("l", &pumps(&[1]));
        write.set_from("l.0.id", &2).await.unwrap();
        assert_eq!(store.get_into("l").await.unwrap(), Some(pumps(&[2])));
    }
}

#[tokio::test]
async fn a_transaction_writes_thousands_of_items_by_their_positions() {
    let ([store, _], _nodes) = stores().await;
    store.set_from("l", &pumps(&[0; 2_100])).await.unwrap();
    let write = (0..2_100).fold(store.transaction(Vec::new()), |write, id| {
        write.set_from(format!("l.{id}.id"), &id)
    });
    write.await.unwrap();
    assert_eq!(number(&store, "l.#-1.id").await, Some(2_099));
}

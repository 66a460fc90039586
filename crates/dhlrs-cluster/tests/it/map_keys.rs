//! The calls `contains_key`, `keys` and `clear` of maps.

use std::time::Duration;

use dhlrs_bag::{Attributes, Edit, Name, Timestamp, Value};
use dhlrs_cluster::{ClusterErrorKind, DHashMap, MapEvent};

use crate::lab::{Lab, soon, wait_ms};

#[tokio::test(start_paused = true)]
async fn keys_are_listed_and_found_whatever_their_values() {
    let lab = Lab::of_three().await;
    let map: DHashMap = lab[0].dhashmap("m").await.unwrap();
    let mistyped: DHashMap<String, u8> = lab[1].dhashmap("m").await.unwrap();
    assert!(mistyped.keys().await.unwrap().is_empty());
    let keys = ["b", "", "#0", "a.b", &"k".repeat(5_000)];
    for key in keys {
        assert!(!mistyped.contains_key(key).await.unwrap());
        map.insert(key, "text").await.unwrap();
        assert!(mistyped.contains_key(key).await.unwrap());
    }
    assert_eq!(mistyped.keys().await.unwrap(), keys);
}

#[tokio::test(start_paused = true)]
async fn clear_empties_one_map_and_its_watch_goes_on() {
    let lab = Lab::of_three().await;
    let map: DHashMap = lab[0].dhashmap("m").await.unwrap();
    let other: DHashMap = lab[0].dhashmap("other").await.unwrap();
    other.insert("a", "1").await.unwrap();
    map.clear().await.unwrap();
    assert_eq!(other.keys().await.unwrap(), ["a"]);
    assert_eq!(lab.labels(0, "maps"), ["other"]);

    map.insert("%", "1").await.unwrap();
    let mut watch = map.watch().await.unwrap();
    map.clear().await.unwrap();
    assert_eq!(soon(watch.next()).await.unwrap(), MapEvent::Lagged);
    assert!(map.is_empty().await.unwrap());
    assert!(other.contains_key("a").await.unwrap());

    map.clear().await.unwrap();
    map.insert("%", "2").await.unwrap();
    let changed = MapEvent::Changed {
        key: "%".to_owned(),
        value: Some("2".to_owned()),
    };
    assert_eq!(soon(watch.next()).await.unwrap(), changed);
}

#[tokio::test(start_paused = true)]
async fn a_fenced_clear_needs_its_lock() {
    let lab = Lab::of_three().await;
    let map: DHashMap = lab[0].dhashmap("m").await.unwrap();
    let lock = lab[0].dlock("l").await.unwrap();
    let guard = lock.lock().await.unwrap();
    map.clear().fenced(&guard).await.unwrap();
    map.insert("a", "1").await.unwrap();
    let late = map.clear().fenced(&guard);
    drop(guard);
    let guard = lock.lock().await.unwrap();
    assert_eq!(late.await.unwrap_err().kind(), ClusterErrorKind::FenceLost);
    assert!(map.contains_key("a").await.unwrap());
    map.clear().fenced(&guard).await.unwrap();
    assert!(map.is_empty().await.unwrap());
}

#[tokio::test(start_paused = true)]
async fn keys_expire_and_are_cleared_in_all_shards() {
    let lab = Lab::with(|config| config.shards(3)).await;
    let map = lab[0].sharded_map::<u32, u32>("m").await.unwrap();
    map.clear().await.unwrap();
    for key in 0..40 {
        let ttl = Duration::from_secs(if key < 20 { 20 } else { 0 });
        map.insert(key, 0).ttl(ttl).await.unwrap();
    }
    wait_ms(3_000).await;
    let mut keys = map.keys().await.unwrap();
    keys.sort_unstable();
    assert_eq!(keys, Vec::from_iter(0..20));
    for key in 0..40 {
        assert_eq!(map.contains_key(key).await.unwrap(), key < 20);
    }

    map.clear().await.unwrap();
    assert!(map.is_empty().await.unwrap());
    // The time to live of a cleared key does not pass to a new one.
    map.insert(7, 1).await.unwrap();
    wait_ms(25_000).await;
    assert_eq!(map.keys().await.unwrap(), [7]);
}

#[tokio::test(start_paused = true)]
async fn a_hundred_thousand_keys_are_listed_and_cleared() {
    let lab = Lab::of_three().await;
    let mut attributes = Attributes::new();
    let expires = Value::Timestamp(Timestamp::from_ns(i64::MAX));
    attributes.insert(Name::new("expires").unwrap(), expires);
    let keys = Vec::from_iter(0..100_000_u32);
    for batch in keys.chunks(1_000) {
        let edits = batch.iter().map(|key| Edit::Set {
            path: format!("maps.m.{key}").parse().unwrap(),
            content: Some(Value::from("v".repeat(100).as_str()).into()),
            attributes: Some(attributes.clone()),
            position: None,
            overwrite: false,
        });
        let edits = edits.map(Into::into).collect();
        lab[0].store().transaction(edits).await.unwrap();
    }
    let map: DHashMap<u32> = lab[1].dhashmap("m").await.unwrap();
    assert!(map.keys().await.unwrap() == keys);
    assert!(map.contains_key(99_999).await.unwrap());

    let mut watch = map.watch().await.unwrap();
    map.clear().await.unwrap();
    assert_eq!(soon(watch.next()).await.unwrap(), MapEvent::Lagged);
    map.insert(1, "v").ttl(Duration::ZERO).await.unwrap();
    wait_ms(3_000).await;
    for member in 0..3 {
        assert!(lab.labels(member, "maps.m").is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn the_newest_time_of_a_key_holds_whether_the_map_or_the_store_has_set_it() {
    let lab = Lab::of_three().await;
    let map = lab[0].dhashmap::<u32, u32>("m").await.unwrap();
    let store = lab[1].store();
    let hours = |count: u64| Duration::from_secs(3_600 * count);
    for key in 0..7 {
        map.insert(key, 0).ttl(hours(1)).await.unwrap();
    }
    let far = Value::Timestamp(Timestamp::from_ns(i64::MAX));
    for key in [1, 2, 3] {
        store
            .set(format!("maps.m.{key}?expires"), far.clone())
            .await
            .unwrap();
    }
    map.insert(5, 1).await.unwrap();
    let (_, revision) = lab[0].store().published().unwrap();
    map.insert(6, 0).if_revision(revision).await.unwrap();
    store.expire("maps.m.1", None).await.unwrap();
    store.expire("maps.m.2", hours(30)).await.unwrap();
    store.expire("maps.m.3", hours(1)).await.unwrap();
    map.compute(3, |_| Some(1)).ttl(hours(40)).await.unwrap();
    store.expire("maps.m.4", hours(50)).await.unwrap();
    map.compute(4, |_| Some(1))
        .ttl_if_none(hours(1))
        .await
        .unwrap();
    for (key, expected) in [Some(1), None, Some(30), Some(40), Some(50), None, None]
        .into_iter()
        .enumerate()
    {
        let left = store.time_to_live(format!("maps.m.{key}")).await.unwrap();
        assert_eq!(left.map(|left| left.as_secs().div_ceil(3_600)), expected);
    }
    // A stale attribute would name an expiry that does not apply.
    let (tree, _) = store.published().unwrap();
    let key = tree.node(&"maps.m.1".parse().unwrap()).unwrap();
    assert_eq!(key.attribute("expires"), None);
}

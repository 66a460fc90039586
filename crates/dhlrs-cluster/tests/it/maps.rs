//! The calls of a map.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use dhlrs_cluster::{ClusterErrorKind, DHashMap, MapEvent, ReadLevel};
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use crate::lab::{Lab, soon, wait_ms};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Item {
    name: String,
    stock: u32,
    tags: Vec<String>,
}

fn item(stock: u32) -> Item {
    let (name, tags) = ("tea".to_owned(), vec![]);
    Item { name, stock, tags }
}

#[tokio::test(start_paused = true)]
async fn any_text_is_a_key_and_comes_back_as_it_was() {
    let lab = Lab::of_three().await;
    let (map, other): (DHashMap, DHashMap) = (
        lab[0].dhashmap("a.b/#").await.unwrap(),
        lab[1].dhashmap("a.b/#").await.unwrap(),
    );
    let (long, mut watch) = ("k".repeat(5_000), other.watch().await.unwrap());
    let keys = [
        "", "a.b", "#0", "*", "%41", "?x=1", "\u{0}\n", " ", "ü/\\", "7", "^", &long,
    ];
    for key in keys {
        map.insert(key, key).await.unwrap();
        let changed = MapEvent::Changed {
            key: key.to_owned(),
            value: Some(key.to_owned()),
        };
        assert_eq!(soon(watch.next()).await.unwrap(), changed);
    }
    assert_eq!(
        other.entries().await.unwrap(),
        keys.map(|key| (key.to_owned(), key.to_owned()))
    );
    for key in keys {
        assert_eq!(
            (
                other.remove(key).await.unwrap(),
                other.remove(key).await.unwrap()
            ),
            (true, false)
        );
        assert_eq!(
            soon(watch.next()).await.unwrap(),
            MapEvent::Changed {
                key: key.to_owned(),
                value: None
            }
        );
    }
    assert!(map.is_empty().await.unwrap());
}

#[tokio::test(start_paused = true)]
async fn keys_and_values_of_other_types_come_back() {
    let lab = Lab::of_three().await;
    let set = lab[0].dhashmap::<(u8, String), ()>("set").await.unwrap();
    set.insert((1, "a".to_owned()), ()).await.unwrap();
    assert_eq!(set.entries().await.unwrap(), [((1, "a".to_owned()), ())]);
    let numbers = lab[0]
        .dhashmap::<i64, Option<u64>>("numbers")
        .await
        .unwrap();
    numbers.insert(-1, None).await.unwrap();
    assert_eq!(
        (
            numbers.get(-1).await.unwrap(),
            numbers.get(1).await.unwrap()
        ),
        (Some(None), None)
    );
    let wide = lab[0].dhashmap::<i64, u128>("numbers").await.unwrap();
    assert_eq!(
        wide.insert(2, 1 << 64).await.unwrap_err().kind(),
        ClusterErrorKind::BadValue
    );
    let wrong = lab[0]
        .dhashmap::<i64, Item>("numbers")
        .await
        .unwrap()
        .get(-1)
        .await
        .unwrap_err();
    assert!(
        wrong.kind() == ClusterErrorKind::BadValue && wrong.to_string().contains("maps.numbers.-1"),
        "{wrong}"
    );
    let texts: DHashMap = lab[0].dhashmap("texts").await.unwrap();
    assert_eq!(
        texts
            .insert("k", "x".repeat(2 << 20))
            .await
            .unwrap_err()
            .kind(),
        ClusterErrorKind::TooLarge
    );
}

#[tokio::test(start_paused = true)]
async fn a_write_to_one_field_makes_an_older_revision_fail() {
    let lab = Lab::of_three().await;
    let map = lab[0].dhashmap::<String, Item>("items").await.unwrap();
    map.insert("tea", item(1)).if_missing().await.unwrap();
    assert_eq!(
        map.insert("tea", item(9))
            .if_missing()
            .await
            .unwrap_err()
            .kind(),
        ClusterErrorKind::Conflict
    );
    let read = map.entry("tea").await.unwrap().unwrap();
    map.insert("other", item(5)).await.unwrap();
    let second = map
        .insert("tea", item(2))
        .if_revision(read.revision)
        .await
        .unwrap();
    lab[1].store().set("maps.items.tea.stock", 3).await.unwrap();
    assert_eq!(
        map.insert("tea", item(9))
            .if_revision(second)
            .await
            .unwrap_err()
            .kind(),
        ClusterErrorKind::Conflict
    );
    assert_eq!(
        map.remove("tea")
            .if_revision(second)
            .await
            .unwrap_err()
            .kind(),
        ClusterErrorKind::Conflict
    );
    assert_eq!(map.get("tea").await.unwrap(), Some(item(3)));
}

#[tokio::test(start_paused = true)]
async fn computes_at_all_members_lose_no_change() {
    let lab = Lab::of_three().await;
    let count = |at: usize| {
        let member = lab[at % 3].clone();
        async move {
            let map = member.dhashmap::<String, u32>("counts").await.unwrap();
            for _ in 0..10 {
                map.compute("n", |n| Some(n.unwrap_or(0) + 1))
                    .await
                    .unwrap();
            }
        }
    };
    join_all((0..6).map(count)).await;
    let map = lab[0].dhashmap::<String, u32>("counts").await.unwrap();
    assert_eq!(map.get("n").await.unwrap(), Some(60));
    assert_eq!(
        (
            map.compute("n", |_| None).await.unwrap(),
            map.len().await.unwrap()
        ),
        (None, 0)
    );
}

#[tokio::test(start_paused = true)]
async fn a_stale_read_has_the_own_writes_and_needs_no_leader() {
    let lab = Lab::of_three().await;
    let [_, follower, _] = lab.by_role();
    let map = lab[follower].dhashmap::<u32, u32>("m").await.unwrap();
    for value in 0..20 {
        map.insert(1, value).await.unwrap();
        assert_eq!(
            map.get(1).read(ReadLevel::Stale).await.unwrap(),
            Some(value)
        );
    }
    lab.stall(follower);
    assert_eq!(
        map.get(1).await.unwrap_err().kind(),
        ClusterErrorKind::NoLeader
    );
    assert_eq!(map.get(1).read(ReadLevel::Stale).await.unwrap(), Some(19));
}

#[tokio::test(start_paused = true)]
async fn an_expired_key_is_removed_unless_it_was_written_again() {
    let lab = Lab::with(|config| config.shards(2)).await;
    let map = lab[0].sharded_map::<u32, u32>("m").await.unwrap();
    for key in 0..10 {
        map.insert(key, 0).ttl(Duration::ZERO).await.unwrap();
    }
    map.insert(3, 1).await.unwrap();
    map.insert(4, 1).ttl(Duration::MAX).await.unwrap();
    wait_ms(3_000).await;
    let mut entries = map.entries().await.unwrap();
    entries.sort_unstable();
    assert_eq!(entries, [(3, 1), (4, 1)]);
}

#[tokio::test(start_paused = true)]
async fn a_watch_yields_a_struct_once_and_says_when_the_whole_map_was_written() {
    let lab = Lab::of_three().await;
    let map = lab[0].dhashmap::<String, Item>("items").await.unwrap();
    let mut watch = map.watch().await.unwrap();
    for stock in [1, 2] {
        map.insert("tea", item(stock)).await.unwrap();
        assert_eq!(
            watch.next().await.unwrap(),
            MapEvent::Changed {
                key: "tea".into(),
                value: Some(item(stock))
            }
        );
    }
    lab[1].store().remove("maps").await.unwrap();
    assert_eq!(soon(watch.next()).await.unwrap(), MapEvent::Lagged);
}

#[tokio::test(start_paused = true)]
async fn computes_of_one_process_on_one_key_take_one_try_each() {
    let (lab, tries) = (Lab::of_three().await, AtomicU32::new(0));
    let map = lab[0].dhashmap::<u8, u32>("m").await.unwrap();
    let add = |count: Option<u32>| {
        tries.fetch_add(1, Ordering::Relaxed);
        Some(count.unwrap_or(0) + 1)
    };
    join_all((0..200).map(|_| map.compute(1, add).into_future())).await;
    assert_eq!(
        (map.get(1).await.unwrap(), tries.into_inner()),
        (Some(200), 200)
    );
}

#[tokio::test(start_paused = true)]
async fn compute_sets_or_keeps_a_time_to_live() {
    let (lab, ttl) = (Lab::of_three().await, Duration::from_secs(60));
    let map = lab[0].dhashmap::<String, u8>("m").await.unwrap();
    for count in 1..=2 {
        map.compute("renewed", |_| Some(count))
            .ttl(ttl)
            .await
            .unwrap();
        map.compute("window", |_| Some(count))
            .ttl_if_none(ttl)
            .await
            .unwrap();
        wait_ms(45_000).await;
    }
    assert_eq!(lab.labels(0, "maps.m"), ["renewed"]);
    map.compute("renewed", |_| Some(3)).await.unwrap();
    wait_ms(20_000).await;
    assert!(map.is_empty().await.unwrap());
    map.insert("window", 9).ttl(Duration::ZERO).await.unwrap();
    wait_ms(10).await;
    assert_eq!(
        map.compute("window", |count| count.or(Some(1)))
            .ttl_if_none(ttl)
            .await
            .unwrap(),
        Some(1)
    );
}

#[tokio::test(start_paused = true)]
async fn a_key_with_a_hash_map_is_refused() {
    #[derive(Serialize, serde::Deserialize)]
    enum Query {
        Sorted(BTreeMap<u8, u8>),
        Hashed { parameters: HashMap<u8, u8> },
    }
    let lab = Lab::of_three().await;
    let map = lab[0].dhashmap::<Query, u8>("m").await.unwrap();
    let hashed = || Query::Hashed {
        parameters: [(1, 2)].into(),
    };
    let sorted = || Query::Sorted([(1, 2)].into());
    map.insert(sorted(), 1).await.unwrap();
    for error in [
        map.insert(hashed(), 2).await.unwrap_err(),
        map.get(hashed()).await.unwrap_err(),
    ] {
        assert_eq!(error.kind(), ClusterErrorKind::BadValue);
    }
    assert_eq!(map.get(sorted()).await.unwrap(), Some(1));
}

#[tokio::test(start_paused = true)]
async fn values_and_jobs_keep_their_shapes() {
    use serde_json::{Value as Json, json};

    let cluster = dhlrs_cluster::Cluster::for_test().await.unwrap();
    let map = cluster.dhashmap::<u8, Json>("shapes").await.unwrap();
    let queue = cluster.dqueue::<Json>("shapes").await.unwrap();
    let values = [
        json!({"0": "lobby", "1": "offices"}),
        json!([{"0": {}}, {"": 1, "a\nb": []}]),
        json!({"0": {"a": 1}}),
    ];
    for (key, value) in (0..).zip(values) {
        map.insert(key, &value).await.unwrap();
        map.compute(9, |_| Some(value.clone())).await.unwrap();
        for key in [key, 9] {
            assert_eq!(map.get(key).await.unwrap().unwrap(), value);
        }
        queue.push(&value).await.unwrap();
        let job = queue.take().await.unwrap();
        assert_eq!(*job, value);
        job.ack().await.unwrap();
    }
    map.remove(0).await.unwrap();
    assert_eq!(map.keys().await.unwrap(), [9, 1, 2]);
}

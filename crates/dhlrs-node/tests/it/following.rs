//! A follower ends with the newest value, whatever happens on the way.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use dhlrs_bag::{Content, Name, ResolverRef};
use dhlrs_node::{ErrorKind, Follow, StoreLimits, StoreOptions, WatchEvent};
use dhlrs_resolver::ResolverOptions;
use dhlrs_storage::MemoryVfs;
use dhlrs_wire::RefusalKind;
use futures_util::StreamExt;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::time::timeout;

use crate::mesh::{Mesh, join, soon, start, start_again, store};

#[derive(Debug, PartialEq, Deserialize)]
struct Limits {
    rate: f64,
}

async fn next<T: DeserializeOwned + PartialEq>(follow: &mut Follow<T>) -> Option<T> {
    soon(follow.next()).await.unwrap().unwrap()
}

/// The clock of these tests is paused, so the hour passes once all tasks wait.
async fn is_quiet<T: DeserializeOwned + PartialEq>(follow: &mut Follow<T>) -> bool {
    timeout(Duration::from_secs(3_600), follow.next())
        .await
        .is_err()
}

#[tokio::test(start_paused = true)]
async fn each_value_comes_once_and_a_bad_one_does_not_end_the_stream() {
    let node = start(Mesh::default().owner("here")).await;
    let here = store(&node, "here");
    let mut limits = here.follow::<Limits>("config.limits").await.unwrap();
    assert_eq!(next(&mut limits).await, None);
    here.set("config.limits.rate", 2).await.unwrap();
    assert_eq!(next(&mut limits).await, Some(Limits { rate: 2.0 }));
    for path in [
        "config.limits.rate",
        "config.limits.unknown",
        "config.limits?by",
        "config.other",
    ] {
        here.set(path, 2.0).await.unwrap();
        assert!(is_quiet(&mut limits).await, "{path}");
    }

    here.set("config.limits.rate", "fast").await.unwrap();
    let error = limits.next().await.unwrap().unwrap_err();
    assert_eq!(error.kind(), ErrorKind::WrongType);
    here.set("config.limits.unknown", 3).await.unwrap();
    assert!(is_quiet(&mut limits).await, "the error is the same");

    here.set("staged.limits.rate", 5).await.unwrap();
    here.remove("config").await.unwrap();
    assert_eq!(next(&mut limits).await, None);
    here.rename("staged", "config").await.unwrap();
    assert_eq!(next(&mut limits).await, Some(Limits { rate: 5.0 }));
    node.shutdown().await;
    assert!(limits.next().await.is_none());
    assert!(limits.next().await.is_none());
}

#[tokio::test(start_paused = true)]
async fn an_index_and_an_attribute_are_followed_by_their_place() {
    let node = start(Mesh::default().owner("here")).await;
    let here = store(&node, "here");
    let mut first = here.follow::<i64>("queue.#0").await.unwrap();
    let mut owner = here.follow::<String>("queue.#0?by").await.unwrap();
    assert_eq!(
        (next(&mut first).await, next(&mut owner).await),
        (None, None)
    );
    here.set("queue.a", 1).await.unwrap();
    here.set("queue.b", 2).await.unwrap();
    here.set("queue.b?by", "bo").await.unwrap();
    assert_eq!(next(&mut first).await, Some(1));
    here.remove("queue.a").await.unwrap();
    assert_eq!(next(&mut first).await, Some(2));
    assert_eq!(next(&mut owner).await.as_deref(), Some("bo"));
}

#[tokio::test(start_paused = true)]
async fn a_follower_does_not_wake_itself_by_running_a_resolver() {
    let calls = Arc::new(AtomicI64::new(0));
    let count = move |_| {
        let call = calls.fetch_add(1, Ordering::SeqCst) + 1;
        async move {
            assert!(call < 20, "the resolver runs without end");
            Ok(Content::Value(call.into()))
        }
    };
    let builder = Mesh::default().owner("here");
    let node = start(builder.resolver("count", ResolverOptions::default(), count)).await;
    let here = store(&node, "here");
    let resolver = ResolverRef::new(Name::new("count").unwrap());
    here.set_resolver("lazy", Some(resolver)).await.unwrap();
    let mut lazy = here.follow::<i64>("lazy").await.unwrap();
    assert_eq!(next(&mut lazy).await, Some(1));
    assert!(is_quiet(&mut lazy).await);
    here.invalidate("lazy").await.unwrap();
    assert_eq!(next(&mut lazy).await, Some(2));
    assert!(is_quiet(&mut lazy).await);

    let mut below = here.follow::<i64>("lazy.missing").await.unwrap();
    assert_eq!(next(&mut below).await, None);
    assert!(is_quiet(&mut below).await);
    assert_eq!(next(&mut lazy).await, Some(3));
}

#[tokio::test]
async fn a_follower_that_has_slept_through_a_restart_gets_the_newest_value() {
    for is_durable in [true, false] {
        let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
        let limits = StoreLimits {
            window_changes_max: 10,
            ..StoreLimits::default()
        };
        let builder = || {
            let builder = mesh
                .node("far")
                .store(StoreOptions::owned("main").limits(limits.clone()));
            match is_durable {
                true => builder.vfs(disk.clone()).data_dir("data"),
                false => builder,
            }
        };
        let far = start(builder()).await;
        let near = join(mesh.node("near"), &["far"]).await;
        let mut count = store(&near, "far").follow::<i64>("n").await.unwrap();
        assert_eq!(next(&mut count).await, None);
        drop(far);
        let far = start_again(builder).await;
        for n in 1..=100 {
            store(&far, "far").set("n", n).await.unwrap();
        }
        assert_eq!(next(&mut count).await, Some(100));
        store(&far, "far").set("n", 0).await.unwrap();
        assert_eq!(next(&mut count).await, Some(0));
    }
}

#[tokio::test]
async fn a_follower_reads_a_resolved_value_again_after_an_outage() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let builder = |answer: i64| {
        let resolve = move |_| async move { Ok(Content::Value(answer.into())) };
        mesh.durable("far", &disk)
            .resolver("answer", ResolverOptions::default(), resolve)
    };
    let far = start(builder(1)).await;
    let resolver = ResolverRef::new(Name::new("answer").unwrap());
    store(&far, "far")
        .set_resolver("lazy", Some(resolver))
        .await
        .unwrap();
    let near = join(mesh.node("near"), &["far"]).await;
    let mut lazy = store(&near, "far").follow::<i64>("lazy").await.unwrap();
    assert_eq!(next(&mut lazy).await, Some(1));
    // The follower takes the event of its own read.
    let repeated = timeout(Duration::from_millis(200), lazy.next()).await;
    assert!(repeated.is_err());
    drop(far);
    let _far = start_again(|| builder(2)).await;
    assert_eq!(next(&mut lazy).await, Some(2));
}

#[tokio::test]
async fn a_store_that_is_not_there_is_refused_at_once() {
    let node = start(Mesh::default().node("here")).await;
    let refused = store(&node, "here").follow::<i64>("n").await.unwrap_err();
    assert_eq!(refused.refusal(), Some(RefusalKind::NoStore));
}

#[tokio::test]
async fn watches_and_followers_are_streams() {
    let node = start(Mesh::default().owner("here")).await;
    let here = store(&node, "here");
    let watch = here.watch(["a.b"]).await.unwrap();
    here.set(["a.b"], 1).await.unwrap();
    let events: Vec<_> = watch.take(1).collect().await;
    assert!(
        matches!(&events[..], [WatchEvent::Changes(told)] if told.changes[0].path.as_str() == r"a\.b")
    );
    let values = here
        .follow::<i64>(["a.b"])
        .await
        .unwrap()
        .map(Result::unwrap);
    let values = tokio::spawn(values.take(1).collect::<Vec<_>>());
    assert_eq!(values.await.unwrap(), [Some(1)]);
}

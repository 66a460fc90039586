//! Subscriptions as streams, and errors in the chains that programs print.

use std::error::Error;

use dhlrs_cluster::{Cluster, MapEvent};
use futures_util::StreamExt;

#[tokio::test(start_paused = true)]
async fn each_subscription_is_a_stream_that_ends_with_the_member() {
    let cluster = Cluster::for_test().await.unwrap();
    let map = cluster.dhashmap::<u8, u8>("m").await.unwrap();
    let topic = cluster.dpubsub::<u8>("t").await.unwrap();
    let changes = map
        .watch()
        .await
        .unwrap()
        .map(|event| match event.unwrap() {
            MapEvent::Changed { value, .. } => value.unwrap(),
            other => panic!("{other:?}"),
        });
    let messages = topic.subscribe().await.unwrap().map(Result::unwrap);
    let search = cluster
        .store()
        .search("maps.m.*")
        .counted()
        .follow()
        .await
        .unwrap();
    let counts =
        search.filter_map(async |hits| Some(hits.ok()?.count? as u8).filter(|count| *count > 0));
    let mut all =
        futures_util::stream::select_all([changes.boxed(), messages.boxed(), counts.boxed()]);
    map.insert(1, 20).await.unwrap();
    topic.publish(30).await.unwrap();
    let mut seen: Vec<u8> = all.by_ref().take(3).collect().await;
    seen.sort_unstable();
    assert_eq!(seen, [1, 20, 30]);
    cluster.close().await;
    assert_eq!(all.next().await, None);
}

#[tokio::test(start_paused = true)]
async fn an_error_does_not_repeat_its_source() {
    let cluster = Cluster::for_test().await.unwrap();
    cluster.store().set("maps.m.1", "text").await.unwrap();
    let of_map = cluster
        .dhashmap::<u8, u8>("m")
        .await
        .unwrap()
        .get(1)
        .await
        .unwrap_err();
    assert!(of_map.get_ref().unwrap().is::<dhlrs_bag::TypedError>());
    let of_type = cluster
        .store()
        .get_into::<u8>("maps.m.1")
        .await
        .unwrap_err();
    assert!(
        of_type.source().unwrap().is::<dhlrs_bag::TypedError>(),
        "the documented source stays"
    );
    let of_path = cluster.store().get("a..b").await.unwrap_err();
    let of_node = dhlrs_node::Node::builder("a/b".parse().unwrap())
        .listen("ws://")
        .start()
        .await
        .unwrap_err();
    for error in [&of_map as &dyn Error, &of_path, &of_node] {
        assert!(error.source().is_none(), "{error}");
    }
}

//! Two different keys of a map never share a label.

use dhlrs_cluster::{Cluster, ClusterErrorKind, DHashMap};
use serde_json::{Value as Json, json};

use crate::lab::Lab;

#[tokio::test(start_paused = true)]
async fn a_key_that_would_be_read_as_none_is_refused_by_each_call() {
    let lab = Lab::with(|config| config.shards(2)).await;
    let map = lab[0].dhashmap::<Option<String>, u32>("m").await.unwrap();
    let sharded = lab[0]
        .sharded_map::<Option<String>, u32>("s")
        .await
        .unwrap();
    let some = |text: &str| Some(text.to_owned());
    map.insert(None, 10).await.unwrap();
    map.insert(some("17"), 17).await.unwrap();
    for error in [
        map.insert(some("null"), 1).await.unwrap_err(),
        map.get(some("null")).await.unwrap_err(),
        map.remove(some("null")).await.unwrap_err(),
        map.compute(some("null"), |_| None).await.unwrap_err(),
        sharded.insert(some("null"), 1).await.unwrap_err(),
    ] {
        assert_eq!(error.kind(), ClusterErrorKind::BadValue);
    }
    assert_eq!(map.entries().await.unwrap(), [(None, 10), (some("17"), 17)]);
}

#[tokio::test(start_paused = true)]
async fn a_string_that_looks_like_json_is_refused_only_if_the_type_has_both() {
    let cluster = Cluster::for_test().await.unwrap();
    let texts = [
        "null", "1", "true", "[1]", "{}", "-2.5", "01", "[1, 2]", "\"a\"",
    ];
    let strings: DHashMap<String, u8> = cluster.dhashmap("strings").await.unwrap();
    let mixed: DHashMap<Json, u8> = cluster.dhashmap("mixed").await.unwrap();
    let mut accepted = vec![json!(1), json!([1])];
    for key in &accepted {
        mixed.insert(key, 0).await.unwrap();
    }
    for text in texts {
        strings.insert(text, 0).await.unwrap();
        if mixed.insert(json!(text), 0).await.is_ok() {
            accepted.push(json!(text));
        }
    }
    assert_eq!(strings.keys().await.unwrap(), texts);
    assert_eq!(accepted[2..], ["01", "[1, 2]", "\"a\""]);
    assert_eq!(mixed.keys().await.unwrap(), accepted);
}

#[tokio::test(start_paused = true)]
async fn a_float_without_a_form_in_json_is_no_key() {
    let cluster = Cluster::for_test().await.unwrap();
    let map = cluster.dhashmap::<f64, u8>("m").await.unwrap();
    map.insert(1.5, 0).await.unwrap();
    for key in [f64::NAN, f64::INFINITY] {
        let error = map.insert(key, 0).await.unwrap_err();
        assert_eq!(error.kind(), ClusterErrorKind::BadValue);
    }
    assert_eq!(map.keys().await.unwrap(), [1.5]);
}

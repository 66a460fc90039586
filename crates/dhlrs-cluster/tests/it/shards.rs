//! No way to read a sharded map hides keys silently.

use dhlrs_cluster::ClusterErrorKind;
use dhlrs_node::WatchEvent;
use dhlrs_wire::RefusalKind;
use futures_util::FutureExt;

use crate::lab::{Lab, soon};

/// Three shards, with the plain map `plain` and the sharded map `spread`.
async fn lab_with_maps() -> Lab {
    let lab = Lab::with(|config| config.shards(3)).await;
    let plain = lab[0].dhashmap::<u8, u8>("plain").await.unwrap();
    let spread = lab[0].sharded_map::<u8, u8>("spread").await.unwrap();
    for key in 0..18 {
        plain.insert(key, 1).await.unwrap();
        spread.insert(key, 1).await.unwrap();
    }
    lab
}

#[tokio::test(start_paused = true)]
async fn a_map_opens_as_the_other_kind_only_if_that_hides_no_key() {
    let lab = lab_with_maps().await;
    for (error, remedy) in [
        (
            lab[1].dhashmap::<u8, u8>("spread").await.unwrap_err(),
            "with `sharded_map`",
        ),
        (
            lab[1].sharded_map::<u8, u8>("plain").await.unwrap_err(),
            "with `dhashmap`",
        ),
    ] {
        assert_eq!(error.kind(), ClusterErrorKind::Config);
        assert!(error.to_string().contains(remedy), "{error}");
    }
    let spread = lab[2].sharded_map::<u8, u8>("spread").await.unwrap();
    spread.clear().await.unwrap();
    lab[1].dhashmap::<u8, u8>("spread").await.unwrap();

    lab.stall(1);
    lab[1].dhashmap::<u8, u8>("plain").await.unwrap();
    lab[1].sharded_map::<u8, u8>("plain").await.unwrap_err();
}

#[tokio::test(start_paused = true)]
async fn a_read_that_would_show_one_shard_is_refused_and_names_the_shards() {
    let lab = lab_with_maps().await;
    let (_client, remote) = lab.client(&[0]).await;
    for store in [remote, lab[1].store()] {
        let mut errors = Vec::new();
        for path in ["maps.spread", "maps", ""] {
            errors.push(store.get_into::<serde_json::Value>(path).await.unwrap_err());
        }
        for pattern in ["maps.spread.*", "maps.*.*", "maps.*", "*", "**"] {
            errors.push(store.search(pattern).await.unwrap_err());
            errors.push(store.watch(pattern).await.unwrap_err());
        }
        errors.push(store.search("maps.spread.*").remove().await.unwrap_err());
        errors.push(store.query("maps.spread.*").await.unwrap_err());
        errors.push(store.watch("maps.spread").await.unwrap_err());
        for error in errors {
            assert_eq!(error.refusal(), Some(RefusalKind::Invalid));
            let text = "maps.spread is sharded, and the store shop has only a part of it: read each of shop-0, shop-1, shop-2";
            assert_eq!(error.message(), text);
        }
        assert_eq!(
            store.search("maps.plain.*").await.unwrap().records.len(),
            18
        );
        store.search("other.*").await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn the_named_shards_have_each_key_once_and_the_first_refuses_the_keys_of_the_others() {
    let lab = lab_with_maps().await;
    let (client, whole) = lab.client(&[0]).await;
    let mut shards = Vec::new();
    for name in ["shop-0", "shop-1", "shop-2"] {
        shards.push(client.store(&format!("shop/any/{name}")).await.unwrap());
    }
    for key in 0..18 {
        let path = format!("maps.spread.{key}");
        let mut holders = Vec::new();
        for (at, shard) in shards.iter().enumerate() {
            holders.extend(shard.get(&path).await.unwrap().map(|_| at));
        }
        match (&holders[..], whole.get_as::<u32>(&path).await) {
            ([0], Ok(value)) => assert_eq!(value, Some(1)),
            ([at @ (1 | 2)], Err(error)) => {
                assert!(error.message().ends_with(&format!("from shop-{at}")))
            }
            other => panic!("{key}: {other:?}"),
        }
    }
    // Followers pass these writes to the leader.
    let member = &lab[lab.by_role()[1]];
    let own = format!("{}/shop-0", member.node_name()).parse().unwrap();
    member.handle(&own).unwrap().add("sum", 1).await.unwrap();
    assert_eq!(whole.get_as::<u32>("sum").await.unwrap(), Some(1));
    let mut removed = 0;
    for shard in &shards {
        removed += shard
            .search("maps.spread.*")
            .remove()
            .await
            .unwrap()
            .records;
    }
    assert_eq!(removed, 18);
}

#[tokio::test(start_paused = true)]
async fn the_watch_of_an_empty_map_ends_when_another_shard_gets_a_key() {
    let lab = Lab::with(|config| config.shards(2)).await;
    let (_client, store) = lab.client(&[0]).await;
    let mut watch = store.watch("maps.spread").await.unwrap();
    let mut other = store.watch("maps.plain").await.unwrap();
    let spread = lab[1].sharded_map::<u8, u8>("spread").await.unwrap();
    for key in 0..8 {
        spread.insert(key, 1).await.unwrap();
    }
    let end = loop {
        match soon(watch.next()).await {
            Some(WatchEvent::Changes(_)) => {}
            end => break format!("{end:?}"),
        }
    };
    assert!(end.contains("read each of shop-0, shop-1"), "{end}");
    store.set("maps.plain.a", 1).await.unwrap();
    assert!(matches!(
        soon(other.next()).await,
        Some(WatchEvent::Changes(_))
    ));
}

#[tokio::test(start_paused = true)]
async fn a_map_with_keys_of_both_kinds_opens_in_both_modes_with_one_warning() {
    let lab = Lab::with(|config| config.shards(2)).await;
    let plain = lab[0].dhashmap::<u8, u8>("mixed").await.unwrap();
    let spread = lab[0].sharded_map::<u8, u8>("mixed").await.unwrap();
    for key in 0..12 {
        plain.insert(key, 1).await.unwrap();
        spread.insert(key, 2).await.unwrap();
    }
    lab[1].sharded_map::<u8, u8>("mixed").await.unwrap();
    lab[1].dhashmap::<u8, u8>("mixed").await.unwrap();
    assert_eq!(lab.reports("has keys of both kinds"), 1);
}

#[tokio::test(start_paused = true)]
async fn a_map_with_keys_of_its_kind_opens_without_a_request() {
    let lab = lab_with_maps().await;
    let plain = lab[0].dhashmap::<u8, u8>("plain").now_or_never();
    let spread = lab[0].sharded_map::<u8, u8>("spread").now_or_never();
    assert!(matches!((plain, spread), (Some(Ok(_)), Some(Ok(_)))));
    assert_eq!(lab.reports("has keys of both kinds"), 0);
}

//! No way to read a sharded map hides keys silently.

use dhlrs_cluster::ClusterErrorKind;
use dhlrs_wire::Note;
use futures_util::FutureExt;

use crate::lab::Lab;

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
async fn a_query_of_one_shard_names_the_others() {
    let lab = lab_with_maps().await;
    let (client, first) = lab.client(&[0]).await;
    let second = client.store("shop/any/shop-1").await.unwrap();
    let note =
        ["the store shop is only one shard, and more keys are in shop-1, shop-2: query each shard"];
    for pattern in ["maps.spread.*", "maps.*.*", "**"] {
        assert_eq!(
            Note::messages(&first.search(pattern).await.unwrap().note_details),
            note
        );
    }
    for pattern in ["maps.plain.*", "sessions.*"] {
        assert!(first.search(pattern).await.unwrap().note_details.is_empty());
    }
    let hits = second.search("maps.spread.*").await.unwrap();
    assert!(hits.note_details[0].message.contains("in shop, shop-2:"));
    assert_eq!(hits.note_details[0].kind.name(), "other_shards");
    let mut live = first.search("maps.spread.*").follow().await.unwrap();
    assert_eq!(
        Note::messages(&live.next().await.unwrap().unwrap().note_details),
        note
    );
    let removed = first.search("maps.spread.*").remove().await.unwrap();
    assert!(removed.records > 0 && Note::messages(&removed.note_details) == note);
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

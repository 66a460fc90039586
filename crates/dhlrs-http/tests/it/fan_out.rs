//! Many streams of one URL.

use std::time::Duration;

use dhlrs_http::{Options, Tokens};
use serde_json::json;

use crate::world::World;

#[tokio::test]
async fn streams_that_begin_amid_writes_share_a_watch_and_get_each_change_once() {
    let (world, mut streams) = (World::new().await, Vec::new());
    let store = world.store("main").await;
    store.set("n", 0).await.unwrap();
    let writes = async {
        for number in 1..200 {
            store.set("n", number).await.unwrap();
        }
    };
    let follows = async {
        for _ in 0..20 {
            streams.push(world.follow("/v2/stores/main/n", &[]).await);
        }
    };
    tokio::join!(writes, follows);
    store.set("n", 200).await.unwrap();
    for stream in &mut streams {
        for number in stream.event().await.data.as_i64().unwrap() + 1..=200 {
            assert_eq!(stream.event().await.data[0]["value"], number);
        }
    }
    for number in 201.. {
        store.set("n", number).await.unwrap();
        let status = world.json("/status").await;
        if status["stores"]
            .as_array()
            .unwrap()
            .iter()
            .any(|store| store["name"] == "main" && store["watches"] == 1)
        {
            break;
        }
        assert!(number < 300, "{status}");
    }
}

#[tokio::test]
async fn a_reader_that_stands_still_delays_nobody_and_misses_nothing() {
    let world = World::new().await;
    let store = world.store("main").await;
    let (mut slow, mut quick) = (
        world.follow("/v2/stores/main/n", &[]).await,
        world.follow("/v2/stores/main/n", &[]).await,
    );
    let text = |number| format!("{number}{}", " ".repeat(200_000));
    quick.event().await;
    for number in 0..100 {
        store.set("n", text(number)).await.unwrap();
        assert!(quick.event().await.data[0]["value"] == text(number));
    }
    slow.event().await;
    for number in 0..100 {
        assert!(
            slow.event().await.data[0]["value"] == text(number),
            "{number}"
        );
    }
}

#[tokio::test]
async fn each_stream_reads_a_large_state_for_itself() {
    let (world, url) = (World::new().await, "/v2/stores/main/a?whole");
    let mut streams = [world.follow(url, &[]).await, world.follow(url, &[]).await];
    for stream in &mut streams {
        stream.event().await;
    }
    let state = json!({ "one": "x".repeat(150_000), "other": "y".repeat(100_000) });
    world.ok("PUT /v2/stores/main/a", &state.to_string()).await;
    for stream in &mut streams {
        assert!(stream.event().await.data == state);
    }
}

#[tokio::test]
async fn one_token_leaves_places_to_others_and_a_full_node_is_ready() {
    let tokens = Tokens::parse("greedy-0123456789 read\nmodest-0123456789 read").unwrap();
    let world = World::with(Options::new().tokens(tokens).streams_max(10)).await;
    let mut streams = Vec::new();
    for (name, places) in [("greedy", 9), ("modest", 1)] {
        let header = format!("Authorization: Bearer {name}-0123456789");
        for _ in 0..places {
            streams.push(world.follow("/v2/stores/main", &[&header]).await);
        }
        let refused = world
            .follow("/v2/stores/main", &[&header])
            .await
            .whole()
            .await;
        assert!(refused.status == 503 && refused.json().to_string().contains("--streams-max"));
    }
    assert!(streams.iter().all(|stream| stream.head.status == 200));
    assert_eq!(world.ask("GET /readyz", "").await.status, 200);
}

#[tokio::test]
async fn quiet_streams_get_a_pause_for_reconnections_and_then_the_present_id() {
    let world = World::new().await;
    let mut alone = world.follow("/v2/stores/main/door?whole", &[]).await;
    let wanted = r#"[{"url":"/v2/stores/main/door?whole"}]"#;
    let mut bundle = world.open("POST /v2/streams", &[], wanted).await;
    assert!(alone.block().await.starts_with(":\nretry: "));
    alone.event().await;
    while bundle.event().await.name != "state 0" {}
    world.ok("PUT /v2/stores/main/clock", "1").await;
    let (_, id) = world.store("main").await.published().unwrap();
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(16)).await;
    tokio::time::resume();
    for (stream, name) in [(&mut alone, ""), (&mut bundle, "event: progress 0\n")] {
        let mut block = stream.block().await;
        if block == ":\n\n" {
            block = stream.block().await;
        }
        assert_eq!(block, format!("{name}id: {id}\n\n"));
    }
    world.ok("PUT /v2/stores/main/door", "2").await;
    assert_eq!(alone.event().await.data, 2);
}

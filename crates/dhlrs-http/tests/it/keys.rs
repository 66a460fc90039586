//! Keys in URLs: each of several segments is one label.

use serde_json::json;

use crate::world::World;

const MAIN: &str = "/v2/stores/main";

#[tokio::test]
async fn a_segment_is_one_label() {
    let world = World::new().await;
    let keys = [
        ("shop.co.uk", "shop.co.uk"),
        ("shop.co", "shop.co"),
        ("%23parent", "#parent"),
        ("%230", "#0"),
        ("%23n=1", "#n=1"),
        ("a%2Fparent", "a/parent"),
        ("why%3F", "why?"),
        ("a*~", "a*~"),
        ("%5C*", "*"),
    ];
    for (segment, _) in keys {
        world.ok(&format!("PUT {MAIN}/keys/{segment}/n"), "1").await;
    }
    let wanted = serde_json::Value::from_iter(keys.map(|(_, key)| (key, json!({"n": 1}))));
    assert_eq!(world.json(MAIN).await, json!({"keys": wanted}));
    let mut stream = world.follow(&format!("{MAIN}/keys/%230?whole"), &[]).await;
    assert_eq!(stream.event().await.data, json!({"n": 1}));
}

#[tokio::test]
async fn a_position_in_a_list_stays_syntax() {
    let world = World::new().await;
    world
        .ok(
            &format!("PUT {MAIN}/rows"),
            r#"[{"tags":["a","b"]},{"tags":["c","d"]}]"#,
        )
        .await;
    world
        .ok(&format!("PUT {MAIN}/rows/%231/tags/%23-1"), r#""e""#)
        .await;
    assert_eq!(
        world.json(&format!("{MAIN}/rows/%231/tags")).await,
        json!(["c", "e"])
    );
}

#[tokio::test]
async fn a_missing_segment_whose_split_path_exists_is_refused() {
    let world = World::new().await;
    world.ok(&format!("PUT {MAIN}/sites.shop.org.n"), "1").await;
    for method in ["GET", "PUT", "DELETE"] {
        let answer = world
            .ask(&format!("{method} {MAIN}/sites/shop.org/n"), "2")
            .await;
        assert_eq!(answer.status, 400);
        for spelling in ["`sites/shop/org`", "`sites/shop%5C.org`"] {
            assert!(answer.body.contains(spelling), "{answer:?}");
        }
    }
    world
        .ok(&format!("PUT {MAIN}/sites/shop%5C.org/n"), "2")
        .await;
    assert_eq!(world.json(&format!("{MAIN}/sites/shop.org/n")).await, 2);
    assert_eq!(world.json(&format!("{MAIN}/sites/shop/org/n")).await, 1);
}

#[tokio::test]
async fn the_location_of_a_new_item_names_it() {
    let world = World::new().await;
    for bag in ["a.b", "a.%230", "c/d.e", "f.g%5C.h"] {
        let url = format!("{MAIN}/{bag}");
        let answer = world.ask(&format!("POST {url}"), "7").await;
        assert_eq!(world.json(&answer.location(&url)).await, 7, "{bag}");
    }
}

#[tokio::test]
async fn a_tag_with_the_suffix_of_a_compressing_proxy_keeps_its_meaning() {
    let world = World::new().await;
    world.ok(&format!("PUT {MAIN}/a/b"), "1").await;
    let tag = async |url: &str| {
        let answer = world.ask(&format!("GET {MAIN}/{url}"), "").await;
        format!(
            "{}-gzip\"",
            answer.header("etag").unwrap().trim_end_matches('"')
        )
    };
    let cached = format!("If-None-Match: {}", tag("a").await);
    assert_eq!(
        world
            .ask_with(&format!("GET {MAIN}/a"), &[&cached], "")
            .await
            .status,
        304
    );
    let unchanged = format!("If-Match: {}", tag("a?children").await);
    for status in [200, 412] {
        assert_eq!(
            world
                .ask_with(&format!("PUT {MAIN}/a"), &[&unchanged], "2")
                .await
                .status,
            status
        );
    }
}

//! A law: the short way of a read gives the same as the general one.

use dhlrs_process_testkit::Random;
use serde_json::{Value as Json, json};

use crate::world::World;

const CASES: usize = 120;
const KEYS: [&str; 8] = ["a", "b", "c.d", "0", "1", "", "\"\n", "Köln"];

fn document(random: &mut Random, depth: usize) -> Json {
    match random.below(if depth == 0 { 6 } else { 16 }) {
        0 => Json::Null,
        1 => json!(random.below(9)),
        2 => json!(21.0),
        3 => json!("a\n\"\u{1}😀"),
        4 => json!({"$dec": "1.50"}),
        5 => json!(true),
        6..9 => (0..random.below(4))
            .map(|_| document(random, depth - 1))
            .collect(),
        _ => (0..random.below(4))
            .map(|_| (KEYS[random.below(KEYS.len())], document(random, depth - 1)))
            .collect(),
    }
}

/// A stream reads through the store, and so does a search in Rust.
#[tokio::test]
async fn a_read_of_the_published_tree_equals_that_of_the_store() {
    let world = World::new().await;
    let mut random = Random::new(1);
    for case in 0..CASES {
        let store = ["main", "field"][case % 2];
        let url = format!("/v2/stores/{store}/all.r%5C.{}", case % 7);
        let json = document(&mut random, 3).to_string();
        if case % 3 < 2 {
            world.ask(&format!("PUT {url}"), &json).await;
        } else if let Ok(content) = dhlrs_store::content_from_json(json.as_bytes()) {
            // Content that is set directly has no marks, and may be refused.
            let path = format!(r"all.r\.{}", case % 7);
            _ = world.store(store).await.set(path, content).await;
        }
        world.ask(&format!("POST {url}.%230?move&at=1"), "").await;
        for url in [format!("{url}?"), format!("{url}.0?"), format!("{url}.a?")] {
            let short = world.ask(&format!("GET {url}"), "").await;
            if short.status == 200 {
                let mut general = world.follow(&format!("{url}whole"), &[]).await;
                assert_eq!(short.json(), general.event().await.data, "{url}");
            }
        }
        let short = world
            .ok(&format!("GET /v2/stores/{store}/all.*?limit=5"), "")
            .await;
        let general = world.store(store).await.search("all.*").limit(5).await;
        let rows = Vec::from_iter(general.unwrap().records.iter().map(|hit| hit.row_json()));
        assert!(
            short.starts_with(&format!(r#"{{"rows":[{}]"#, rows.join(","))),
            "{short}"
        );
    }
}

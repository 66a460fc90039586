//! Reads and streams of single items, of reordered lists, and of files.

#![allow(clippy::unwrap_used, reason = "helpers of tests")]

use std::collections::BTreeMap;
use std::path::Path;

use dhlrs_http::Options;
use dhlrs_node::{Node, StoreOptions};
use dhlrs_process_testkit::Random;
use serde_json::{Value as Json, json};

use crate::world::{Event, World};

const LIST: &str = "/v2/stores/main/list";

#[tokio::test]
async fn a_watcher_of_items_keeps_the_list_through_resumes() {
    let world = World::new().await;
    for store in ["main", "field"] {
        let url = format!("/v2/stores/{store}/list");
        let other = format!("/v2/stores/{store}/other");
        world
            .ok(&format!("PUT {url}"), &records(40).to_string())
            .await;
        world
            .ok(&format!("PUT {other}"), &records(40).to_string())
            .await;
        let mut stream = world.follow(&format!("{url}?items"), &[]).await;
        let mut watcher = Watcher::default();
        watcher.take(stream.event().await);
        let mut random = Random::new(1);
        for round in 100..140 {
            let record = json!({ "id": round, "tags": [{}] }).to_string();
            for _ in 0..3 {
                let item = format!("{url}/%23{}", random.below(12));
                let at = random.pick(&[0, 1, 2, 11, -1]);
                let (request, body) = match random.below(6) {
                    0 => (format!("POST {url}?at={at}"), &*record),
                    1 => (format!("PATCH {item}"), &*record),
                    2 => (format!("DELETE {item}"), ""),
                    3 => (format!("POST {item}?move&at={at}"), ""),
                    4 => (format!("POST {item}?move&to=other"), ""),
                    _ => (format!("POST {other}/%230?move&to=list&at={at}"), ""),
                };
                world.ok(&request, body).await;
            }
            let last = world.ask(&format!("POST {url}"), &record).await.json();
            if round % 2 == 0 {
                let header = format!("Last-Event-ID: {}", watcher.last_id);
                stream = world.follow(&format!("{url}?items"), &[&header]).await;
            }
            while !watcher.rows.contains_key(&last["label"].to_string()) {
                let event = stream.event().await;
                assert_eq!(event.name, "change", "{store}, round {round}");
                watcher.take(event);
            }
            assert_eq!(
                watcher.list(),
                world.json(&url).await,
                "{store}, round {round}"
            );
        }
    }
}

#[tokio::test]
async fn a_watcher_of_items_follows_a_list_that_comes_and_goes() {
    let world = World::new().await;
    let mut stream = world.follow("/v2/stores/main/a/b?items", &[]).await;
    assert_eq!(stream.event().await.data, json!([]));
    let mut watcher = Watcher::default();
    for (request, body, list) in [
        ("PUT /v2/stores/main/a/b", "[1,2]", json!([1, 2])),
        ("POST /v2/stores/main/a/b?at=1", "3", json!([1, 3, 2])),
        (
            "PUT /v2/stores/main/a",
            r#"{"b":[[4],{}]}"#,
            json!([[4], {}]),
        ),
        ("DELETE /v2/stores/main/a", "", json!([])),
    ] {
        world.ok(request, body).await;
        watcher.take(stream.event().await);
        assert_eq!(watcher.list(), list, "{request}");
    }
}

#[tokio::test]
async fn a_change_of_rank_alone_reaches_each_reader() {
    let world = World::new().await;
    world.ok(&format!("PUT {LIST}"), "[[0],[1],[2]]").await;
    let mut streams = Vec::new();
    for (options, first) in [
        ("", "/0/value/0"),
        ("?whole", "/0"),
        ("/*?limit=1", "/rows/0/value"),
        ("?items", "/0/value"),
    ] {
        let mut stream = world.follow(&format!("{LIST}{options}"), &[]).await;
        stream.event().await;
        streams.push((stream, first));
    }
    let rows = world.json(&format!("{LIST}?children")).await;
    let labels = [2, 0, 1].map(|at| rows["rows"][at]["label"].as_str().unwrap());
    let first = format!(r#""{} 1""#, labels[0]);
    world.ok(&format!("PUT {LIST}/2%3F_pos"), &first).await;
    for (mut stream, first) in streams {
        assert_eq!(stream.event().await.data.pointer(first), Some(&json!([2])));
    }
    let mut after = String::new();
    for label in labels {
        let page = world.json(&format!("{LIST}?children&limit=1{after}")).await;
        assert_eq!(page["rows"][0]["label"], label);
        after = format!("&after={}", page["after"].as_str().unwrap_or_default());
    }
}

#[tokio::test]
async fn reads_and_streams_describe_a_file() {
    let folder = tempfile::tempdir().unwrap();
    let world = durable(folder.path()).await;
    world
        .ok(&format!("PUT {LIST}"), r#"[{"photo":null}]"#)
        .await;
    let mut streams = Vec::new();
    for (read, option, place) in [
        ("?", "whole", "/0/photo"),
        ("/0/photo?files", "&whole", ""),
        ("/*?limit=1", "", "/rows/0/value/photo"),
        ("?items", "", "/0/value/photo"),
    ] {
        let mut stream = world.follow(&format!("{LIST}{read}{option}"), &[]).await;
        assert_eq!(stream.event().await.data.pointer(place), Some(&Json::Null));
        streams.push((read, stream, place));
    }
    let upload = format!("PUT {LIST}/0/photo?attachment&name=a.png");
    let attached = world
        .ask_with(&upload, &["Content-Type: image/png"], "abc")
        .await
        .json();
    let file = json!({ "$file": { "name": "a.png", "type": "image/png", "size": 3, "hash": attached["blob"] } });
    for (read, mut stream, place) in streams {
        assert_eq!(stream.event().await.data.pointer(place), Some(&file));
        assert_eq!(
            world.json(&format!("{LIST}{read}")).await.pointer(place),
            Some(&file)
        );
    }
}

#[tokio::test]
async fn a_stream_of_changes_describes_a_new_file_and_a_renamed_one() {
    let world = World::new().await;
    let url = "/v2/stores/main/site";
    world.ok(&format!("PUT {url}"), r#"{"n":1}"#).await;
    let mut stream = world.follow(url, &[]).await;
    stream.event().await;
    let attach = format!("PUT {url}/photo?attachment&name=a.png");
    let rename = format!("PUT {url}/photo%3Ffile");
    for (request, name) in [(attach, "a.png"), (rename, "b.png")] {
        world.ok(&request, r#""b.png""#).await;
        let changes = stream.event().await.data;
        assert_eq!(changes[0]["path"], "site.photo");
        let file = &changes[0]["value"]["$file"];
        assert_eq!(
            (&file["name"], &file["type"]),
            (&json!(name), &json!("image/png"))
        );
    }
}

#[tokio::test]
async fn a_stream_refuses_options_that_it_cannot_serve() {
    let world = World::new().await;
    for url in [
        "/v2/stores/main/list?items&typed",
        "/v2/stores/main/list/*?items",
    ] {
        assert_eq!(world.follow(url, &[]).await.head.status, 400, "{url}");
    }
}

#[tokio::test]
async fn one_of_40_000_items_costs_the_bytes_of_one_of_400() {
    for store in ["main", "field"] {
        let small = costs(store, 400).await;
        for (name, large) in costs(store, 40_000).await {
            let small = small[&name];
            let report = format!("{store}, {name}: {small} bytes, then {large}");
            println!("{report}");
            assert!(small > 0 && large <= small + small / 4, "{report}");
        }
    }
}

/// The bytes of log and stream for each kind of change, in the middle of a list.
async fn costs(store: &str, items: usize) -> BTreeMap<String, u64> {
    let folder = tempfile::tempdir().unwrap();
    let world = durable(folder.path()).await;
    let url = format!("/v2/stores/{store}/list");
    let mut list = records(items);
    world
        .ok(&format!("PUT {url}?parts"), &list.to_string())
        .await;
    let mut stream = world.follow(&format!("{url}?items&state=false"), &[]).await;
    stream.event().await;
    let middle = items / 2;
    list[middle]["done"] = true.into();
    let logs = folder.path().join("stores").join(store);
    let mut costs = BTreeMap::new();
    for (name, request, body) in [
        ("update", format!("PUT {url}?update"), &*list.to_string()),
        (
            "edit",
            format!("PATCH {url}/%23{middle}"),
            r#"{"done":false}"#,
        ),
        ("insert", format!("POST {url}?at={middle}"), r#"{"id":-1}"#),
        ("move", format!("POST {url}/%231?move&at={middle}"), ""),
        ("removal", format!("DELETE {url}/%230"), ""),
    ] {
        let before = log_bytes(&logs);
        world.ok(&request, body).await;
        let event = stream.event().await;
        assert_eq!(event.name, "change", "{request}");
        // A checkpoint of the load may remove older files meanwhile.
        let grown = log_bytes(&logs)
            .into_iter()
            .map(|(file, bytes)| bytes - before.get(&file).unwrap_or(&0));
        costs.insert(format!("log of the {name}"), grown.sum());
        costs.insert(
            format!("event of the {name}"),
            event.data.to_string().len() as u64,
        );
    }
    costs
}

fn log_bytes(folder: &Path) -> BTreeMap<String, u64> {
    let files = std::fs::read_dir(folder).unwrap().map(Result::unwrap);
    files
        .filter(|file| file.path().extension() == Some("log".as_ref()))
        .filter_map(|file| {
            Some((
                file.file_name().into_string().ok()?,
                file.metadata().ok()?.len(),
            ))
        })
        .collect()
}

async fn durable(folder: &Path) -> World {
    let node = Node::builder("test/main".parse().unwrap())
        .data_dir(folder)
        .store(StoreOptions::owned("main"))
        .store(StoreOptions::replicated("field"));
    let node = node.start().await.unwrap();
    let router = dhlrs_http::router(&node, Options::new().trust_all_callers());
    World::of(node, router).await
}

fn records(count: usize) -> Json {
    (0..count).map(|id| json!({ "id": id })).collect()
}

/// A reader of `?items`, as the manual describes it.
#[derive(Default)]
struct Watcher {
    rows: BTreeMap<String, Json>,
    last_id: String,
}

impl Watcher {
    fn take(&mut self, event: Event) {
        if event.name == "state" {
            self.rows.clear();
        }
        for row in event.data.as_array().unwrap() {
            match row.get("removed") {
                Some(_) => self.rows.remove(&row["label"].to_string()),
                None => self.rows.insert(row["label"].to_string(), row.clone()),
            };
        }
        self.last_id = event.id;
    }

    fn list(&self) -> Json {
        let mut rows = Vec::from_iter(self.rows.values());
        rows.sort_by_key(|row| row["rank"].as_str());
        rows.into_iter().map(|row| row["value"].clone()).collect()
    }
}

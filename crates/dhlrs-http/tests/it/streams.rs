//! The event stream.

#![allow(clippy::unwrap_used, reason = "helpers of tests")]

use dhlrs_bag::{Branch, Content, Edit, GuardedEdit};
use dhlrs_process_testkit::Random;
use serde_json::{Value as Json, json};

use crate::world::{Event, World};

/// Applies an event as a client does, to the branch at `top`. Labels have no dots.
fn apply(branch: &mut Json, top: &str, event: &Event) {
    if event.name == "state" {
        return *branch = event.data.clone();
    }
    for change in event.data.as_array().unwrap() {
        let below = change["path"].as_str().unwrap().strip_prefix(top).unwrap();
        let labels: Vec<&str> = below.split('.').filter(|label| !label.is_empty()).collect();
        let Some((last, bags)) = labels.split_last() else {
            *branch = change["value"].clone();
            continue;
        };
        let bag = bags
            .iter()
            .try_fold(&mut *branch, |bag, label| bag.get_mut(label));
        match (bag.and_then(Json::as_object_mut), change.get("value")) {
            (bag, Some(value)) => drop(bag.unwrap().insert((*last).to_owned(), value.clone())),
            (Some(bag), None) => drop(bag.remove(*last)),
            (None, None) => {}
        }
    }
}

struct Edits(Random);

impl Edits {
    fn path(&mut self) -> dhlrs_path::Path<'static> {
        let labels = (0..=self.0.roll(4)).map(|_| ["a", "b"][usize::from(self.0.roll(3) == 0)]);
        Vec::from_iter(labels).join(".").parse().unwrap()
    }

    fn json(&mut self, depth: u64) -> Json {
        if depth == 0 || self.0.roll(3) == 0 {
            return self.0.roll(2).into();
        }
        let labels = ["a", "b"]
            .into_iter()
            .filter(|_| self.0.roll(3) > 0)
            .collect::<Vec<_>>();
        labels
            .into_iter()
            .map(|label| (label, self.json(depth - 1)))
            .collect()
    }

    fn edit(&mut self) -> GuardedEdit {
        let (path, json) = (self.path(), self.json(3).to_string());
        let content = dhlrs_store::content_from_json(json.as_bytes()).unwrap();
        let branch = match &content {
            Content::Branch(branch) => branch.clone(),
            Content::Value(_) => Branch::new(),
        };
        let (attributes, position) = (None, None);
        GuardedEdit::from(match self.0.roll(12) {
            0 | 1 => Edit::Remove { path },
            2 => Edit::Clear { path },
            3 => Edit::Merge { path, branch },
            4 => Edit::Move {
                path,
                to: self.path(),
                position,
            },
            _ => Edit::Set {
                path,
                content: Some(content),
                attributes,
                position,
                overwrite: true,
            },
        })
    }
}

#[tokio::test]
async fn a_client_that_applies_the_events_has_the_values_of_the_tree() {
    for (store, seed) in [("main", 1), ("field", 2)] {
        let (world, mut random) = (World::new().await, Edits(Random::new(seed)));
        let handle = world.store(store).await;
        let mut streams = Vec::new();
        for top in ["", "a", "a.a"] {
            let url = format!("/v2/stores/{store}/{top}");
            streams.push((top, world.follow(&url, &[]).await, url, Json::Null));
        }
        let mut changes = 0;
        for turn in 0..600 {
            let edits: Vec<_> = (0..=random.0.roll(3)).map(|_| random.edit()).collect();
            handle.batch(edits.clone()).outcome().await.unwrap();
            // Every stream gets an event of this write, so each can be compared after it.
            let last = handle
                .set("a.a.turn", turn)
                .overwrite()
                .await
                .unwrap()
                .revision;
            for (top, stream, url, branch) in &mut streams {
                loop {
                    let event = stream.event().await;
                    changes += usize::from(event.name == "change");
                    apply(branch, top, &event);
                    if event.id == last.to_string() {
                        break;
                    }
                }
                assert_eq!(
                    *branch,
                    world.json(url).await,
                    "{store}/{top} in turn {turn}: {edits:?}"
                );
            }
        }
        assert!(changes > 1_000, "only {changes} events were changes");
    }
}

#[tokio::test]
async fn a_stream_continues_behind_its_last_id_or_begins_with_the_state() {
    let world = World::new().await;
    let first = world.follow("/v2/stores/main/o", &[]).await.event().await;
    assert_eq!((&*first.name, &first.data), ("state", &Json::Null));
    world
        .ok("PUT /v2/stores/main/o?reason=new%0Aline", r#"{"a":"x\ny"}"#)
        .await;
    let mut resumed = world
        .follow(
            "/v2/stores/main/o",
            &[&format!("Last-Event-ID: {}", first.id)],
        )
        .await;
    let changes = json!([
        { "path": "o", "value": {}, "reason": "new\nline" },
        { "path": "o.a", "value": "x\ny", "reason": "new\nline" },
    ]);
    assert_eq!(resumed.event().await.data, changes);
    let future = first.id.replace("/0", "/99");
    for id in [
        "0123456789abcdef/0",
        "nonsense",
        "18446744073709551615",
        &future,
    ] {
        let header = format!("Last-Event-ID: {id}");
        assert_eq!(
            world
                .follow("/v2/stores/main/o", &[&header])
                .await
                .event()
                .await
                .data,
            json!({ "a": "x\ny" })
        );
        assert_eq!(
            world
                .follow("/v2/stores/main/o?state=false", &[&header])
                .await
                .event()
                .await
                .name,
            "gap"
        );
    }
}

#[tokio::test]
async fn a_pattern_has_rows_and_a_typed_stream_has_attributes() {
    let world = World::new().await;
    world
        .ok("PUT /v2/stores/main", r#"{"o1":{"status":"new"}}"#)
        .await;
    let mut stream = world.follow("/v2/stores/main/*/status?typed", &[]).await;
    assert_eq!(stream.event().await.data[0]["path"], "o1.status");
    world
        .ok(
            "PUT /v2/stores/main/o2",
            r#"{"status":{"$dec":"1.50"},"total":1}"#,
        )
        .await;
    assert_eq!(
        stream.event().await.data,
        json!([{ "path": "o2.status", "value": { "$dec": "1.50" }, "reason": null }])
    );
    world.ok("PUT /v2/stores/main/o2/status%3Fby", "7").await;
    assert_eq!(
        stream.event().await.data,
        json!([{ "path": "o2.status", "attrs": { "by": 7 }, "reason": null }])
    );
    world.ok("DELETE /v2/stores/main/o1", "").await;
    assert_eq!(
        stream.event().await.data,
        json!([{ "path": "o1.status", "removed": true, "reason": null }])
    );
}

#[tokio::test]
async fn a_branch_that_is_too_large_for_changes_comes_as_a_state() {
    let world = World::new().await;
    let mut stream = world.follow("/v2/stores/main/a", &[]).await;
    stream.event().await;
    let mut rows = world.follow("/v2/stores/main/a/**", &[]).await;
    rows.event().await;
    let large: Json = (0..30_000).map(|n| (format!("k{n}"), n)).collect();
    world
        .ok(
            "PUT /v2/stores/main",
            &json!({ "a": large, "outside": 1 }).to_string(),
        )
        .await;
    let event = stream.event().await;
    assert!(event.name == "state" && event.data == large);
    assert_eq!(rows.event().await.data.as_array().unwrap().len(), 30_001);
    world.ok("DELETE /v2/stores/main/a", "").await;
    assert_eq!(rows.event().await.data, json!([]));
}

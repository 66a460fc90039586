//! Events as bag nodes, and fields as events.

use std::time::UNIX_EPOCH;

use dhlrs_bag::Value;
use dhlrs_node::{Node, StoreOptions};
use dhlrs_process_testkit::until_async;
use dhlrs_transport_reticulum::Radio;
use serde_json::json;

use crate::peer::{Author, Scene, play, settle};

const DEPTH: &str = "mesh.records.r.fields.depth";

#[tokio::test(start_paused = true)]
async fn each_kind_shows_at_its_place() {
    play(async |mut scene| {
        scene.start().await;
        let mut team = Author::new("team");
        let mut emit = |kind, payload| team.emit(json!([1, 0]), kind, payload);
        let events = [
            emit(
                "record.create",
                json!({ "record_id": "r", "form": "well", "by": "ann" }),
            ),
            emit(
                "field.set",
                json!({ "record_id": "r", "field": "a.b", "value": { "x": 1 } }),
            ),
            emit("note.add", json!({ "record_id": "r", "text": "dry" })),
            emit("attachment.add", json!({ "record_id": "r", "size": 3 })),
            emit("alarm", json!({ "level": 2 })),
            emit(
                "field.set",
                json!({ "record_id": "", "field": "f", "value": 1 }),
            ),
            team.emit(
                json!([-1, 0]),
                "note.add",
                json!({ "record_id": "r", "text": "late" }),
            ),
        ];
        scene.send(&events).await;
        let id = |at: usize| events[at]["i"].as_str().unwrap();
        for (path, value) in [
            ("records.r.form".to_owned(), "well"),
            ("records.r.created_by".to_owned(), "ann"),
            (r"records.r.fields.a\.b".to_owned(), r#"{"x":1}"#),
            (format!("records.r.notes.{}", id(2)), "dry"),
            (
                format!("records.r.attachments.{}", id(3)),
                r#"{"record_id":"r","size":3}"#,
            ),
            (format!("events.{}.kind", id(4)), "alarm"),
            (format!("events.{}.payload", id(4)), r#"{"level":2}"#),
            (format!("events.{}.kind", id(5)), "field.set"),
            (format!("events.{}.kind", id(6)), "note.add"),
        ] {
            assert_eq!(scene.shown(&path).await, Some(value.into()), "{path}");
        }
        let form = scene
            .store
            .get("mesh.records.r.form")
            .await
            .unwrap()
            .unwrap();
        assert_eq!(form.attributes().get("meshlog"), Some(&id(0).into()));
        assert_eq!(scene.stored().len(), events.len());
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn the_greatest_stamp_wins_and_then_the_greatest_author() {
    play(async |mut scene| {
        scene.start().await;
        for (author, wall_ms, shown) in [
            ("b", 5, "b"),
            ("z", 4, "b"),
            ("a", 5, "b"),
            ("c", 5, "c"),
            ("A", 6, "A"),
        ] {
            scene
                .send(&[Author::new(author).set(wall_ms, "depth", author)])
                .await;
            assert_eq!(
                scene.shown("records.r.fields.depth").await,
                Some(shown.into())
            );
        }
        assert_eq!(scene.stored().len(), 5);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_changed_field_becomes_one_event_that_wins_over_a_clock_far_ahead() {
    play(async |mut scene| {
        scene.start().await;
        scene
            .send(&[Author::new("team").set(1 << 60, "depth", 1)])
            .await;
        scene.store.set(DEPTH, 2.0).await.unwrap();
        settle().await;
        let answers = scene.ask(json!({ "team": 1 })).await;
        let own = &answers[0]["e"][0];
        assert_eq!(
            own["p"],
            json!({ "field": "depth", "record_id": "r", "value": 2.0 })
        );
        assert_eq!(own["h"], json!([1_u64 << 60, 1]));

        scene.stop().await;
        scene.start().await;
        assert_eq!(scene.stored().len(), 2);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn fields_that_were_written_while_the_bridge_was_stopped_or_as_a_bag_travel() {
    play(async |mut scene| {
        scene.store.set(DEPTH, 1).await.unwrap();
        scene
            .store
            .set("mesh.records.r.form", "stays")
            .await
            .unwrap();
        scene
            .store
            .set("mesh.records.r.fields.far", f64::INFINITY)
            .await
            .unwrap();
        scene.store.set("draft.fields.ph", 7).await.unwrap();
        scene.start().await;
        scene
            .store
            .move_to("draft", "mesh.records.q")
            .await
            .unwrap();
        settle().await;
        let payloads: Vec<_> = scene
            .stored()
            .iter()
            .map(|event| event["p"].clone())
            .collect();
        let expected = [
            json!({ "field": "depth", "record_id": "r", "value": 1 }),
            json!({ "field": "ph", "record_id": "q", "value": 7 }),
        ];
        assert_eq!(payloads, expected);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn removed_bag_nodes_and_changed_ones_that_are_no_fields_come_back() {
    play(async |mut scene| {
        scene.start().await;
        let mut team = Author::new("team");
        let create = json!({ "record_id": "r", "form": "well", "by": "ann" });
        let create = team.emit(json!([1, 0]), "record.create", create);
        scene
            .send(&[create, team.set(2, "depth", 31), team.set(2, "none", ())])
            .await;
        for removed in [DEPTH, "mesh.records.r", "mesh"] {
            scene
                .store
                .set("mesh.records.r.form", "other")
                .await
                .unwrap();
            scene.store.remove(removed).await.unwrap();
            settle().await;
            assert_eq!(
                scene.shown("records.r.fields.depth").await,
                Some(31.into()),
                "{removed}"
            );
            assert_eq!(
                scene.shown("records.r.fields.none").await,
                Some(Value::Null)
            );
            assert_eq!(scene.shown("records.r.form").await, Some("well".into()));
        }
        assert_eq!(scene.stored().len(), 3);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_bridge_without_its_events_waits_for_them_and_adds_none() {
    play(async |mut scene| {
        scene.start().await;
        let mut team = Author::new("team");
        let events = [team.set(1, "depth", 1), team.set(2, "depth", 2)];
        scene.send(&events).await;
        scene.stop().await;
        std::fs::remove_file(scene.file()).unwrap();
        let refusal = scene.open().await.unwrap_err().to_string();
        assert!(refusal.contains("remove bridge.key too"), "{refusal}");
        std::fs::remove_file(scene.directory.path().join("bridge.key")).unwrap();
        scene.start().await;
        for event in &events {
            scene.send(std::slice::from_ref(event)).await;
            assert_eq!(scene.shown("records.r.fields.depth").await, Some(2.into()));
        }
        assert_eq!(scene.stored().len(), 2);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_value_that_is_written_back_at_once_stays() {
    // The second write comes at each moment of the bridge's round.
    for turns in 0..40 {
        play(async |mut scene| {
            scene.start().await;
            scene.send(&[Author::new("team").set(1, "depth", 1)]).await;
            scene.store.set(DEPTH, 2).await.unwrap();
            for _ in 0..turns {
                tokio::task::yield_now().await;
            }
            scene.store.set(DEPTH, 1).await.unwrap();
            settle().await;
            assert_eq!(
                scene.shown("records.r.fields.depth").await,
                Some(1.into()),
                "{turns}"
            );
            assert_eq!(scene.stored().last().unwrap()["p"]["value"], 1, "{turns}");
        })
        .await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_field_of_which_32_would_not_fit_a_message_stays_in_the_store() {
    play(async |mut scene| {
        scene.start().await;
        for (bytes, events) in [(40_000, 0), (30_000, 1)] {
            scene.store.set(DEPTH, "x".repeat(bytes)).await.unwrap();
            settle().await;
            assert_eq!(scene.stored().len(), events);
        }
    })
    .await;
}

/// Returns a time in ms since 1970 that lies strictly between the moments before and after the call.
fn time_between() -> u64 {
    let now_ms = || u64::try_from(UNIX_EPOCH.elapsed().unwrap().as_millis()).unwrap();
    let between_ms = now_ms() + 1;
    while now_ms() <= between_ms {
        std::thread::yield_now();
    }
    between_ms
}

#[tokio::test(start_paused = true)]
async fn a_write_while_the_bridge_was_stopped_wins_only_over_earlier_events() {
    play(async |mut scene| {
        let mut written_ms = Vec::new();
        for field in ["ph", "depth", "flow"] {
            let path = format!("mesh.records.r.fields.{field}");
            scene.store.set(&path, "store").await.unwrap();
            written_ms.push(scene.store.history(&path).await.unwrap()[0].stamp.wall_ms());
        }
        let mut team = Author::new("team");
        let earlier = team.set(written_ms[0] - 1, "ph", "mesh");
        let known = team.set(written_ms[1] + 1, "depth", "mesh");
        let arriving = team.set(written_ms[2] + 1, "flow", "mesh");
        // The store follows the paused clock, and the bridge the real one.
        while time_between() <= written_ms[2] + 1 {}
        std::fs::write(scene.file(), format!("{earlier}\n{known}\n")).unwrap();
        scene.start().await;
        scene.send(&[arriving]).await;
        for (field, winner) in [("ph", "store"), ("depth", "mesh"), ("flow", "mesh")] {
            let shown = scene.shown(&format!("records.r.fields.{field}")).await;
            assert_eq!(shown, Some(winner.into()), "{field}");
        }
        assert_eq!(scene.stored().len(), 6);
    })
    .await;
}

#[tokio::test]
async fn the_log_of_an_owned_store_dates_a_write_that_the_bridge_has_missed() {
    let ((radio, air), data) = (Radio::builder().build(), tempfile::tempdir().unwrap());
    let node = Node::builder("base/main".parse().unwrap()).data_dir(data.path());
    let scene = Scene::of(&radio, node.store(StoreOptions::owned("field"))).await;
    let before_ms = time_between();
    scene.store.set(DEPTH, 1).await.unwrap();
    let after_ms = time_between();
    air.carry(async {
        let bridge = tokio::spawn(scene.open().await.unwrap().run());
        until_async("the event", || async {
            let field = scene.store.get(DEPTH).await.unwrap().unwrap();
            field.attributes().get("meshlog").is_some()
        })
        .await;
        bridge.abort();
    })
    .await;
    let wall_ms = scene.stored()[0]["h"][0].as_u64().unwrap();
    assert!((before_ms..after_ms).contains(&wall_ms), "{wall_ms}");
}

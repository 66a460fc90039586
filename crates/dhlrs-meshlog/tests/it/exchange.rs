//! Frontiers, events out of order, forgeries and garbage.

use std::time::Duration;

use dhlrs_transport_reticulum::{MeshIdentity, MeshListener, MeshService, Radio};
use serde_json::json;
use tokio::time::{sleep, timeout};

use crate::peer::{Author, Scene, hex, play, settle};

#[tokio::test(start_paused = true)]
async fn events_come_in_any_order_and_leave_32_a_message() {
    play(async |mut scene| {
        scene.start().await;
        let mut team = Author::new("team");
        let events: Vec<_> = (0..75).map(|at| team.set(at, "depth", at)).collect();
        for chunk in events.chunks(20).rev() {
            assert!(scene.stored().is_empty());
            scene.send(chunk).await;
        }
        assert_eq!(scene.stored(), events);
        let answers = scene.ask(json!({ "team": 5 })).await;
        let expected = events[5..]
            .chunks(32)
            .map(|chunk| json!({ "t": "events", "e": chunk }));
        assert_eq!(answers, expected.collect::<Vec<_>>());
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_has_more_is_asked_once_in_30_seconds() {
    play(async |mut scene| {
        scene.start().await;
        let own = [json!({ "t": "frontier", "f": {} })];
        assert!(scene.ask(json!({ "team": 0 })).await.is_empty());
        assert_eq!(scene.ask(json!({ "team": 1 })).await, own);
        assert!(scene.ask(json!({ "team": 1 })).await.is_empty());
        sleep(Duration::from_secs(20)).await;
        assert_eq!(scene.ask(json!({ "team": 1 })).await, own);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_wrong_id_and_a_fork_are_dropped() {
    play(async |mut scene| {
        scene.start().await;
        let (mut team, mut twin) = (Author::new("team"), Author::new("team"));
        let first = team.set(1, "depth", 1);
        let mut changed = team.set(2, "depth", 2);
        changed["p"]["value"] = 9.into();
        let fork = [twin.set(3, "depth", 3), twin.set(4, "depth", 4)];
        scene.send(&[first.clone(), changed]).await;
        scene.send(&fork).await;
        assert_eq!(scene.stored(), [first]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_feed_with_a_known_key_stays_signed_from_its_first_signature_on() {
    play(async |mut scene| {
        scene.start().await;
        let identity = MeshIdentity::derived(&[1; 32]);
        let hour = Duration::from_secs(3_600);
        let _announces = MeshListener::open(
            scene.mesh.clone(),
            MeshService::MESHLOG,
            identity.clone(),
            hour,
        )
        .await;
        settle().await;
        let mut team = Author::new(&hex(&identity.hash()));
        let forged = |team: &Author, signer: Option<MeshIdentity>| {
            let mut forger = team.clone();
            forger.signer = signer;
            forger.set(9, "depth", "forged")
        };
        let stranger = Some(MeshIdentity::derived(&[2; 32]));
        let unsigned = team.set(1, "depth", 1);
        let wrongly_signed = forged(&team, stranger);
        team.signer = Some(identity);
        let signed = team.set(2, "depth", 2);
        scene
            .send(&[
                unsigned.clone(),
                wrongly_signed,
                signed.clone(),
                forged(&team, None),
            ])
            .await;
        assert_eq!(scene.stored(), [unsigned, signed]);
    })
    .await;
}

#[test]
fn ten_thousand_malformed_messages_are_dropped_in_flat_memory() {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().unwrap();
    let (radio, air) = Radio::builder().build();
    let mut air = std::pin::pin!(air.carry(std::future::pending::<()>()));
    macro_rules! on_air {
        ($work:expr) => {
            runtime.block_on(async {
                tokio::select! { () = &mut air => unreachable!(), done = $work => done }
            })
        };
    }
    let mut scene = on_air!(Scene::new(&radio));
    on_air!(scene.start());
    let sender = scene.link().sender().clone();
    let whole = json!({ "t": "events", "e": [Author::new("team").set(1, "depth", 1)] }).to_string();
    let flood = async |messages: std::ops::Range<usize>| {
        for number in messages {
            let message = match number % 10 {
                _ if number % 5_000 == 0 => format!("{whole}{}", " ".repeat(1 << 20)),
                _ if number % 500 == 0 => "[".repeat(500_000),
                0 => "[".repeat(200) + &"]".repeat(200),
                1 => r#"{"t":"frontier","f":{"team":-1}}"#.to_owned(),
                2 => r#"{"t":"events","e":[1,{},{"a":"team"}]}"#.to_owned(),
                3 => whole.replace("depth", &number.to_string()),
                4 => json!({ "t": "events", "e": [Author::new(&"a".repeat(129)).set(1, "f", 1)] })
                    .to_string(),
                _ => whole[..number % whole.len()].to_owned(),
            };
            sender.send(message.as_bytes()).await;
            sleep(Duration::from_millis(1)).await;
        }
    };
    on_air!(flood(0..1_000));
    let kept = allocation_counter::measure(|| on_air!(flood(1_000..10_000))).bytes_current;
    // Reticulum keeps the hashes of up to a million packets, to drop their repetitions.
    assert!(kept < 2 << 20, "{kept} bytes");
    assert!(scene.stored().is_empty());

    on_air!(async {
        sender.send(whole.as_bytes()).await;
        settle().await;
    });
    assert_eq!(scene.stored().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn up_to_4096_early_events_wait() {
    play(async |mut scene| {
        scene.start().await;
        let mut team = Author::new("team");
        let events: Vec<_> = (0..4_100).map(|at| team.set(at, "depth", at)).collect();
        scene.send(&events[1..]).await;
        scene.send(&events[..1]).await;
        assert_eq!(scene.stored().len(), 4_097);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_feed_whose_gap_stays_keeps_no_other_from_waiting() {
    play(async |mut scene| {
        scene.start().await;
        let [mut stuck, mut team] = ["stuck", "team"].map(Author::new);
        let events: Vec<_> = (0..4_100).map(|at| stuck.set(at, "depth", at)).collect();
        scene.send(&events[1..]).await;
        let events = [team.set(1, "depth", 1), team.set(2, "depth", 2)];
        scene.send(&events[1..]).await;
        scene.send(&events[..1]).await;
        assert_eq!(scene.stored(), events);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn an_event_with_an_unreadable_time_shares_no_message_with_events_that_meshlogd_would_take() {
    play(async |mut scene| {
        scene.start().await;
        let [mut odd, mut team] = ["odd", "team"].map(Author::new);
        let events = [
            odd.set(1, "a", 1),
            odd.emit(json!(5), "x", json!({})),
            team.set(1, "b", 1),
        ];
        scene.send(&events).await;
        let expected = events.map(|event| json!({ "t": "events", "e": [event] }));
        assert_eq!(scene.ask(json!({})).await, expected);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn the_bridge_dials_a_node_that_it_hears_once_and_again_after_a_lost_link() {
    play(async |mut scene| {
        scene.start().await;
        let mut team = Author::new("team");
        scene
            .send(&[team.set(1, "depth", 1), team.set(2, "depth", 2)])
            .await;
        let minute = Duration::from_secs(60);
        sleep(7 * minute).await;
        let identity = MeshIdentity::derived(&[7; 32]);
        let late = MeshListener::open(
            scene.mesh.clone(),
            MeshService::MESHLOG,
            identity,
            600 * minute,
        )
        .await;
        for _ in 0..2 {
            let mut link = timeout(minute, late.accept()).await.unwrap().unwrap();
            let first = timeout(2 * minute, link.recv()).await.unwrap().unwrap();
            assert_eq!(first, br#"{"t":"frontier","f":{"team":1}}"#);
            assert!(timeout(10 * minute, late.accept()).await.is_err());
        }
    })
    .await;
}

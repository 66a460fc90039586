//! The directory of a bridge.

use dhlrs_meshlog::BridgeErrorKind;

use crate::peer::{Author, play};

#[tokio::test(start_paused = true)]
async fn a_torn_last_line_is_cut_and_a_whole_one_is_ended() {
    for cut_bytes in [9, 0] {
        play(async |mut scene| {
            let mut team = Author::new("team");
            let events = [1, 2, 3].map(|number| team.set(number, "depth", number));
            let text = format!("{}\n{}", events[0], events[1]);
            std::fs::write(scene.file(), &text[..text.len() - cut_bytes]).unwrap();
            scene.start().await;
            assert_eq!(scene.stored().len(), if cut_bytes == 0 { 2 } else { 1 });
            scene.send(&events).await;
            assert_eq!(scene.stored(), events);
        })
        .await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_appended_file_may_overlap_be_out_of_order_and_have_other_lines() {
    play(async |mut scene| {
        let mut team = Author::new("team");
        let [a, b, c] = [1, 2, 3].map(|number| team.set(number, "depth", number));
        let long = "x".repeat(3 << 20);
        let text = format!("{a}\n{c}\r\n\nno event\n{long}\n{a}\n{b}\n");
        std::fs::write(scene.file(), &text).unwrap();
        scene.start().await;
        assert_eq!(scene.shown("records.r.fields.depth").await, Some(3.into()));
        let answers = scene.ask(serde_json::json!({})).await;
        assert_eq!(answers[0]["e"], serde_json::json!([a, b, c]));
        assert!(std::fs::read_to_string(scene.file()).unwrap() == text);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_directory_has_one_bridge_and_keeps_its_author() {
    play(async |scene| {
        let first = scene.open().await.unwrap();
        assert_eq!(
            scene.open().await.unwrap_err().kind(),
            BridgeErrorKind::InUse
        );
        let author = first.author();
        drop(first);
        assert_eq!(scene.open().await.unwrap().author(), author);
    })
    .await;
}

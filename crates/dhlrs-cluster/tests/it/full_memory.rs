//! A cluster whose data fills the memory of its members.

use dhlrs_storage::Survival;
use dhlrs_wire::RefusalKind;

use crate::full_disks::fill;
use crate::lab::{Lab, until, wait_ms};

/// Room for 18 documents.
const LIMIT: u64 = 4_000_000;

#[tokio::test(start_paused = true)]
async fn the_fullest_running_voter_decides() {
    let mut lab = Lab::of_three().await;
    let [leader, small, _] = lab.by_role();
    lab[leader]
        .dqueue::<u8>("jobs")
        .await
        .unwrap()
        .push(7)
        .await
        .unwrap();
    lab.configure(|config| config.memory_max(LIMIT));
    lab.restart(small).await;
    lab.ready().await;
    wait_ms(5_000).await;
    assert_eq!(
        fill(&lab, leader, u64::MAX).await,
        Some(RefusalKind::StoreFull)
    );
    let documents = lab.labels(leader, "docs").len();
    assert!((18..=21).contains(&documents), "{documents}");
    wait_ms(2_000).await;
    assert_eq!(lab.problems(leader).await, ["memory_full"]);
    drop(lab[small].dlock("l").await.unwrap().lock().await.unwrap());
    assert!(
        lab[leader]
            .store()
            .set("sessions.of_a_user", 1)
            .await
            .is_err()
    );
    let jobs = lab[leader].dqueue::<u8>("jobs").await.unwrap();
    jobs.take()
        .await
        .unwrap()
        .retry("long ".repeat(500))
        .await
        .unwrap();
    jobs.take().await.unwrap().ack().await.unwrap();

    lab.crash(small, Survival::SyncedOnly).await;
    wait_ms(5_000).await;
    lab[leader].store().set("docs.more", 1).await.unwrap();
    lab.start(small).await;
    lab.ready().await;
    wait_ms(1_000).await;
    assert!(lab[leader].store().set("new", 1).await.is_err());
    drop(lab[small].dlock("l").await.unwrap().lock().await.unwrap());
    lab[small].store().remove("docs").await.unwrap();
    wait_ms(1_000).await;
    lab[leader].store().set("new", 1).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_member_catches_up_from_compressed_entries_unless_memory_is_short() {
    for (limit, has_history) in [(u64::MAX, true), (LIMIT, false)] {
        let mut lab = Lab::with(move |config| config.memory_max(limit)).await;
        let [leader, away, _] = lab.by_role();
        lab.crash(away, Survival::SyncedOnly).await;
        assert_eq!(fill(&lab, leader, 2).await, None);
        lab[leader].store().set("docs.last", 1).await.unwrap();
        lab.configure(|config| config);
        lab.start(away).await;
        lab.ready().await;
        until("the member has all writes", || {
            lab.labels(away, "docs").len() == 3
        })
        .await;
        assert_eq!(lab.report(away).await.stores[0].oldest == 1, has_history);
    }
}

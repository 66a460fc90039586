//! Members that close, drain, or never vote.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use dhlrs_cluster::ClusterConfig;
use dhlrs_storage::Survival;
use dhlrs_wire::DrainState;
use futures_util::future::join_all;
use tokio::time::Instant;

use crate::lab::{Lab, wait_ms};

async fn close_together(lab: &mut Lab, places: &[usize]) {
    join_all(places.iter().map(|at| lab[*at].close())).await;
    lab.members.retain(|at, _| !places.contains(at));
}

async fn drain(lab: &Lab, at: usize, is_wanted: bool) -> Option<DrainState> {
    lab[at]
        .store()
        .drain(is_wanted, Duration::from_secs(5))
        .await
        .unwrap();
    wait_ms(1_000).await;
    lab.report(at).await.stores[0]
        .cluster
        .as_ref()
        .unwrap()
        .drain
}

#[tokio::test(start_paused = true)]
async fn voters_that_close_together_hand_their_votes_to_the_new_members() {
    for (size, shards, new, state) in [
        (3, 1, 3, "3 of 3"),
        (3, 3, 3, "3 of 3"),
        (3, 1, 2, "2 of 3"),
        (1, 1, 1, "1 of 1"),
    ] {
        let mut lab = Lab::with(move |config| config.size(size).shards(shards)).await;
        lab[0].store().set("kept", 1).await.unwrap();
        for at in 3..3 + new {
            lab.start(at).await;
        }
        lab.ready().await;
        close_together(&mut lab, &[0, 1, 2]).await;
        lab.ready().await;
        lab[3].store().set("kept", 2).if_present().await.unwrap();
        assert_eq!(lab[3].state(), format!("shop: ready, {state}"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_member_waits_for_a_late_heir_until_its_drain_timeout_and_then_warns() {
    for (timeout_s, warns) in [(3, true), (30, false)] {
        let log = Arc::new(Mutex::new(String::new()));
        let lines = log.clone();
        let mut lab = Lab::with(move |config| {
            let lines = lines.clone();
            let config = config
                .election_timeout(Duration::from_secs(6))
                .drain_timeout(Duration::from_secs(timeout_s));
            config.report(move |line| lines.lock().unwrap().push_str(line))
        })
        .await;
        lab.start(3).await;
        lab.disks[&3].set_capacity_bytes(Some(0));
        wait_ms(1_500).await;
        let (leaving, began) = (lab.by_role()[1], Instant::now());
        let repair = async {
            wait_ms(4_000).await;
            lab.disks[&3].set_capacity_bytes(None);
        };
        let (took, ()) = tokio::join!(
            async {
                lab[leaving].close().await;
                began.elapsed()
            },
            repair
        );
        assert!(took <= Duration::from_secs(timeout_s));
        let log = log.lock().unwrap();
        assert_eq!(
            (
                log.contains("stopping before this member has handed over its vote"),
                took.as_secs() < 4
            ),
            (warns, warns),
            "{log}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_second_voter_is_drained_only_when_a_new_member_keeps_the_majority() {
    let mut lab = Lab::of_three().await;
    let [first, second, last] = lab.by_role();
    assert_eq!(drain(&lab, first, true).await, Some(DrainState::Drained));
    assert!(!lab[first].is_leader());
    assert_eq!(drain(&lab, second, true).await, Some(DrainState::Needed));
    assert_eq!(drain(&lab, second, false).await, None);
    lab.start(3).await;
    lab.ready().await;
    assert_eq!(drain(&lab, second, true).await, Some(DrainState::Drained));
    for at in [first, second] {
        lab.crash(at, Survival::SyncedOnly).await;
    }
    lab[last]
        .store()
        .set("after", 1)
        .timeout(Duration::from_millis(100))
        .await
        .unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_member_that_never_votes_is_ready_beside_a_missing_voter_and_founds_nothing() {
    let mut lab = Lab::of_three().await;
    lab.crash(2, Survival::SyncedOnly).await;
    lab.configure(ClusterConfig::never_vote);
    lab.start(3).await;
    wait_ms(20_000).await;
    assert_eq!(lab[3].state(), "shop: ready, 2 of 3, not voting");
    lab[3].store().set("x", 1).await.unwrap();

    close_together(&mut lab, &[0, 1, 3]).await;
    lab.configure(|config| config.size(1).never_vote());
    lab.start(4).await;
    wait_ms(20_000).await;
    assert!(
        lab[4].state().ends_with("start 1 more"),
        "{}",
        lab[4].state()
    );
    lab.configure(|config| config.size(1));
    lab.start(5).await;
    lab.ready().await;
}

#[tokio::test(start_paused = true)]
async fn the_leader_is_never_drained_while_a_voter_hangs() {
    let lab = Lab::of_three().await;
    let [leader, _, hung] = lab.by_role();
    lab.stall(hung);
    wait_ms(5_000).await;
    lab[leader]
        .store()
        .drain(true, Duration::from_secs(5))
        .await
        .unwrap();
    for _ in 0..250 {
        assert!(!lab[leader].state().contains("drained"));
        wait_ms(20).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_learner_is_not_ready_beside_a_leader_without_a_majority() {
    let mut lab = Lab::of_three().await;
    lab.start(3).await;
    lab.ready().await;
    let [_, followers @ ..] = lab.by_role();
    followers.into_iter().for_each(|at| lab.stall(at));
    wait_ms(4_000).await;
    for _ in 0..100 {
        assert!(!lab[3].state().contains("ready"), "{}", lab[3].state());
        wait_ms(100).await;
    }
}

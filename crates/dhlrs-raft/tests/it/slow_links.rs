//! Members behind thin or long links.

use std::time::Duration;

use dhlrs_storage::Survival;

use crate::group::{Group, get, run, set, until, wait_ms};

/// 500 kbit/s.
const THIN_BYTES_PER_MS: u64 = 62;
const LARGE_BYTES: u64 = 250_000;

fn large() -> String {
    "x".repeat(LARGE_BYTES as usize)
}

#[test]
fn large_writes_pass_a_slow_link_once_and_reads_go_on_meanwhile() {
    run(async {
        let (mut group, [leader, a, b], session) = Group::of_three().await;
        group.slow_down(5, THIN_BYTES_PER_MS);
        let writes =
            [1, 2, 3, 4, 5].map(|n| group.ask(leader, set(session, n, &n.to_string(), &large())));
        wait_ms(6_000).await;
        group.answer(group.ask(a, get("1"))).await.unwrap();
        assert_eq!(
            group.copy(leader).0,
            1,
            "the read has waited for the later writes"
        );
        for write in writes {
            group.answer(write).await.unwrap();
        }
        group.settle().await;
        group.crash(leader, Survival::SyncedOnly);
        group
            .write(group.leader(&[a, b]).await, set(session, 6, "6", ""))
            .await;
        assert_eq!(group.sent_bytes() / LARGE_BYTES, 2 * 5);
    });
}

#[test]
fn a_new_member_is_current_and_votes_only_when_it_has_the_data() {
    for checkpoint_bytes_min in [1_000, u64::MAX] {
        run(async {
            let mut group = Group::new(3);
            group.options.checkpoint_bytes_min = checkpoint_bytes_min;
            let ([leader, gone, _], session) = group.start_three().await;
            for n in 1..=8 {
                group
                    .write(leader, set(session, n, &n.to_string(), &large()))
                    .await;
                wait_ms(200).await;
            }
            group.crash(gone, Survival::SyncedOnly);
            group.slow_down(5, THIN_BYTES_PER_MS);
            group.start(3).await.unwrap();
            let counts = || {
                group.member(3).status().is_current
                    || group.member(leader).status().voters_alive == 3
            };
            until("the new member counts", || counts().then_some(())).await;
            assert_eq!(group.copy(3).0, 8);
        });
    }
}

#[test]
fn far_members_name_the_election_timeout_with_which_they_work() {
    run(async {
        let mut group = Group::new(3);
        group.slow_down(250, 10_000);
        for at in 0..3 {
            group.start(at).await.unwrap();
        }
        let advice = "has too high a network latency: use --election-timeout 4s";
        until(advice, || {
            (0..3).find(|at| group.problems(*at).contains(advice))
        })
        .await;

        let mut group = Group::new(3);
        group.options.election_timeout = Duration::from_secs(4);
        group.slow_down(250, 10_000);
        let ([leader, a, b], session) = group.start_three().await;
        wait_ms(60_000).await;
        group
            .write(leader, set(session, 1, "first", &large()))
            .await;
        assert_eq!(group.problems(leader), "");
        group.crash(leader, Survival::SyncedOnly);
        group
            .write(group.leader(&[a, b]).await, set(session, 2, "second", ""))
            .await;
        group.all_have(&["first", "second"]).await;
    });
}

#[test]
fn a_lost_heartbeat_does_not_end_the_lead() {
    run(async {
        let (group, [leader, ..], _) = Group::of_three().await;
        group.slow_down(60_000, 10_000);
        wait_ms(250).await;
        // The new wires lack the messages that were in flight.
        group.slow_down(1, 10_000);
        for _ in 0..50 {
            wait_ms(100).await;
            assert!(group.member(leader).status().leads);
        }
    });
}

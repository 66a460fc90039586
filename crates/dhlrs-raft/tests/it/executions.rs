//! Executions in which a change of the leader meets a ticket or a read. `planted_faults` runs five of them again.

use dhlrs_storage::Survival;
use dhlrs_wire::{RefusalKind, Reply};

use crate::group::{Group, SMALL_BYTES, get, large, run, set, until, wait_ms};

/// Deposes leaders until this member is elected.
async fn make_leader(group: &Group, wanted: usize) {
    group.heal();
    let mut leader = group.leader(&[0, 1, 2]).await;
    while leader != wanted {
        group.settle().await;
        group.isolate(leader);
        leader = group.leader(&[(leader + 1) % 3, (leader + 2) % 3]).await;
        group.heal();
    }
}

#[test]
fn the_next_leader_gives_the_kept_answer() {
    run(async {
        let (mut group, [leader, a, b], session) = Group::of_three().await;
        // The followers get the ticket, and the leader never hears that.
        group.let_pass(move |_, to, _| to != leader);
        let lost = group.ask(leader, set(session, 1, "once", "1"));
        wait_ms(100).await;
        assert!(group.answered(lost).is_none());
        group.crash(leader, Survival::SyncedOnly);
        let next = group.leader(&[a, b]).await;
        assert_eq!(group.copy(next).1, ["once"]);
        assert_eq!(group.write(next, set(session, 2, "then", "2")).await, 2);
        assert_eq!(group.write(next, set(session, 1, "once", "1")).await, 1);
        group.all_have(&["once", "then"]).await;
    });
}

#[test]
pub(crate) fn a_ticket_that_was_taken_back_and_lost_is_judged_anew() {
    run(async {
        let (group, [leader, a, b], session) = Group::of_three().await;
        group.isolate(leader);
        let in_flight = group.ask(leader, set(session, 1, "first", "1"));
        let gathering = group.ask(leader, set(session, 2, "second", "2"));
        assert!(group.answer(in_flight).await.unwrap_err().outcome_unknown());
        assert!(!group.answer(gathering).await.unwrap_err().outcome_unknown());
        group.leader(&[a, b]).await;
        make_leader(&group, leader).await;
        assert_eq!(group.write(leader, set(session, 1, "first", "1")).await, 1);
        assert_eq!(group.write(leader, set(session, 2, "second", "2")).await, 2);
        group.all_have(&["first", "second"]).await;
    });
}

#[test]
pub(crate) fn a_leader_that_regains_its_majority_first_settles_its_old_ticket() {
    run(async {
        let (group, [leader, ..], session) = Group::of_three().await;
        let other = group.open_session(leader).await;
        group.let_pass(|_, _, _| false);
        let old = group.ask(leader, set(session, 1, "old", &large()));
        assert!(group.answer(old).await.unwrap_err().outcome_unknown());
        // Heartbeats pass again, and the ticket does not. No follower can reach the other.
        group.let_pass(move |from, to, bytes| {
            (from == leader || to == leader) && bytes < SMALL_BYTES
        });
        wait_ms(6_000).await;
        let early = group.ask(leader, set(other, 1, "new", "1"));
        assert_eq!(
            group.answered(early).map(|own| own.unwrap_err().kind()),
            Some(RefusalKind::Unavailable)
        );
        group.let_pass(move |from, to, _| from == leader || to == leader);
        group.leader(&[leader]).await;
        assert_eq!(group.write(leader, set(other, 1, "new", "1")).await, 2);
        group.all_have(&["old", "new"]).await;
    });
}

#[test]
pub(crate) fn a_ticket_of_an_old_lead_is_dropped() {
    run(async {
        let (group, [leader, ..], session) = Group::of_three().await;
        group.delay_proposals(leader);
        let old = group.ask(leader, set(session, 1, "once", "1"));
        group.let_pass(|_, _, _| false);
        assert!(group.answer(old).await.unwrap_err().outcome_unknown());
        let delayed = group.take_delayed(leader).remove(0);
        make_leader(&group, leader).await;
        assert_eq!(group.write(leader, set(session, 1, "once", "1")).await, 1);
        group.hand_to_member(leader, delayed);
        wait_ms(1_000).await;
        group.all_have(&["once"]).await;
    });
}

#[test]
pub(crate) fn a_deposed_leader_answers_no_read_from_its_old_tree() {
    run(async {
        let (group, [leader, a, b], session) = Group::of_three().await;
        group.isolate(leader);
        group
            .write(group.leader(&[a, b]).await, set(session, 1, "new", "1"))
            .await;
        let read = group.ask(leader, get("new"));
        wait_ms(3_000).await;
        assert!(group.answered(read).is_none());
        group.heal();
        assert!(matches!(group.answer(read).await, Ok(Reply::Page(page)) if page.rows.len() == 1));
    });
}

#[test]
pub(crate) fn a_wiped_member_does_not_vote_in_the_place_of_its_former_self() {
    run(async {
        let (mut group, [leader, wiped, behind], session) = Group::of_three().await;
        group.isolate(behind);
        group
            .write(leader, set(session, 1, "acknowledged", &large()))
            .await;
        group.crash(wiped, Survival::SyncedOnly);
        group.disks.remove(&wiped);
        // The new process learns its group, and gets no ticket.
        group.let_pass(|_, _, bytes| bytes < SMALL_BYTES);
        group.start(wiped).await.unwrap();
        until("it has a group", || {
            group.member(wiped).status().has_group.then_some(())
        })
        .await;
        group.isolate(leader);
        wait_ms(10_000).await;
        group.heal();
        group.all_have(&["acknowledged"]).await;
    });
}

#[test]
fn five_processes_that_start_at_once_found_one_group() {
    for _ in 0..10 {
        run(async {
            let mut group = Group::new(3);
            for at in 0..5 {
                group.start(at).await.unwrap();
            }
            let leader = group.leader(&[0, 1, 2, 3, 4]).await;
            let session = group.open_session(leader).await;
            group.write(leader, set(session, 1, "one", "1")).await;
            group.all_have(&["one"]).await;
            let statuses = (0..5).map(|at| group.member(at).status());
            assert_eq!(statuses.filter(|status| status.is_voter).count(), 3);
        });
    }
}

#[test]
fn nothing_is_lost_when_each_member_in_turn_is_wiped() {
    run(async {
        let (mut group, order, session) = Group::of_three().await;
        for (counter, at) in (1..).zip(order) {
            let leader = group.leader(&order).await;
            group
                .write(leader, set(session, counter, &counter.to_string(), "x"))
                .await;
            group.crash(at, Survival::SyncedOnly);
            group.disks.remove(&at);
            group.start(at).await.unwrap();
            group.settle().await;
            assert!(group.member(at).status().is_voter);
        }
        group.all_have(&[1, 2, 3]).await;
    });
}

#[test]
fn a_closing_leader_hands_over_its_lead_and_its_vote() {
    run(async {
        let (mut group, [leader, a, b], session) = Group::of_three().await;
        group.start(3).await.unwrap();
        group.settle().await;
        let began = tokio::time::Instant::now();
        group.member(leader).hand_over().await;
        assert!(
            began.elapsed().as_millis() < 600,
            "an election would take {:?}",
            began.elapsed()
        );
        wait_ms(100).await;
        group.crash(leader, Survival::SyncedOnly);
        group.crash(a, Survival::SyncedOnly);
        group
            .write(group.leader(&[b, 3]).await, set(session, 1, "after", "1"))
            .await;
    });
}

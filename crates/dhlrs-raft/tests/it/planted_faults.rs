//! Each planted fault makes an execution fail that passes without it.

use dhlrs_store::StrongFault;

use crate::{executions, list};

fn is_found(fault: StrongFault, execution: fn()) {
    let planted = std::thread::spawn(move || {
        fault.plant();
        execution();
    });
    assert!(planted.join().is_err(), "{fault:?} was not found");
}

#[test]
fn no_empty_entry_before_leading() {
    is_found(
        StrongFault::NoEmptyEntry,
        executions::a_leader_that_regains_its_majority_first_settles_its_old_ticket,
    );
}

#[test]
fn a_ticket_of_an_old_lead_proposed() {
    is_found(
        StrongFault::OldGroupProposed,
        executions::a_ticket_of_an_old_lead_is_dropped,
    );
}

#[test]
fn counters_not_taken_back() {
    is_found(
        StrongFault::CountersKept,
        executions::a_ticket_that_was_taken_back_and_lost_is_judged_anew,
    );
    is_found(
        StrongFault::CountersKept,
        list::each_write_is_applied_once_and_each_read_is_new,
    );
}

#[test]
fn a_read_without_confirm() {
    is_found(
        StrongFault::ReadUnconfirmed,
        executions::a_deposed_leader_answers_no_read_from_its_old_tree,
    );
    is_found(
        StrongFault::ReadUnconfirmed,
        list::each_write_is_applied_once_and_each_read_is_new,
    );
}

#[test]
fn a_member_id_used_twice() {
    is_found(
        StrongFault::MemberIdReused,
        executions::a_wiped_member_does_not_vote_in_the_place_of_its_former_self,
    );
}

//! The queues of locks.

use dhlrs_store::{Input, RequestId, port};
use dhlrs_wire::{AnyReply, AnyRequest, Extra, LockRequest, RefusalKind};

use crate::bench::{Bench, intent, local, path, set};

type Answer = Option<Result<u64, RefusalKind>>;
const BUSY: Answer = Some(Err(RefusalKind::PreconditionFailed));

fn request(number: u64) -> LockRequest {
    LockRequest {
        path: path("dock.crane"),
        label: format!("holder-{number}"),
        name: String::new(),
        ttl_ms: 60_000,
        wait_ms: u64::MAX,
    }
}

fn id(number: u64) -> RequestId {
    RequestId(u64::MAX - number)
}

/// The token or the refusal. `None`: the store holds the request back.
fn send(bench: &mut Bench, number: u64, request: LockRequest) -> Answer {
    let input = port::Input::Request {
        id: id(number),
        caller: local(),
        principal: None,
        timeout_ms: 5_000,
        request: AnyRequest::Lock(Box::new(request)),
    };
    let mut outputs = Vec::new();
    (bench.store).step(bench.now, input, port::Turn::Ends, &mut outputs);
    outputs.into_iter().find_map(|output| match output {
        port::Output::Answer { result, .. } => Some(match result {
            Ok(AnyReply::Written(written)) => Ok(written.revision.number),
            other => Err(other.unwrap_err().kind()),
        }),
        _ => None,
    })
}

fn ask(bench: &mut Bench, number: u64) -> Answer {
    send(bench, number, request(number))
}

fn join(bench: &mut Bench, number: u64) {
    assert_eq!([ask(bench, number), ask(bench, number)], [BUSY, None]);
}

/// Holder 0 has the lock.
fn with_waiters(numbers: &[u64]) -> Bench {
    let mut bench = Bench::in_memory();
    assert_eq!(ask(&mut bench, 0), Some(Ok(1)));
    for number in numbers {
        join(&mut bench, *number);
    }
    bench
}

fn holder(bench: &Bench) -> Option<u64> {
    let lock = bench.store.published().node(&path("dock.crane"))?;
    let label = lock.child_at(0)?.label().as_str();
    label.strip_prefix("holder-")?.parse().ok()
}

/// Frees the lock, and returns the next holder.
fn release(bench: &mut Bench) -> Option<u64> {
    bench.remove("dock");
    holder(bench)
}

/// Tries to take the lock as a client of 47a1107 does.
fn poll(bench: &mut Bench, number: u64) -> bool {
    let request = request(number);
    let intent = intent([0; 16], 0, request.edits().unwrap());
    let extra = Extra::Expire {
        ttl: Some(request.ttl()),
        path: request.path,
    };
    let id = bench.write_with(local(), intent, vec![extra]);
    bench.answer(id).unwrap().is_ok()
}

#[test]
fn the_write_that_frees_a_lock_grants_it_in_the_order_of_arrival() {
    let mut bench = with_waiters(&[3, 1, 2]);
    assert_eq!(bench.store.lock_waiters(), 3);
    for next in [3, 1, 2] {
        assert_eq!(release(&mut bench), Some(next));
        assert!(bench.answer(id(next)).unwrap().is_ok());
    }
    assert_eq!((release(&mut bench), bench.store.lock_waiters()), (None, 0));
}

#[test]
fn a_retry_of_the_holder_renews_the_lock_and_gets_the_same_token() {
    let mut bench = with_waiters(&[]);
    bench.set("other", 1);
    bench.pass_ms(50_000);
    assert_eq!(ask(&mut bench, 0), Some(Ok(1)));
    bench.pass_ms(59_900);
    join(&mut bench, 1);
    bench.pass_ms(100);
    assert_eq!(holder(&bench), Some(1));
}

#[test]
fn a_waiter_keeps_its_place_between_requests_and_is_passed_while_it_is_silent() {
    let mut bench = with_waiters(&[1, 2, 3]);
    bench.pass_ms(1_050);
    assert!(bench.answer(id(1)).unwrap().is_err());
    assert_eq!([3, 2].map(|number| ask(&mut bench, number)), [None; 2]);
    assert_eq!(release(&mut bench), None);
    bench.pass_ms(550);
    assert_eq!(holder(&bench), Some(2));
    assert_eq!(ask(&mut bench, 1), None);
    assert_eq!(release(&mut bench), Some(1));
}

#[test]
fn a_waiter_that_has_given_up_gets_no_lock() {
    let mut bench = with_waiters(&[1, 2, 3, 4]);
    bench.handle(Input::Cancel(id(1)));
    let condition = Extra::Locked(request(2).holder().unwrap());
    let write = intent([0; 16], 0, vec![set("n", 1)]);
    bench.write_with(local(), write, vec![condition]);
    let mut brief = request(3);
    brief.wait_ms = 100;
    send(&mut bench, 3, brief);
    bench.pass_ms(150);
    assert_eq!(release(&mut bench), Some(4));
}

#[test]
fn a_poller_gets_its_turn_and_an_unused_turn_ends_all_its_places() {
    let mut bench = with_waiters(&[1]);
    assert_eq!([7, 8, 9].map(|number| poll(&mut bench, number)), [false; 3]);
    join(&mut bench, 2);
    assert_eq!([release(&mut bench), release(&mut bench)], [Some(1), None]);
    assert!(poll(&mut bench, 7));
    assert_eq!(release(&mut bench), None);
    bench.pass_ms(800);
    assert_eq!(holder(&bench), Some(2));
}

/// Lets a new waiter follow the holder. Returns the time in ms for which the lock has stayed free.
fn free_ms_before(bench: &mut Bench, number: u64) -> u64 {
    join(bench, number);
    release(bench);
    let mut free_ms = 0;
    while holder(bench).is_none() {
        ask(bench, number);
        bench.pass_ms(250);
        free_ms += 250;
    }
    free_ms
}

#[test]
fn a_silent_poller_gets_longer_turns_until_it_counts_as_gone() {
    let mut bench = with_waiters(&[]);
    assert!(!poll(&mut bench, 9));
    let turns_ms = [1, 2, 3, 4, 5].map(|number| {
        bench.pass_ms(10_000);
        free_ms_before(&mut bench, number)
    });
    assert_eq!(turns_ms, [750, 1_500, 3_000, 6_000, 0]);
}

#[test]
fn a_poller_that_was_late_gets_a_longer_turn_at_once() {
    let mut bench = with_waiters(&[]);
    for (number, turn_ms) in [(1, 750), (2, 1_500)] {
        assert!(!poll(&mut bench, 9));
        assert_eq!(free_ms_before(&mut bench, number), turn_ms);
    }
}

#[test]
fn the_limit_of_a_waiter_does_not_end_in_the_turn_of_a_poller() {
    let mut bench = with_waiters(&[]);
    assert!(!poll(&mut bench, 9));
    assert_eq!(release(&mut bench), None);
    let mut brief = request(1);
    brief.wait_ms = 300;
    send(&mut bench, 1, brief.clone());
    send(&mut bench, 1, brief);
    assert_eq!(holder(&bench), Some(1));
    assert_eq!(free_ms_before(&mut bench, 2), 750);
}

#[test]
fn a_queue_that_never_empties_leaves_a_turn_to_unknown_pollers() {
    let mut bench = with_waiters(&[1]);
    let first_gap = (2..100).find(|number| {
        join(&mut bench, *number);
        bench.pass_ms(400);
        release(&mut bench).is_none()
    });
    assert_eq!(first_gap, Some(53));
}

#[test]
fn a_full_queue_refuses_until_silent_waiters_are_forgotten() {
    let mut bench = with_waiters(&[]);
    assert!((1..=4_096).all(|number| ask(&mut bench, number) == BUSY));
    assert_eq!(ask(&mut bench, 5_000), Some(Err(RefusalKind::Overloaded)));
    bench.pass_ms(1_000);
    bench.pass_ms(11_000);
    assert_eq!(ask(&mut bench, 5_000), BUSY);
}

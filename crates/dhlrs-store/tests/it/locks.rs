//! The queues of locks.

use dhlrs_store::{Input, Output, RequestId, Turn};
use dhlrs_wire::{Extra, LockRequest, RefusalKind, Reply, Request};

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
    let input = Input::Request {
        id: id(number),
        caller: local(),
        principal: None,
        timeout_ms: 5_000,
        request: Request::Lock(Box::new(request)),
    };
    let mut outputs = Vec::new();
    (bench.store).step(bench.now, input, Turn::Ends, &mut outputs);
    outputs.into_iter().find_map(|output| match output {
        Output::Answer { result, .. } => Some(match result {
            Ok(Reply::Written(written)) => Ok(written.revision.number),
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

/// Tries to take the lock with a conditional write, without a place in the queue.
fn take_by_write(bench: &mut Bench, number: u64) -> bool {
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
fn a_conditional_write_and_the_queue_exclude_each_other() {
    let mut bench = with_waiters(&[]);
    assert!(!take_by_write(&mut bench, 7));
    join(&mut bench, 1);
    assert_eq!(release(&mut bench), Some(1));

    // The lock is free between two requests of the next waiter.
    assert_eq!(ask(&mut bench, 2), BUSY);
    assert_eq!(release(&mut bench), None);
    assert!(take_by_write(&mut bench, 7));
    assert_eq!((ask(&mut bench, 2), holder(&bench)), (None, Some(7)));
    assert_eq!(release(&mut bench), Some(2));
}

#[test]
fn a_queue_that_never_empties_never_leaves_the_lock_free() {
    let mut bench = with_waiters(&[1]);
    for number in 2..100 {
        join(&mut bench, number);
        bench.pass_ms(400);
        assert_eq!(release(&mut bench), Some(number - 1));
    }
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

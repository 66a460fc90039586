//! The queues of locks.

use dhlrs_bag::{Edit, GuardedEdit};
use dhlrs_store::{Input, Output, RequestId, Turn};
use dhlrs_wire::{Extra, LockRequest, RefusalKind, Reply, Request, Ttl};

use crate::bench::{Bench, intent, local, path, set, written};

type Answer = Option<Result<u64, RefusalKind>>;
const LOCK: &str = "dock.crane";
const BUSY: Answer = Some(Err(RefusalKind::PreconditionFailed));

fn request(number: u64) -> LockRequest {
    LockRequest {
        path: path(LOCK),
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

/// The holder, and then the waiters.
fn claims(bench: &Bench) -> Vec<u64> {
    let lock = bench.store.published().node(&path(LOCK));
    let claims = lock.into_iter().flat_map(|lock| lock.children());
    let numbers = claims.map(|claim| claim.label().as_str()["holder-".len()..].parse().unwrap());
    numbers.collect()
}

fn write_as(
    bench: &mut Bench,
    number: u64,
    edits: Vec<GuardedEdit>,
    extra: Option<Extra>,
) -> Result<(), RefusalKind> {
    let locked = Extra::Locked(path(&format!("{LOCK}.holder-{number}")));
    let extras = [locked].into_iter().chain(extra).collect();
    let id = bench.write_with(local(), intent([0; 16], 0, edits), extras);
    let answer = bench.answer(id).unwrap();
    answer.map(drop).map_err(|refusal| refusal.kind())
}

fn release(bench: &mut Bench, number: u64) -> Result<(), RefusalKind> {
    write_as(
        bench,
        number,
        vec![Edit::Remove { path: path(LOCK) }.into()],
        None,
    )
}

fn renew(bench: &mut Bench, number: u64) -> Result<(), RefusalKind> {
    write_as(bench, number, Vec::new(), Some(minute_of_the_lock()))
}

fn minute_of_the_lock() -> Extra {
    Extra::Expire {
        path: path(LOCK),
        ttl: Some(Ttl {
            ms: 60_000,
            is_held: true,
        }),
    }
}

/// Lets time pass, while a waiter asks once a second.
fn keep_asking(bench: &mut Bench, number: u64, seconds: u64) {
    for _ in 0..seconds {
        bench.pass_ms(1_000);
        assert_eq!(ask(bench, number), None);
    }
}

#[test]
fn the_write_that_frees_a_lock_grants_it_in_the_order_of_arrival() {
    let mut bench = with_waiters(&[3, 1, 2]);
    assert_eq!(bench.store.lock_waiters(), 3);
    for (former, next, token) in [(0, 3, 2), (3, 1, 3), (1, 2, 4)] {
        release(&mut bench, former).unwrap();
        let granted = written(bench.answer(id(next)).unwrap().unwrap());
        assert_eq!((claims(&bench)[0], granted.revision.number), (next, token));
    }
    release(&mut bench, 2).unwrap();
    assert_eq!((bench.shown(LOCK), bench.store.lock_waiters()), (None, 0));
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
    assert_eq!(claims(&bench), [1]);
    bench.pass_ms(59_999);
    assert_eq!(claims(&bench), [1]);
    bench.pass_ms(1);
    assert_eq!(bench.shown(LOCK), None);
}

#[test]
fn a_waiter_can_neither_write_nor_renew_and_leaves_alone() {
    let mut bench = with_waiters(&[1, 2]);
    let refused = Err(RefusalKind::PreconditionFailed);
    assert_eq!(write_as(&mut bench, 1, vec![set("n", 1)], None), refused);
    assert_eq!(renew(&mut bench, 1), refused);
    assert_eq!(
        [1, 1].map(|number| release(&mut bench, number)),
        [Ok(()), refused]
    );
    assert_eq!(claims(&bench), [0, 2]);
}

#[test]
fn a_waiter_keeps_its_place_while_it_asks_and_costs_no_revision() {
    let mut bench = with_waiters(&[1, 2]);
    let revision = bench.revision();
    keep_asking(&mut bench, 2, 9);
    assert_eq!(
        (claims(&bench), bench.revision()),
        (vec![0, 1, 2], revision)
    );
    keep_asking(&mut bench, 2, 40);
    assert_eq!(claims(&bench), [0, 2]);
}

#[test]
fn a_waiter_that_has_given_up_gets_no_lock() {
    let mut bench = with_waiters(&[1]);
    bench.handle(Input::Cancel(id(1)));
    let mut brief = request(2);
    brief.wait_ms = 100;
    assert_eq!(send(&mut bench, 2, brief.clone()), BUSY);
    assert_eq!(send(&mut bench, 2, brief), None);
    join(&mut bench, 3);
    bench.pass_ms(100);
    assert_eq!(claims(&bench), [0, 1, 3]);
    assert!(bench.answer(id(2)).unwrap().is_err());
    release(&mut bench, 0).unwrap();
    bench.pass_ms(1_900);
    assert_eq!(claims(&bench), [3]);
}

#[test]
fn a_waiter_that_returns_after_a_broken_connection_keeps_its_place() {
    let mut bench = with_waiters(&[1, 2]);
    bench.handle(Input::Cancel(id(1)));
    bench.pass_ms(500);
    keep_asking(&mut bench, 1, 5);
    assert_eq!(claims(&bench), [0, 1, 2]);
}

#[test]
fn the_waiters_of_a_removed_lock_are_told_at_once() {
    let mut bench = with_waiters(&[1, 2]);
    bench.remove("dock");
    assert!(
        [1, 2]
            .iter()
            .all(|number| bench.answer(id(*number)).unwrap().is_err())
    );
    assert!(matches!(ask(&mut bench, 2), Some(Ok(_))));
}

#[test]
fn a_lock_with_its_deadline_on_the_bag_stays_held_and_spares_its_waiters() {
    for is_renewed in [false, true] {
        let mut bench = Bench::in_memory();
        let edits = vec![set(&format!("{LOCK}.holder-7"), "old")];
        bench.write_with(
            local(),
            intent([0; 16], 0, edits),
            vec![minute_of_the_lock()],
        );
        if is_renewed {
            renew(&mut bench, 7).unwrap();
        }
        join(&mut bench, 1);
        keep_asking(&mut bench, 1, 59);
        assert_eq!(claims(&bench), [7, 1]);
        bench.pass_ms(1_000);
        assert_eq!(claims(&bench), [1]);
    }
}

#[test]
fn the_queue_outlasts_a_restart() {
    let mut bench = Bench::logged();
    for number in [0, 2, 1] {
        bench.request_of(local(), Request::Lock(Box::new(request(number))));
    }
    bench.now = bench.now.plus_ms(3_600_000);
    bench.restart();
    bench.pass_ms(9_000);
    assert_eq!(claims(&bench), [0, 2, 1]);
}

#[test]
fn a_full_queue_refuses_until_silent_waiters_are_forgotten() {
    let mut bench = with_waiters(&[]);
    assert!((1..=4_096).all(|number| ask(&mut bench, number) == BUSY));
    assert_eq!(ask(&mut bench, 5_000), Some(Err(RefusalKind::Overloaded)));
    bench.pass_ms(10_000);
    assert_eq!(ask(&mut bench, 5_000), BUSY);
}

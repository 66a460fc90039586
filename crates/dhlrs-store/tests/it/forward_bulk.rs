//! Messages of a forward that wait together share a request.

use dhlrs_store::{Input, OutgoingId, Output};
use dhlrs_wire::{Refusal, RefusalKind, Reply, Request, WriteOutcome};

use crate::bench::{Bench, resolvers};
use crate::forwards::{answer_session, done, forwarding, sent};

/// A forward whose session has just opened, with a message for each value.
fn waiting(values: &[&str]) -> Bench {
    let mut bench = Bench::of(forwarding(), resolvers());
    bench.take_held();
    for (number, value) in values.iter().enumerate() {
        bench.set(&format!("orders.o{number}"), *value);
    }
    answer_session(&mut bench, [1; 16]);
    bench
}

/// The shared requests since the last look, with their counters.
fn shared(bench: &mut Bench) -> Vec<(OutgoingId, Vec<u64>)> {
    let request = |output| match output {
        Output::OutgoingRequest {
            outgoing,
            request: Request::Writes(intents),
            ..
        } => (
            outgoing,
            intents.iter().map(|intent| intent.msg_id.counter).collect(),
        ),
        other => panic!("{other:?}"),
    };
    bench.take_held().into_iter().map(request).collect()
}

fn alone(bench: &mut Bench) -> Vec<u64> {
    sent(bench)
        .iter()
        .map(|(_, intent)| intent.msg_id.counter)
        .collect()
}

fn refuse(bench: &mut Bench, kind: RefusalKind) {
    let (outgoing, _) = shared(bench).remove(0);
    let result = Err(Refusal::new(kind, "no"));
    bench.handle(Input::OutgoingAnswered { outgoing, result });
}

#[test]
fn each_message_has_its_own_outcome() {
    let mut bench = waiting(&["a", "b", "c"]);
    let (outgoing, counters) = shared(&mut bench).remove(0);
    assert_eq!(counters, [1, 2, 3]);
    let written = WriteOutcome::at(bench.revision());
    let refused = |kind| Err(Refusal::new(kind, "no"));
    let outcomes = vec![
        Ok(written),
        refused(RefusalKind::Invalid),
        refused(RefusalKind::Overloaded),
    ];
    let result = Ok(Reply::Outcomes(outcomes));
    bench.handle(Input::OutgoingAnswered { outgoing, result });
    assert_eq!(bench.store.status().forwards[0].refused, 1);
    bench.pass_ms(100);
    assert_eq!(alone(&mut bench), [3]);
}

#[test]
fn a_large_message_travels_alone() {
    let mut bench = waiting(&["a", "b", &"c".repeat(40_000), "d", "e"]);
    let counters: Vec<_> = shared(&mut bench)
        .into_iter()
        .map(|(_, counters)| counters)
        .collect();
    assert_eq!(
        (counters, alone(&mut bench)),
        (vec![vec![1, 2], vec![4, 5]], vec![3])
    );
}

#[test]
fn after_a_lost_request_messages_go_alone_until_the_forward_has_caught_up() {
    let mut bench = waiting(&["a", "b"]);
    refuse(&mut bench, RefusalKind::Timeout);
    assert!(alone(&mut bench).is_empty());
    bench.pass_ms(100);
    let again = sent(&mut bench);
    assert_eq!(again.len(), 2);
    again
        .into_iter()
        .for_each(|(outgoing, _)| done(&mut bench, outgoing));
    bench.at_once = false;
    (0..3).for_each(|number| bench.set_later("orders.later", number));
    bench.at_once = true;
    bench.sync();
    assert_eq!(shared(&mut bench)[0].1, [4, 5]);
}

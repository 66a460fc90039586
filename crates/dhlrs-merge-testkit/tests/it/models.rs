//! Data models with a known outcome.

use std::sync::atomic::{AtomicI64, Ordering};

use dhlrs_merge_testkit::{CounterexampleKind, MergeTest, Sibling, Value};
use serde::{Deserialize, Serialize};

#[derive(Debug, Default, Serialize, Deserialize)]
struct Well {
    flags: i64,
    visits: i64,
}

fn well() -> MergeTest<Well> {
    MergeTest::new("well", &Well::default())
}

fn flags(test: &MergeTest<Well>) -> Result<(), CounterexampleKind> {
    let has_all = |well: &Well, bits: &[&u8]| bits.iter().all(|bit| well.flags & 1 << **bit != 0);
    test.check(0..8_u8, |well, bit| well.flags |= 1 << bit, has_all)
        .map_err(|error| error.kind())
}

#[test]
fn a_custom_policy_keeps_the_bits_that_a_built_in_one_loses() {
    let union = |values: &[Sibling]| {
        values
            .iter()
            .try_fold(0, |all, own| Some(all | own.value.as_int()?))
            .map(Value::from)
    };
    assert_eq!(
        flags(&well().policy("well.flags", "max")),
        Err(CounterexampleKind::Invariant)
    );
    assert_eq!(flags(&well().custom_policy("well.flags", union)), Ok(()));
}

#[test]
fn a_counter_needs_add_and_the_history_says_so_in_three_steps() {
    let is_sum =
        |well: &Well, amounts: &[&i64]| well.visits == amounts.iter().copied().sum::<i64>();
    let lost = well()
        .check(1..9_i64, |well, amount| well.visits += amount, is_sum)
        .unwrap_err();
    assert_eq!(lost.history().edits().collect::<Vec<_>>(), [&1, &1]);
    assert!(
        lost.to_string()
            .contains("visits: 1 }\nafter this history:\n  replica"),
        "{lost}"
    );
    well()
        .check_calls(
            1..9_i64,
            |replica, amount| replica.add("well.visits", *amount),
            is_sum,
        )
        .unwrap();
}

#[test]
fn an_impure_policy_makes_replicas_differ() {
    let calls = AtomicI64::new(100);
    let test = well().custom_policy("well.flags", move |_| {
        Some(calls.fetch_add(1, Ordering::Relaxed).into())
    });
    let error = test
        .check(1..9_i64, |well, flags| well.flags = *flags, |_, _| true)
        .unwrap_err();
    assert_eq!(error.kind(), CounterexampleKind::Diverged);
}

#[test]
fn each_other_failure_has_its_kind() {
    assert_eq!(
        flags(&well().policy("well.flags", "maximum")),
        Err(CounterexampleKind::Setup)
    );
    assert_eq!(
        flags(&well().policy("flags", "max")),
        Err(CounterexampleKind::Setup)
    );
    let kind = |path: &'static str| {
        let error = well()
            .check_calls(0..1, |replica, _| replica.set(path, "many"), |_, _| true)
            .unwrap_err();
        (error.kind(), error.history().steps().len())
    };
    assert_eq!(kind("well.visits"), (CounterexampleKind::Unreadable, 1));
    assert_eq!(kind("well..visits"), (CounterexampleKind::Refused, 1));
    let error = well()
        .check(0..9, |_, n| assert!(*n < 5), |_, _| true)
        .unwrap_err();
    assert_eq!(error.kind(), CounterexampleKind::Panicked);
    assert_eq!(error.history().edits().collect::<Vec<_>>(), [&5]);
}

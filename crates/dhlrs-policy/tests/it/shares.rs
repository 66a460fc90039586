//! Shares alone: labels, malformed writes, and the limits of a conflict and of a start.

use dhlrs_bag::{Bytes, LIST_ITEMS_MAX, List, VALUE_BYTES_MAX};
use dhlrs_clock::Stamp;
use dhlrs_identity::PublicKey;
use dhlrs_policy::{
    Policies, PolicyErrorKind, ShareLabel, ShareWriter, Shares, Sibling, Value, WithPolicy,
    merge_laws,
};

fn number(n: u64) -> Value {
    Value::Int(n as i64 % 5)
}

merge_laws!(
    max_keeps_the_laws,
    WithPolicy::new(dhlrs_policy::max),
    number
);
merge_laws!(
    first_keeps_the_laws,
    WithPolicy::new(dhlrs_policy::first),
    number
);
merge_laws!(
    all_keeps_the_laws,
    WithPolicy::new(dhlrs_policy::all),
    number
);

/// Shares of these names, each of another process.
fn shares<'a>(writes: impl IntoIterator<Item = (&'a str, Value)>) -> Shares {
    let mut shares = Shares::default();
    for (at, (name, value)) in writes.into_iter().enumerate() {
        let label = ShareLabel::parse(&format!("{name}~{at:032x}"));
        shares.push(
            label,
            Sibling::new(value, Stamp::ZERO, PublicKey::from_bytes([0; 32])),
        );
    }
    shares
}

fn list(items: impl IntoIterator<Item = i64>) -> Value {
    Value::List(
        List::new(items.into_iter().map(Value::Int).collect()).unwrap_or_else(|_| unreachable!()),
    )
}

fn shown(shares: &Shares) -> Option<(Value, Option<usize>)> {
    let shown = shares.show(&Policies::default())?;
    Some((shown.value, shown.conflict))
}

#[test]
fn a_function_with_a_memory_breaks_the_laws() {
    let calls = std::cell::Cell::new(0);
    let counting =
        WithPolicy::new(|_: &[Sibling]| Some(Value::Int(calls.replace(calls.get() + 1))));
    assert!((0..20).any(|seed| dhlrs_policy::laws::check(&counting, number, seed).is_err()));
}

#[test]
fn a_label_has_one_spelling() {
    let id = "0123456789abcdef0123456789abcdef";
    for name in ["sum", "max", "my_own-2"] {
        let label = format!("{name}~{id}");
        assert_eq!(ShareLabel::parse(&label).unwrap().to_string(), label);
    }
    let capitals = id.to_uppercase();
    for label in [
        format!("~{id}"),
        format!("Max~{id}"),
        format!("max~{capitals}"),
        format!("é{id}"),
        format!("max~+{}", &id[1..]),
    ] {
        assert_eq!(ShareLabel::parse(&label), None, "{label}");
    }
}

#[test]
fn malformed_shares_are_ignored() {
    let malformed = [
        ("sum", Value::Bytes(Bytes::new(&[0xff; 9]))),
        ("sum", list([1])),
        ("sum", list([-1, 5])),
        ("sum", 7.into()),
        ("max", Value::Null),
    ];
    assert_eq!(shown(&shares(malformed.clone())), None);
    let beside = malformed
        .into_iter()
        .chain([("min", 4.into()), ("min", 3.into())]);
    assert_eq!(shown(&shares(beside)), Some((3.into(), None)));
}

#[test]
fn a_conflict_shows_the_newest_items_that_fit() {
    let most = LIST_ITEMS_MAX as i64;
    let lists = shares([("all", list(0..most)), ("all", list([-1, -2]))]);
    assert_eq!(
        shown(&lists),
        Some((list((2..most).chain([-1, -2])), Some(2)))
    );
    let long = |letter: &str| Value::from(letter.repeat(128 << 10));
    let (value, _) = shown(&shares([
        ("all", long("a")),
        ("all", long("b")),
        ("all", 1.into()),
    ]))
    .unwrap();
    assert_eq!(value.as_list().unwrap(), [long("b"), 1.into()]);
}

#[test]
fn a_conflict_list_grows_beyond_the_limit_of_earlier_releases_only_with_a_larger_value() {
    let text = |letter: &str, kib: usize| Value::from(letter.repeat(kib << 10));
    for (kib, kept) in [(256, 0), (300, 2)] {
        let both = shares([("all", text("a", 100)), ("all", text("b", kib))]);
        assert_eq!(shown(&both).unwrap().0.as_list().unwrap().len(), kept);
    }
}

#[test]
fn a_result_over_the_limit_of_a_value_is_a_conflict() {
    let mut policies = Policies::default();
    policies
        .insert("long", |_| Some("x".repeat(VALUE_BYTES_MAX + 1).into()))
        .unwrap();
    let shown = shares([("long", 1.into()), ("long", 2.into())])
        .show(&policies)
        .unwrap();
    assert_eq!((shown.conflict, shown.lacks), (Some(2), None));
    for taken in ["long", "max", "sum", ""] {
        assert_eq!(
            policies.insert(taken, |_| None).unwrap_err().kind(),
            PolicyErrorKind::BadName
        );
    }
}

#[test]
fn a_set_lists_twelve_thousand_shares_and_not_fifteen_thousand() {
    let set = |count| {
        let shares = shares(std::iter::repeat_n(("sum", list([1, 1])), count));
        shares.set(
            &0.into(),
            None,
            &mut ShareWriter::new(1),
            &Policies::default(),
        )
    };
    assert!(!set(12_000).unwrap().unwrap().clears);
    assert_eq!(
        set(15_000).unwrap_err().kind(),
        PolicyErrorKind::TooManyShares
    );
}

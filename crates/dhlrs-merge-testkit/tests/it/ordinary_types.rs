//! After any two concurrent updates, a value of an ordinary type loads, and has no part that contradicts its variant.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::ops::Bound;
use std::time::{Duration, UNIX_EPOCH};

use dhlrs_merge_testkit::{MergeTest, TestDocuments, TestReplica};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

macro_rules! data {
    ($($item:item)*) => { $(#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)] $item)* }
}

data! {
    struct Holder<T> { name: String, value: T }
    struct Due { day: u8, hour: u8 }
    struct Ticket { due: Due, owner: Option<Due> }
    struct Sparse<T> { id: u8, #[serde(skip_serializing_if = "Option::is_none")] part: Option<T> }
    enum Colour { Red, Green, Blue }
    enum State { Open, Cancelled, Assigned { to: String }, Lost(u8), Split(u8, u8) }
    enum Route { Home, Leg(Due, Due) }
    enum Nested { Idle, Busy(State), Late(Due) }
    #[serde(tag = "type")]
    enum Pay { Cash, Card { holder: String, number: u32 }, Bank { holder: String, iban: String } }
    #[serde(tag = "type")]
    enum Discount { Percent { amount: u16 }, Cents { amount: u16 } }
    #[serde(tag = "type")]
    enum Wrapped { Early(Due), Late(Due) }
    #[serde(tag = "t", content = "c")]
    enum Shape { Dot, Circle(u8), Label(String), Box { wide: u8, high: u8 } }
    #[serde(untagged)]
    enum Contact { Name(String), Phone { prefix: u8, number: u32 }, Post { street: String, number: u32 } }
    #[serde(untagged)]
    enum Limits { Numbers { low: u8, high: u8 }, Words { low: String, high: String } }
    struct Flat { id: u8, #[serde(flatten)] discount: Discount }
}

trait Data: Clone + Debug + PartialEq + Serialize + DeserializeOwned {}

impl<T: Clone + Debug + PartialEq + Serialize + DeserializeOwned> Data for T {}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Save {
    Update,
    SetFrom,
}

const BOTH: &[Save] = &[Save::Update, Save::SetFrom];

#[test]
fn an_indivisible_value_is_one_that_was_written() {
    let ms = Duration::from_millis;
    indivisible(&[ms(1_500), ms(500), ms(1_000), ms(2_001)]);
    indivisible(&[1_500, 500, 1_000].map(|since| UNIX_EPOCH + ms(since)));
    indivisible(&[10..20, 13..20, 10..12]);
    indivisible(&[10..=20, 13..=20, 10..=12]);
    indivisible(&[ms(1)..ms(9_000), ms(5_000)..ms(9_000), ms(1)..ms(2)]);
    indivisible(&[None, Some(ms(1_500)), Some(ms(500)), Some(ms(1_000))]);
    indivisible(&[Colour::Red, Colour::Green, Colour::Blue]);
    indivisible(&[None, Some(1), Some(2)]);
    indivisible(&[(1, 1), (1, 2), (2, 1)]);
}

#[test]
fn an_enum_has_one_variant_in_each_representation() {
    let cents = |amount| Discount::Cents { amount };
    let percent = Discount::Percent { amount: 10 };
    let bank = Pay::Bank {
        holder: "Ana".into(),
        iban: "DE02".into(),
    };
    let card = |number| Pay::Card {
        holder: "Ana".into(),
        number,
    };
    let square = |wide| Shape::Box { wide, high: 1 };
    let phone = |number| Contact::Phone { prefix: 49, number };
    let post = Contact::Post {
        street: "Elm".into(),
        number: 1,
    };
    indivisible(&states());
    indivisible(&[Pay::Cash, card(1), card(2), bank]);
    indivisible(&[cents(50), cents(90), percent.clone()]);
    indivisible(&[
        Wrapped::Early(due(1, 1)),
        Wrapped::Early(due(2, 1)),
        Wrapped::Late(due(1, 2)),
    ]);
    indivisible(&[
        Shape::Dot,
        Shape::Circle(1),
        Shape::Circle(2),
        Shape::Label("a".into()),
        square(1),
        square(2),
    ]);
    indivisible(&[
        Contact::Name("Ana".into()),
        Contact::Name("Bob".into()),
        phone(1),
        phone(2),
        post,
    ]);
    indivisible(&[Ok(1), Ok(2), Err("late".to_owned()), Err("lost".to_owned())]);
    indivisible(&[
        Bound::Unbounded,
        Bound::Included(1),
        Bound::Included(2),
        Bound::Excluded(1),
    ]);
    indivisible(&[
        Nested::Idle,
        Nested::Busy(State::Open),
        Nested::Busy(State::Lost(1)),
        Nested::Busy(assigned("Bob")),
        Nested::Late(due(1, 1)),
    ]);
    indivisible(&[cents(50), cents(90), percent].map(|discount| Flat { id: 1, discount }));
}

#[test]
fn a_tuple_or_an_array_keeps_its_length() {
    indivisible(&states().map(|state| (1, state)));
    indivisible(&[
        (due(1, 1), assigned("Ana")),
        (due(2, 2), assigned("Ana")),
        (due(3, 3), assigned("Bob")),
        (due(1, 1), State::Lost(1)),
    ]);
    let days = |first, second| [due(first, first), due(second, second)];
    indivisible(&[days(1, 2), days(2, 1), days(3, 2), days(4, 2), days(1, 5)]);
    indivisible(&[None, Some(days(1, 2)), Some(days(3, 4)), Some(days(2, 1))]);
    let leg = |first, second| Route::Leg(due(first, 0), due(second, 0));
    indivisible(&[Route::Home, leg(1, 2), leg(3, 2), leg(4, 2), leg(2, 1)]);
    indivisible(&[
        [[1, 2], [3, 4]],
        [[5, 6], [3, 4]],
        [[3, 4], [1, 2]],
        [[7, 8], [1, 2]],
    ]);
}

#[test]
fn untagged_variants_with_equal_fields_stay_apart_in_an_update() {
    let numbers = |low| Limits::Numbers { low, high: 9 };
    let words = |low: &str| Limits::Words {
        low: low.into(),
        high: "z".into(),
    };
    races(
        &[numbers(1), numbers(2), words("a"), words("b")],
        &[Save::Update],
        is_either,
    );
}

#[test]
fn an_optional_value_is_whole_or_absent() {
    indivisible(&[None, Some(due(5, 9)), Some(due(6, 9))]);
    indivisible(&[
        None,
        Some(State::Open),
        Some(State::Lost(1)),
        Some(assigned("Ana")),
        Some(assigned("Bob")),
    ]);
    let sparse = |part| Sparse { id: 1, part };
    indivisible(&[None, Some(due(5, 9)), Some(due(6, 9))].map(sparse));
    let sparse = |part| Sparse { id: 1, part };
    indivisible(
        &[
            None,
            Some(State::Open),
            Some(State::Lost(1)),
            Some(assigned("Ana")),
            Some(assigned("Bob")),
        ]
        .map(sparse),
    );
    let lists = [None, Some(vec![1]), Some(vec![1, 2]), Some(vec![3])];
    races(&lists, BOTH, |_, _| true);
}

#[test]
fn collections_and_nested_structs_load() {
    let ticket = |day, owner| Ticket {
        due: due(day, 9),
        owner,
    };
    races(
        &[
            ticket(1, None),
            ticket(2, None),
            ticket(1, Some(due(1, 1))),
            ticket(1, Some(due(1, 2))),
        ],
        BOTH,
        |_, _| true,
    );
    let sets = [&["a"][..], &["a", "b"], &["c"], &[]]
        .map(|tags| BTreeSet::from_iter(tags.iter().map(ToString::to_string)));
    races(&sets, BOTH, |_, _| true);
    let maps = states().map(|state| BTreeMap::from([("k".to_owned(), state)]));
    races(
        &[&maps[..], &[BTreeMap::new()]].concat(),
        BOTH,
        |merged, [early, late]| merged.is_empty() || merged == early || merged == late,
    );
    races(
        &states().map(|state| vec![assigned("Eve"), state]),
        BOTH,
        |_, _| true,
    );
}

#[test]
fn the_later_of_two_replacements_wins() {
    let values = [
        State::Open,
        State::Cancelled,
        State::Lost(1),
        State::Split(1, 2),
        assigned("Ana"),
    ];
    races(&values, BOTH, |merged, [_, late]| merged == late);
}

#[test]
fn three_replicas_agree_on_a_value_that_loads() {
    let values = [
        None,
        Some(Nested::Idle),
        Some(Nested::Late(due(1, 1))),
        Some(Nested::Late(due(2, 1))),
    ];
    let values = [
        &values[..],
        &states().map(|state| Some(Nested::Busy(state))),
    ]
    .concat();
    let test = MergeTest::new("doc", &holder(&values[0]));
    let was_written = |doc: &Holder<_>, edits: &[&usize]| {
        edits.is_empty() || edits.iter().any(|at| values[**at] == doc.value)
    };
    test.check(
        0..values.len(),
        |doc, at| doc.value = values[*at].clone(),
        was_written,
    )
    .unwrap();
}

fn indivisible<T: Data>(values: &[T]) {
    races(values, BOTH, is_either);
}

fn is_either<T: Data>(merged: &T, written: [&T; 2]) -> bool {
    written.contains(&merged)
}

/// Lets two replicas change each value to each pair of others, as a field and as a whole document.
fn races<T: Data>(values: &[T], saves: &[Save], is_right: impl Fn(&T, [&T; 2]) -> bool) {
    for base in values {
        let others = || values.iter().filter(|other| *other != base);
        for (early, late) in others().flat_map(|early| others().map(move |late| (early, late))) {
            for save in saves {
                let field = race([base, early, late].map(holder), *save).value;
                assert!(
                    is_right(&field, [early, late]),
                    "{save:?}: {base:?} to {early:?} and {late:?} is {field:?}"
                );
                if [base, early, late]
                    .iter()
                    .all(|value| !json(value).is_null())
                {
                    let top = race([base, early, late].map(T::clone), *save);
                    assert!(
                        is_right(&top, [early, late]),
                        "{save:?} at the top: {base:?} to {early:?} and {late:?} is {top:?}"
                    );
                }
            }
        }
    }
}

fn race<T: Data>([base, early, late]: [T; 3], save: Save) -> T {
    let mut one = TestReplica::new(1);
    one.set_from("doc", &base).unwrap();
    let mut two = one.fork(2);
    for tick in 0..30 {
        two.set("clock", tick).unwrap();
    }
    for (replica, value) in [(&mut one, &early), (&mut two, &late)] {
        match save {
            Save::Update => replica.update("doc", |_: Option<T>| value.clone()).unwrap(),
            Save::SetFrom => replica.set_from("doc", value).unwrap(),
        }
        assert_eq!(replica.get_into::<T>("doc").unwrap().as_ref(), Some(value));
    }
    one.merge(&two);
    two.merge(&one);
    let case = format!(
        "{save:?}: {base:?} to {early:?} and {late:?} is stored as {}",
        one.to_json()
    );
    assert_eq!(
        (one.to_json(), one.conflicts()),
        (two.to_json(), two.conflicts()),
        "{case}"
    );
    let merged: T = one.get_into("doc").expect(&case).expect(&case);
    let stored: Json = one.get_into("doc").unwrap().unwrap();
    assert_eq!(
        leaves(&stored),
        leaves(&json(&merged)),
        "a part is left over: {case}"
    );
    merged
}

/// A set reads its items in another order than they are stored in, so only the scalars are counted.
fn leaves(json: &Json) -> usize {
    match json {
        Json::Array(items) => items.iter().map(leaves).sum(),
        Json::Object(members) => members.values().map(leaves).sum::<usize>().max(1),
        _ => 1,
    }
}

fn json(value: &impl Serialize) -> Json {
    serde_json::to_value(value).unwrap()
}

fn holder<T: Clone>(value: &T) -> Holder<T> {
    Holder {
        name: "x".into(),
        value: value.clone(),
    }
}

fn states() -> [State; 7] {
    [
        State::Open,
        State::Cancelled,
        assigned("Ana"),
        assigned("Bob"),
        State::Lost(1),
        State::Lost(2),
        State::Split(1, 2),
    ]
}

fn assigned(to: &str) -> State {
    State::Assigned { to: to.into() }
}

const fn due(day: u8, hour: u8) -> Due {
    Due { day, hour }
}

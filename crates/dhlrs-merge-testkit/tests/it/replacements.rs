//! A value that loses to a replacement is listed whole, and can be restored.

use std::time::Duration;

use dhlrs_bag::{Bag, ChangeKind};
use dhlrs_merge_testkit::{TestDocuments, TestRecords, TestReplica, Value};
use dhlrs_reducer::{ConflictKind, Reducer};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Discount {
    Percent { amount: u16 },
    Cents { amount: u16 },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Order<T> {
    name: String,
    value: T,
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<String>,
}

/// The winner writes the fields `type` and `amount` too. If it wrote them to the old bag nodes, the edit would be listed as
/// 90 percent.
#[test]
fn an_edit_inside_a_replaced_value_is_listed_with_its_own_variant() {
    let (percent, edited) = (
        Discount::Percent { amount: 10 },
        Discount::Cents { amount: 90 },
    );
    let both = raced(&Discount::Cents { amount: 50 }, &percent, &edited);
    restores(both, &percent, &edited);
}

#[test]
fn the_earlier_of_two_replacements_is_listed() {
    let [base, early, late] = [1_500, 500, 1_000].map(Duration::from_millis);
    restores(raced(&base, &early, &late), &late, &early);
}

#[test]
fn replacements_through_the_same_values_in_opposite_order_leave_a_value() {
    let [base, ten, twenty] = [5, 10, 20].map(Duration::from_secs);
    let mut one = TestReplica::new(1);
    one.set_from("order", &order(&base)).unwrap();
    let mut two = one.fork(2);
    for (replica, values) in [(&mut one, [ten, twenty]), (&mut two, [twenty, ten])] {
        for value in values {
            replica.set_from("order", &order(&value)).unwrap();
        }
    }
    one.merge(&two);
    two.merge(&one);
    restores([one, two], &ten, &twenty);
}

#[test]
fn a_removed_record_is_restored_with_the_later_of_two_replacements() {
    let [base, early, late] = [5, 10, 20].map(Duration::from_secs);
    let mut one = TestReplica::new(1);
    one.set_from("order", &order(&base)).unwrap();
    let (mut two, mut three) = (one.fork(2), one.fork(3));
    one.remove("order").unwrap();
    two.set_from("order", &order(&early)).unwrap();
    three.set_from("order", &order(&late)).unwrap();
    one.merge(&two);
    one.merge(&three);
    one.restore_record("order").unwrap();
    let expected = json!({"value": {"secs": 20, "nanos": 0}, "name": "Ana"});
    assert_eq!(one.get_into::<Json>("order").unwrap(), Some(expected));
}

#[test]
fn a_restore_spares_a_variant_that_was_created_again() {
    let mut one = TestReplica::new(1);
    one.set_from("pay.p1", &Discount::Cents { amount: 50 })
        .unwrap();
    let mut two = one.fork(2);
    two.set("pay.p1.amount", 90).unwrap();
    one.remove("pay.p1").unwrap();
    let new = Discount::Percent { amount: 10 };
    one.set_from("pay.p1", &new).unwrap();
    one.merge(&two);
    let refusal = one.restore_record("pay.p1").unwrap_err();
    assert!(refusal.to_string().contains("exists"), "{refusal}");
    assert_eq!(one.get_into("pay.p1").unwrap(), Some(new));
}

#[test]
fn an_addition_to_a_replaced_list_of_scalars_is_listed() {
    let (added, other) = (vec![1, 2, 3], vec![7, 8]);
    restores(raced(&vec![1, 2], &added, &other), &other, &added);
    restores(raced(&vec![1, 2], &other, &added), &other, &added);
    restores(
        raced(&Some(vec![1, 2]), &Some(added.clone()), &None),
        &None,
        &Some(added),
    );
}

#[test]
fn a_list_that_hides_an_addition_has_no_marks_and_can_be_edited() {
    let [mut one, _] = raced(&vec![1, 2], &vec![1, 2, 3], &vec![7, 8]);
    assert!(
        one.bag()
            .node(&"order.value".parse().unwrap())
            .unwrap()
            .attributes()
            .is_empty()
    );
    one.append_from("order.value", &9).unwrap();
    assert_eq!(one.get_into("order.value").unwrap(), Some(vec![7, 8, 9]));
    assert_eq!(one.conflicts(), []);
}

#[test]
fn a_list_that_another_replica_creates_too_keeps_its_additions() {
    let [mut one, mut two] = [1, 2].map(TestReplica::new);
    one.set_from("tags", &["a"]).unwrap();
    one.append_from("tags", "b").unwrap();
    two.set_from("tags", &["a"]).unwrap();
    one.merge(&two);
    assert_eq!(one.get_into("tags").unwrap(), Some(json!(["a", "b"])));
}

#[test]
fn equal_replacements_are_no_conflict() {
    let [one, _] = raced(
        &Duration::ZERO,
        &Duration::from_secs(1),
        &Duration::from_secs(1),
    );
    assert_eq!(one.conflicts(), []);
}

#[test]
fn a_replacement_and_a_dropped_option_keep_the_edits_of_the_record_around_them() {
    let mut one = TestReplica::new(1);
    one.set_from(
        "orders.o1",
        &Order {
            note: Some("soon".into()),
            ..order(&Duration::ZERO)
        },
    )
    .unwrap();
    let mut two = one.fork(2);
    one.set_from(
        "orders",
        &std::collections::BTreeMap::from([("o1", order(&Duration::from_secs(1)))]),
    )
    .unwrap();
    two.set("orders.o1.name", "Bob").unwrap();
    one.merge(&two);
    let merged = Order {
        name: "Bob".into(),
        ..order(&Duration::from_secs(1))
    };
    assert_eq!(one.get_into("orders.o1").unwrap(), Some(merged));
    assert_eq!(one.conflicts(), []);
}

#[test]
fn a_null_replaces_a_record_in_a_save_of_json_and_in_a_plain_set() {
    for is_plain in [false, true] {
        let mut one = TestReplica::new(1);
        one.set_from("order", &order(&json!({"day": 5, "hour": 9})))
            .unwrap();
        let mut two = one.fork(2);
        if is_plain {
            one.set("order.value", Value::Null).unwrap();
        } else {
            one.set_from("order", &json!({"name": "Ana", "value": null}))
                .unwrap();
        }
        two.set("order.value.day", 6).unwrap();
        one.merge(&two);
        two.merge(&one);
        restores([one, two], &Json::Null, &json!({"day": 6, "hour": 9}));
    }
}

#[test]
fn a_loser_does_not_return_when_the_winner_leaves() {
    let leaves: [fn(&mut TestReplica); 4] = [
        |replica| replica.remove("order.value").unwrap(),
        |replica| replica.move_to("order.value", "order.other").unwrap(),
        |replica| replica.move_to("order.value", "other").unwrap(),
        |replica| {
            replica.settle(&"order".parse().unwrap(), true).unwrap();
            assert_eq!(replica.conflicts(), []);
            replica.remove("order.value").unwrap();
        },
    ];
    for leave in leaves {
        let [base, early, late] = [1_500, 500, 1_000].map(Duration::from_millis);
        let [mut one, mut two] = raced(&base, &early, &late);
        leave(&mut one);
        two.merge(&one);
        assert_eq!(two.get_into::<Json>("order.value").unwrap(), None);
        assert_eq!(two.conflicts(), []);
    }
}

#[test]
fn a_replacement_is_one_change_in_its_place() {
    let mut writer = TestReplica::new(1);
    let (mut reducer, mut bag) = (Reducer::without_root(), Bag::new());
    let mut follow = |writer: &TestReplica| {
        let feeds = writer.reducer().frontier().into_keys();
        let events = feeds.flat_map(|feed| {
            Vec::from_iter(
                writer
                    .reducer()
                    .events_of(&feed, 0)
                    .map(|stored| (stored.event.clone(), stored.id)),
            )
        });
        let changes = reducer.reduce(events, [], 0);
        (
            reducer.show(&changes, &mut bag, 1),
            bag.node(&"order.value".parse().unwrap()).unwrap().id(),
            bag.root().to_json().0,
        )
    };
    writer
        .set_from("order", &json!({"value": {"day": 5}, "name": "Ana"}))
        .unwrap();
    let (_, old, _) = follow(&writer);
    writer.set("order.value", 3).unwrap();
    let (changes, new, json) = follow(&writer);
    let [change] = changes.try_into().unwrap();
    assert_eq!(
        (change.kind, change.id, change.successor()),
        (ChangeKind::Value, old, Some(new))
    );
    assert_eq!(
        json.replace('\n', ""),
        r#"{"order":{"value":3,"name":"Ana"}}"#
    );
}

/// Returns two replicas that have merged an earlier and a later save of `order.value`.
fn raced<T: Clone + Serialize>(base: &T, early: &T, late: &T) -> [TestReplica; 2] {
    let mut one = TestReplica::new(1);
    one.set_from("order", &order(base)).unwrap();
    let mut two = one.fork(2);
    one.set_from("order", &order(early)).unwrap();
    for tick in 0..30 {
        two.set("clock", tick).unwrap();
    }
    two.set_from("order", &order(late)).unwrap();
    one.merge(&two);
    two.merge(&one);
    [one, two]
}

#[track_caller]
fn restores<T: Clone + std::fmt::Debug + PartialEq + DeserializeOwned>(
    [mut one, mut two]: [TestReplica; 2],
    winner: &T,
    loser: &T,
) {
    for replica in [&one, &two] {
        assert_eq!(replica.get_into("order").unwrap(), Some(order(winner)));
        let [conflict] = replica.conflicts().try_into().unwrap();
        assert_eq!(
            (conflict.path.as_str(), conflict.kind),
            ("order.value", ConflictKind::Replaced)
        );
        assert_eq!(conflict.values.len(), 2);
        assert_eq!(conflict.record.unwrap().to_type::<T>().unwrap(), *loser);
    }
    one.restore_record("order.value").unwrap();
    two.merge(&one);
    for replica in [&one, &two] {
        assert_eq!(replica.get_into("order").unwrap(), Some(order(loser)));
        assert_eq!(replica.conflicts(), []);
    }
}

fn order<T: Clone>(value: &T) -> Order<T> {
    Order {
        name: "Ana".into(),
        value: value.clone(),
        note: None,
    }
}

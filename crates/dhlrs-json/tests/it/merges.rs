//! Single pairs of concurrent writes, and the conflicts that they leave.

use dhlrs_bag::Value;
use dhlrs_blob::BlobId;
use dhlrs_json::{Attachment, TestDocuments, TestRecords};
use dhlrs_reducer::{ConflictKind, TestReplica};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

#[test]
fn two_saves_of_a_record_keep_the_changes_of_both() {
    let [mut one, mut two] = replicas(&json!({"x": 0, "y": 0}));
    one.set_from("doc", &json!({"x": 1, "y": 0})).unwrap();
    two.set_from("doc", &json!({"x": 0, "y": 1})).unwrap();
    one.merge(&two);
    assert_eq!(read(&one), json!({"x": 1, "y": 1}));
}

#[test]
fn a_number_names_a_pushed_item() {
    let [mut one, _] = replicas(&json!([{"n": 0}]));
    one.set_from("doc", &json!([{"n": 0}, {"n": 1}])).unwrap();
    one.set("doc.1.n", 5).unwrap();
    one.add("doc.1.n", 2).unwrap();
    assert_eq!(one.get_into("doc.1.n").unwrap(), Some(7));
    assert_eq!(read(&one), json!([{"n": 0}, {"n": 7}]));
}

#[test]
fn half_a_plain_tree_is_a_conflict_until_it_is_removed_or_saved_whole() {
    let [mut one, mut two] = plain_trees();
    one.remove("doc").unwrap();
    two.set("doc.y", 1).unwrap();
    one.merge(&two);
    assert_eq!(read(&one), json!({"y": 1}));
    let [conflict] = one.conflicts().try_into().unwrap();
    assert_eq!(
        (conflict.path.as_str(), conflict.kind),
        ("doc", ConflictKind::Removed)
    );
    let values = conflict
        .values
        .into_iter()
        .map(|own| (own.author.as_bytes()[0], own.value));
    assert_eq!(Vec::from_iter(values), [(1, Value::Null), (2, 1.into())]);

    one.set("doc.y", 2).unwrap();
    assert_eq!(one.conflicts().len(), 1);
    two.merge(&one);
    one.set_from("doc", &json!({"x": 0, "y": 2})).unwrap();
    assert_eq!(one.conflicts(), []);
    two.remove("doc").unwrap();
    assert_eq!(two.conflicts(), []);
}

#[test]
fn a_replica_acts_on_events_that_it_has_got_through_another() {
    let [mut one, mut two] = plain_trees();
    let mut three = TestReplica::new(3);
    two.set("other", 1).unwrap();
    three.merge(&two);
    three.remove("doc").unwrap();
    assert_eq!(three.get_into::<Json>("doc").unwrap(), None);

    two.set("doc.y", 1).unwrap();
    two.merge(&three);
    two.set("other", 2).unwrap();
    one.merge(&two);
    assert_eq!(one.conflicts().len(), 1);
    one.set("doc.x", 0).unwrap();
    assert_eq!(one.conflicts(), []);
}

#[test]
fn a_whole_value_and_a_record_that_is_written_again_are_no_conflicts() {
    let [mut one, mut two] = replicas(&json!({"value": 0, "record": {"x": 0}}));
    one.remove("doc.value").unwrap();
    two.set("doc.value", 1).unwrap();
    one.remove("doc.record").unwrap();
    one.set("doc.record.y", 1).unwrap();
    one.merge(&two);
    assert_eq!(read(&one), json!({"value": 1, "record": {"y": 1}}));
    assert_eq!(one.conflicts(), []);
}

#[test]
fn a_move_beside_a_removal_keeps_an_item_whole_only_in_another_list() {
    let [mut one, mut two] = replicas(&json!({"a": [{"id": 0}, {"id": 1}, {"id": 2}], "b": []}));
    one.remove("doc.a.2").unwrap();
    one.remove("doc.a.1").unwrap();
    two.move_item("doc.a.1", "doc.a", 0).unwrap();
    two.move_item("doc.a.2", "doc.b", 0).unwrap();
    one.merge(&two);
    assert_eq!(read(&one), json!({"a": [{"id": 0}], "b": [{"id": 2}]}));
    assert_eq!(one.conflicts(), []);
}

#[test]
fn a_restore_takes_a_displaced_label_with_or_without_its_escape() {
    for tilde in ["~", "\\~"] {
        let mut one = TestReplica::new(1);
        one.set_from("a", &json!({"n": 0, "p": {"x": 1}})).unwrap();
        one.set("b.n", 0).unwrap();
        let mut two = one.fork(2);
        one.move_to("a", "c").unwrap();
        one.remove("c.p").unwrap();
        two.set("a.p.x", 2).unwrap();
        two.move_to("b", "c").unwrap();
        one.merge(&two);
        let removed = one.conflicts().pop().unwrap().path.to_string();
        assert!(removed.starts_with("c\\~"), "{removed}");
        one.restore_record(&removed.replace("\\~", tilde)).unwrap();
        assert_eq!(one.get_into(&format!("{removed}.x")).unwrap(), Some(2));
        assert!(one.conflicts().iter().all(|left| left.record.is_none()));
    }
}

#[test]
fn a_removed_record_is_listed_with_the_records_that_were_added_to_it() {
    let [mut one, mut two] = replicas(&json!({"name": "dam", "checks": [{"n": 1}]}));
    one.remove("doc").unwrap();
    two.append_from("doc.checks", &json!({"n": 2})).unwrap();
    one.merge(&two);
    assert_eq!(one.get_into::<Json>("doc").unwrap(), None);
    one.restore_record("doc").unwrap();
    two.merge(&one);
    assert_eq!(
        read(&two),
        json!({"name": "dam", "checks": [{"n": 1}, {"n": 2}]})
    );
    assert_eq!(two.conflicts(), []);
}

#[test]
fn two_items_with_one_id_are_a_conflict() {
    let [mut one, mut two] = replicas(&json!([{"id": 1}]));
    for replica in [&mut one, &mut two] {
        replica.append_from("doc", &json!({"id": 2})).unwrap();
    }
    one.merge(&two);
    let [conflict] = one.conflicts().try_into().unwrap();
    assert_eq!(conflict.kind, ConflictKind::Duplicate);
    one.remove(conflict.path.as_str()).unwrap();
    assert_eq!(one.conflicts(), []);
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
enum State {
    Open { since: u8, by: u8 },
    Paid { sum: u8 },
    Lost(u8),
}

#[test]
fn replicas_read_the_same_one_of_two_concurrent_variants_and_can_update_it() {
    let open = State::Open { since: 0, by: 0 };
    let paid = State::Paid { sum: 1 };
    for other in [State::Lost(1), State::Open { since: 1, by: 0 }] {
        let [mut one, mut two] = replicas(&json!(open));
        one.set_from("doc", &other).unwrap();
        two.set_from("doc", &paid).unwrap();
        one.merge(&two);
        two.merge(&one);
        assert_eq!(one.get_into("doc").unwrap(), Some(paid));
        assert_eq!(two.get_into("doc").unwrap(), Some(paid));
        for next in [State::Paid { sum: 2 }, open, State::Lost(2)] {
            one.update("doc", |_: Option<State>| next).unwrap();
            assert_eq!(one.get_into("doc").unwrap(), Some(next));
        }
        two.set("doc.other", 1).unwrap();
        assert!(two.get_into::<State>("doc").is_err());
    }
}

fn plain_trees() -> [TestReplica; 2] {
    let [mut one, mut two] = [1, 2].map(TestReplica::new);
    one.set("doc.x", 0).unwrap();
    one.set("doc.y", 0).unwrap();
    two.merge(&one);
    [one, two]
}

#[test]
fn a_later_conversion_of_a_list_of_scalars_keeps_the_edit_of_an_item() {
    for editor in [0, 1] {
        let mut both = replicas(&json!(["a", "b", "c"]));
        both[editor].set("doc.0", "edited").unwrap();
        for tick in 0..20 {
            both[1 - editor].set("clock", tick).unwrap();
        }
        both[1 - editor].remove("doc.2").unwrap();
        let [mut one, mut two] = both;
        one.merge(&two);
        two.merge(&one);
        for replica in [&one, &two] {
            assert_eq!(read(replica), json!(["edited", "b"]));
            assert_eq!(replica.conflicts(), []);
        }
    }
}

#[test]
fn a_restored_record_has_the_edit_of_an_item_and_not_a_later_conversion() {
    let [mut one, mut two] = replicas(&json!({"name": "dam", "tags": ["a", "b"]}));
    let mut three = one.fork(3);
    one.set("doc.tags.0", "edited").unwrap();
    for tick in 0..20 {
        two.set("clock", tick).unwrap();
    }
    two.append_from("doc.tags", &"c").unwrap();
    three.remove("doc").unwrap();
    three.merge(&one);
    three.merge(&two);
    three.restore_record("doc").unwrap();
    assert_eq!(
        read(&three),
        json!({"name": "dam", "tags": ["edited", "b", "c"]})
    );
}

#[test]
fn a_file_that_is_replaced_beside_a_removal_stays_a_file() {
    let attach = |replica: &mut TestReplica, digit: &str| {
        let blob = BlobId {
            hash: digit.repeat(64).parse().unwrap(),
            size_bytes: 1,
        };
        let edits = Attachment::new(blob, "a.jpg", "").edits(&"photo".parse().unwrap());
        replica.transaction(&edits.map(Into::into)).unwrap();
    };
    let mut one = TestReplica::new(1);
    attach(&mut one, "a");
    let mut two = one.fork(2);
    attach(&mut one, "b");
    two.remove("photo").unwrap();
    two.merge(&one);
    assert_eq!(two.bag().get("photo"), Some(&Value::Null));
    assert_eq!(two.bag().get("photo?blob"), Some(&"b".repeat(64).into()));
}

#[test]
fn a_return_to_the_first_value_of_an_item_conflicts_with_an_edit() {
    let [mut one, mut two] = replicas(&json!(["a", "b"]));
    one.set("doc.0", "x").unwrap();
    two.merge(&one);
    one.set("doc.0", "y").unwrap();
    two.set("doc.0", "a").unwrap();
    one.merge(&two);
    two.merge(&one);
    for replica in [&one, &two] {
        assert_eq!(read(replica), json!(["y", "b"]));
        let [conflict] = replica.conflicts().try_into().unwrap();
        let values = conflict.values.into_iter().map(|own| own.value);
        assert_eq!(Vec::from_iter(values), ["a".into(), "y".into()]);
    }
}

fn replicas(json: &Json) -> [TestReplica; 2] {
    let [mut one, mut two] = [1, 2].map(TestReplica::new);
    one.set_from("doc", json).unwrap();
    two.merge(&one);
    [one, two]
}

fn read(replica: &TestReplica) -> Json {
    replica.get_into("doc").unwrap().unwrap()
}

//! The rules for lists and saves, one case each.

use dhlrs_bag::document::{Action, Document};
use dhlrs_bag::{Branch, Edit, GuardedEdit, Label, Position, Row, Value, marks};
use dhlrs_document::{
    Basis, Context, LabelSeed, PAIRED_NODES_MAX, PlanErrorKind, StoredCopy, plan,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::store::{Store, removal, set, step};

#[test]
fn a_number_is_a_position_also_after_a_removal() {
    for mut store in stores(&json!([{"t": "wash"}, {"t": "dry"}, {"t": "fold"}])) {
        run(&mut store, [removal("doc.0"), put("doc.1.done", true)]);
        run(&mut store, [put("doc.2", "end")]);
        assert_eq!(
            store.json("doc"),
            json!([{"t": "dry"}, {"t": "fold", "done": true}, "end"])
        );
    }
}

#[test]
fn a_number_is_a_position_in_a_list_of_scalars() {
    for mut store in stores(&json!(["ana", "bob", "eve"])) {
        run(
            &mut store,
            [removal("doc.0"), put("doc.#-1", "zoe"), removal("doc.7")],
        );
        assert_eq!(store.json("doc"), json!(["bob", "zoe"]));
    }
}

#[test]
fn an_untyped_set_that_adds_a_scalar_is_written_item_by_item_in_a_replica() {
    let mut store = Store::new(None);
    store.write("doc", set(&json!(["a"]), false));
    let longer = Document::parse(r#"["a","b"]"#)
        .unwrap()
        .into_value()
        .unwrap();
    let steps = [put("doc", longer)];
    for is_untyped in [false, true] {
        let context = Context {
            is_replica: true,
            is_untyped,
            ..Context::default()
        };
        let mut bag = store.bag().clone();
        let edits = plan(&bag, &steps, &context).unwrap().into_edits();
        bag.edit_all(&edits).unwrap();
        let list = bag.node(&"doc".parse().unwrap()).unwrap();
        assert_eq!(list.to_type::<Json>().unwrap(), json!(["a", "b"]));
        assert_eq!(list.is_bag(), is_untyped);
    }
}

#[test]
fn a_list_takes_no_named_child_and_no_part_of_an_item() {
    for mut store in stores(&json!([{"id": 1}, {"id": 2}])) {
        let removed = labels(&store).remove(1);
        run(&mut store, [removal("doc.1"), put("other", 1)]);
        let named =
            Branch::from_rows([Row::value(0, Label::new("name").unwrap(), Value::Int(1))]).unwrap();
        let edits: [GuardedEdit; 7] = [
            put("doc.name", 1),
            put("doc.1.done", true),
            put("doc.5", 1),
            put(&format!("doc.{removed}.done"), true),
            Edit::Merge {
                path: "doc".parse().unwrap(),
                branch: named,
            }
            .into(),
            Edit::Rename {
                path: "doc.0".parse().unwrap(),
                label: Label::new("name").unwrap(),
            }
            .into(),
            Edit::Move {
                path: "other".parse().unwrap(),
                to: "doc.name".parse().unwrap(),
                position: None,
            }
            .into(),
        ];
        for edit in edits {
            assert!(
                store.run(std::slice::from_ref(&edit), false).is_err(),
                "{edit:?}"
            );
        }
        assert_eq!(store.json("doc"), json!([{"id": 1}]));
    }
}

#[test]
fn a_stored_list_with_numeric_labels_is_addressed_by_label_until_it_is_saved() {
    let mut store = Store::new(None);
    let attributes = marks::attribute(marks::SHAPE, "list");
    let mark = Edit::SetAttributes {
        path: "doc".parse().unwrap(),
        attributes,
    };
    store
        .run(
            &[put("doc.0.t", "wash"), put("doc.2.t", "fold"), mark.into()],
            true,
        )
        .unwrap();
    run(&mut store, [put("doc.2.done", true)]);
    assert!(
        store
            .run(&[removal("doc.1")], false)
            .unwrap_err()
            .contains("`#1`")
    );

    store.write(
        "doc",
        set(
            &json!([{"t": "wash", "n": 1}, {"t": "fold", "done": true}]),
            false,
        ),
    );
    assert_eq!(labels(&store), ["0", "2"]);
    store.write(
        "doc",
        set(&json!([{"t": "fold", "done": true}, {"t": "iron"}]), false),
    );
    run(&mut store, [removal("doc.0")]);
    assert_eq!(store.json("doc"), json!([{"t": "iron"}]));
}

#[test]
fn a_stored_bag_with_numbers_keeps_its_keys_and_takes_new_ones() {
    let mut store = Store::new(None);
    store
        .run(&[put("doc.0.n", 0), put("doc.1.n", 1)], true)
        .unwrap();
    run(&mut store, [removal("doc.0"), put("doc.7.n", 7)]);
    assert_eq!(store.json("doc"), json!({"1": {"n": 1}, "7": {"n": 7}}));
}

#[test]
fn the_key_0_makes_no_list_and_an_append_makes_one() {
    let mut store = Store::new(None);
    let append = step("log", Action::insert(Document::Scalar(1.into()), None));
    run(&mut store, [put("tables.0.seats", 2), append]);
    assert_eq!(store.json("tables"), json!({"0": {"seats": 2}}));
    assert_eq!(store.json("log"), json!([1]));
}

#[test]
fn a_set_with_a_position_moves_its_entry() {
    let [mut store, _] = stores(&json!({"a": 1, "b": 1}));
    let mut first = put("doc.b", 2);
    if let Edit::Set { position, .. } = &mut first.edit {
        *position = Some(Position::First);
    }
    run(&mut store, [first]);
    assert_eq!(labels(&store), ["b", "a"]);
}

#[test]
fn equal_first_lists_merge_and_different_records_stay_apart() {
    let [mut one, mut two] = [1, 2].map(|number| Store::new(Some(number)));
    one.write(
        "doc",
        set(&json!([{"id": 0}, {"id": 1, "name": "Ana"}]), false),
    );
    two.write(
        "doc",
        set(&json!([{"id": 0}, {"name": "Bob", "id": 1}]), true),
    );
    one.replica
        .as_mut()
        .unwrap()
        .merge(two.replica.as_ref().unwrap());
    let mut names = Vec::from_iter(
        one.json("doc")
            .as_array()
            .unwrap()
            .iter()
            .map(|item| item["name"].to_string()),
    );
    names.sort();
    assert_eq!(names, [r#""Ana""#, r#""Bob""#, "null"]);
}

#[test]
fn a_list_under_a_merge_policy_stays_one_value() {
    let [_, store] = stores(&json!(["red"]));
    let longer = [step("doc", set(&json!(["red", "blue"]), false))];
    for has_policy in [false, true] {
        let context = Context {
            is_replica: true,
            has_policy: &|_| has_policy,
            ..Context::default()
        };
        let mut bag = store.bag().clone();
        bag.edit_all(&plan(&bag, &longer, &context).unwrap().into_edits())
            .unwrap();
        assert_eq!(bag.get("doc").is_some(), has_policy);
    }
}

#[test]
fn the_labels_of_a_first_list_are_fixed() {
    let [store, _] = stores(&json!([{"a": 1.0, "b": ["x", null]}, 7]));
    assert_eq!(labels(&store), ["0-00000rvh4hn9e", "0-00001hutr9boe"]);
}

#[test]
fn an_item_that_stays_keeps_its_label_attributes_and_types() {
    for mut store in stores(&json!([{"t": "wash"}, {"t": "dry", "cost": {"$dec": "1.50"}}])) {
        run(&mut store, [put("doc.1?colour", "red")]);
        let kept = labels(&store).remove(1);
        store.write("doc", set(&json!([{"t": "dry", "cost": "2.50"}]), false));
        assert_eq!(labels(&store), [kept]);
        assert_eq!(store.bag().get("doc.#0?colour"), Some(&"red".into()));
        assert_eq!(
            store.bag().get("doc.#0.cost"),
            Some(&Value::Decimal("2.50".parse().unwrap()))
        );
    }
}

#[test]
fn a_position_alone_passes_nothing_to_another_item() {
    for (old, new) in [
        (json!([{"name": "Bob"}]), json!([{"name": "Eve"}])),
        (
            json!([{"name": "Bob", "on": true}]),
            json!([{"name": "Eve", "on": true}]),
        ),
        (json!(["Bob"]), json!(["Eve"])),
    ] {
        for mut store in stores(&old) {
            run(&mut store, [put("doc.0?admin", true)]);
            let removed = labels(&store);
            store.write("doc", set(&new, false));
            assert_eq!(store.json("doc"), new);
            assert_eq!(store.bag().get("doc.#0?admin"), None);
            assert_ne!(labels(&store), removed);
        }
    }
}

#[test]
fn an_update_does_not_guess_the_owner_of_undeclared_fields() {
    #[derive(Serialize, Deserialize)]
    struct User {
        name: String,
    }

    let [store, _] = stores(&json!([{"name": "Bob", "admin": true}]));
    let node = store.bag().root().child("doc").unwrap();
    let basis = Basis::new(
        StoredCopy::of(node).unwrap(),
        &node.to_type::<Vec<User>>().unwrap(),
    )
    .unwrap();
    let eve = Document::from_type(&json!([{"name": "Eve"}])).unwrap();
    let refusal = basis.difference(&eve, LabelSeed::default()).unwrap_err();
    assert_eq!(refusal.kind, PlanErrorKind::WrongType);
}

#[test]
fn a_step_must_not_take_away_the_number_of_an_earlier_add() {
    let [mut store, _] = stores(&json!([{"n": 1}, {"n": 10}]));
    let add = step("doc.0.n", Action::Add(1.into()));
    assert!(store.run(&[add.clone(), removal("doc.#0")], false).is_err());
    assert!(store.run(&[add, removal("doc.#1")], false).is_ok());
}

#[test]
fn a_null_ends_a_list_and_a_file_key_with_a_string_is_data() {
    let [mut store, _] = stores(&json!([{"n": 1}]));
    run(
        &mut store,
        [put("doc", Value::Null), put("doc.5", 1), put("doc.name", 2)],
    );
    assert_eq!(store.json("doc"), json!({"5": 1, "name": 2}));
    store.write("doc", set(&json!({"$file": "report.pdf"}), false));
    assert_eq!(
        store
            .bag()
            .root()
            .child("doc")
            .unwrap()
            .child("$file")
            .unwrap()
            .value(),
        Some(&"report.pdf".into())
    );
}

#[test]
fn a_batch_skips_a_refused_step_whole() {
    let [store, _] = stores(&json!([{"n": 0}]));
    let steps = [put("doc.name", 1), put("doc.0.n", 1)];
    let context = Context {
        is_batch: true,
        ..Context::default()
    };
    let plan = plan(store.bag(), &steps, &context).unwrap();
    assert_eq!(
        Vec::from_iter(plan.skipped.iter().map(|error| error.step)),
        [0]
    );
    assert_eq!(
        Vec::from_iter(plan.edits.iter().map(|(step, _)| *step)),
        [1]
    );
}

#[test]
fn the_store_leaves_the_pairing_of_a_huge_list_to_its_caller() {
    let [mut store, _] = stores(&Json::from_iter(0..=PAIRED_NODES_MAX));
    let short = set(&json!([{"n": 1}]), false);
    let refusal = plan(
        store.bag(),
        &[step("doc", short.clone())],
        &Context::default(),
    )
    .map(drop);
    assert_eq!(refusal.unwrap_err().kind, PlanErrorKind::TooLarge);

    let copy = StoredCopy::of(store.bag().root().child("doc").unwrap()).unwrap();
    store
        .run(
            &copy
                .plan(&"doc".parse().unwrap(), &short, LabelSeed::default())
                .unwrap(),
            true,
        )
        .unwrap();
    assert_eq!(store.json("doc"), json!([{"n": 1}]));
}

/// An owned store and a replica, with the document at `doc`. A large document gets two owned stores.
fn stores(json: &Json) -> [Store; 2] {
    let is_large = json.as_array().is_some_and(|items| items.len() > 1_000);
    [None, (!is_large).then_some(1)].map(|replica| {
        let mut store = Store::new(replica);
        store.write("doc", set(json, false));
        store
    })
}

fn run<const N: usize>(store: &mut Store, edits: [GuardedEdit; N]) {
    store.run(&edits, false).unwrap();
}

fn put(path: &str, value: impl Into<Value>) -> GuardedEdit {
    Edit::set(path.parse().unwrap(), value.into()).into()
}

fn labels(store: &Store) -> Vec<String> {
    let children = marks::children(store.bag().root().child("doc").unwrap());
    children.map(|child| child.label().to_string()).collect()
}

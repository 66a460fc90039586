//! A save keeps the parts that its writer cannot see.

use dhlrs_bag::Bag;
use dhlrs_bag::document::{Action, Document};
use dhlrs_document::{Context, plan};
use serde_json::{Value as Json, json};

use crate::store::{Store, document, set, step};

#[test]
fn unchanged_items_keep_their_types() {
    let [one, two] = [json!({"$b64": "AAEC"}), json!({"$b64": "/+8="})];
    let nan = json!({"$f": "nan"});
    saves(
        &json!([one, two]),
        &json!(["/+8=", "AAEC", "AAEC"]),
        &json!([two, one, one]),
    );
    saves(&json!([1.5, nan]), &json!([2, "NaN"]), &json!([2.0, nan]));
    saves(&json!([true, nan]), &json!(["NaN"]), &json!([nan]));
}

#[test]
fn a_list_of_one_type_gives_that_type_to_a_new_item() {
    saves(
        &json!([{"$dec": "1.50"}]),
        &json!(["1.50", "2.50", 3.5]),
        &json!([{"$dec": "1.50"}, {"$dec": "2.50"}, {"$dec": "3.5"}]),
    );
}

#[test]
fn in_a_mixed_list_only_a_string_takes_the_type_of_the_replaced_item() {
    let stored = json!(["tea", {"$dec": "4.20"}]);
    saves(&stored, &json!([true, 3.5]), &json!([true, 3.5]));
    saves(
        &stored,
        &json!(["rice", "4.50"]),
        &json!(["rice", {"$dec": "4.50"}]),
    );
}

#[test]
fn a_list_with_files_is_refused_only_if_an_item_could_keep_one() {
    let file = |digit: &str| json!({"$file": {"hash": digit.repeat(64), "size": 1}});
    let context = Context {
        has_file: &|_| true,
        ..Context::default()
    };
    let accepts = |stored: &Json, saved: Json| {
        let mut bag = Bag::new();
        let first = [step("list", set(stored, false))];
        let edits = plan(&bag, &first, &context).unwrap().into_edits();
        bag.edit_all(&edits).unwrap();
        plan(&bag, &[step("list", set(&saved, true))], &context).is_ok()
    };
    let bare = json!([file("1"), 3.5, file("2")]);
    assert!(accepts(&bare, json!([false])));
    assert!(accepts(&bare, json!([{"n": null}])));
    assert!(!accepts(&bare, json!([null])));
    let rows = json!([{"photo": file("1")}, {"photo": file("2")}]);
    assert!(accepts(&rows, json!([false])));
    assert!(!accepts(&rows, json!([{"photo": null}])));
}

#[test]
fn a_patched_field_keeps_its_ttl() {
    let mut store = Store::new(None);
    store.write("user", set(&json!({"code": 1, "cart": [{"id": 1}]}), false));
    let context = Context {
        has_ttl: Some(&|_| true),
        ..Context::default()
    };
    let changes = document(&json!({"code": 2, "cart": [{"id": 2}]}), false);
    let steps = [step("user", Action::Patch(changes))];
    let plan = plan(store.bag(), &steps, &context).unwrap();
    assert_eq!(plan.cleared, []);
    for field in ["user.code", "user.cart"] {
        assert!(plan.updated.iter().any(|path| path.as_str() == field));
    }
}

/// Saves a list by `set` and by `update`, in each kind of store, over a list that is one value and over one that is a bag.
#[track_caller]
fn saves(stored: &Json, saved: &Json, expected: &Json) {
    for variant in 0..8 {
        let [is_replica, is_bag, is_update] = [1, 2, 4].map(|bit| variant & bit != 0);
        let mut store = Store::new(is_replica.then_some(1));
        store.write("list", set(stored, false));
        if is_bag {
            store.write("list.#0", set(&stored[0], false));
        }
        let action = if is_update {
            Action::Update(document(saved, false))
        } else {
            set(saved, false)
        };
        store.write("list", action);
        assert_eq!(list(&store), document(expected, false), "variant {variant}");
    }
}

fn list(store: &Store) -> Document {
    Document::of(store.bag().root().child("list").unwrap())
}

//! Laws of the planner, in owned and replicated stores, for JSON and for Rust types.

use dhlrs_bag::{Change, GuardedEdit, Value};
use dhlrs_document::{Basis, Context, LabelSeed, PAIRED_NODES_MAX, StoredCopy, plan};
use dhlrs_json::document::{Action, Document, position_at};
use dhlrs_process_testkit::repetitions;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::store::{Store, document, removal, set, step};

const PLAIN_KEYS: &[&str] = &["a", "b", "id"];
const RECORD_KEYS: &[&str] = &["a", "b", "c", "d", "e", "u", "v", "w", "0", "1", "", "x.y"];
const ODD_KEYS: &[&str] = &["a", "id", "id", "0", "1", "", "x.y", "#0", "_pos"];

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(repetitions(300, 10_000)) })]

    #[test]
    fn a_document_comes_back_whatever_was_there(
        is_replica: bool,
        writes in vec((documents(ODD_KEYS), any::<[bool; 2]>()), 1..5),
    ) {
        let mut store = Store::new(is_replica.then_some(1));
        for (json, [is_update, is_typed]) in writes {
            if is_update {
                update(&mut store, &json, is_typed);
            } else {
                store.write("doc", set(&json, is_typed));
            }
            prop_assert_eq!(store.json("doc"), json);
        }
    }

    #[test]
    fn a_save_of_the_changed_fields_plans_the_edits_of_a_whole_save(
        [is_replica, keeps_cards, has_overlay]: [bool; 3],
        stored in vec((select(RECORD_KEYS), documents(PLAIN_KEYS)), 0..9),
        changes in vec((select(RECORD_KEYS), 0..4, documents(PLAIN_KEYS)), 0..4),
        boards in [boards(), boards()],
    ) {
        let mut stored = Json::from_iter(stored);
        let [before, after] = boards.map(|lists| lists.map(|cards| json!(cards)));
        [stored["todo"], stored["done"]] = before;
        let (mut base, mut value) = (stored.clone(), stored.clone());
        if !keeps_cards {
            [value["todo"], value["done"]] = after;
        }
        for (key, kind, json) in changes {
            match kind {
                0 => _ = value.as_object_mut().unwrap().remove(key),
                1 => base[key] = json,
                _ => value[key] = json,
            }
        }
        let mut store = Store::new(is_replica.then_some(1));
        store.write("doc", set(&stored, false));
        let mut bag = store.bag().clone();
        if has_overlay {
            _ = bag.set_overlay(&"doc.e".parse().unwrap(), Some(Value::Int(1).into()));
        }
        let planned = |is_whole: bool| {
            let Document::Object(mut members) = document(&value, false) else { unreachable!() };
            // A typed record is compared whole. This typing changes nothing else.
            members.typing = is_whole.then(Box::default);
            let save = Action::Save { base: document(&base, false), value: Document::Object(members) };
            let context = Context { is_replica, ..Context::default() };
            format!("{:?}", plan(&bag, &[step("doc", save)], &context))
        };
        prop_assert_eq!(planned(false), planned(true));
    }

    #[test]
    fn an_update_changes_only_the_field_that_differs(
        [is_replica, was_typed, is_typed]: [bool; 3],
        json in documents(PLAIN_KEYS),
        field: Index,
    ) {
        let mut json = json!({"a": json, "b": 0});
        let mut store = Store::new(is_replica.then_some(1));
        store.write("doc", set(&json, was_typed));
        let changes = update(&mut store, &json, is_typed);
        prop_assert!(changes.is_empty(), "{changes:?}");

        let mut fields = places(&json);
        // Another `id` makes another item.
        fields.retain(|(path, part)| path.ends_with(['a', 'b']) && !path.contains("id") && !part.is_array() && !part.is_object());
        let path = field.get(&fields).0.clone();
        *json.pointer_mut(&pointer(&path)).unwrap() = json!("changed");
        let mut expected = store.bag().clone();
        // An item that changes in all its values is another item.
        prop_assume!(!path.contains('#') || has_other_value(&json, &path));
        expected.set(&path, "changed").unwrap();
        update(&mut store, &json, is_typed);
        prop_assert_eq!(nodes(store.bag()), nodes(&expected));
    }

    #[test]
    fn an_update_keeps_unknown_fields_with_their_items(
        [is_replica, was_typed]: [bool; 2],
        boards in vec(boards(), 2..5),
    ) {
        let mut known = Vec::from_iter(boards[0].iter().flatten().map(|card| card.id));
        let mut store = Store::new(is_replica.then_some(1));
        store.write("doc", set(&with_owners(&boards[0], &known), was_typed));
        for board in &boards[1..] {
            typed_update(&mut store, board);
            known.retain(|id| board.iter().flatten().any(|card| card.id == *id));
            prop_assert_eq!(store.json("doc"), with_owners(board, &known));
        }
    }

    #[test]
    fn a_transaction_equals_its_steps_one_by_one(
        [is_replica, is_typed]: [bool; 2],
        json in documents(PLAIN_KEYS),
        draws in vec((0..7_u8, any::<[Index; 3]>(), documents(PLAIN_KEYS)), 1..6),
    ) {
        let mut whole = Store::new(is_replica.then_some(1));
        let json = json!({"a": json, "b": [{"id": 0}, {"id": 1, "a": []}, {"id": 2}]});
        whole.write("doc", set(&json, is_typed));
        let mut single = whole.clone();
        let mut steps = Vec::new();
        for (kind, indexes, json) in draws {
            let step = [any_step(&single.json("doc"), kind, indexes, document(&json, is_typed))];
            if single.run(&step, false).is_ok() {
                steps.extend(step);
            }
        }
        let result = whole.run(&steps, false);
        prop_assert!(result.is_ok(), "{result:?} for {steps:?}");
        prop_assert_eq!(whole.json("doc"), single.json("doc"), "{:?}", steps);
    }
}

#[test]
fn a_transaction_patches_a_list_that_it_has_extended() {
    let mut store = Store::new(None);
    let parsed = |json| document(&json, false);
    store.write("doc", Action::set(parsed(json!([{}]))));
    let actions = [
        Action::insert(parsed(json!(1)), None),
        Action::Patch(parsed(json!({"a": 1}))),
    ];
    store
        .run(&actions.map(|action| step("doc", action)), false)
        .unwrap();
    assert_eq!(store.json("doc"), json!({"a": 1}));
}

#[test]
fn a_transaction_extends_a_list_that_it_has_made_of_an_object() {
    let mut store = Store::new(None);
    let parsed = |json| document(&json, false);
    let actions = [
        Action::set(parsed(json!({"a": 1}))),
        Action::Update(parsed(json!([{}]))),
        Action::insert(parsed(json!(1)), Some(position_at(0))),
    ];
    store
        .run(&actions.map(|action| step("doc", action)), false)
        .unwrap();
    assert_eq!(store.json("doc"), json!([1, {}]));
}

#[test]
fn a_save_reads_no_field_that_it_leaves_unchanged() {
    let mut store = Store::new(None);
    store.write("doc", set(&json!({"a": 1}), false));
    // A save that read all of these would be refused.
    let mut bag = store.bag().clone();
    for number in 0..PAIRED_NODES_MAX {
        bag.set(&format!("doc.f{number}"), 0).unwrap();
    }
    let [base, value] = [1, 2].map(|a| document(&json!({"a": a}), false));
    let steps = [step("doc", Action::Save { base, value })];
    assert_eq!(
        plan(&bag, &steps, &Context::default()).unwrap().edits.len(),
        1
    );
}

/// Few keys and values, so that two documents have much in common.
fn documents(keys: &'static [&'static str]) -> impl Strategy<Value = Json> {
    let scalars = select(vec![
        json!(0),
        json!(1),
        json!(null),
        json!(true),
        json!("x"),
        json!(""),
    ]);
    scalars.prop_recursive(4, 40, 3, move |inner| {
        let object = vec((select(keys), inner.clone()), 0..4).prop_map(Json::from_iter);
        prop_oneof![
            vec(inner, 0..4).prop_map(Json::Array),
            vec(object.clone(), 0..4).prop_map(Json::Array),
            object
        ]
    })
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Card {
    id: u8,
    is_done: bool,
}

/// Two lists, in which each `id` occurs at most once.
fn boards() -> impl Strategy<Value = [Vec<Card>; 2]> {
    let ids = Just(vec![0, 1, 2, 3, 4]).prop_shuffle();
    (ids, vec(any::<[bool; 2]>(), 0..=5)).prop_map(|(ids, draws)| {
        let mut lists = [Vec::new(), Vec::new()];
        for (id, [list, is_done]) in ids.into_iter().zip(draws) {
            lists[usize::from(list)].push(Card { id, is_done });
        }
        lists
    })
}

/// Gives the cards with these ids a field that [`Card`] does not know.
fn with_owners(board: &[Vec<Card>; 2], ids: &[u8]) -> Json {
    let card = |card: &Card| {
        let mut json = json!(card);
        if ids.contains(&card.id) {
            json["owner"] = json!({"of": card.id});
        }
        json
    };
    board
        .iter()
        .map(|list| Json::from_iter(list.iter().map(card)))
        .collect()
}

fn update(store: &mut Store, json: &Json, is_typed: bool) -> Vec<Change> {
    if is_typed {
        return typed_update(store, json);
    }
    store.write("doc", Action::Update(document(json, false)))
}

fn typed_update<T: Serialize + DeserializeOwned>(store: &mut Store, value: &T) -> Vec<Change> {
    let new = Document::from_type(value).unwrap();
    let Some(node) = store.bag().root().child("doc") else {
        return store.write("doc", Action::set(new));
    };
    let basis = Basis::new(StoredCopy::of(node).unwrap(), &node.to_type::<T>().unwrap()).unwrap();
    let seed = LabelSeed {
        wall_ms: store.bag().revision(),
        ..LabelSeed::default()
    };
    store
        .run(&basis.difference(&new, seed).unwrap(), true)
        .unwrap()
}

/// A step at some path of the current document. It may be refused.
fn any_step(
    present: &Json,
    kind: u8,
    [place, list, at]: [Index; 3],
    document: Document,
) -> GuardedEdit {
    let places = places(present);
    let mut lists = places.clone();
    lists.retain(|(_, part)| part.is_array());
    // A key would turn a list into an object, whose keys are labels that differ from run to run.
    lists.extend((!present.is_array()).then(|| ("doc.new".to_owned(), &Json::Null)));
    let place = &place.get(&places).0;
    let (list, items) = list.get(&lists);
    let position = position_at(at.index(items.as_array().map_or(0, Vec::len) + 1) as i64);
    let (path, action) = match kind {
        0 => (place, Action::set(document)),
        1 => (place, Action::Update(document)),
        2 => (place, Action::Patch(document)),
        3 => return removal(place),
        4 => (list, Action::insert(document, Some(position))),
        5 if items.is_array() => (list, Action::insert(document, None)),
        _ => (
            place,
            Action::Move {
                list: Some(list.parse().unwrap()),
                position,
            },
        ),
    };
    step(path, action)
}

/// The parts of a document with plain keys, and their paths.
fn places(json: &Json) -> Vec<(String, &Json)> {
    let mut places = Vec::new();
    let mut open = vec![("doc".to_owned(), json)];
    while let Some((path, part)) = open.pop() {
        let items = part.as_array().into_iter().flatten().enumerate();
        open.extend(items.map(|(at, item)| (format!("{path}.#{at}"), item)));
        let members = part.as_object().into_iter().flatten();
        open.extend(members.map(|(key, member)| (format!("{path}.{key}"), member)));
        places.push((path, part));
    }
    places
}

/// Whether the innermost list item on the path has a value beside the one at the path.
fn has_other_value(json: &Json, path: &str) -> bool {
    let start = path.rfind('#').unwrap();
    let item = &path[..start + path[start..].find('.').unwrap()];
    let is_value = |part: &Json| !(part.is_null() || part.is_array() || part.is_object());
    let others = places(json)
        .into_iter()
        .filter(|(other, part)| other != path && is_value(part));
    others.into_iter().any(|(other, _)| other.starts_with(item))
}

fn pointer(path: &str) -> String {
    path["doc".len()..].replace('#', "").replace('.', "/")
}

/// The identity, position and content of each bag node.
fn nodes(bag: &dhlrs_bag::Bag) -> Vec<String> {
    let nodes = bag.root().walk().map(|visited| visited.node);
    let described = nodes.map(|node| {
        let attributes = node.attributes();
        format!(
            "{:?} {} {:?} {attributes:?}",
            node.id(),
            node.path(),
            node.value()
        )
    });
    described.collect()
}

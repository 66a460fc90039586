//! Three replicas change the records of two lists in different ways, and sync at random.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_json::TestDocuments;
use dhlrs_json::document::{Action, position_at};
use dhlrs_process_testkit::{Random, repetitions};
use dhlrs_reducer::{ConflictKind, TestReplica};
use serde_json::{Value as Json, json};

use crate::store::{Store, document, removal, set};

const LISTS: [&str; 2] = ["todo", "done"];
const STEPS: usize = 30;

#[test]
fn replicas_end_equal_with_each_item_once_and_each_edit_on_its_item() {
    let seeds = 0..repetitions(100, 2_000);
    let failed = seeds.filter(|seed| std::panic::catch_unwind(|| run(*seed)).is_err());
    assert_eq!(Vec::from_iter(failed), [0_u64; 0]);
}

fn run(seed: u64) {
    let mut history = History::new(seed);
    (0..STEPS).for_each(|_| history.step());
    for (to, from) in [(0, 1), (0, 2), (2, 0), (1, 2)] {
        history.merge(to, from);
    }
    history.check_end();
}

#[derive(Clone, Copy, Debug)]
enum Way {
    /// The call for one item.
    Item,
    /// An update of the whole board.
    Update,
    /// A set of the whole board.
    Set,
}

#[derive(Debug)]
enum Change {
    Append {
        list: String,
        record: Json,
    },
    Insert {
        list: String,
        at: i64,
        record: Json,
    },
    Move {
        item: String,
        list: String,
        at: i64,
    },
    Edit {
        item: String,
        field: String,
        value: Json,
    },
    Remove {
        item: String,
    },
}

struct History {
    random: Random,
    stores: [Store; 3],
    /// Each record with all its edits, by its id. Each replica edits a field of its own, so every last edit counts.
    records: BTreeMap<String, Json>,
    removed: BTreeSet<String>,
    /// The seed and the steps so far.
    trace: String,
}

impl History {
    fn new(seed: u64) -> Self {
        let mut history = Self {
            random: Random::new(seed),
            stores: [1, 2, 3].map(|number| Store::new(Some(number))),
            records: BTreeMap::new(),
            removed: BTreeSet::new(),
            trace: String::new(),
        };
        let board = Json::from_iter(LISTS.map(|list| {
            (
                list,
                Json::from_iter((0..history.random.below(4)).map(|_| history.new_record())),
            )
        }));
        let is_typed = history.random.chance(50);
        history.trace = format!("seed {seed}, typed: {is_typed}, {board}\n");
        history.stores[0].write("board", set(&board, is_typed));
        history.merge(1, 0);
        history.merge(2, 0);
        history
    }

    fn step(&mut self) {
        let at = self.random.below(3);
        if self.random.chance(25) {
            let from = self.random.below(3);
            return self.merge(at, from);
        }
        let mut board = self.stores[at].json("board");
        let change = self.change(at, &mut board);
        let way = self.random.pick(&[Way::Item, Way::Update, Way::Set]);
        let is_typed = self.random.chance(50);
        self.trace += &format!("{at}: {way:?}, typed: {is_typed}, {change:?}\n");
        match is_typed {
            true => write_typed(self.replica(at), way, change, &board),
            false => write_json(&mut self.stores[at], way, change, &board),
        }
        assert_eq!(self.stores[at].json("board"), board, "{}", self.trace);
    }

    /// Draws a change, and applies it to the arrays of a board.
    fn change(&mut self, author: usize, board: &mut Json) -> Change {
        let name = self.random.pick(&LISTS);
        let list = format!("board.{name}");
        let items = board[name].as_array_mut().unwrap();
        let at = self.random.below(items.len() + 1);
        let item = format!("{list}.#{at}");
        let id = items
            .get(at)
            .and_then(|item| item["id"].as_str())
            .map(str::to_owned);
        match (self.random.below(9), id) {
            (0, Some(id)) => {
                self.removed.insert(id);
                items.remove(at);
                Change::Remove { item }
            }
            (1..=3, Some(id)) => {
                let field = format!("by{author}");
                let value = json!(format!("{id} {}", self.trace.len()));
                items[at][&field] = value.clone();
                self.records.get_mut(&id).unwrap()[&field] = value.clone();
                Change::Edit { item, field, value }
            }
            (4..=7, Some(_)) => {
                let record = items.remove(at);
                let name = self.random.pick(&LISTS);
                let items = board[name].as_array_mut().unwrap();
                let at = self.random.below(items.len() + 1);
                items.insert(at, record);
                Change::Move {
                    item,
                    list: format!("board.{name}"),
                    at: at as i64,
                }
            }
            (0..=5, _) => {
                let record = self.new_record();
                items.push(record.clone());
                Change::Append { list, record }
            }
            _ => {
                let record = self.new_record();
                items.insert(at, record.clone());
                Change::Insert {
                    list,
                    at: at as i64,
                    record,
                }
            }
        }
    }

    fn check_end(&mut self) {
        let board = self.stores[0].json("board");
        let trace = format!("{}{board}", self.trace);
        let conflicts = self.replica(0).conflicts();
        for at in [1, 2] {
            assert_eq!(self.stores[at].json("board"), board, "{trace}");
            assert_eq!(self.replica(at).conflicts(), conflicts, "{trace}");
        }
        let mut found = BTreeSet::new();
        let mut halves = 0;
        for item in LISTS
            .iter()
            .flat_map(|list| board[list].as_array().unwrap())
        {
            // Each value begins with the id of its record.
            let values = item.as_object().unwrap().values();
            let ids =
                BTreeSet::from_iter(values.filter_map(|value| value.as_str()?.split(' ').next()));
            assert!(ids.len() <= 1, "{item} mixes records\n{trace}");
            for id in ids {
                assert!(found.insert(id), "{id} is there twice\n{trace}");
                assert!(
                    self.removed.contains(id) || *item == self.records[id],
                    "{item} has lost an edit\n{trace}"
                );
            }
            halves += usize::from(item["id"].is_null());
        }
        for id in self.records.keys().filter(|id| !self.removed.contains(*id)) {
            assert!(found.contains(id.as_str()), "{id} is lost\n{trace}");
        }
        assert!(halves <= self.removed.len(), "{trace}");
        for conflict in &conflicts {
            assert!(
                conflict
                    .record
                    .as_ref()
                    .is_none_or(|record| format!("{record:?}").contains("by0")),
                "{conflict:?} is not whole\n{trace}"
            );
        }
        let partial = conflicts
            .iter()
            .filter(|conflict| conflict.record.is_none());
        let kinds = Vec::from_iter(partial.map(|conflict| conflict.kind));
        assert_eq!(
            kinds,
            vec![ConflictKind::Removed; halves],
            "{conflicts:?}\n{trace}"
        );
    }

    fn new_record(&mut self) -> Json {
        let id = format!("r{}", self.records.len());
        let record = json!({"id": id, "by0": id});
        self.records.insert(id, record.clone());
        record
    }

    fn merge(&mut self, to: usize, from: usize) {
        self.trace += &format!("{to}: merges {from}\n");
        let other = self.replica(from).clone();
        self.replica(to).merge(&other);
    }

    fn replica(&mut self, at: usize) -> &mut TestReplica {
        self.stores[at].replica.as_mut().unwrap()
    }
}

/// Writes as a Rust program does. `board` is the result.
fn write_typed(replica: &mut TestReplica, way: Way, change: Change, board: &Json) {
    let written = match (way, change) {
        (Way::Set, _) => replica.set_from("board", board),
        (Way::Update, _) => replica.update("board", |_: Option<Json>| board.clone()),
        (_, Change::Append { list, record }) => replica.append_from(&list, &record).map(drop),
        (_, Change::Insert { list, at, record }) => {
            replica.insert_from(&list, at, &record).map(drop)
        }
        (_, Change::Move { item, list, at }) => replica.move_item(&item, &list, at).map(drop),
        (_, Change::Edit { item, field, value }) => {
            replica.set_from(&format!("{item}.{field}"), &value)
        }
        (_, Change::Remove { item }) => replica.remove(&item),
    };
    written.unwrap();
}

/// Writes as HTTP, the command line and a browser do. `board` is the result.
fn write_json(store: &mut Store, way: Way, change: Change, board: &Json) {
    let parsed = |json: &Json| document(json, false);
    let (path, action) = match (way, change) {
        (Way::Set, _) => ("board".to_owned(), Action::set(parsed(board))),
        (Way::Update, _) => ("board".to_owned(), Action::Update(parsed(board))),
        (_, Change::Append { list, record }) => (list, Action::insert(parsed(&record), None)),
        (_, Change::Insert { list, at, record }) => {
            (list, Action::insert(parsed(&record), Some(position_at(at))))
        }
        (_, Change::Move { item, list, at }) => (
            item,
            Action::Move {
                list: Some(list.parse().unwrap()),
                position: position_at(at),
            },
        ),
        (_, Change::Edit { item, field, value }) => {
            (item, Action::Patch(parsed(&json!({field: value}))))
        }
        (_, Change::Remove { item }) => return drop(store.run(&[removal(&item)], false).unwrap()),
    };
    store.write(&path, action);
}

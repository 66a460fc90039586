//! Random documents, and random changes of them.
//!
//! Each new key and `id` is unique. So new content never pairs with old content, and the model needs no matcher.

use dhlrs_process_testkit::Random;
use serde_json::json;

use super::model::{Kind, Node, Step};
use crate::store::Store;

/// A larger record gets no new content.
const NODES_MAX: usize = 70;
/// Some bytes, with their base64.
pub(super) const BYTES: [(&[u8], &str); 2] = [(&[0, 1, 2], "AAEC"), (&[255, 239], "/+8=")];

#[derive(Clone, Debug)]
pub(super) enum Change {
    Set(Vec<Step>, Node),
    Remove(Vec<Step>),
    /// Adds an item to a list, at an index. `None` appends, and makes a missing list.
    Insert(Vec<Step>, Option<usize>, Node),
    /// Moves an item to an index of its list.
    Move(Vec<Step>, usize),
    Attach(Vec<Step>, String),
    Expire(Vec<Step>),
}

impl Change {
    pub(super) fn steps(&self) -> &[Step] {
        let (Self::Set(steps, _)
        | Self::Remove(steps)
        | Self::Insert(steps, ..)
        | Self::Move(steps, _)
        | Self::Attach(steps, _)
        | Self::Expire(steps)) = self;
        steps
    }
}

pub(super) struct Generator {
    store: Store,
    random: Random,
    last_number: u64,
}

impl Generator {
    pub(super) fn new(store: Store, seed: u64) -> Self {
        Self {
            store,
            random: Random::new(!seed),
            last_number: 0,
        }
    }

    pub(super) fn record(&mut self) -> Node {
        let items = Vec::from_iter((0..3).map(|_| self.item(1)));
        let scalars = Vec::from_iter((0..3).map(|_| self.scalar()));
        let fields = [
            ("items", Kind::List(items).into()),
            ("scalars", Kind::List(scalars).into()),
            ("any", self.node(2)),
            ("empty", Kind::Object(Vec::new()).into()),
        ];
        Kind::Object(fields.map(|(key, field)| (key.to_owned(), field)).into()).into()
    }

    pub(super) fn change(&mut self, record: &Node) -> Change {
        loop {
            if let Some(change) = self.try_change(record) {
                return change;
            }
        }
    }

    fn try_change(&mut self, record: &Node) -> Option<Change> {
        let nodes = record.nodes();
        let (steps, node) = nodes[self.random.below(nodes.len())].clone();
        let has_room = nodes.len() < NODES_MAX && steps.len() < 5;
        let is_editable = steps
            .last()
            .is_some_and(|last| *last != Step::Key("id".to_owned()));
        // A save can follow an item only by its `id`, so no other item holds a file or a TTL.
        let is_followed = nodes.iter().all(|(above, item)| {
            !steps.starts_with(above)
                || !matches!(above.last(), Some(Step::Index(_)))
                || has_id(item)
        });
        let has_files = self.store != Store::Strong && is_followed;
        let files = Vec::from_iter(
            nodes
                .iter()
                .filter(|(_, own)| matches!(own.kind, Kind::File(_))),
        );
        let copy = (has_files && !files.is_empty() && self.random.chance(25))
            .then(|| Node::from(self.random.pick(&files).1.kind.clone()));
        let below = |key: String| [&steps[..], &[Step::Key(key)]].concat();
        Some(match (self.random.roll(9), &node.kind) {
            (0, Kind::Typed(..)) => {
                Change::Set(steps, Kind::Plain(json!(self.random.chance(50))).into())
            }
            (0, Kind::Plain(value)) if is_editable && !value.is_f64() => {
                Change::Set(steps, self.scalar())
            }
            (0, Kind::List(_) | Kind::Object(_)) if is_editable && has_room => {
                Change::Set(steps, self.container(1))
            }
            (1, _) if is_editable && (steps.len() > 1 || !has_room) => Change::Remove(steps),
            (2, Kind::Object(fields)) if has_room => {
                let is_free = fields.iter().all(|(key, _)| key != "0");
                let key = if is_free && self.random.chance(30) {
                    "0".to_owned()
                } else {
                    self.key()
                };
                Change::Set(below(key), copy.unwrap_or_else(|| self.node(2)))
            }
            (2..=4, Kind::List(items)) if has_room => {
                let at = self
                    .random
                    .chance(60)
                    .then(|| self.random.below(items.len() + 1));
                let item = match copy {
                    Some(file) => file,
                    None if items.iter().any(has_id) => self.item(1),
                    None => self.node(1),
                };
                Change::Insert(steps, at, item)
            }
            (3, Kind::Object(_)) if has_room && self.random.chance(30) => {
                Change::Insert(below(self.key()), None, self.node(1))
            }
            (5 | 6, Kind::List(items)) if items.len() > 1 => {
                let from = Step::Index(self.random.below(items.len()));
                Change::Move(
                    [&steps[..], &[from]].concat(),
                    self.random.below(items.len()),
                )
            }
            (7, Kind::Object(_)) if has_files && has_room => {
                Change::Attach(below(self.key()), format!("file {}", self.number()))
            }
            (8, _) if is_editable && is_followed && !self.store.is_replicated() => {
                Change::Expire(steps)
            }
            _ => return None,
        })
    }

    fn node(&mut self, depth: u32) -> Node {
        if depth == 0 || self.random.chance(40) {
            return self.scalar();
        }
        self.container(depth)
    }

    fn container(&mut self, depth: u32) -> Node {
        let count = self.random.below(4);
        let kind = match self.random.roll(4) {
            0 => Kind::List((0..count).map(|_| self.scalar()).collect()),
            1 => Kind::List((0..count).map(|_| self.item(depth - 1)).collect()),
            2 => Kind::List((0..count).map(|_| self.node(depth - 1)).collect()),
            _ => Kind::Object((0..count).map(|_| self.field(depth - 1)).collect()),
        };
        kind.into()
    }

    fn item(&mut self, depth: u32) -> Node {
        let id = ("id".to_owned(), Kind::Plain(json!(self.number())).into());
        Kind::Object(vec![id, self.field(depth), self.field(0)]).into()
    }

    /// Only a new field is null, because null over a file keeps the file.
    fn field(&mut self, depth: u32) -> (String, Node) {
        if self.random.chance(10) {
            return (self.key(), Kind::Plain(json!(null)).into());
        }
        (self.key(), self.node(depth))
    }

    fn scalar(&mut self) -> Node {
        let number = self.number();
        let kind = match self.random.roll(8) {
            0 => Kind::Typed("$dec", format!("{number}.50")),
            1 => Kind::Typed("$dt", format!("{}-01-31T12:00:00Z", 1980 + number % 200)),
            2 => Kind::Typed("$b64", self.random.pick(&BYTES).1.to_owned()),
            3 => Kind::Plain(json!(self.random.bits().cast_signed())),
            // JavaScript reads 3.0 as 3.
            4 => Kind::Plain(json!(self.random.roll(9) as f64 + 0.5)),
            5 => Kind::Plain(json!(self.random.chance(50))),
            _ => Kind::Plain(json!(self.random.pick(&[
                "a b",
                "Jörg 水",
                "a.b \"c\"\t\\\n"
            ]))),
        };
        kind.into()
    }

    fn key(&mut self) -> String {
        format!("{}{}", self.random.pick(&["k", "k", ""]), self.number())
    }

    fn number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }
}

fn has_id(node: &Node) -> bool {
    matches!(&node.kind, Kind::Object(fields) if fields.iter().any(|(key, _)| key == "id"))
}

//! Random queries, and their results by a plain scan. It parses no expression, and takes the order of values from a table.

use std::cmp::{Ordering, Reverse};
use std::sync::LazyLock;

use dhlrs_bag::{Attributes, BagNode, List, Timestamp, Tree, Value, marks};
use dhlrs_process_testkit::Random;
use dhlrs_wire::Search;

use super::asker::search;

/// All but the last have an index.
pub(super) const FIELDS: [&str; 4] = ["x", "inner.y", "field(\"?tag\")", "z"];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Null,
    Bool,
    Number,
    Time,
    Text,
    List,
}

/// Each value with its kind, its rank in a comparison (`None`: it has none), and its rank in a sort.
type Ranked = (Value, Kind, Option<u8>, u8);

static VALUES: LazyLock<Vec<Ranked>> = LazyLock::new(|| {
    let decimal = |text: &str| Value::Decimal(text.parse().unwrap());
    let long = |end: &str| Value::from("m".repeat(499) + end);
    let list = |item: i64| Value::List(List::new(vec![item.into()]).unwrap());
    vec![
        (Value::Null, Kind::Null, None, 0),
        (false.into(), Kind::Bool, Some(0), 0),
        (true.into(), Kind::Bool, Some(1), 1),
        (f64::NAN.into(), Kind::Number, None, 0),
        (i64::MIN.into(), Kind::Number, Some(1), 1),
        (decimal("0.1"), Kind::Number, Some(2), 2),
        (0.1.into(), Kind::Number, Some(3), 3),
        (2.into(), Kind::Number, Some(4), 4),
        (2.0.into(), Kind::Number, Some(4), 4),
        (decimal("2.00"), Kind::Number, Some(4), 4),
        (10.into(), Kind::Number, Some(5), 5),
        (f64::INFINITY.into(), Kind::Number, Some(6), 6),
        (Timestamp::from_ns(2).into(), Kind::Time, Some(0), 0),
        ("10".into(), Kind::Text, Some(0), 0),
        ("2".into(), Kind::Text, Some(1), 1),
        // A sort compares the whole characters in the first 500 bytes.
        (long("aa"), Kind::Text, Some(2), 3),
        (long("ab"), Kind::Text, Some(3), 3),
        (long("é"), Kind::Text, Some(4), 2),
        ("z".into(), Kind::Text, Some(5), 5),
        (list(1), Kind::List, Some(0), 0),
        (list(2), Kind::List, Some(1), 1),
    ]
});

pub(super) fn any_value(random: &mut Random) -> Value {
    VALUES[random.below(VALUES.len())].0.clone()
}

/// The path of a record, or the label of a bag node in it, with the content.
pub(super) type Line = (String, Option<Value>, Attributes);

#[derive(Debug)]
pub(super) struct Query {
    tests: Vec<(usize, &'static str, Value)>,
    /// Fields, each with whether it runs downwards.
    keys: Vec<(usize, bool)>,
    pub(super) search: Search,
}

impl Query {
    pub(super) fn draw(random: &mut Random) -> Self {
        let pattern = random.pick(&[
            "top.a.*",
            "top.a.*",
            "top.a.*",
            "top.a.*",
            "top.*.*",
            "top.**.inner",
        ]);
        let mut search = search(pattern, "true", None);
        let mut tests = Vec::new();
        for name in ["p", "q"].into_iter().take(random.pick(&[0, 1, 1, 2])) {
            let (field, value) = (random.below(FIELDS.len()), any_value(random));
            let signs = [
                ("==", "=="),
                ("==", "=="),
                ("!=", "!="),
                ("<", ">"),
                (">", "<"),
                ("<=", ">="),
                (">=", "<="),
            ];
            let (sign, mirrored) = random.pick(if value.is_null() { &signs[..3] } else { &signs });
            *search.filter.as_mut().unwrap() += &match random.chance(50) {
                true => format!(" and {} {sign} ${name}", FIELDS[field]),
                false => format!(", ${name} {mirrored} {}", FIELDS[field]),
            };
            search
                .arguments
                .insert(name.parse().unwrap(), value.clone());
            tests.push((field, sign, value));
        }
        let keys = Vec::from_iter(
            (0..random.below(3)).map(|_| (random.below(FIELDS.len()), random.chance(50))),
        );
        let spell = |&(field, is_down): &(usize, bool)| {
            ["", "-"][usize::from(is_down)].to_owned() + FIELDS[field]
        };
        search.sort = keys.iter().map(spell).reduce(|a, b| a + ", " + &b);
        search.is_descending = random.chance(50);
        search.counts = random.chance(30);
        search.limit = random.pick(&[0, 1, 3, 3, 40, 1_000]);
        Self {
            tests,
            keys,
            search,
        }
    }

    pub(super) fn matches<'a>(&self, tree: &'a Tree) -> Vec<BagNode<'a>> {
        let bags = tree
            .root()
            .child("top")
            .into_iter()
            .flat_map(marks::children);
        let pattern = self.search.pattern.as_str();
        let bags = bags.filter(|bag| pattern != "top.a.*" || bag.label().as_str() == "a");
        let mut records = Vec::from_iter(bags.flat_map(marks::children));
        if pattern == "top.**.inner" {
            records = records
                .iter()
                .filter_map(|record| record.child("inner"))
                .collect();
        }
        records.retain(|record| {
            self.tests
                .iter()
                .all(|(at, sign, value)| holds(field(*record, *at), sign, value))
        });
        if !self.keys.is_empty() {
            records.sort_by_cached_key(|record| {
                let keys = self
                    .keys
                    .iter()
                    .map(|&(at, is_down)| sort_key(field(*record, at), is_down));
                let way = Vec::from_iter(std::iter::once(*record).chain(record.ancestors()));
                let labels = way.iter().rev().map(|node| node.label().to_string());
                let labels = labels.map(|label| (label.parse().unwrap_or(u32::MAX), label));
                (Vec::from_iter(keys), Vec::from_iter(labels))
            });
        }
        if self.search.is_descending {
            records.reverse();
        }
        records
    }
}

pub(super) fn lines(records: &[BagNode<'_>]) -> Vec<Line> {
    let line = |name, node: BagNode<'_>| (name, node.value().cloned(), node.attributes().clone());
    let mut lines = Vec::new();
    for record in records {
        lines.push(line(record.path().to_string(), *record));
        lines.extend(
            record
                .walk()
                .map(|inner| line(inner.node.label().to_string(), inner.node)),
        );
    }
    lines
}

fn ranked(value: &Value) -> &'static Ranked {
    VALUES.iter().find(|(known, ..)| known == value).unwrap()
}

fn field(record: BagNode<'_>, at: usize) -> &'static Ranked {
    let value = match at {
        2 => record.attribute("tag"),
        _ => FIELDS[at]
            .split('.')
            .try_fold(record, |bag, label| bag.child(label))
            .and_then(|node| node.value()),
    };
    ranked(value.unwrap_or(&Value::Null))
}

fn holds((value, kind, rank, _): &Ranked, sign: &str, constant: &Value) -> bool {
    let &(_, other_kind, mut other_rank, _) = ranked(constant);
    // A fraction is exact beside a decimal.
    if matches!(value, Value::Decimal(_)) && *constant == 0.1.into() {
        other_rank = Some(2);
    }
    let order = rank
        .zip(other_rank)
        .filter(|_| *kind == other_kind)
        .map(|(a, b)| a.cmp(&b));
    let is_equal = order == Some(Ordering::Equal) || value.is_null() && constant.is_null();
    match (sign, order.filter(|_| *kind != Kind::List)) {
        ("==", _) => is_equal,
        ("!=", _) => !is_equal,
        (_, Some(Ordering::Less)) => sign.contains('<'),
        (_, Some(Ordering::Equal)) => sign.contains('='),
        (_, Some(Ordering::Greater)) => sign.contains('>'),
        (_, None) => false,
    }
}

fn sort_key(&(_, kind, _, rank): &Ranked, is_down: bool) -> impl Ord + use<> {
    (is_down.then_some(Reverse((kind, rank))), kind, rank)
}

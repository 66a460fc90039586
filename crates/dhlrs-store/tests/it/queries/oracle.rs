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
        // A sort compares the characters that begin in the first 500 bytes.
        (long("aa"), Kind::Text, Some(2), 3),
        (long("ab"), Kind::Text, Some(3), 3),
        (long("é"), Kind::Text, Some(4), 4),
        ("z".into(), Kind::Text, Some(5), 5),
        (list(1), Kind::List, Some(0), 0),
        (list(2), Kind::List, Some(1), 1),
    ]
});

/// Draws the values of the fields.
#[derive(Clone, Copy)]
pub(super) struct Palette {
    /// Whether each indexed field nearly always has one type. Only then does its index serve `in`, `or` and prefixes.
    pub(super) is_typed: bool,
}

impl Palette {
    pub(super) fn value(self, random: &mut Random, field: usize) -> Value {
        let kind = [Kind::Number, Kind::Text, Kind::Bool].get(field);
        let kind = kind.filter(|_| self.is_typed && !random.one_in(2_000));
        let fits = |own: &&Ranked| kind.is_none_or(|kind| [*kind, Kind::Null].contains(&own.1));
        let values = Vec::from_iter(VALUES.iter().filter(fits));
        random.pick(&values).0.clone()
    }

    /// Like `value`, but more often of another type.
    fn constant(self, random: &mut Random, field: usize) -> Value {
        let is_typed = self.is_typed && !random.one_in(25);
        Self { is_typed }.value(random, field)
    }
}

/// The path of a record, or the label of a bag node in it, with the content.
pub(super) type Line = (String, Option<Value>, Attributes);

#[derive(Debug)]
enum Test {
    Compare(usize, &'static str, Value),
    /// The flag says whether the list is written out, instead of being one argument.
    In(usize, Vec<Value>, bool),
    Prefix(usize, String),
    Labels(Vec<Value>),
    /// All tests of one alternative hold.
    Any(Vec<Vec<Self>>),
}

impl Test {
    fn draw(random: &mut Random, palette: Palette, depth: usize) -> Self {
        let field = random.pick(&[0, 0, 1, 1, 2, 3]);
        match random.below(if depth < 2 { 9 } else { 7 }) {
            0..3 => {
                let value = palette.constant(random, field);
                let signs = ["==", "==", "!=", "<", ">", "<=", ">="];
                let sign = random.pick(if value.is_null() { &signs[..3] } else { &signs });
                Self::Compare(field, sign, value)
            }
            3 | 4 => {
                let items =
                    (0..random.pick(&[0, 1, 2, 3, 3, 70])).map(|_| palette.constant(random, field));
                let items = Vec::from_iter(items.filter(|item| item.as_list().is_none()));
                let is_written = (1..4).contains(&items.len()) && random.chance(50);
                Self::In(field, items, is_written)
            }
            5 => {
                let long = [
                    "m".repeat(496),
                    "m".repeat(499) + "a",
                    "m".repeat(499) + "ab",
                ];
                let prefixes = [
                    "",
                    "1",
                    "10",
                    "m",
                    "y",
                    "\u{10ffff}",
                    &long[0],
                    &long[1],
                    &long[2],
                ];
                Self::Prefix(
                    random.pick(&[1, 1, 1, field]),
                    random.pick(&prefixes).to_owned(),
                )
            }
            6 => {
                let labels = (0..random.between(1, 4)).map(|_| match random.below(40) {
                    0 => Value::Null,
                    1 => 2.into(),
                    2 => "#0".into(),
                    _ => random.below(21).to_string().into(),
                });
                Self::Labels(labels.collect())
            }
            _ => {
                let alternatives = (0..random.between(2, 3)).map(|_| {
                    Vec::from_iter(
                        (0..random.pick(&[1, 1, 2]))
                            .map(|_| Self::draw(random, palette, depth + 1)),
                    )
                });
                Self::Any(alternatives.collect())
            }
        }
    }

    fn spell(&self, random: &mut Random, arguments: &mut Attributes) -> String {
        let mut pass = |value: &Value| {
            let name = format!("p{}", arguments.iter().count());
            arguments.insert(name.parse().unwrap(), value.clone());
            format!("${name}")
        };
        let list = |items: &[Value]| Value::List(List::new(items.to_vec()).unwrap());
        match self {
            Self::Compare(field, sign, value) if random.chance(50) => {
                format!("{} {sign} {}", FIELDS[*field], pass(value))
            }
            Self::Compare(field, sign, value) => {
                let other = if sign.contains('<') { ">" } else { "<" };
                format!(
                    "{} {} {}",
                    pass(value),
                    sign.replace(['<', '>'], other),
                    FIELDS[*field]
                )
            }
            Self::In(field, items, true) => {
                let items = Vec::from_iter(items.iter().map(pass));
                format!("{} in [{}]", FIELDS[*field], items.join(", "))
            }
            Self::In(field, items, false) => {
                format!("{} in {}", FIELDS[*field], pass(&list(items)))
            }
            Self::Prefix(field, prefix) => {
                format!(
                    "starts_with({}, {})",
                    FIELDS[*field],
                    pass(&prefix.as_str().into())
                )
            }
            Self::Labels(labels) => match &labels[..] {
                [label] => format!("$label == {}", pass(label)),
                labels => format!("$label in {}", pass(&list(labels))),
            },
            Self::Any(alternatives) => {
                let alternatives = alternatives.iter().map(|tests| {
                    Vec::from_iter(tests.iter().map(|test| test.spell(random, arguments)))
                        .join(" and ")
                });
                format!("({})", Vec::from_iter(alternatives).join(" or "))
            }
        }
    }

    fn holds(&self, record: BagNode<'_>) -> bool {
        match self {
            Self::Compare(at, sign, value) => holds(field(record, *at), sign, value),
            Self::In(at, items, is_written) => {
                let own = field(record, *at);
                let equals = |item: &Value| {
                    if *is_written || item.is_null() {
                        return holds(own, "==", item);
                    }
                    let other = ranked(item);
                    own.2.is_some() && (own.1, own.2) == (other.1, other.2)
                };
                items.iter().any(equals)
            }
            Self::Prefix(at, prefix) => {
                let text = field(record, *at).0.as_text();
                text.is_some_and(|text| text.starts_with(prefix))
            }
            Self::Labels(labels) => labels.contains(&record.label().as_str().into()),
            Self::Any(alternatives) => alternatives
                .iter()
                .any(|tests| tests.iter().all(|test| test.holds(record))),
        }
    }

    /// Whether an index can tell that the test has no type mismatch.
    fn is_indexed(&self) -> bool {
        match self {
            Self::Compare(_, "!=", _) => false,
            Self::Compare(field, ..) | Self::In(field, ..) | Self::Prefix(field, _) => *field < 3,
            Self::Labels(_) => true,
            Self::Any(alternatives) => alternatives.iter().flatten().all(Self::is_indexed),
        }
    }
}

#[derive(Debug)]
pub(super) struct Query {
    tests: Vec<Test>,
    /// A filter with the same meaning, which no index serves.
    scanned_filter: String,
    /// Fields, each with whether it runs downwards.
    keys: Vec<(usize, bool)>,
    pub(super) search: Search,
}

impl Query {
    pub(super) fn draw(random: &mut Random, palette: Palette) -> Self {
        let pattern = random.pick(&[
            "top.a.*",
            "top.a.*",
            "top.a.*",
            "top.a.*",
            "top.*.*",
            "top.**.inner",
        ]);
        let mut search = search(pattern, "true", None);
        let tests = Vec::from_iter(
            (0..random.pick(&[0, 1, 1, 1, 2])).map(|_| Test::draw(random, palette, 0)),
        );
        let mut texts = vec!["true".to_owned()];
        texts.extend(
            tests
                .iter()
                .map(|test| test.spell(random, &mut search.arguments)),
        );
        search.filter = Some(texts.join(random.pick(&[" and ", ", "])));
        let fields = ["z", "x", "x.0", "inner", "inner.y", "inner.none", "none"];
        search.fields = (0..random.pick(&[0, 0, 0, 1, 3]))
            .map(|_| random.pick(&fields).to_owned())
            .collect();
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
            scanned_filter: format!("not (not ({}))", texts.join(" and ")),
            keys,
            search,
        }
    }

    /// Returns the search as a scan, if both must give the same notes. A single range or a sort by an index gives others.
    pub(super) fn as_scan(&self) -> Option<Search> {
        let is_union = |test: &Test| test.is_indexed() && !matches!(test, Test::Compare(..));
        let has_same_notes = self.tests.iter().all(is_union)
            && self.keys.first().is_none_or(|(field, _)| *field == 3);
        has_same_notes.then(|| Search {
            filter: Some(self.scanned_filter.clone()),
            ..self.search.clone()
        })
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
        records.retain(|record| self.tests.iter().all(|test| test.holds(*record)));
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

pub(super) fn lines(records: &[BagNode<'_>], fields: &[String]) -> Vec<Line> {
    let line = |name, node: BagNode<'_>| (name, node.value().cloned(), node.attributes().clone());
    let mut lines = Vec::new();
    for record in records {
        lines.push(line(record.path().to_string(), *record));
        lines.extend(
            record
                .walk()
                .filter(|inner| fields.is_empty() || is_selected(inner.node, inner.depth, fields))
                .map(|inner| line(inner.node.label().to_string(), inner.node)),
        );
    }
    lines
}

fn is_selected(node: BagNode<'_>, depth: u16, fields: &[String]) -> bool {
    let path = format!("{}.", node.path().tail(usize::from(depth) + 1));
    // Each list of scalars has one item.
    let is_list = node.value().is_some_and(|value| value.as_list().is_some());
    fields.iter().any(|field| {
        path.starts_with(&format!("{field}."))
            || node.is_bag() && field.starts_with(&path)
            || is_list && *field == format!("{path}0")
    })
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

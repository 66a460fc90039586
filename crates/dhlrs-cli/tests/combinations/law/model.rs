//! The oracle: a document whose parts know whether they expire.

use serde_json::{Value as Json, json};

use super::changes::Change;

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Node {
    pub(super) kind: Kind,
    pub(super) expires: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Kind {
    /// A scalar of JSON.
    Plain(Json),
    /// A type tag and its text.
    Typed(&'static str, String),
    /// The content of a file.
    File(String),
    List(Vec<Node>),
    Object(Vec<(String, Node)>),
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Step {
    Key(String),
    Index(usize),
}

/// The way in which an interface shows the values that JSON lacks.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum View {
    Tagged,
    /// A typed value is a string.
    Text,
    /// A decimal or a time is a string, and a file is null.
    Rust,
}

impl From<Kind> for Node {
    fn from(kind: Kind) -> Self {
        Self {
            kind,
            expires: false,
        }
    }
}

impl Node {
    pub(super) fn json(&self, view: View) -> Json {
        match &self.kind {
            Kind::Plain(value) => value.clone(),
            Kind::Typed(tag, text)
                if view == View::Tagged || view == View::Rust && *tag == "$b64" =>
            {
                json!({*tag: text})
            }
            Kind::Typed(_, text) => json!(text),
            Kind::File(_) if view == View::Rust => Json::Null,
            Kind::File(text) => json!({"$file": blake3::hash(text.as_bytes()).to_string()}),
            Kind::List(items) => items.iter().map(|item| item.json(view)).collect(),
            Kind::Object(fields) => fields
                .iter()
                .map(|(key, field)| (key, field.json(view)))
                .collect(),
        }
    }

    /// This node and all below it, each with the steps that lead to it.
    pub(super) fn nodes(&self) -> Vec<(Vec<Step>, &Self)> {
        let children = match &self.kind {
            Kind::List(items) => Vec::from_iter((0..).map(Step::Index).zip(items)),
            Kind::Object(fields) => Vec::from_iter(
                fields
                    .iter()
                    .map(|(key, field)| (Step::Key(key.clone()), field)),
            ),
            _ => Vec::new(),
        };
        let mut nodes = vec![(Vec::new(), self)];
        for (step, child) in children {
            for (mut steps, node) in child.nodes() {
                steps.insert(0, step.clone());
                nodes.push((steps, node));
            }
        }
        nodes
    }

    /// `is_direct`: the write names the changed node itself, and not a document around it.
    pub(super) fn apply(&mut self, change: &Change, is_direct: bool) {
        let (last, bag) = change.steps().split_last().unwrap();
        let bag = bag.iter().fold(self, Self::child);
        match (change, last, &mut bag.kind) {
            (Change::Remove(_), Step::Key(key), Kind::Object(fields)) => {
                fields.retain(|(own, _)| own != key)
            }
            (Change::Remove(_), Step::Index(at), Kind::List(items)) => _ = items.remove(*at),
            (Change::Move(_, to), Step::Index(from), Kind::List(items)) => {
                let item = items.remove(*from);
                items.insert(*to, item);
            }
            (Change::Set(_, new), ..) => {
                let node = bag.child(last);
                node.kind = new.kind.clone();
                // A saved field stays, but another item at the same position does not.
                node.expires &= !is_direct && matches!(last, Step::Key(_));
            }
            (Change::Insert(_, at, item), ..) => {
                if let Kind::List(items) = &mut bag.child(last).kind {
                    items.insert(at.unwrap_or(items.len()), item.clone());
                }
            }
            (Change::Attach(_, text), ..) => *bag.child(last) = Kind::File(text.clone()).into(),
            _ => bag.child(last).expires = true,
        }
    }

    /// Returns the change that a document of JSON makes: in a list of only decimals, a number is a decimal.
    pub(super) fn with_list_type(&self, change: &Change, is_direct: bool) -> Change {
        let is_decimal = |item: &Self| matches!(item.kind, Kind::Typed("$dec", _));
        let has_decimals = self.nodes().iter().any(|(steps, node)| {
            steps == change.steps()
                && matches!(&node.kind, Kind::List(items) if !items.is_empty() && items.iter().all(is_decimal))
        });
        let mut change = change.clone();
        let items = match &mut change {
            Change::Set(
                _,
                Self {
                    kind: Kind::List(items),
                    ..
                },
            ) if has_decimals => &mut items[..],
            Change::Insert(_, _, item) if has_decimals && !is_direct => std::slice::from_mut(item),
            _ => &mut [],
        };
        for item in items {
            if let Kind::Plain(Json::Number(number)) = &item.kind {
                item.kind = Kind::Typed("$dec", number.to_string());
            }
        }
        change
    }

    /// A missing field is made as an empty list.
    fn child(&mut self, step: &Step) -> &mut Self {
        match (&mut self.kind, step) {
            (Kind::List(items), Step::Index(at)) => &mut items[*at],
            (Kind::Object(fields), Step::Key(key)) => {
                let at = fields
                    .iter()
                    .position(|(own, _)| own == key)
                    .unwrap_or_else(|| {
                        fields.push((key.clone(), Kind::List(Vec::new()).into()));
                        fields.len() - 1
                    });
                &mut fields[at].1
            }
            _ => unreachable!("the generator follows the model"),
        }
    }
}

pub(super) fn at_mut<'a>(json: &'a mut Json, steps: &[Step]) -> &'a mut Json {
    steps.iter().fold(json, |json, step| match step {
        Step::Key(key) => &mut json[key],
        Step::Index(at) => &mut json[at],
    })
}

/// Reduces the description of each file to its hash. Name and media type depend on the interface that has attached it.
pub(super) fn only_hashes(json: &Json) -> Json {
    match json {
        Json::Object(fields) if fields.contains_key("$file") => {
            json!({"$file": json["$file"]["hash"]})
        }
        Json::Object(fields) => fields
            .iter()
            .map(|(key, field)| (key, only_hashes(field)))
            .collect(),
        Json::Array(items) => items.iter().map(only_hashes).collect(),
        scalar => scalar.clone(),
    }
}

//! The oracle: a JSON tree. An object is a bag, and its key `?NAME` is an attribute.

use serde_json::{Map, Value as Json, json};

use crate::Result;

/// The path of the record that a case writes. The paths of writes and trees begin there.
pub(crate) const RECORD: &str = "data.record";

/// The intent of a writer. Each way in has its own words for it.
#[derive(Clone, Debug)]
pub(crate) enum Write {
    /// Writes a value, an attribute or a whole bag.
    Set(String, Json),
    /// Makes a bag, with one edit for each value.
    Fill(String, Json),
    Add(String, i64),
    Remove(String),
}

impl Write {
    pub(crate) fn set(path: &str, content: impl Into<Json>) -> Self {
        Self::Set(path.to_owned(), content.into())
    }

    pub(crate) fn path(&self) -> &str {
        let (Self::Set(path, _) | Self::Fill(path, _) | Self::Add(path, _) | Self::Remove(path)) =
            self;
        path
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Tree(pub(crate) Json);

impl Tree {
    /// Null if the path is missing.
    pub(crate) fn get(&self, path: &str) -> &Json {
        steps(path).fold(&self.0, |node, step| &node[step])
    }

    /// Makes the path if it is missing.
    pub(crate) fn at(&mut self, path: &str) -> &mut Json {
        steps(path).fold(&mut self.0, |node, step| {
            if !node.is_object() {
                *node = json!({});
            }
            &mut node[step]
        })
    }

    pub(crate) fn remove(&mut self, path: &str) {
        let (parent, label) = path.rsplit_once('.').unwrap_or(("", path));
        if path.is_empty() {
            self.0 = Json::Null;
        } else if self.get(parent).is_object() {
            self.at(parent).as_object_mut().unwrap().shift_remove(label);
        }
    }

    pub(crate) fn apply(&mut self, write: &Write) {
        match write {
            Write::Set(path, content) | Write::Fill(path, content) => {
                let old = std::mem::replace(self.at(path), stored(content));
                let old = old.as_object().into_iter().flatten();
                for (name, value) in old.filter(|(key, _)| is_attribute(key)) {
                    self.at(path)[name] = value.clone();
                }
            }
            Write::Add(path, amount) => {
                *self.at(path) = json!(self.get(path).as_i64().unwrap_or(0) + amount);
            }
            Write::Remove(path) => self.remove(path),
        }
    }

    pub(crate) fn after(&self, write: &Write) -> Self {
        let mut tree = self.clone();
        tree.apply(write);
        tree
    }

    pub(crate) fn without_attributes(&self) -> Self {
        let mut tree = self.clone();
        if let Json::Object(record) = &mut tree.0 {
            record.retain(|key, _| !is_attribute(key));
        }
        tree
    }

    /// The writes of single values, and the removals, that make `wanted` of this tree.
    pub(crate) fn difference(&self, wanted: &Self) -> Vec<Write> {
        let mut writes = Vec::new();
        difference("", &self.0, &wanted.0, &mut writes);
        writes
    }

    /// Compares values and attributes. `place` says where this tree was seen.
    pub(crate) fn must_equal(&self, wanted: &Self, place: &str) -> Result {
        if self.0 == wanted.0 {
            return Ok(());
        }
        let mut message = format!("{place} differs from the model");
        for path in self.difference(wanted).iter().map(Write::path).take(4) {
            let [is, right] = [self, wanted].map(|tree| tree.get(path).to_string());
            message += &format!("; `{path}` is {is:.60}, not {right:.60}");
        }
        Err(message.into())
    }

    /// The labels of the record, in their order.
    pub(crate) fn labels(&self) -> Vec<&String> {
        let keys = self.0.as_object().into_iter().flat_map(Map::keys);
        keys.filter(|key| !is_attribute(key)).collect()
    }
}

/// The path in the store for a path in the record.
pub(crate) fn in_store(path: &str) -> String {
    match path.is_empty() || is_attribute(path) {
        true => format!("{RECORD}{path}"),
        false => format!("{RECORD}.{path}"),
    }
}

/// `None`: this path of the store is outside the record.
pub(crate) fn in_record(path: &str) -> Option<&str> {
    Some(path.strip_prefix(RECORD)?.trim_start_matches('.'))
}

pub(crate) fn is_attribute(path: &str) -> bool {
    path.starts_with('?')
}

pub(crate) fn steps(path: &str) -> impl Iterator<Item = &str> {
    path.split('.').filter(|step| !step.is_empty())
}

/// A list of records, or of more than 4,096 items, is a bag with numbers as labels.
fn stored(content: &Json) -> Json {
    match content {
        Json::Array(items) if items.len() > 4096 || items.iter().any(Json::is_object) => {
            let items = items.iter().enumerate();
            items
                .map(|(n, item)| (n.to_string(), stored(item)))
                .collect()
        }
        Json::Object(bag) => bag
            .iter()
            .map(|(key, child)| (key, stored(child)))
            .collect(),
        value => value.clone(),
    }
}

fn difference(path: &str, old: &Json, new: &Json, writes: &mut Vec<Write>) {
    let Json::Object(children) = new else {
        return writes.extend((old != new).then(|| Write::set(path, new.clone())));
    };
    let below = |key: &String| format!("{path}.{key}").trim_start_matches('.').to_owned();
    let gone = old.as_object().into_iter().flat_map(Map::keys);
    let gone = gone.filter(|key| !children.contains_key(*key));
    writes.extend(gone.map(below).map(Write::Remove));
    for (key, child) in children {
        difference(&below(key), &old[key], child, writes);
    }
}

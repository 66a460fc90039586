//! The oracle: a JSON tree. An object is a bag, and its key `?NAME` is an attribute. An array is a list.

use serde_json::{Map, Value as Json, json};

use crate::Result;

/// The path of the record that a case writes. The paths of writes and trees begin there.
pub(crate) const RECORD: &str = "data.record";
/// The only key of an attachment. Its value is the hash.
pub(crate) const BLOB: &str = "?blob";

/// An abstract write, which each write interface translates into its own requests.
#[derive(Clone, Debug)]
pub(crate) enum Write {
    /// Writes a value, an attribute or a whole bag.
    Set(String, Json),
    /// Makes a bag, with one edit for each value.
    Fill(String, Json),
    Add(String, i64),
    Remove(String),
    /// Writes the parts of the whole record that differ.
    Update(Json),
    /// Inserts an item into a list, at an index.
    Insert(String, usize, Json),
    /// Moves an item of a list from one index to another.
    Move(String, usize, usize),
    /// Attaches a file with this text.
    Attach(String, String),
    /// Sets a TTL in ms.
    Expire(String, u64),
}

impl Write {
    pub(crate) fn set(path: &str, content: impl Into<Json>) -> Self {
        Self::Set(path.to_owned(), content.into())
    }

    pub(crate) fn path(&self) -> &str {
        match self {
            Self::Set(path, _)
            | Self::Fill(path, _)
            | Self::Add(path, _)
            | Self::Remove(path)
            | Self::Insert(path, ..)
            | Self::Move(path, ..)
            | Self::Attach(path, _)
            | Self::Expire(path, _) => path,
            Self::Update(_) => "",
        }
    }

    /// The list of the item that this write changes. `None`: it changes no single item.
    pub(crate) fn list(&self) -> Option<&str> {
        match self {
            Self::Insert(list, ..) | Self::Move(list, ..) => Some(list),
            _ => Some(self.path().split_once(".#")?.0),
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Tree(pub(crate) Json);

impl Tree {
    /// Null if the path is missing.
    pub(crate) fn get(&self, path: &str) -> &Json {
        steps(path).fold(&self.0, |node, step| {
            index(step).map_or(&node[step], |at| &node[at])
        })
    }

    /// Makes the path if it is missing.
    pub(crate) fn at(&mut self, path: &str) -> &mut Json {
        steps(path).fold(&mut self.0, |node, step| {
            if let Some(at) = index(step) {
                return &mut node[at];
            }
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
        } else if let Some(at) = index(label) {
            self.items(parent).remove(at);
        } else if self.get(parent).is_object() {
            self.at(parent).as_object_mut().unwrap().shift_remove(label);
        }
    }

    fn items(&mut self, list: &str) -> &mut Vec<Json> {
        self.at(list).as_array_mut().unwrap()
    }

    pub(crate) fn apply(&mut self, write: &Write) {
        match write {
            Write::Set(path, content) | Write::Fill(path, content) => {
                let old = std::mem::replace(self.at(path), content.clone());
                let old = old.as_object().into_iter().flatten();
                for (name, value) in old {
                    if is_attribute(name)
                        || is_file(value) && content.get(name) == Some(&Json::Null)
                    {
                        self.at(path)[name] = value.clone();
                    }
                }
            }
            Write::Add(path, amount) => {
                *self.at(path) = json!(self.get(path).as_i64().unwrap_or(0) + amount);
            }
            Write::Remove(path) => self.remove(path),
            Write::Update(record) => self.apply(&Write::set("", record.clone())),
            Write::Insert(list, at, item) => self.items(list).insert(*at, item.clone()),
            Write::Move(list, from, to) => {
                let item = self.items(list).remove(*from);
                self.items(list).insert(*to, item);
            }
            Write::Attach(path, text) => *self.at(path) = file(text.as_bytes()),
            Write::Expire(..) => {}
        }
    }

    pub(crate) fn after(&self, write: &Write) -> Self {
        let mut tree = self.clone();
        tree.apply(write);
        tree
    }

    /// The record as plain JSON, in which an attachment is null.
    pub(crate) fn without_attributes(&self) -> Self {
        let mut tree = self.clone();
        if let Json::Object(record) = &mut tree.0 {
            record.retain(|key, _| !is_attribute(key));
            record
                .values_mut()
                .filter(|child| is_file(child))
                .for_each(|file| *file = Json::Null);
        }
        tree
    }

    /// The writes of single values and whole lists, and the removals, that make `wanted` of this tree.
    pub(crate) fn changed_fields(&self, wanted: &Self) -> Vec<Write> {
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
        for path in self.changed_fields(wanted).iter().map(Write::path).take(4) {
            let [is, right] = [self, wanted].map(|tree| tree.get(path).to_string());
            message += &format!("; `{path}` is {is:.300}, not {right:.300}");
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

pub(crate) fn file(content: &[u8]) -> Json {
    json!({BLOB: blake3::hash(content).to_string()})
}

pub(crate) fn is_file(node: &Json) -> bool {
    node.get(BLOB).is_some()
}

/// The index of a step `#N`.
fn index(step: &str) -> Option<usize> {
    step.strip_prefix('#')?.parse().ok()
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

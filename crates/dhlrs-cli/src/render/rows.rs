//! Formats read results: a single bag node, a list of children, or a tree.

use dhlrs_bag::formats::{attributes_to_json, file_to_json, text_to_json, value_to_json};
use dhlrs_bag::{Attributes, Value};
use dhlrs_json::document::value_json;
use dhlrs_json::{asked, chosen, shown};
use dhlrs_path::{Address, Query};
use dhlrs_wire::{ReadRow, Revision};

/// Formats a line of `ls` as `NAME<TAB>VALUE`. Values are compact typed JSON, and a bag is `{"$branch":CHILDREN}`.
#[must_use]
pub fn list_line(row: &ReadRow) -> String {
    format!("{}\t{}", row.name, shown(row))
}

/// The data that `get` prints for one bag node.
#[derive(Debug, Clone, Copy)]
pub struct NodeView<'a> {
    /// The full requested address, including any `?attribute` query.
    pub address: &'a Address,
    /// The value. `None`: the bag node contains a bag.
    pub value: Option<&'a Value>,
    /// The bag node's attributes.
    pub attributes: &'a Attributes,
    /// The revision in which the bag node last changed.
    pub changed: u64,
    /// The store's revision at the time of the read.
    pub revision: Revision,
}

impl NodeView<'_> {
    /// Formats a scalar or a single attribute as plain text, and a list or several attributes as JSON.
    ///
    /// Returns `None` for a missing attribute. Also returns `None` for a bag, because the caller streams bags itself.
    #[must_use]
    pub fn text(&self) -> Option<String> {
        match self.address.path().query() {
            None => self
                .value
                .map(|value| file_to_json(value, self.attributes).unwrap_or_else(|| scalar(value))),
            Some(Query::All) => Some(attributes_to_json(self.attributes)),
            Some(query) => {
                let mut names = query.names();
                match (names.next(), names.next()) {
                    (Some(name), None) => self.attributes.get(&name).map(scalar),
                    _ => Some(attributes_to_json(&chosen(self.attributes, Some(query)))),
                }
            }
        }
    }

    /// Formats the bag node as `{address,type,value,attrs,changed,revision,incarnation}`. If the bag node contains a
    /// bag, the JSON in `bag` is used as `value`.
    ///
    /// If the address selects one attribute, `type` and `value` describe that attribute. If it selects several, `type` is
    /// `attributes` and `value` is an object.
    #[must_use]
    pub fn json(&self, bag: &str) -> String {
        let attributes = chosen(self.attributes, self.address.path().query());
        let (kind, value) = match self.address.path().query() {
            Some(query) => asked(&attributes, &query),
            None => match self.value {
                Some(value) => (value.type_name(), value_json(value, self.attributes)),
                None => ("bag", bag.to_owned()),
            },
        };
        format!(
            r#"{{"address":{},"type":"{kind}","value":{value},"attrs":{},"changed":{},"revision":{},"incarnation":"{}"}}"#,
            text_to_json(&self.address.to_string()),
            attributes_to_json(&attributes),
            self.changed,
            self.revision.number,
            self.revision.incarnation,
        )
    }
}

/// Draws a branch line by line as its rows arrive.
#[derive(Debug, Default)]
pub struct TreeDrawing {
    // The number of children still to be drawn for each ancestor bag.
    left: Vec<u64>,
}

impl TreeDrawing {
    /// Formats the next row. Rows arrive in document order, starting with the addressed bag node.
    pub fn line(&mut self, row: &ReadRow) -> String {
        let depth = usize::from(row.depth);
        self.left.truncate(depth);
        let mut line = String::new();
        if let Some((parent, above)) = self.left.split_last_mut() {
            for left in above {
                line.push_str(if *left > 0 { "│   " } else { "    " });
            }
            *parent = parent.saturating_sub(1);
            line.push_str(if *parent > 0 {
                "├── "
            } else {
                "└── "
            });
        }
        self.left.push(row.children);
        line.push_str(&row.name);
        if let Some(value) = &row.value {
            line.push_str(": ");
            line.push_str(&value_to_json(value));
        }
        for (name, value) in row.attributes.iter() {
            line.push_str(&format!(" @{name}={}", value_to_json(value)));
        }
        if let Some(resolver) = &row.resolver {
            line.push_str(&format!(" (resolver {})", resolver.name));
        }
        line
    }
}

fn scalar(value: &Value) -> String {
    match value {
        Value::List(_) => value_to_json(value),
        other => other.to_string(),
    }
}

//! Rows of a read.

use dhlrs_bag::formats::{attributes_to_json, text_to_json, value_to_json};
use dhlrs_bag::{Attributes, Value};
use dhlrs_path::{Path, Query};
use dhlrs_wire::{ReadRow, Revision};

use crate::document::value_json;

/// Returns a row as a JSON object. `field` is the key for its name: `label` or `path`. `changed` is the revision of the
/// bag node's last change. `revision` and `incarnation` identify the revision of the read.
#[must_use]
pub fn row_json(field: &str, row: &ReadRow, read: Revision) -> String {
    let kind = row.value.as_ref().map_or("bag", Value::type_name);
    row_object(field, row, (kind, &shown(row)), &row.attributes, read)
}

/// Returns a pattern's match as a row with its path. If the pattern selects attributes, the row's value and attributes
/// contain only the selection.
#[must_use]
pub fn match_json(row: &ReadRow, query: Option<Query<'_>>, read: Revision) -> String {
    let depth = Path::parse(&row.name).map_or(0, |path| path.steps().count());
    let row = ReadRow {
        depth: u16::try_from(depth).unwrap_or(u16::MAX),
        ..row.clone()
    };
    let Some(query) = query else {
        return row_json("path", &row, read);
    };
    let attributes = chosen(&row.attributes, Some(query.clone()));
    let (kind, value) = asked(&attributes, &query);
    row_object("path", &row, (kind, &value), &attributes, read)
}

fn row_object(
    field: &str,
    row: &ReadRow,
    (kind, value): (&str, &str),
    attributes: &Attributes,
    read: Revision,
) -> String {
    let resolver = match &row.resolver {
        Some(resolver) => format!(r#","resolver":{}"#, text_to_json(&resolver.name)),
        None => String::new(),
    };
    format!(
        r#"{{"depth":{},"{field}":{},"type":"{kind}","value":{value},"attrs":{}{resolver},"children":{},"changed":{},"revision":{},"incarnation":"{}"}}"#,
        row.depth,
        text_to_json(&row.name),
        attributes_to_json(attributes),
        row.children,
        row.revision,
        read.number,
        read.incarnation,
    )
}

/// Returns the type and JSON of the selected attributes: a bare value for one attribute, or an object for several.
#[must_use]
pub fn asked(attributes: &Attributes, query: &Query<'_>) -> (&'static str, String) {
    let mut names = query.names();
    let one = match (query, names.next(), names.next()) {
        (Query::Names(_), Some(name), None) => attributes.get(&name),
        _ => None,
    };
    match one {
        Some(value) => (value.type_name(), value_to_json(value)),
        None => ("attributes", attributes_to_json(attributes)),
    }
}

/// Returns the output of `query` for a match, in compact typed JSON: its value, or the selected attributes. `None`: the
/// match has none of these attributes.
#[must_use]
pub fn query_value(row: &ReadRow, query: Option<Query<'_>>) -> Option<String> {
    let Some(query) = query else {
        return Some(match &row.value {
            Some(value) => value_json(value, &row.attributes),
            None => shown(row),
        });
    };
    let mut names = query.names();
    match (&query, names.next(), names.next()) {
        (Query::Names(_), Some(name), None) => row.attributes.get(&name).map(value_to_json),
        _ => {
            let chosen = chosen(&row.attributes, Some(query));
            (!chosen.is_empty()).then(|| attributes_to_json(&chosen))
        }
    }
}

/// Returns the value of a row in typed JSON. A bag is `{"$branch":CHILDREN}`.
#[must_use]
pub fn shown(row: &ReadRow) -> String {
    match &row.value {
        Some(value) => value_to_json(value),
        None => format!(r#"{{"$branch":{}}}"#, row.children),
    }
}

/// Returns the attributes that a query selects, or all attributes if there is no query.
#[must_use]
pub fn chosen(attributes: &Attributes, query: Option<Query<'_>>) -> Attributes {
    let Some(query) = query else {
        return attributes.clone();
    };
    let mut chosen = Attributes::new();
    for (name, value) in attributes.iter().filter(|(name, _)| query.includes(name)) {
        chosen.insert(name.clone(), value.clone());
    }
    chosen
}

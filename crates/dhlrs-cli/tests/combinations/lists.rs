//! Conversions between the arrays of the model and the bags in which a store keeps them.

use dhlrs_bag::marks::{self, Rank};
use serde_json::{Map, Value as Json, json};

use crate::content::LIST_ITEMS_MAX;
use crate::model::{BLOB, is_attribute, is_file};

/// Whether a store keeps this content as a bag.
pub(crate) fn is_bag(content: &Json) -> bool {
    match content {
        Json::Array(items) => items.len() > LIST_ITEMS_MAX || items.iter().any(Json::is_object),
        other => other.is_object(),
    }
}

/// The document that bag nodes stand for. Items keep the order in which they were read.
pub(crate) fn document(stored: &Json) -> Json {
    let Json::Object(bag) = stored else {
        return stored.clone();
    };
    if is_file(stored) {
        return json!({BLOB: stored[BLOB]});
    }
    let is_mark = |key: &str| is_attribute(key) && marks::ALL.contains(&&key[1..]);
    let children = bag.iter().filter(|(key, _)| !is_mark(key));
    let children: Map<_, _> = children
        .map(|(key, child)| (key.clone(), document(child)))
        .collect();
    let items: Json = children.values().cloned().collect();
    let is_list = match stored["?_json"].as_str() {
        Some(shape) => shape == "list" && children.keys().all(|label| marks::is_item(label)),
        None => {
            is_bag(&items)
                && children
                    .keys()
                    .enumerate()
                    .all(|(at, label)| *label == at.to_string())
        }
    };
    if is_list { items } else { children.into() }
}

/// Sorts the items of bag nodes that were put together from changes.
pub(crate) fn ranked(stored: &Json) -> Json {
    let Json::Object(bag) = stored else {
        return stored.clone();
    };
    let mut children = Vec::from_iter(bag.iter().map(|(key, child)| (key, ranked(child))));
    children.sort_by_cached_key(|(label, child)| {
        let position =
            marks::attribute(marks::POSITION, child["?_pos"].as_str().unwrap_or_default());
        marks::is_item(label).then(|| Rank::of(label, &position))
    });
    children.into_iter().collect()
}

/// The content with each list that is a bag as an object, whose keys are the indexes.
fn numbered(content: &Json) -> Json {
    match content {
        Json::Array(items) if is_bag(content) => {
            let items = items.iter().enumerate();
            items
                .map(|(at, item)| (at.to_string(), numbered(item)))
                .collect()
        }
        Json::Object(bag) => bag
            .iter()
            .map(|(key, child)| (key, numbered(child)))
            .collect(),
        value => value.clone(),
    }
}

/// The content for a reader of single values. It sees no files, and items in no order.
pub(crate) fn values_only(content: &Json) -> Json {
    let Json::Object(mut bag) = numbered(content) else {
        return content.clone();
    };
    bag.retain(|_, child| !child.is_null() && !is_file(child));
    bag.values_mut()
        .for_each(|child| *child = values_only(child));
    bag.sort_keys();
    if !bag.keys().all(|label| marks::is_item(label)) {
        return bag.into();
    }
    let mut items = Vec::from_iter(bag.into_values());
    items.sort_by_cached_key(Json::to_string);
    items.into()
}

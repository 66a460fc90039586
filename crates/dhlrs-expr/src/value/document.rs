//! Documents: the objects and nested lists that calls carry. A [`Value`] is flat, so a document is tagged JSON in bytes.

use dhlrs_bag::{
    BagNode, Bytes, LIST_ITEMS_MAX, List, Value,
    formats::{JsonTokens, append_document, value_to_json},
    marks,
};

use crate::ARGUMENT_BYTES_MAX;

/// The first bytes of a document. Pending calls store them.
const TAG: &[u8] = b"\xffdhlrs json\0";

/// Stands for an object that no call can carry.
const UNFIT: &[u8] = b"\xffdhlrs json\0unfit";

/// Returns a bag as the value of a field that a call [passes](crate::Source::passes). A list remains a list, so that
/// conditions can read it. `None`: the bag has a resolver, or exceeds [`ARGUMENT_BYTES_MAX`].
#[doc(hidden)]
#[must_use]
pub fn argument_of_bag(bag: BagNode<'_>) -> Option<Value> {
    let whole = document(bag)?;
    let Some(items) = marks::items(bag).filter(|items| items.len() <= LIST_ITEMS_MAX) else {
        return Some(whole);
    };
    let items = items.into_iter().map(|item| match item.stored_value() {
        Some(scalar) if scalar.as_list().is_none() => Some(scalar.clone()),
        _ => document(item),
    });
    List::new(items.collect::<Option<_>>()?)
        .ok()
        .map(Value::List)
}

/// Returns the value of a passed field for which [`argument_of_bag`] has none. A call with this argument fails.
#[doc(hidden)]
#[must_use]
pub fn unfit_argument() -> Value {
    Value::Bytes(Bytes::new(UNFIT))
}

/// Whether a value is [`unfit_argument`].
pub fn is_unfit(value: &Value) -> bool {
    matches!(value, Value::Bytes(bytes) if bytes.as_slice() == UNFIT)
}

/// Prints an argument of a call as JSON. Unlike the [`Value`] itself, the JSON shows objects and nested lists.
#[must_use]
pub fn argument_to_json(value: &Value) -> String {
    if let Some(items) = value.as_list() {
        return format!(
            "[{}]",
            Vec::from_iter(items.iter().map(argument_to_json)).join(",")
        );
    }
    // Stored bytes may have the tag too, and must not break the JSON around them.
    match json_of(value).filter(|json| is_json(json)) {
        Some(json) => String::from_utf8_lossy(json).into_owned(),
        None => value_to_json(value),
    }
}

/// Whether an argument of a call is an object or a long list, although its type is bytes.
#[doc(hidden)]
#[inline]
#[must_use]
pub fn is_document(value: &Value) -> bool {
    json_of(value).is_some()
}

/// Returns the value with Null for each document. `None`: the value has no document.
#[inline]
pub fn flat(value: &Value) -> Option<Value> {
    let Some(items) = value.as_list() else {
        return json_of(value).map(|_| Value::Null);
    };
    items.iter().find_map(json_of)?;
    let items = items
        .iter()
        .map(|item| flat(item).unwrap_or_else(|| item.clone()));
    List::new(items.collect()).ok().map(Value::List)
}

/// Returns the JSON of a document. `None`: the value is no document.
#[inline]
fn json_of(value: &Value) -> Option<&[u8]> {
    match value {
        Value::Bytes(bytes) => bytes.as_slice().strip_prefix(TAG),
        _ => None,
    }
}

fn document(node: BagNode<'_>) -> Option<Value> {
    let mut bytes = TAG.to_vec();
    append_document(node, &mut bytes, ARGUMENT_BYTES_MAX).then(|| Value::Bytes(Bytes::new(&bytes)))
}

fn is_json(json: &[u8]) -> bool {
    let mut tokens = JsonTokens::new(json).with_long_words(json.len());
    matches!(json.first(), Some(b'{' | b'['))
        && std::iter::from_fn(|| tokens.next_token().transpose()).all(|token| token.is_ok())
}

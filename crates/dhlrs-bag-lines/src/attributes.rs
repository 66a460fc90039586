//! Null attributes, which the protocol supports but a bag does not store.

use dhlrs_bag::{Attributes, Bytes, Name, Value};

// A placeholder for a Null attribute, which a bag would remove. It is used when a request keeps Nulls: with `rmnull`
// false, or in a `$bag`.
pub(crate) const NULL_KEPT: &[u8] = b"\0dhlrs: Null\0";

static NULL: Value = Value::Null;

/// Returns the stored form of an attribute value.
pub(crate) fn kept(value: Value) -> Value {
    match value {
        Value::Null => Value::Bytes(Bytes::new(NULL_KEPT)),
        value => value,
    }
}

/// Returns the attribute value as the request supplied it.
pub(crate) fn given(value: &Value) -> &Value {
    match value.as_bytes() {
        Some(bytes) if bytes == NULL_KEPT => &NULL,
        _ => value,
    }
}

/// Returns the attribute, or Null.
pub(crate) fn get<'a>(attributes: &'a Attributes, name: &str) -> &'a Value {
    attributes.get(name).map_or(&NULL, given)
}

/// Replaces `old` with `new`, or merges the two. A Null is either kept or removes the attribute.
pub(crate) fn written(
    old: &Attributes,
    new: &[(Name, Value)],
    over: bool,
    remove_null: bool,
) -> Attributes {
    let mut attributes = match over {
        true => old.clone(),
        false => Attributes::new(),
    };
    for (name, value) in new {
        attributes.insert(name.clone(), kept(value.clone()));
    }
    match remove_null {
        true => attributes
            .into_iter()
            .filter(|(_, value)| !given(value).is_null())
            .collect(),
        false => attributes,
    }
}

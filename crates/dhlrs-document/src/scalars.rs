//! Keeps the type of a stored value, if its writer has no way to state that type.

use std::collections::BTreeMap;
use std::mem::discriminant;

use dhlrs_bag::document::Document;
use dhlrs_bag::formats::{bytes_of_base64, number_from_json, value_to_json};
use dhlrs_bag::{Bag, BagNode, List, VALUE_BYTES_MAX, Value};
use dhlrs_path::Path;

use crate::error::{PlanError, invalid};
use crate::import::retyped;
use crate::item_matcher;

/// Converts a value to the type of the stored one, if it is a spelling of that type. JavaScript writes 21.0 as 21, and
/// plain JSON and Rust strings hold decimals, times and bytes as text.
pub(crate) fn with_stored_type(value: &Value, stored: Option<&Value>, is_typed: bool) -> Value {
    let converted = match (value, stored) {
        (Value::Text(text), Some(Value::Decimal(_))) => {
            let decimal = text.as_str().parse().ok().map(Value::Decimal);
            decimal.filter(|decimal| decimal.to_string() == text.as_str())
        }
        (Value::Text(text), Some(Value::Timestamp(_))) => {
            text.as_str().parse().ok().map(Value::Timestamp)
        }
        (Value::Text(text), Some(stored @ Value::Float(number))) if !number.is_finite() => {
            (stored.to_string() == text.as_str()).then(|| stored.clone())
        }
        // Many words are valid base64, so only the stored bytes themselves are recognised.
        (Value::Text(text), Some(bytes @ Value::Bytes(_))) => {
            let tagged = format!(r#"{{"$b64":"{}"}}"#, text.as_str());
            (value_to_json(bytes) == tagged).then(|| bytes.clone())
        }
        _ if is_typed => None,
        (Value::Int(number), Some(Value::Float(_))) => {
            let is_exact = number.unsigned_abs() < 1 << f64::MANTISSA_DIGITS;
            is_exact.then_some(Value::Float(*number as f64))
        }
        (Value::Int(_) | Value::Float(_), Some(stored @ Value::Decimal(_))) => {
            as_decimal(&value.to_string(), stored)
        }
        _ => None,
    };
    converted.unwrap_or_else(|| value.clone())
}

/// Returns the stored value or attribute at a path.
pub(crate) fn stored_scalar<'a>(tree: &'a Bag, path: &Path<'_>) -> Option<&'a Value> {
    let node = tree.stored_node(&path.without_query())?;
    match path.query() {
        None => node.stored_value(),
        Some(query) => node.attribute(&query.names().next()?),
    }
}

/// Converts a single value of a writer that has stated no type. `None`: the value stays as it is.
pub(crate) fn untyped(value: &Value, stored: Option<&Value>) -> Option<Value> {
    match (value, stored?) {
        (Value::Text(text), Value::Bytes(_)) => bytes_of_base64(text).ok().map(Value::Bytes),
        (_, Value::Decimal(_) | Value::Timestamp(_)) => {
            Some(with_stored_type(value, stored, false))
        }
        _ => None,
    }
}

/// Like [`untyped`], for a plain edit. There bytes are the spelling of a number, which a decimal or a text can keep.
pub(crate) fn untyped_plain(
    name: &str,
    value: &Value,
    stored: Option<&Value>,
) -> Result<Option<Value>, PlanError> {
    let text = stored.and_then(Value::as_text);
    let keeps_text = text.is_some_and(looks_like_scalar);
    let spelling = match value {
        Value::Bytes(spelling) => String::from_utf8_lossy(spelling.as_slice()),
        Value::Int(_) | Value::Bool(_) if keeps_text => value.to_string().into(),
        Value::Text(typed)
            if let Some(number @ (Value::Int(_) | Value::Float(_) | Value::Decimal(_))) =
                stored
                && typed.contains(',')
                && looks_like_scalar(&typed.replace([',', '.'], "")) =>
        {
            let read = retyped(name, typed, number, false).map(Some);
            return read.map_err(|why| invalid(format!("{why}, or choose `--type text`")));
        }
        _ => return Ok(untyped(value, stored)),
    };
    if keeps_text {
        return Ok(Some(Value::from(&*spelling)));
    }
    if matches!(stored, Some(Value::Decimal(_))) && !spelling.contains(['e', 'E']) {
        return Ok(Some(Value::Decimal(spelling.parse().map_err(invalid)?)));
    }
    let number = number_from_json(&spelling).map_err(invalid)?;
    if text.is_some() && number.to_string() != spelling {
        return Err(invalid(format!(
            "`{spelling}` would replace a text by the number {number}: choose with `--type text` or `--type {}`",
            number.type_name()
        )));
    }
    Ok(Some(untyped(&number, stored).unwrap_or(number)))
}

/// Whether a text looks like a boolean or a number, such as `1.10`, `007` or `+4930`.
fn looks_like_scalar(text: &str) -> bool {
    let has_digit = text.bytes().any(|byte| byte.is_ascii_digit());
    text.parse::<bool>().is_ok() || has_digit && text.parse::<f64>().is_ok()
}

/// A number that equals the stored decimal keeps its zeros.
fn as_decimal(number: &str, stored: &Value) -> Option<Value> {
    let decimal = Value::Decimal(number.parse().ok()?);
    let shortest = |value: &Value| {
        let text = value.to_string();
        if text.contains('.') {
            return text.trim_end_matches('0').trim_end_matches('.').to_owned();
        }
        text
    };
    if shortest(&decimal) == shortest(stored) {
        return Some(stored.clone());
    }
    Some(decimal)
}

/// Converts a list of scalars to one value. `None`: it has other items, or is too large.
pub(crate) fn flat_list(items: &[Item<'_>], stored: &[Item<'_>], is_typed: bool) -> Option<Value> {
    let values = typed_items(items, stored, is_typed);
    let list = Value::List(List::new(values.into_iter().collect::<Option<_>>()?).ok()?);
    (list.encoded_bytes() <= VALUE_BYTES_MAX).then_some(list)
}

/// The value of a list item. `None`: the item is an object or a list.
pub(crate) type Item<'a> = Option<&'a Value>;

pub(crate) const fn item_of(document: &Document) -> Item<'_> {
    match document {
        Document::Scalar(value) => Some(value),
        _ => None,
    }
}

pub(crate) fn stored_item(node: BagNode<'_>) -> Item<'_> {
    node.stored_value()
        .filter(|value| value.as_list().is_none())
}

/// Gives the scalars of a list the types of the stored items, whether those are one value or a bag.
///
/// If all stored items have one type, each item takes that type. Otherwise an unchanged item keeps its type, and a string
/// takes the type of the item that it replaces.
pub(crate) fn typed_items(
    items: &[Item<'_>],
    stored: &[Item<'_>],
    is_typed: bool,
) -> Vec<Option<Value>> {
    let has_spellings = |value: &&Value| {
        matches!(
            value,
            Value::Float(_) | Value::Decimal(_) | Value::Timestamp(_) | Value::Bytes(_)
        )
    };
    if !stored.iter().flatten().any(has_spellings) {
        return items.iter().map(|item| item.cloned()).collect();
    }
    let type_of = |item: &Item<'_>| item.map(discriminant);
    if stored.iter().all(|own| type_of(own) == type_of(&stored[0])) {
        return with_common_type(items, stored, is_typed);
    }
    let [old, new] = [stored, items].map(|list| Vec::from_iter(list.iter().copied().map(outline)));
    let pairing = item_matcher::pair(&Vec::from_iter(&old), &new);
    let replaced = BTreeMap::from_iter(pairing.in_place.into_iter().map(|(from, to)| (to, from)));
    let typed = |(to, item): (usize, &Item<'_>)| {
        Some(match (pairing.sources[to], replaced.get(&to)) {
            (Some(from), _) => with_stored_type((*item)?, stored[from], is_typed),
            // A number at the position of another item says too little about its type.
            (None, from) => with_stored_type((*item)?, from.and_then(|from| stored[*from]), true),
        })
    };
    items.iter().enumerate().map(typed).collect()
}

/// Like [`typed_items`], for at least one stored item, all of one type.
fn with_common_type(items: &[Item<'_>], stored: &[Item<'_>], is_typed: bool) -> Vec<Option<Value>> {
    let by_text = stored
        .iter()
        .flatten()
        .filter_map(|value| Some((exact_text(value)?, *value)));
    let by_text = BTreeMap::from_iter(by_text);
    let typed = |(index, item): (usize, &Item<'_>)| {
        let value = (*item)?;
        let spelled = value.as_text().and_then(|text| by_text.get(text).copied());
        let origin = spelled.or(stored[index.min(stored.len() - 1)]);
        Some(with_stored_type(value, origin, is_typed))
    };
    items.iter().enumerate().map(typed).collect()
}

/// Returns the text of a value whose type is recognised only in that very text.
fn exact_text(value: &Value) -> Option<String> {
    match value {
        Value::Float(number) if number.is_finite() => None,
        Value::Float(_) | Value::Bytes(_) => Some(value.to_string()),
        _ => None,
    }
}

/// Returns an item as plain JSON shows it, without the content of an object or a list.
fn outline(item: Item<'_>) -> Document {
    item.map_or(Document::NULL, |value| {
        Document::Scalar(exact_text(value).map_or_else(|| value.clone(), Value::from))
    })
}

//! Preserves the types of stored values when a client reads them as plain JSON and writes them back.
//!
//! Plain JSON represents decimals, times and bytes as strings. Written back as text, they would destroy a counter, and
//! bypass a policy. This concerns only `PUT`: the clients specify each type in a `PATCH`, so a string there means text.

use std::collections::BTreeMap;
use std::slice;

use dhlrs_bag::{Branch, Content, Row, Value};
use dhlrs_node::{Error, StoreHandle};
use dhlrs_path::Path;
use dhlrs_wire::View;

use crate::response::failure::Failure;
use crate::write::documents::documents_of;

/// Converts each string in a plain write to the type of the stored value that it replaces, provided that its plain JSON
/// stays the same. Costs one read if any string could represent such a type.
pub(crate) async fn keep_types(
    store: &StoreHandle,
    path: &Path<'static>,
    content: Content,
) -> Result<Content, Failure> {
    let is_candidate = |row: &&Row| {
        row.value
            .as_ref()
            .is_some_and(|value| may_be_typed(value, true))
    };
    match content {
        // Many words look like base64, so a single base64-like value does not justify a read.
        Content::Value(value) if may_be_typed(&value, false) => {
            let stored =
                retrying(store, || store.get(path).view(View::Stored).into_future()).await?;
            let typed = stored.and_then(|stored| with_type_of(stored.value()?, &value));
            Ok(Content::Value(typed.unwrap_or(value)))
        }
        Content::Branch(branch)
            if let Some(depth) = branch
                .rows()
                .iter()
                .filter(is_candidate)
                .map(|row| row.depth)
                .max() =>
        {
            let mut rows = branch.into_rows();
            for (index, typed) in
                retrying(store, || typed_rows(store, path, &rows, depth + 1)).await?
            {
                rows[index].value = Some(typed);
            }
            Ok(Branch::from_rows(rows).map_err(Failure::bad_input)?.into())
        }
        content => Ok(content),
    }
}

/// Returns the indexes of the rows that get the type of a stored value, each with its new value.
async fn typed_rows(
    store: &StoreHandle,
    path: &Path<'static>,
    rows: &[Row],
    levels: u16,
) -> Result<Vec<(usize, Value)>, Error> {
    let mut stored_rows = store.read(path).depth(levels).view(View::Stored).await?;
    if stored_rows.next().await?.is_none() {
        return Ok(Vec::new());
    }
    // The index of each written row, keyed by its parent's index and its label.
    let (mut indexes, mut ancestors) = (BTreeMap::new(), Vec::new());
    for (index, row) in rows.iter().enumerate() {
        ancestors.truncate(row.depth.into());
        indexes.insert((ancestors.last().copied(), row.label.as_str()), index);
        ancestors.push(index);
    }
    let mut typed = Vec::new();
    while let Some(stored) = stored_rows.next().await? {
        let depth = usize::from(stored.depth.saturating_sub(1));
        ancestors.truncate(depth);
        // With fewer ancestors, the stored row is in a bag that the write removes.
        if ancestors.len() == depth
            && let Some(&index) = indexes.get(&(ancestors.last().copied(), stored.name.as_str()))
        {
            ancestors.push(index);
            if let (Some(stored), Some(written)) = (&stored.value, &rows[index].value)
                && stored != written
            {
                typed.extend(with_type_of(stored, written).map(|value| (index, value)));
            }
        }
    }
    Ok(typed)
}

/// Runs a read, and fails only on an outage. An invalid path or store is reported by the write that follows.
async fn retrying<T: Default, F>(store: &StoreHandle, read: impl Fn() -> F) -> Result<T, Failure>
where
    F: Future<Output = Result<T, Error>>,
{
    match documents_of(store).retrying(read).await {
        Err(error) if error.is_outage() => Err(error.into()),
        result => Ok(result.unwrap_or_default()),
    }
}

/// Converts the written value to the type of the stored value. `None`: no conversion applies.
fn with_type_of(stored: &Value, written: &Value) -> Option<Value> {
    let typed = match stored {
        Value::Decimal(_) => Value::Decimal(written.as_text()?.parse().ok()?),
        // Clients parse a time and reformat it, for example with `.120Z` or `+00:00`.
        Value::Timestamp(_) => return written.as_text()?.parse().ok().map(Value::Timestamp),
        _ => stored.clone(),
    };
    is_plain_form(written, &typed).then_some(typed)
}

fn is_plain_form(plain: &Value, typed: &Value) -> bool {
    match (plain, typed) {
        (Value::List(plain), Value::List(typed)) => {
            let (plain, typed) = (plain.items(), typed.items());
            plain.len() == typed.len()
                && plain
                    .iter()
                    .zip(typed)
                    .all(|(plain, typed)| is_plain_form(plain, typed))
        }
        (_, Value::Decimal(_) | Value::Timestamp(_) | Value::Bytes(_)) => {
            plain.as_text() == Some(typed.to_string().as_str())
        }
        _ => plain == typed,
    }
}

fn may_be_typed(value: &Value, with_bytes: bool) -> bool {
    let items = match value {
        Value::List(list) => list.items(),
        scalar => slice::from_ref(scalar),
    };
    let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte);
    items.iter().filter_map(Value::as_text).any(|text| {
        // Only a decimal in canonical form keeps its type. Skip the read for other forms, because it costs a round trip
        // in a cluster.
        let decimal = text.parse().map(Value::Decimal);
        decimal.is_ok_and(|decimal| decimal.to_string() == text)
            || text.parse().map(Value::Timestamp).is_ok()
            || with_bytes && text.len().is_multiple_of(4) && text.bytes().all(is_base64)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digits_cost_a_read_only_if_they_can_replace_a_decimal() {
        let stored = Value::Decimal("1.5".parse().unwrap());
        for (text, is_decimal) in [("42", true), ("-0.50", true), ("00420", false)] {
            let written = Value::from(text);
            assert_eq!(may_be_typed(&written, false), is_decimal, "{text}");
            assert_eq!(with_type_of(&stored, &written).is_some(), is_decimal);
        }
    }
}

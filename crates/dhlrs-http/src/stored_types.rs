//! Keeps the types of stored values through a plain read and write.
//!
//! Plain JSON has decimals, times and bytes as strings. Written back as text, they would end a counter, and bypass a policy.
//! This concerns only `PUT`: the clients name each type in a `PATCH`, so a string there means text.

use std::collections::BTreeMap;
use std::slice;
use std::time::Duration;

use dhlrs_bag::{Branch, Content, Row, Value};
use dhlrs_node::{DEFAULT_TIMEOUT_MS, Error, StoreHandle};
use dhlrs_path::Path;
use dhlrs_wire::RefusalKind::{NoRoute, Overloaded, SnapshotExpired, Timeout, Unavailable};
use dhlrs_wire::View;
use tokio::time::{Instant, sleep};

use crate::failure::Failure;

/// The pause before a failed read is repeated.
const RETRY_MS: u64 = 100;

/// Gives the strings of a plain write the types of the stored values that they replace, where a plain read shows no
/// difference. It costs one read, if a string could have such a type.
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
        // Many words look like base64, so a single one is not worth a read.
        Content::Value(value) if may_be_typed(&value, false) => {
            let stored = retrying(|| store.get(path).view(View::Stored).into_future()).await?;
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
            for (index, typed) in retrying(|| typed_rows(store, path, &rows, depth + 1)).await? {
                rows[index].value = Some(typed);
            }
            Ok(Branch::from_rows(rows).map_err(Failure::bad_input)?.into())
        }
        content => Ok(content),
    }
}

/// The indexes of the rows that get the type of a stored value, each with its new value.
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
    // The index of each written row, by that of its parent and its label.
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

/// Repeats a read through a short outage, as the write after it would be repeated.
async fn retrying<T: Default, F>(read: impl Fn() -> F) -> Result<T, Failure>
where
    F: Future<Output = Result<T, Error>>,
{
    let deadline = Instant::now() + Duration::from_millis(DEFAULT_TIMEOUT_MS);
    loop {
        match read().await {
            Err(error)
                if matches!(
                    error.refusal(),
                    Some(NoRoute | Overloaded | SnapshotExpired | Timeout | Unavailable)
                ) =>
            {
                if Instant::now() >= deadline {
                    return Err(error.into());
                }
                sleep(Duration::from_millis(RETRY_MS)).await;
            }
            // The write reports a wrong path or store.
            result => return Ok(result.unwrap_or_default()),
        }
    }
}

/// The written value with the type of the stored one. `None`: it stays as it is.
fn with_type_of(stored: &Value, written: &Value) -> Option<Value> {
    let typed = match stored {
        Value::Decimal(_) => Value::Decimal(written.as_text()?.parse().ok()?),
        // Clients parse a time and print it in their own way, as `.120Z` or `+00:00`.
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
        text.parse().map(Value::Decimal).is_ok()
            || text.parse().map(Value::Timestamp).is_ok()
            || with_bytes && text.len().is_multiple_of(4) && text.bytes().all(is_base64)
    })
}

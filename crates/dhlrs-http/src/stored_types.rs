//! Keeps the types of stored values through a plain read and write.
//!
//! Plain JSON has decimals, times and bytes as strings. Written back as text, they would end a counter, and bypass a policy.

use std::slice;

use dhlrs_bag::{Branch, Content, Edit, Value};
use dhlrs_node::StoreHandle;
use dhlrs_path::Path;
use dhlrs_wire::{RefusalKind, View};
use futures_util::future::try_join_all;

use crate::failure::Failure;

/// The most reads in flight for one write.
const READS_MAX: usize = 64;

/// Gives the strings of a plain write the types of the stored values that they replace, where a plain read shows no
/// difference. Only strings that could have such a type cost a read.
pub(crate) async fn keep_types(store: &StoreHandle, edits: &mut [Edit]) -> Result<(), Failure> {
    let (is_record, mut fields) = (edits.len() > 1, Vec::new());
    for edit in edits {
        match edit {
            // Many words look like base64, so a single string is not worth a read.
            Edit::Set {
                path,
                content: Some(Content::Value(value)),
                ..
            } if may_be_typed(value, is_record) && path.query().is_none() => {
                fields.push((path.clone(), value));
            }
            Edit::Set {
                path,
                content: Some(Content::Branch(branch)),
                ..
            }
            | Edit::Replace { path, branch } => {
                retype_branch(store, path, branch).await?;
            }
            _ => {}
        }
    }
    while !fields.is_empty() {
        let chunk = fields.drain(..fields.len().min(READS_MAX)).collect();
        retype_all(store, chunk).await?;
    }
    Ok(())
}

async fn retype_branch(
    store: &StoreHandle,
    top: &Path<'static>,
    branch: &mut Branch,
) -> Result<(), Failure> {
    let mut values = branch.rows().iter().filter_map(|row| row.value.as_ref());
    if !values.any(|value| may_be_typed(value, true)) || read(store, top).await?.is_none() {
        return Ok(());
    }
    let mut rows = std::mem::take(branch).into_rows();
    let (mut parents, mut fields) = (vec![Some(top.clone())], Vec::new());
    for row in &mut rows {
        parents.truncate(usize::from(row.depth) + 1);
        // A path over its limit has no stored value that could be read.
        let path = || parents.last()?.as_ref()?.child(&row.label).ok();
        match &mut row.value {
            None => parents.push(path()),
            Some(value) if may_be_typed(value, true) => fields.extend(path().zip(Some(value))),
            Some(_) => {}
        }
        if fields.len() == READS_MAX {
            retype_all(store, std::mem::take(&mut fields)).await?;
        }
    }
    retype_all(store, fields).await?;
    *branch = Branch::from_rows(rows).map_err(Failure::bad_input)?;
    Ok(())
}

async fn retype_all(
    store: &StoreHandle,
    fields: Vec<(Path<'static>, &mut Value)>,
) -> Result<(), Failure> {
    let reads: Vec<_> = fields.iter().map(|(path, _)| read(store, path)).collect();
    let readings = try_join_all(reads).await?;
    for ((_, value), reading) in fields.into_iter().zip(readings) {
        if let Some(typed) = reading.and_then(|stored| with_type_of(stored.value()?, value)) {
            *value = typed;
        }
    }
    Ok(())
}

async fn read(
    store: &StoreHandle,
    path: &Path<'static>,
) -> Result<Option<dhlrs_node::Reading>, Failure> {
    use RefusalKind::{NoRoute, Overloaded, Timeout, Unavailable};
    match store.get(path).view(View::Stored).await {
        Err(error)
            if matches!(
                error.refusal(),
                Some(NoRoute | Overloaded | Timeout | Unavailable)
            ) =>
        {
            Err(error.into())
        }
        // The write reports a wrong path or store.
        reading => Ok(reading.ok().flatten()),
    }
}

/// The written value with the type of the stored one. `None`: it stays as it is.
fn with_type_of(stored: &Value, written: &Value) -> Option<Value> {
    let typed = match stored {
        Value::Decimal(_) => Value::Decimal(written.as_text()?.parse().ok()?),
        Value::Timestamp(_) => Value::Timestamp(written.as_text()?.parse().ok()?),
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

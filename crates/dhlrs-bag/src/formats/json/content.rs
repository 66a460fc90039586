//! The conversion of JSON to the content of a node.

use crate::formats::{
    FormatError, FormatErrorKind, Item, PlainJsonReader, ReadLimits, bytes_of_base64,
};
use crate::{BRANCH_NODES_MAX, Branch, Content, Row, Value};

/// The keys that mark values for which JSON has no type. Each such value is an object with one of these keys.
const TYPES: [&str; 4] = ["$dt", "$dec", "$b64", "$f"];
/// The row count at which capacity for all remaining rows is reserved at once. It is a power of two, like the capacity
/// of a `Vec`.
const GROWN_ROWS_MAX: usize = 1 << 16;

/// Converts a JSON text to a scalar, a flat list, or a branch.
///
/// A typed scalar is an object with one tag: `{"$dt":"2026-11-21T10:15:30Z"}`.
///
/// # Errors
///
/// Fails if the text is not valid JSON, or if a node cannot hold its content.
pub fn content_from_json(json: &[u8]) -> Result<Content, FormatError> {
    let limits = ReadLimits {
        bytes_max: json.len() as u64,
        ..ReadLimits::STREAM
    };
    let mut rows: Vec<Row> = Vec::new();
    let mut scalar = None;
    for item in PlainJsonReader::with_limits(json, None, limits) {
        match item? {
            // The text may continue after a scalar, as in `1,5`. The text is known to be valid only when its end is
            // reached.
            Item::RootValue(value) => scalar = Some(value),
            Item::Row(row) => {
                // Doubling the capacity of a long list would waste as much memory as its rows use.
                if rows.len() == GROWN_ROWS_MAX && rows.capacity() == GROWN_ROWS_MAX {
                    rows.reserve_exact(rows_max(json).saturating_sub(rows.len()));
                }
                join_typed(&mut rows, row.depth)?;
                rows.push(row);
            }
            _ => {}
        }
    }
    if let Some(value) = scalar {
        return Ok(Content::Value(value));
    }
    join_typed(&mut rows, 0)?;
    if let [only] = rows.as_slice()
        && let Some(value) = typed(only)?
    {
        return Ok(Content::Value(value));
    }
    let branch = Branch::from_rows(rows);
    let branch = branch.map_err(|error| {
        FormatError::new(
            FormatErrorKind::BadShape,
            format!("invalid branch: {error}"),
        )
    });
    Ok(Content::Branch(branch?))
}

/// Returns an upper bound on the number of rows in a JSON string. Each row follows a comma or an opening bracket.
fn rows_max(json: &[u8]) -> usize {
    let openings = json
        .iter()
        .filter(|byte| matches!(byte, b',' | b'[' | b'{'));
    openings.count().min(BRANCH_NODES_MAX)
}

/// If the last two rows are a bag and the typed value in it, replaces them by one row with that value. `next_depth` is
/// the depth of the row that follows them.
fn join_typed(rows: &mut Vec<Row>, next_depth: u16) -> Result<(), FormatError> {
    let [.., bag, inner] = rows.as_mut_slice() else {
        return Ok(());
    };
    if bag.value.is_some() || inner.depth != bag.depth + 1 || next_depth > bag.depth {
        return Ok(());
    }
    if let Some(value) = typed(inner)? {
        bag.value = Some(value);
        rows.pop();
    }
    Ok(())
}

fn typed(row: &Row) -> Result<Option<Value>, FormatError> {
    row.value
        .as_ref()
        .map_or(Ok(None), |value| typed_value(&row.label, value))
}

/// Whether a file spells the only key of an object with one more `$`, because the object would be an invalid type tag.
/// Keys that have such a `$` already get another one, so that the escape can be reversed.
#[doc(hidden)]
pub fn is_escaped_tag(key: &str, member: &Value) -> bool {
    let dollars = key.len() - key.trim_start_matches('$').len();
    dollars > 0 && typed_value(&key[dollars - 1..], member).is_err()
}

/// Returns the typed value that an object with this single member represents. `None`: the object is an ordinary object.
///
/// # Errors
///
/// Fails if the key specifies a type, but the member is a scalar that does not spell a value of that type.
#[doc(hidden)]
pub fn typed_value(label: &str, member: &Value) -> Result<Option<Value>, FormatError> {
    if !TYPES.contains(&label) || member.as_list().is_some() {
        return Ok(None);
    }
    let Some(text) = member.as_text() else {
        return Err(FormatError::new(
            FormatErrorKind::BadShape,
            format!(
                "{label} takes a string: write the value in quotes, or the key as ${label} if it is ordinary data"
            ),
        ));
    };
    let wrong = |why: String| {
        let text: String = text.chars().take(64).collect();
        FormatError::new(
            FormatErrorKind::BadShape,
            format!("{label} {text:?}: {why}"),
        )
    };
    let value = match label {
        "$dt" if text == "now" => {
            return Err(wrong(
                "only the write of a document can have the server's time".to_owned(),
            ));
        }
        "$dt" => Value::Timestamp(
            text.parse()
                .map_err(|why: crate::ValueError| wrong(why.to_string()))?,
        ),
        "$dec" => Value::Decimal(
            text.parse()
                .map_err(|why: crate::ValueError| wrong(why.to_string()))?,
        ),
        "$b64" => Value::Bytes(bytes_of_base64(text).map_err(|why| wrong(why.to_string()))?),
        _ => match text {
            "nan" => Value::Float(f64::NAN),
            "inf" => Value::Float(f64::INFINITY),
            "-inf" => Value::Float(f64::NEG_INFINITY),
            _ => return Err(wrong("expected nan, inf or -inf".to_owned())),
        },
    };
    Ok(Some(value))
}

//! The labels of conclusions.

use dhlrs_bag::{Text, Value};
use dhlrs_expr::{canonical, convert};
use dhlrs_path::{Path, check_label};

use crate::FactType;

/// The maximum length in bytes of a string used as a label. A longer string is replaced by its hash.
const TEXT_BYTES_MAX: usize = 200;

/// The maximum total length in bytes of a key's labels. Above this limit, each label that is longer than a hash is
/// replaced by its hash.
const KEY_BYTES_MAX: usize = 400;

const HASH_BYTES: usize = 33;

/// Returns the printed path of a conclusion, relative to the bag of its type.
pub(crate) fn label(fact: &FactType, row: &[Value]) -> Text {
    let key = match (fact.key.as_slice(), fact.fields.len(), row.first()) {
        ([], 1, Some(Value::Text(_))) => &[0],
        (key, ..) => key,
    };
    if key.is_empty() {
        let mut bytes = Vec::new();
        let values = row.iter().take(fact.fields.len());
        values.for_each(|value| encode(value, &mut bytes));
        return Text::from(hashed(&bytes));
    }
    let mut steps: Vec<String> = key
        .iter()
        .map(|field| step(row[*field].to_string()))
        .collect();
    if steps.iter().map(String::len).sum::<usize>() > KEY_BYTES_MAX {
        for step in steps.iter_mut().filter(|step| step.len() > HASH_BYTES) {
            *step = hashed(step.as_bytes());
        }
    }
    let path = Path::from_labels(&steps);
    path.map_or_else(
        |_| Text::from(hashed(steps.concat().as_bytes())),
        |path| Text::new(path.as_str()),
    )
}

/// The path of a conclusion in its store.
pub(crate) fn path(fact: &FactType, label: &str) -> Text {
    Text::from(format!("{}.{label}", fact.name))
}

/// The path of an own fact. Equal numbers, such as `2` and `2.0`, are one key.
pub(crate) fn own_path(fact: &FactType, mut row: Vec<Value>) -> Text {
    for &field in &fact.key {
        let value = convert(std::mem::take(&mut row[field]), fact.fields[field].kind);
        row[field] = canonical(&value.unwrap_or_default());
    }
    path(fact, &label(fact, &row))
}

fn step(text: String) -> String {
    let is_plain =
        text.len() <= TEXT_BYTES_MAX && !text.starts_with('%') && check_label(&text).is_ok();
    match is_plain {
        true => text,
        false => hashed(text.as_bytes()),
    }
}

fn hashed(bytes: &[u8]) -> String {
    let hash = blake3::hash(bytes).to_hex();
    format!("%{}", &hash[..HASH_BYTES - 1])
}

/// Encodes a value so that distinct values, and distinct rows of values, have distinct encodings.
pub(crate) fn encode(value: &Value, bytes: &mut Vec<u8>) {
    bytes.extend_from_slice(value.type_name().as_bytes());
    match value {
        Value::List(list) => {
            bytes.extend_from_slice(&(list.items().len() as u64).to_le_bytes());
            list.items().iter().for_each(|item| encode(item, bytes));
        }
        Value::Text(text) => encode_text(text, bytes),
        _ => encode_text(&value.to_string(), bytes),
    }
}

pub(crate) fn encode_text(text: &str, bytes: &mut Vec<u8>) {
    bytes.extend_from_slice(&(text.len() as u64).to_le_bytes());
    bytes.extend_from_slice(text.as_bytes());
}

#[cfg(test)]
mod tests {
    use dhlrs_bag::Value;

    use super::label;
    use crate::Rules;

    #[track_caller]
    fn is_labelled(fact: &str, row: &[Value], expected: &str) {
        let rules = Rules::parse(fact).unwrap();
        let label = label(&rules.types()[0], row);
        match expected.strip_suffix('%') {
            Some(start) => {
                assert!(label.starts_with(&format!("{start}%")), "{label}");
                assert_eq!(label.len(), start.len() + 33, "{label}");
            }
            None => assert_eq!(label, expected),
        }
    }

    #[test]
    fn labels_are_keys_texts_or_hashes() {
        is_labelled("fact A(x, y) key y, x", &["w7".into(), 2.into()], "2.w7");
        is_labelled("fact A(x)", &["v1.5".into()], "v1\\.5");
        is_labelled("fact A(x)", &[2.into()], "%");
        is_labelled("fact A(x, y)", &["a".into(), "b".into()], "%");
        is_labelled("fact A(x, y) key x, y", &["a".into(), "%b".into()], "a.%");
        is_labelled("fact A(x) key x", &["".into()], "%");
        is_labelled("fact A(x)", &["a".repeat(201).into()], "%");
    }

    #[test]
    fn other_types_make_other_rows() {
        let rules = Rules::parse("fact A(x, y)").unwrap();
        let label = |x: Value, y: Value| label(&rules.types()[0], &[x, y]);
        assert_ne!(label(1.into(), Value::Null), label("1".into(), Value::Null));
        assert_ne!(
            label("a".into(), "bc".into()),
            label("ab".into(), "c".into())
        );
    }
}

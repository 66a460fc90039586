//! The values of a token's claims, as labels and as operands of a condition.

use dhlrs_bag::List;
use serde_json::Value;

/// The claims whose text is a list of words. Entra calls the claim `scp`.
const SCOPES: [&str; 2] = ["scope", "scp"];
/// Each claim with an address, and the claims that say whether the provider has verified it. Entra sends `xms_edov`.
pub(super) const ADDRESSES: [(&str, &[&str]); 2] = [
    ("email", &["email_verified", "xms_edov"]),
    ("phone_number", &["phone_number_verified"]),
];

/// The claims of a token, as lines of rights see them.
#[derive(Clone, Copy)]
pub(super) struct Claims<'a> {
    values: &'a Value,
    /// The names of the addresses that need no proof.
    trusted: &'a [String],
}

impl<'a> Claims<'a> {
    pub(super) const fn new(values: &'a Value, trusted: &'a [String]) -> Self {
        Self { values, trusted }
    }

    fn get(self, name: &str) -> Result<&'a Value, &'static str> {
        let value = find(self.values, name).filter(|claim| !claim.is_null());
        let value = value.ok_or("is missing")?;
        // Many providers let a user enter any address.
        let Some((_, proofs)) = ADDRESSES.iter().find(|(address, _)| *address == name) else {
            return Ok(value);
        };
        let mut proofs = proofs.iter().filter_map(|proof| self.values.get(proof));
        if proofs.clone().next().is_none() && !self.trusted.iter().any(|own| own == name) {
            return Err("is not marked as verified, and the file has no `trust` line for it");
        }
        proofs
            .all(is_true)
            .then_some(value)
            .ok_or("is not verified")
    }
}

pub(super) fn labels_of(claims: Claims<'_>, name: &str) -> Result<Vec<String>, &'static str> {
    let labels = match claims.get(name)? {
        Value::Array(items) => items.iter().filter_map(label_of).collect(),
        one => Vec::from_iter(label_of(one)),
    };
    if labels.is_empty() {
        return Err("contains no string or integer");
    }
    Ok(labels)
}

pub(super) fn label_of(value: &Value) -> Option<String> {
    match value {
        Value::String(text) if !text.is_empty() => Some(text.clone()),
        Value::Number(number) if !number.is_f64() => Some(number.to_string()),
        _ => None,
    }
}

pub(super) fn operand_of(claims: Claims<'_>, name: &str) -> Result<dhlrs_bag::Value, &'static str> {
    let items = match claims.get(name)? {
        Value::String(words) if SCOPES.contains(&name) => {
            words.split_whitespace().map(Into::into).collect()
        }
        Value::Array(items) => items.iter().map(scalar).collect::<Result<_, _>>()?,
        one => return scalar(one),
    };
    List::new(items)
        .map(dhlrs_bag::Value::List)
        .map_err(|_| "is too large")
}

fn scalar(value: &Value) -> Result<dhlrs_bag::Value, &'static str> {
    let scalar = match value {
        Value::Bool(truth) => Some((*truth).into()),
        Value::String(text) => Some(text.as_str().into()),
        Value::Number(number) => number
            .as_i64()
            .map(dhlrs_bag::Value::Int)
            .or(number.as_f64().map(dhlrs_bag::Value::Float)),
        _ => None,
    };
    scalar.ok_or("is not a text, a number, a boolean or a list of them")
}

/// Some providers send a boolean as a string or a number.
fn is_true(proof: &Value) -> bool {
    match proof {
        Value::String(text) => text == "1" || text.eq_ignore_ascii_case("true"),
        other => other == true || other == 1,
    }
}

/// Looks up a claim. A dot in `name` is either literal, as in a URL, or selects a member of a nested object.
fn find<'a>(object: &'a Value, name: &str) -> Option<&'a Value> {
    object.get(name).or_else(|| {
        let mut dots = name.rmatch_indices('.');
        dots.find_map(|(at, _)| find(object.get(&name[..at])?, &name[at + 1..]))
    })
}

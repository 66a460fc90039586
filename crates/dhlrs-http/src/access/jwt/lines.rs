//! Lines of rights whose scopes contain claims, such as `write main/users.{sub}`.
//!
//! Lines are parsed before any token is seen. Claim values are never parsed, so each value is exactly one label,
//! whatever it contains.

use dhlrs_bag::marks::{self, Shape};
use dhlrs_node::{ErrorKind, NodeHandle};
use dhlrs_path::{Path, StoreAddress};
use dhlrs_wire::access::{Permit, PermitPlace};
use dhlrs_wire::{RefusalKind, View};
use serde_json::Value;

use crate::response::failure::Failure;

/// The maximum number of scopes that a token's claims expand one scope into.
const PLACES_MAX: usize = 1_024;
const ONE_LABEL: &str = "a claim must be a whole label of a path, as in main/users.{sub}";

#[derive(PartialEq)]
pub(super) struct Line {
    /// The permit as a template, in which the label `{N}` is a placeholder for the claim with index N.
    pub(super) pattern: Permit,
    claims: Vec<String>,
}

impl Line {
    pub(super) fn parse(words: &[&str]) -> Result<Self, &'static str> {
        let mut claims = Vec::new();
        let words = words.iter().map(|word| with_indexes(word, &mut claims));
        let words = words.collect::<Result<Vec<_>, _>>()?;
        let pattern = Permit::parse(words.iter().map(String::as_str))?;
        if pattern.reaches_nodes && !claims.is_empty() {
            return Err("a line with `nodes` cannot use claims");
        }
        let line = Self { pattern, claims };
        let is_whole = |label: &str| line.claim_at(label).is_some() || !label.contains(['{', '}']);
        for place in &line.pattern.places {
            if !(place.path.steps()).all(|step| step.label().is_some_and(is_whole)) {
                return Err(ONE_LABEL);
            }
        }
        Ok(line)
    }

    /// Returns `None` if a claim is missing or empty, because a permit without scopes would apply to all stores.
    pub(super) async fn permit(
        &self,
        node: &NodeHandle,
        claims: &Value,
    ) -> Result<Option<Permit>, Failure> {
        let mut places = Vec::new();
        for pattern in &self.pattern.places {
            let paths = self.paths(node, pattern, claims).await?;
            if paths.is_empty() {
                return Ok(None);
            }
            places.extend(paths.into_iter().map(|path| PermitPlace {
                store: pattern.store.clone(),
                path,
            }));
        }
        Ok(Some(Permit {
            places,
            ..self.pattern
        }))
    }

    async fn paths(
        &self,
        node: &NodeHandle,
        pattern: &PermitPlace,
        claims: &Value,
    ) -> Result<Vec<Path<'static>>, Failure> {
        let store = StoreAddress::new(node.name().clone(), pattern.store.clone());
        let mut paths = vec![Path::ROOT];
        for step in pattern.path.steps() {
            let label = step.label().unwrap_or_default();
            let claim = self.claim_at(label);
            let labels = claim.map_or_else(|| vec![label.into()], |name| labels_of(claims, name));
            if paths.len() * labels.len() > PLACES_MAX {
                let message =
                    format!("the claims of the JWT expand to more than {PLACES_MAX} scopes");
                return Err(Failure::denied(message));
            }
            let has_index = claim.is_some() && labels.iter().any(|label| is_index(label));
            for parent in std::mem::take(&mut paths) {
                // In a list, a numeric label selects the item at that position, and that item can belong to another
                // user.
                let skips_indexes = has_index && is_list(node, &store, &parent).await?;
                let own = (labels.iter()).filter(|label| !(skips_indexes && is_index(label)));
                paths.extend(own.filter_map(|label| parent.child(label).ok()));
            }
        }
        Ok(paths)
    }

    fn claim_at(&self, label: &str) -> Option<&str> {
        let index: usize = label.strip_prefix('{')?.strip_suffix('}')?.parse().ok()?;
        self.claims.get(index).map(String::as_str)
    }
}

/// Replaces each claim name in `word` with its index in `claims`, because claim names can contain dots and slashes.
fn with_indexes(mut word: &str, claims: &mut Vec<String>) -> Result<String, &'static str> {
    let mut indexed = String::new();
    while let Some((before, rest)) = word.split_once('{') {
        let (name, after) = rest.split_once('}').ok_or(ONE_LABEL)?;
        indexed += &format!("{before}{{{}}}", claims.len());
        if name.is_empty() || !indexed.contains('/') {
            return Err(ONE_LABEL);
        }
        claims.push(name.to_owned());
        word = after;
    }
    Ok(indexed + word)
}

fn labels_of(claims: &Value, name: &str) -> Vec<String> {
    // Many providers let a user enter any email address. Some providers send `email_verified` as a string.
    let verified = &claims["email_verified"];
    if name == "email" && (verified == false || verified == "false") {
        return Vec::new();
    }
    match claim(claims, name) {
        Some(Value::Array(items)) => items.iter().filter_map(label_of).collect(),
        one => Vec::from_iter(one.and_then(label_of)),
    }
}

/// Looks up a claim. A dot in `name` is either literal, as in a URL, or selects a member of a nested object.
fn claim<'a>(object: &'a Value, name: &str) -> Option<&'a Value> {
    object.get(name).or_else(|| {
        let mut dots = name.rmatch_indices('.');
        dots.find_map(|(at, _)| claim(object.get(&name[..at])?, &name[at + 1..]))
    })
}

pub(super) fn label_of(value: &Value) -> Option<String> {
    match value {
        Value::String(text) if !text.is_empty() => Some(text.clone()),
        Value::Number(number) if !number.is_f64() => Some(number.to_string()),
        _ => None,
    }
}

fn is_index(label: &str) -> bool {
    marks::is_number(label) && label.parse::<i64>().is_ok()
}

async fn is_list(
    node: &NodeHandle,
    store: &StoreAddress,
    path: &Path<'static>,
) -> Result<bool, Failure> {
    match node.handle(store).get(path).view(View::Stored).await {
        Ok(bag) => Ok(bag.is_some_and(|bag| Shape::of(bag.attributes()) == Some(Shape::List))),
        Err(error) if error.kind() == ErrorKind::Refused(RefusalKind::NoStore) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

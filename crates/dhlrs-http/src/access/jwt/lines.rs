//! Lines of rights that depend on claims, such as `if "cook" in roles: write main/cooks.{sub}`.
//!
//! Lines are parsed before any token is seen. Claim values are never parsed, so each value is exactly one label,
//! whatever it contains, or the end of the name of a template's store.

use std::fmt;

use dhlrs_expr::ClaimCondition;
use dhlrs_node_core::NodeHandle;
use dhlrs_path::{Path, StoreName};
use dhlrs_wire::access::{Permit, PermitScope, StorePrefix, StoreSelector};

use crate::access::jwt::claims::{Claims, labels_of, operand_of};
use crate::response::failure::Failure;

/// The maximum number of scopes that a token's claims expand one scope into.
const PLACES_MAX: usize = 1_024;
const CONDITION_FIRST: &str = r#"write the condition first, then a colon, then the access right, as in `if "cook" in roles: write main/kitchen`"#;
const ONE_LABEL: &str = "a claim placeholder must be a whole label of the path, as in main/users.{sub}, or follow the \
    prefix of a template, as in tech-{sub}";

/// Why a line grants a token nothing.
type Unmet = String;

/// The rights that a line gives a token.
pub(super) struct Granted {
    pub(super) permit: Permit,
    /// The stores that claims name, each with its spelling in the line, such as `tech-{sub}`.
    pub(super) claimed: Vec<(String, StoreName)>,
}

pub(super) struct Line {
    text: String,
    /// `None`: the line applies to every token.
    condition: Option<ClaimCondition>,
    /// The permit as a template, in which `{N}` is a placeholder for the claim with index N.
    pattern: Permit,
    claims: Vec<String>,
}

impl Line {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let Some(rest) = text.strip_prefix("if") else {
            return Ok(Self::new(text, None, text)?);
        };
        let (condition, right) = split_condition(rest).ok_or(CONDITION_FIRST)?;
        let condition = ClaimCondition::parse(condition.trim())
            .map_err(|mistake| format!("condition:{mistake}"))?;
        Ok(Self::new(text, Some(condition), right)?)
    }

    fn new(
        text: &str,
        condition: Option<ClaimCondition>,
        right: &str,
    ) -> Result<Self, &'static str> {
        let words = Vec::from_iter(right.split_whitespace());
        if words.first() == Some(&"admin") {
            return Err("a JWT cannot be an admin");
        }
        // A last `if` is the name of a store.
        if words
            .split_last()
            .is_some_and(|(_, others)| others.contains(&"if"))
        {
            return Err(CONDITION_FIRST);
        }
        let mut claims = Vec::new();
        let words = words.iter().map(|word| with_indexes(word, &mut claims));
        let words = words.collect::<Result<Vec<_>, _>>()?;
        let pattern = Permit::parse(words.iter().map(String::as_str))?;
        if pattern.reaches_nodes && !claims.is_empty() {
            return Err("a line with `nodes` cannot use claims");
        }
        let line = Self {
            text: text.to_owned(),
            condition,
            pattern,
            claims,
        };
        let is_whole = |label: &str| line.claim_at(label).is_some() || !label.contains(['{', '}']);
        for place in &line.pattern.places {
            let is_literal = !place.store.to_string().contains(['{', '}']);
            if !(is_literal || line.claim_of_store(place).is_some())
                || !(place.path.steps()).all(|step| step.label().is_some_and(is_whole))
            {
                return Err(ONE_LABEL);
            }
        }
        Ok(line)
    }

    /// Returns the rights that the line gives a token with these claims.
    pub(super) fn grant(
        &self,
        claims: Claims<'_>,
        node: &NodeHandle,
    ) -> Result<Result<Granted, Unmet>, Failure> {
        let labels = match self
            .check_condition(claims)
            .and_then(|()| self.labels(claims))
        {
            Ok(labels) => labels,
            Err(unmet) => return Ok(Err(unmet)),
        };
        let (mut places, mut claimed) = (Vec::new(), Vec::new());
        for pattern in &self.pattern.places {
            let paths = self.paths(pattern, &labels)?;
            // A permit without scopes would apply to all stores.
            if paths.is_empty() {
                return Ok(Err("a claim is not a valid label".to_owned()));
            }
            let mut stores = vec![pattern.store.clone()];
            if let Some((prefix, claim)) = self.claim_of_store(pattern) {
                check_count(labels[claim].len() * paths.len())?;
                let names = labels[claim]
                    .iter()
                    .map(|value| node.claimed_store(&prefix, value));
                let (names, unmet): (Vec<_>, Vec<_>) = names.partition(Result::is_ok);
                if let (true, Some(Err(why))) = (names.is_empty(), unmet.into_iter().next()) {
                    return Ok(Err(why));
                }
                let spelling = format!("{}{{{}}}", prefix.start(), self.claims[claim]);
                claimed.extend(
                    names
                        .iter()
                        .flatten()
                        .map(|name| (spelling.clone(), name.clone())),
                );
                stores = names
                    .into_iter()
                    .flatten()
                    .map(StoreSelector::One)
                    .collect();
            }
            for store in stores {
                places.extend(paths.iter().cloned().map(|path| PermitScope {
                    store: store.clone(),
                    path,
                }));
            }
        }
        let permit = Permit {
            places,
            ..self.pattern
        };
        Ok(Ok(Granted { permit, claimed }))
    }

    /// Returns why a scope of the line can give no token any right at this node.
    pub(super) fn mistakes(&self, node: &NodeHandle) -> impl Iterator<Item = String> {
        let lacking = node.lacking_stores([&self.pattern]);
        self.pattern.places.iter().filter_map(move |place| {
            if let Some((prefix, _)) = self.claim_of_store(place) {
                let why = node.check_template(&prefix).err()?;
                return Some(format!("the line `{self}` of the JWT file gives new users no store, because {why}"));
            }
            let store = place.store.name().filter(|name| lacking.contains(name))?;
            Some(format!(
                "the rights of JWTs refer to the store {store}, which does not exist on this node: correct the name, or add the store"
            ))
        })
    }

    /// Returns the prefix and the index of the claim in a store `PREFIX{N}`.
    fn claim_of_store(&self, place: &PermitScope) -> Option<(StorePrefix, usize)> {
        let name = place.store.name()?.as_str();
        let (start, placeholder) = name.split_at(name.find('{')?);
        Some((
            format!("{start}*").parse().ok()?,
            self.claim_at(placeholder)?,
        ))
    }

    fn check_condition(&self, claims: Claims<'_>) -> Result<(), Unmet> {
        let operand = |name: &str| operand_of(claims, name).map_err(str::to_owned);
        match &self.condition {
            Some(condition) if !condition.holds(&operand)? => {
                Err("its condition is false".to_owned())
            }
            _ => Ok(()),
        }
    }

    /// Returns the labels of each claim of the scopes.
    fn labels(&self, claims: Claims<'_>) -> Result<Vec<Vec<String>>, Unmet> {
        let labels =
            |name: &String| labels_of(claims, name).map_err(|why| format!("`{name}` {why}"));
        self.claims.iter().map(labels).collect()
    }

    fn paths(
        &self,
        pattern: &PermitScope,
        claims: &[Vec<String>],
    ) -> Result<Vec<Path<'static>>, Failure> {
        let mut paths = vec![Path::ROOT];
        for step in pattern.path.steps() {
            let label = step.label().unwrap_or_default();
            let claim = self.claim_at(label);
            let literal = [label.to_owned()];
            let labels = claim.map_or(&literal[..], |index| &claims[index]);
            check_count(paths.len() * labels.len())?;
            for parent in std::mem::take(&mut paths) {
                paths.extend(labels.iter().filter_map(|label| parent.child(label).ok()));
            }
        }
        Ok(paths)
    }

    fn claim_at(&self, label: &str) -> Option<usize> {
        let index: usize = label.strip_prefix('{')?.strip_suffix('}')?.parse().ok()?;
        (index < self.claims.len()).then_some(index)
    }
}

impl PartialEq for Line {
    fn eq(&self, other: &Self) -> bool {
        // Spaces can matter only within the strings of a condition.
        (self.condition.is_none() && other.condition.is_none() || self.text == other.text)
            && (&self.pattern, &self.claims) == (&other.pattern, &other.claims)
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.fmt(f)
    }
}

fn check_count(places: usize) -> Result<(), Failure> {
    if places > PLACES_MAX {
        let message = format!("the claims of the JWT expand to more than {PLACES_MAX} scopes");
        return Err(Failure::denied(message));
    }
    Ok(())
}

/// Replaces each claim name in `word` with its index in `claims`, because claim names can contain dots and slashes.
fn with_indexes(mut word: &str, claims: &mut Vec<String>) -> Result<String, &'static str> {
    let mut indexed = String::new();
    while let Some((before, rest)) = word.split_once('{') {
        let (name, after) = rest.split_once('}').ok_or(ONE_LABEL)?;
        indexed += &format!("{before}{{{}}}", claims.len());
        if name.is_empty() {
            return Err(ONE_LABEL);
        }
        claims.push(name.to_owned());
        word = after;
    }
    Ok(indexed + word)
}

/// Splits a line at the colon before its right. Strings and times in the condition can contain colons too.
fn split_condition(line: &str) -> Option<(&str, &str)> {
    let (mut is_quoted, mut is_escaped) = (false, false);
    for (at, letter) in line.char_indices() {
        match letter {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            '"' => is_quoted = !is_quoted,
            ':' if !is_quoted
                && line[at + 1..]
                    .split_whitespace()
                    .next()
                    .is_some_and(Permit::is_right) =>
            {
                return Some((&line[..at], &line[at + 1..]));
            }
            _ => {}
        }
    }
    None
}

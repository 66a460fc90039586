//! The value of `--check`.

use std::str::FromStr;

use dhlrs_path::StoreName;
use dhlrs_store::Check;

use crate::error::Failure;
use crate::values::binding::{parse_part, usage};

/// An invariant, written as `STORE/PATTERN: FORMULA`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct CheckOption {
    /// The name of the local store.
    pub store: StoreName,
    /// The pattern that matches the checked records.
    pub pattern: String,
    /// The condition, written as in a query.
    pub formula: String,
}

impl FromStr for CheckOption {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        const HINT: &str = "write 'STORE/PATTERN: FORMULA', such as 'main/stock.*: count >= 0'";
        let wrong = |why: String| usage(text, why, HINT);
        // A label can contain a colon, so prefer one before a space.
        let after = |end: &str| {
            let (bag, formula) = text.split_once(end)?;
            Some((&text[..=bag.len()], formula))
        };
        let parts = [text.split_once(": "), after("*:"), after("}:")]
            .into_iter()
            .flatten()
            .min_by_key(|(records, _)| records.len());
        let (records, formula) = parts
            .or_else(|| text.split_once(':'))
            .ok_or_else(|| wrong("expected `:` before the formula".to_owned()))?;
        let (store, pattern) = records
            .trim()
            .trim_start_matches('/')
            .split_once('/')
            .ok_or_else(|| wrong("the store name is missing".to_owned()))?;
        Check::parse(pattern, formula).map_err(|cause| wrong(cause.to_string()))?;
        Ok(Self {
            store: parse_part(text, store, HINT)?,
            pattern: pattern.to_owned(),
            formula: formula.to_owned(),
        })
    }
}

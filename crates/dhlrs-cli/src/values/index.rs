//! The value of `--index`.

use std::str::FromStr;

use dhlrs_path::StoreName;
use dhlrs_store::IndexedField;

use crate::error::Failure;
use crate::values::binding::{parse_part, usage};

/// An index definition, written as `STORE/BAG.*:FIELD`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IndexOption {
    /// The name of the local store.
    pub store: StoreName,
    /// The pattern that matches the indexed records.
    pub pattern: String,
    /// The indexed field, written as in a query.
    pub field: String,
}

impl FromStr for IndexOption {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        const HINT: &str = "write 'STORE/BAG.*:FIELD', such as 'main/orders.*:total', and repeat the option for each field";
        let wrong = |why: String| usage(text, why, HINT);
        let (store, rest) = text
            .trim_start_matches('/')
            .split_once('/')
            .ok_or_else(|| wrong("the store name is missing".to_owned()))?;
        let (bag, field) = rest
            .split_once("*:")
            .ok_or_else(|| wrong("expected `*:` before the field".to_owned()))?;
        let pattern = format!("{bag}*");
        IndexedField::parse(&pattern, field).map_err(|cause| wrong(cause.to_string()))?;
        Ok(Self {
            store: parse_part(text, store, HINT)?,
            pattern,
            field: field.to_owned(),
        })
    }
}

//! The value of `import --types`.

use std::str::FromStr;

use clap::ValueEnum;
use dhlrs::files::ColumnType;

use crate::error::{Failure, FailureKind};
use crate::values::literal::ValueType;

/// A comma-separated list of `COLUMN=TYPE` and `auto`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ColumnTypes {
    /// The columns with an explicit type.
    pub named: Vec<(String, ColumnType)>,
    /// Whether the types of columns not in `named` are inferred from their cells.
    pub detects: bool,
}

impl FromStr for ColumnTypes {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        let wrong = |why: String| {
            Failure::new(FailureKind::Usage, why).hint(
                "write --types auto, or --types level=float,at=timestamp; the types are bool, int, float, decimal, \
                 timestamp, text, list and bytes",
            )
        };
        let mut types = Self::default();
        // A column name may contain commas.
        let mut name = String::new();
        for part in text.split(',') {
            match part.rsplit_once('=') {
                Some((end, word)) => {
                    let wanted = ValueType::from_str(word.trim(), true)
                        .ok()
                        .and_then(ValueType::of_column)
                        .ok_or_else(|| wrong(format!("`{word}` is not a type")))?;
                    let name = std::mem::take(&mut name) + end;
                    types.named.push((name, wanted));
                }
                None if name.is_empty() && part.trim() == "auto" => types.detects = true,
                None => name = format!("{name}{part},"),
            }
        }
        match name.strip_suffix(',') {
            Some(name) => Err(wrong(format!("the column `{name}` has no type"))),
            None => Ok(types),
        }
    }
}

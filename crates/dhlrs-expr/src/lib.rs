//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The expressions of queries, checks, conditions on claims and rules: their parser, type checker and evaluation.
//!
//! ```
//! use dhlrs_bag::Value;
//!
//! let text = r#"starts_with(email, "ada@")"#;
//! let condition = dhlrs_expr::ClaimCondition::parse(text).map_err(|mistake| mistake.to_string())?;
//! let claim = |_name: &str| Ok(Value::from("ada@example.com"));
//! assert_eq!(condition.holds(&claim), Ok(true));
//! # Ok::<(), String>(())
//! ```
//!
//! A text takes three steps. `Formula`, `RecordCheck` and `ClaimCondition` wrap them for a single record or token.
//!
//! 1. [`Parser`] turns tokens into a [`SyntaxNode`].
//! 2. [`ExpressionChecker`] turns that into an [`Expression`], with the fields of a [`Namespace`].
//! 3. [`Expression::value`] evaluates the expression with the values of a [`Scope`].
//!
//! Statements, matching and reactions live in `dhlrs-rules`. The types through which a node talks to that engine, such as
//! [`FunctionOptions`] and [`Outcome`], are here, so that a program without rules does not compile it.
//!
//! No IO, no clock, no random source.

mod call;
mod checker;
mod expression;
mod fact_type;
mod formula;
mod function_options;
mod functions;
mod key;
mod limits;
mod mistake;
mod names;
mod parser;
mod syntax;
mod tokens;
mod type_mismatch;
mod value;

pub use call::{CALL_MS_MAX, CALLS_MAX, CATCH_UP_MS_MAX, Fields, Outcome};
pub use checker::{ExpressionChecker, ZONE_NAMES};
pub use expression::{Expression, Field, Scope};
pub use fact_type::{FactField, FactType, FieldKind, Origin, Source};
pub use formula::{
    CheckedRecord, ClaimCondition, Conditions, FieldTest, Formula, FormulaNote, RecordCheck,
    RecordField, SortOrder, value_order,
};
pub use function_options::FunctionOptions;
pub use functions::Functions;
pub use key::{Key, ParseKeyError};
pub use limits::{
    ARGUMENT_BYTES_MAX, EXPRESSION_DEPTH_MAX, LARGE_REGEXES_BYTES_MAX, MISTAKES_MAX,
    REGEX_BYTES_MAX, REGEXES_MAX,
};
pub use mistake::{Mistake, MistakeKind};
pub use names::{Checked, FirstCall, Namespace, Typed, list_names, unknown_function};
pub use parser::{Parser, is_step_name};
pub use syntax::{Comparison, Operator, SyntaxNode, SyntaxTree, Word};
pub use tokens::{LINE_ENDS, SpannedToken, TokenKind, last_line, tokens};
pub use type_mismatch::{MismatchKind, is_mixed};
pub use value::{
    Builtin, alike, argument_of_bag, argument_to_json, calculate, canonical, convert, device_time,
    equal, flat, hash_value, is_document, is_nan, is_unfit, is_zone, json_fields, nearest_decimal,
    ns_of_seconds, number_beside, order, row_order, scaled, total_order, unfit_argument,
};

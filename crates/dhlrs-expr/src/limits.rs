//! The limits of expressions. An error about an exceeded limit states that limit.

/// The maximum nesting depth of parentheses, lists, calls and unary operators in an expression.
pub const EXPRESSION_DEPTH_MAX: usize = 32;

/// The maximum number of mistakes that one error reports.
pub const MISTAKES_MAX: usize = 50;

/// The maximum memory of one compiled regular expression, in bytes.
pub const REGEX_BYTES_MAX: usize = 16 << 20;

/// A regular expression that needs more bytes is large. Each repetition of `\w` needs about 50 KiB.
pub(crate) const SMALL_REGEX_BYTES_MAX: usize = 256 << 10;

/// The maximum memory of the large regular expressions of a rule set or a check, in bytes.
pub const LARGE_REGEXES_BYTES_MAX: usize = 128 << 20;

/// The maximum number of distinct regular expressions in a rule set.
pub const REGEXES_MAX: usize = 200;

/// The maximum size in bytes of the JSON of an object or a nested list that a call carries. A call with a larger one fails.
pub const ARGUMENT_BYTES_MAX: usize = 256 << 10;

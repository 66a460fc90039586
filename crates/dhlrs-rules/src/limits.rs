//! The limits of this crate. An error that reports one names it.

/// The longest rule text.
pub const TEXT_BYTES_MAX: usize = 256 * 1024;

/// The most rules of a text.
pub const RULES_MAX: usize = 10_000;

/// The most conditions of one rule.
pub const CONDITIONS_MAX: usize = 32;

/// The most fields that the parentheses of a `fact` line name.
pub const FIELDS_MAX: usize = 256;

/// The most fields of a key. With the next limit it keeps the paths of conclusions short enough.
pub const KEY_FIELDS_MAX: usize = 8;

/// The longest name of a type or a field.
pub const WORD_BYTES_MAX: usize = 100;

/// How deep parentheses, lists, calls and signs of an expression may nest.
pub const EXPRESSION_DEPTH_MAX: usize = 32;

/// The most mistakes that one error reports.
pub const MISTAKES_MAX: usize = 50;

/// The most memory of one compiled regular expression.
pub const REGEX_BYTES_MAX: usize = 256 * 1024;

/// The most regular expressions of a text. Equal ones count once.
pub const REGEXES_MAX: usize = 200;

/// The most matches and partial matches that a condition may hold before its rule is stopped, if the
/// options do not say.
pub const MATCHES_MAX: u64 = 1_000_000;

/// The most pairs of a match and a fact that one condition may compare in one step before its rule is
/// stopped. A few seconds.
pub const PAIRS_MAX: u64 = 200_000_000;

/// The most matches of a rule that may be due, and reactions of it within a minute, if the options do
/// not say.
pub const REACTIONS_MAX: u64 = 1_000;

/// The longest time in ms for which the call of a match waits for a replica to catch up.
pub const CATCH_UP_MS_MAX: u64 = 600_000;

/// The most records of failed calls whose matches have ended. Beyond it, the oldest is removed.
pub const FAILED_CALLS_MAX: usize = 10_000;

//! The limits of this crate. An error about an exceeded limit states that limit.

/// The maximum size of a rule source, in bytes.
pub const TEXT_BYTES_MAX: usize = 256 * 1024;

/// The maximum number of rules in a rule set.
pub const RULES_MAX: usize = 10_000;

/// The maximum number of conditions of one rule.
pub const CONDITIONS_MAX: usize = 32;

/// The maximum number of fields listed in the parentheses of a `fact` declaration.
pub const FIELDS_MAX: usize = 256;

/// The maximum number of fields of a key. Together with `WORD_BYTES_MAX`, this limit keeps the paths of conclusions
/// short enough.
pub const KEY_FIELDS_MAX: usize = 8;

/// The maximum length of a type name or a field name, in bytes.
pub const WORD_BYTES_MAX: usize = 100;

/// The default limit on the matches and partial matches of a condition. Exceeding it stops the rule.
pub const MATCHES_MAX: u64 = 1_000_000;

/// The maximum number of (match, fact) pairs that one condition may compare in one step. Exceeding it stops the rule.
/// This many comparisons take a few seconds.
pub const PAIRS_MAX: u64 = 200_000_000;

/// The default rate limit of a rule, in reactions per minute. A rule store uses it as the [pace](crate::Reasoner::set_pace).
pub const REACTIONS_MAX: u64 = 1_000;

/// The maximum number of records of failed calls whose matches have ended. Above this limit, the oldest record is
/// removed.
pub const FAILED_CALLS_MAX: usize = 10_000;

/// The number of pending calls at which the further matches of a [paced](crate::Reasoner::set_pace) rule wait.
pub const PACED_CALLS_MAX: u64 = 100_000;

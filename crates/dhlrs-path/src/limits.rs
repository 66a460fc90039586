//! The limits of this crate. An error for an exceeded limit states the limit.

/// The maximum printed length of a path in bytes, including its query.
pub const PATH_BYTES_MAX: usize = 1024;

/// The maximum length of a pattern in bytes, both as written and as printed. It leaves room for the `.**` that
/// [`Pattern::subtree_of`](crate::Pattern::subtree_of) appends to the longest path.
pub const PATTERN_BYTES_MAX: usize = PATH_BYTES_MAX + 3;

/// The maximum number of steps in a path or pattern. `**` steps are not counted.
pub const DEPTH_MAX: usize = 64;

/// The maximum length of an unescaped label in bytes. A label must not be empty.
pub const LABEL_BYTES_MAX: usize = 255;

/// The maximum length in bytes of the unescaped name of an attribute, a machine, a process or a store. A name must not
/// be empty.
pub const NAME_BYTES_MAX: usize = 255;

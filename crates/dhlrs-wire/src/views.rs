//! The names of the trees that each replica offers as [`ReadTree::Reduced`](crate::ReadTree::Reduced), and of their
//! attributes. `docs/reference/wire.md` describes the trees. A read gets the whole tree, whatever its path is.

/// The token of the replica, as bytes in the only child.
pub const TOKEN: &str = "dhlrs:token";
/// Whether the replica has reached the token in the argument [`TOKEN_ARGUMENT`], as a bool in the only child.
pub const REACHED: &str = "dhlrs:reached";
/// The bindings of policies. Each child has the name of a policy, and the attributes [`PATH`] and [`KNOWN`].
pub const POLICIES: &str = "dhlrs:policies";
/// The conflicts at and below the path of the read. Each child has one value, and the attributes [`PATH`], [`KIND`],
/// [`AUTHOR`], [`STAMP`] and perhaps [`ATTRIBUTE`].
pub const CONFLICTS: &str = "dhlrs:conflicts";
/// The number of conflicts in the store, as an int in the only child. The replica walks its whole tree for it.
pub const CONFLICT_COUNT: &str = "dhlrs:conflict-count";
/// The number of own events that no other replica is known to have, as an int in the only child. It has the attribute
/// [`KNOWN`].
pub const UNCONFIRMED: &str = "dhlrs:unconfirmed";

/// A token, as bytes.
pub const TOKEN_ARGUMENT: &str = "token";
/// With any value, it adds the kind `removed` to [`CONFLICTS`]. Readers up to 47a1107 fail on a kind that they do not know.
pub const REMOVED_ARGUMENT: &str = "removed";
/// A path or a pattern, as text.
pub const PATH: &str = "path";
/// Whether the process has the function of a policy; in [`UNCONFIRMED`], whether a peer has confirmed an own event since the
/// process started.
pub const KNOWN: &str = "known";
/// The name of the kind of a conflict.
pub const KIND: &str = "kind";
/// The name of the attribute that is in conflict.
pub const ATTRIBUTE: &str = "attribute";
/// The key of an author, as bytes.
pub const AUTHOR: &str = "author";
/// The bits of a stamp, as an int.
pub const STAMP: &str = "stamp";

/// The subject of one of these trees, for messages. `None`: the name is another one.
#[must_use]
pub fn subject(name: &str) -> Option<&'static str> {
    match name {
        TOKEN | REACHED => Some("tokens"),
        POLICIES => Some("merge policies"),
        CONFLICTS | CONFLICT_COUNT => Some("conflicts"),
        UNCONFIRMED => Some("counts of unconfirmed events"),
        _ => None,
    }
}

/// Whether a tree shows no path and no value of its store.
#[must_use]
pub fn has_only_counts(name: &str) -> bool {
    matches!(name, TOKEN | REACHED | UNCONFIRMED)
}

/// Whether a tree of a rule store or a mirror can show the content of other stores.
#[must_use]
pub fn shows_sources(name: &str) -> bool {
    matches!(
        name,
        "why" | "why_not" | "trial" | crate::status_view::STATUS
    )
}

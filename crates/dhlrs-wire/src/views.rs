//! The names of the built-in views and their attributes. A view is a tree that each replica offers as
//! [`ReadTree::Reduced`](crate::ReadTree::Reduced). `docs/wire.md` describes the trees. A read gets the whole
//! tree, regardless of the requested path.

/// A view whose only child contains the replica's consistency token, as bytes.
pub const TOKEN: &str = "dhlrs:token";
/// A view that reports whether the replica has reached the consistency token in [`TOKEN_ARGUMENT`]. The view's only
/// child contains the result as a bool.
pub const REACHED: &str = "dhlrs:reached";
/// A view of the merge policy bindings. Each child contains a policy name, and has the attributes [`PATH`] and
/// [`KNOWN`].
pub const POLICIES: &str = "dhlrs:policies";
/// The conflicts at and below the path of the read. Each child contains one conflicting value, and has the attributes
/// [`PATH`], [`KIND`], [`AUTHOR`], [`STAMP`] and optionally [`ATTRIBUTE`]. For a conflict on the attribute `blob`, the
/// child also has the attachment's attributes.
pub const CONFLICTS: &str = "dhlrs:conflicts";
/// The number of conflicts in the store, as an int in the only child. Counting scans the whole tree.
pub const CONFLICT_COUNT: &str = "dhlrs:conflict-count";
/// A version number, as an int in the only child. It changes whenever an attachment conflict may have appeared.
pub const FILE_CONFLICTS_VERSION: &str = "dhlrs:file-conflicts-version";
/// A view that counts the locally written events that no other replica is known to have. The view's only child contains
/// the count as an int, and has the attribute [`KNOWN`].
pub const UNCONFIRMED: &str = "dhlrs:unconfirmed";
/// The timestamp up to which the replica's list of conflicts may be incomplete. The only child contains the timestamp's
/// bits as an int. If there is no child, the list is complete.
pub const CONFLICTS_CUT: &str = "dhlrs:conflicts-cut";
/// Like [`CONFLICTS_CUT`], but for the replica's event history. The timestamp is omitted if it is earlier than the
/// argument [`STAMP`].
pub const HISTORY_CUT: &str = "dhlrs:history-cut";
/// A view of a rule store that lists the rules that can react to changes in a subtree. The arguments [`STORE_ARGUMENT`]
/// and [`PATH`] specify the subtree. Each child's label is a rule name. Its value is the name of the node that reacts,
/// or null if the queried node reacts.
pub const REACTIONS: &str = "dhlrs:reactions";

/// The argument that contains a store name, as a string.
pub const STORE_ARGUMENT: &str = "store";
/// The argument that contains a consistency token, as bytes.
pub const TOKEN_ARGUMENT: &str = "token";
/// The number of a conflict in [`CONFLICTS`]. Several removed records can have one path.
pub const ENTRY: &str = "entry";
/// Marks a child of [`CONFLICTS`] whose bytes are the next part of an encoded record.
pub const RECORD: &str = "record";
/// A path or a pattern, as text.
pub const PATH: &str = "path";
/// In `POLICIES`, whether the process has the policy's function. In [`UNCONFIRMED`], whether a peer has confirmed a
/// locally written event since the process started.
pub const KNOWN: &str = "known";
/// The name of the kind of a conflict.
pub const KIND: &str = "kind";
/// The name of the attribute that is in conflict.
pub const ATTRIBUTE: &str = "attribute";
/// The key of an author, as bytes.
pub const AUTHOR: &str = "author";
/// The bits of a timestamp, as an int.
pub const STAMP: &str = "stamp";

/// Returns a description of a view for use in messages, or `None` if `name` is not a known view.
#[must_use]
pub fn subject(name: &str) -> Option<&'static str> {
    match name {
        TOKEN | REACHED => Some("tokens"),
        POLICIES => Some("merge policies"),
        CONFLICTS | CONFLICT_COUNT | CONFLICTS_CUT | FILE_CONFLICTS_VERSION => Some("conflicts"),
        HISTORY_CUT => Some("histories"),
        UNCONFIRMED => Some("counts of unconfirmed events"),
        _ => None,
    }
}

/// Whether a view reveals neither paths nor values of its store.
#[must_use]
pub fn has_only_counts(name: &str) -> bool {
    matches!(name, TOKEN | REACHED | UNCONFIRMED | HISTORY_CUT)
}

/// Whether a tree of a rule store or a mirror can show the content of other stores.
#[must_use]
pub fn shows_sources(name: &str) -> bool {
    matches!(
        name,
        "why" | "why_not" | "trial" | crate::status_view::STATUS
    )
}

//! The facts about a write and its store that the tree does not hold.

use std::fmt;

use dhlrs_bag::{NodeId, Timestamp};
use dhlrs_blob::BlobId;
use dhlrs_path::Path;

use crate::LabelSeed;

/// Gets a path, and the base, the saved and the stored text. `None`: the texts at that path do not merge.
pub type RebaseText<'a> = &'a dyn Fn(&Path<'_>, [&str; 3]) -> Option<String>;

/// The default describes a transaction in an owned tree without TTLs.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    pub is_replica: bool,
    /// Whether a refused step is skipped, instead of failing the write.
    pub is_batch: bool,
    /// Whether plain edits pass unchanged, because their writer has computed them from a tree.
    pub is_literal: bool,
    /// Whether a `set` may create an item under its label, as a topic or a trigger does that copies another list.
    pub may_copy: bool,
    /// Whether a single value takes the type of the value that it replaces, if it is a spelling of that type.
    pub is_untyped: bool,
    /// Whether an update in a replica also writes the unchanged values.
    pub confirms: bool,
    /// Whether a merge policy applies to the value at a path. It would not apply to a bag.
    pub has_policy: &'a dyn Fn(&Path<'_>) -> bool,
    /// Merges two edits of the text at a path, if its policy can.
    pub rebase_text: RebaseText<'a>,
    pub seed: LabelSeed<'a>,
    /// The value for the marker of the server's time. `None`: the marker is refused.
    pub server_time: Option<Timestamp>,
    /// Whether a bag node has a TTL. `None`: no bag node has one.
    pub has_ttl: Option<&'a dyn Fn(NodeId) -> bool>,
    /// Whether a draft of the replica writes the bag node at a path, which the tree lacks so far.
    pub is_drafted: &'a dyn Fn(&Path<'_>) -> bool,
    /// Whether a `$file` can attach a file that the replaced content lacks.
    pub has_file: &'a dyn Fn(BlobId) -> bool,
    /// The scopes that admit the writer. A refusal must not reveal a label outside them.
    pub scopes: &'a [Path<'static>],
}

impl Default for Context<'_> {
    fn default() -> Self {
        Self {
            is_replica: false,
            is_batch: false,
            is_literal: false,
            may_copy: false,
            is_untyped: false,
            confirms: false,
            has_policy: &|_| false,
            rebase_text: &|_, _| None,
            seed: LabelSeed::default(),
            server_time: None,
            has_ttl: None,
            is_drafted: &|_| false,
            has_file: &|_| false,
            scopes: &[],
        }
    }
}

impl fmt::Debug for Context<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Context").finish_non_exhaustive()
    }
}

//! An ordered, labelled tree with attributes, cheap snapshots and explicit operations.
//!
//! ```
//! use dhlrs_bag::{Bag, Edit, Op};
//! use dhlrs_path::Path;
//!
//! let mut bag = Bag::new();
//! bag.set("orders.o1.status", "new")?;
//! bag.set("orders.o1?priority", 3)?;
//! let before = bag.snapshot();
//!
//! // An edit is validated first. The resulting ops are then applied, here or on a replica.
//! let paid = Edit::set(Path::parse("orders.#0.status")?.into_owned(), "paid");
//! let ops: Vec<Op> = bag.order(&paid.into())?;
//! let changes = bag.apply(&ops, 3);
//!
//! assert_eq!(changes[0].path.as_str(), "orders.o1.status");
//! assert_eq!(bag.get("orders.o1.status").and_then(|value| value.as_text()), Some("paid"));
//! assert_eq!(before.get("orders.o1.status").and_then(|value| value.as_text()), Some("new"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! - **Reading** ([`Tree`], [`BagNode`]) works the same on a [`Bag`] and on a [`Snapshot`]. Lookups never scan a bag: a
//!   label is found in O(1), an index in O(log n).
//! - **Writing** has two steps. [`Bag::order`] validates an [`Edit`], which uses paths and positions, and either
//!   rejects it or returns [`Op`]s, which use node ids. [`Bag::apply`] applies the ops and reports [`Change`]s; it
//!   cannot fail.
//! - **Comparing** ([`Tree::diff`], [`Tree::undo`]) also returns ops. [`Bag::patch`] turns one tree into another.
//! - **Overlays** ([`Bag::set_overlay`]) are values that readers see, but that are never persisted.
//! - The feature `serde` encodes the types that are sent and logged; decoding validates them as the constructors do.
//!   The feature also reads and writes values of any serde type ([`Tree::get_as`], [`Bag::set_from`]).
//! - The features `json`, `xml`, `messagepack`, `postcard` and `tytx` add document formats ([`formats`]).
//!
//! No IO, no clock, no random source, no recursion. Other crates count revisions, keep logs and notify subscribers.

mod apply;
mod arena;
mod attributes;
mod bag;
mod branch;
mod change;
mod child_list;
mod children;
mod decimal;
mod diff;
mod direct;
#[doc(hidden)]
pub mod document;
mod draft;
mod edit;
mod error;
mod fit;
mod footprint;
#[cfg(feature = "formats")]
pub mod formats;
mod id;
mod ids;
mod image;
mod index;
mod list;
mod load;
mod mapping;
#[doc(hidden)]
pub mod marks;
mod merge;
mod meta;
mod node;
mod op;
mod order;
mod overlay;
mod pages;
mod placement;
mod position;
mod query;
mod resolver_ref;
mod select;
mod sequence;
#[cfg(feature = "serde")]
mod serde_impls;
mod shapes;
mod slot;
mod snapshot;
mod sort;
mod subtree;
mod text;
mod timestamp;
mod tree;
#[cfg(feature = "serde")]
mod typed;
mod value;
mod walk;
mod write_checks;

pub use attributes::{ATTRIBUTES_MAX, Attributes};
pub use bag::Bag;
pub use branch::{BRANCH_NODES_MAX, Branch, BranchBuilder, Content, NODE_BYTES_MAX, Row};
pub use change::{AttributeChange, Change, ChangeKind, Changes, Shown};
pub use decimal::Decimal;
pub use draft::Draft;
pub use edit::{Edit, GuardedEdit, Precondition, SORT_TERMS_MAX, SortField, SortKey, SortTerm};
pub use error::{
    BranchError, BranchErrorKind, ColumnError, CommitError, EditError, EditErrorKind, ImageError,
    ImageErrorKind, MsgIdError, PositionError, TransactionError, ValueError, ValueErrorKind,
};
pub use id::NodeId;
pub use image::{Image, ImageCounters, ImagePosition, ImageRow, Restore};
pub use merge::{MERGE_REFUSALS_MAX, Merged};
pub use meta::{CAUSE_SUBSCRIBERS_MAX, Meta, MsgId, REASON_BYTES_MAX, SubscriberId};
pub use node::BagNode;
pub use op::{AttributesWrite, Op, Placed, ResolverWrite, SORTED_CHILDREN_MAX};
pub use position::Position;
pub use query::Matches;
pub use resolver_ref::ResolverRef;
pub use select::{Cell, Column, Select};
pub use snapshot::Snapshot;
pub use text::{Label, Name, Text};
pub use timestamp::Timestamp;
pub use tree::Tree;
#[cfg(feature = "serde")]
pub use typed::{ServerTime, TypedError, TypedErrorKind};
pub use value::{Bytes, LIST_ITEMS_MAX, List, VALUE_BYTES_MAX, Value};
pub use walk::{Rows, Visited, Walk, WalkPosition};

#[doc(hidden)]
pub use diff::longest_rising;

//! The item order of a bag that is marked as a list. This order can differ from the order of the children in the tree.
//!
//! A list cannot rely on the order of a bag's children: replicas interleave concurrent insertions, and mirrors and
//! forwards do not preserve that order. So each item has a rank, a sort key derived from its label and its attributes.

mod index;
mod item_ranks;
pub(crate) mod labels;
pub(crate) mod numbers;
mod rank;
pub(crate) mod scalars;

pub(crate) use index::ItemIndex;
pub use rank::Rank;

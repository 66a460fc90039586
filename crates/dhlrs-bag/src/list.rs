//! The order of the items of a marked list, which can differ from that of the tree.
//!
//! Replicas interleave concurrent children, and mirrors and forwards do not carry the order of the tree. So each item has a
//! rank, which follows from its label and its attributes.

mod index;
pub(crate) mod numbers;
mod placing;
mod rank;

pub(crate) use index::ItemIndex;
pub use rank::Rank;

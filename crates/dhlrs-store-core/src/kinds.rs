//! The parts that several kinds of store share, and the owned kind, on which the others build.

pub mod answer_trees;
pub mod concluded;
pub mod difference;
pub mod image;
pub mod neighbours;
pub mod owned;

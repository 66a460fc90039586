//! A dispatcher works in all stores with a prefix.

mod moves;
mod queries;

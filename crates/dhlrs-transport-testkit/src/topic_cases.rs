//! The test cases for topics, grouped by subject.

mod append;
mod content;
mod dropped;
mod faults;
mod latest;
mod life;
mod reading;
mod usage;
mod volume;

pub use append::*;
pub use content::*;
pub use dropped::*;
pub use faults::*;
pub use latest::*;
pub use life::*;
pub use reading::*;
pub use usage::*;
pub use volume::*;

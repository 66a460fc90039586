//! A reactive tree in one thread: values, serde types, triggers, and values that are fetched when they are read.
//!
//! ```
//! use std::time::{Duration, Instant};
//!
//! use dhlrs_tree::{Edit, Flow, ReactiveTree};
//!
//! let start = Instant::now();
//! let mut tree = ReactiveTree::new(move || start.elapsed());
//!
//! // A trigger also sees a field of a section that is saved whole.
//! let redraw = Edit::set("redraw".parse()?, true);
//! tree.on("window.width", move |_event, then| {
//!     then.emit_here(redraw.clone());
//!     Flow::Continue
//! })?;
//! #[derive(serde::Serialize)]
//! struct Window { width: u32, height: u32 }
//! tree.set_from("window", &Window { width: 800, height: 600 })?;
//! assert_eq!(tree.get("redraw")?, Some(true.into()));
//!
//! // A resolver runs at the first read at or below its path, and again after a minute.
//! tree.resolve("screen", Duration::from_secs(60), |_call| Ok(Window { width: 1920, height: 1080 }))?;
//! assert_eq!(tree.get_into::<u32>("screen.width")?, Some(1920));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! [`ReactiveTree`] behaves like an owned store of the crate `dhlrs`, and shares its code for triggers and resolvers. Like a
//! store, it logs warnings through `tracing`, for example for a trigger that has panicked.
//!
//! No IO, no tokio, no thread, and only the caller's clock. For a tree on disk or in several processes, use `dhlrs`.

mod error;
mod lazy_values;
mod tree;

pub use dhlrs_bag::{Bag, ChangeKind, Content, Edit, GuardedEdit, Shown, SubscriberId, Value};
pub use dhlrs_path::Path;
pub use dhlrs_resolver::Call;
pub use dhlrs_trigger::{Event, Flow, Reactions};
pub use error::{TreeError, TreeErrorKind};
pub use tree::ReactiveTree;

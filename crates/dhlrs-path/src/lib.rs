//! Paths, patterns and global addresses of a reactive tree.
//!
//! A *path* identifies one node below the root of a tree, such as `orders.o1.status`. The step `#3` selects the fourth
//! child, `#colour=red` the first child with that attribute, and `#parent` the enclosing bag. A query after the last
//! step selects attributes: `orders.o1?colour`.
//!
//! A *pattern* matches many nodes: `*` matches one step, and `**` any number of steps. An *address* is a path prefixed
//! with the store that it belongs to: `machine/process/store/path`.
//!
//! ```
//! use dhlrs_path::{Address, Path, Pattern, Step};
//!
//! let path = Path::parse("orders.#3.status")?;
//! assert_eq!(path.to_string(), "orders.#3.status");
//! assert_eq!(path.steps().nth(1), Some(Step::Index(3)));
//!
//! // A label may contain anything but control characters. Syntax characters are escaped when printed.
//! let path = Path::default().child("v1.5")?.child("a=b")?;
//! assert_eq!(path.as_str(), r"v1\.5.a\=b");
//!
//! let pattern: Pattern = "orders.*.status".parse()?;
//! assert!(pattern.matches(["orders", "o1", "status"]));
//! assert!("**".parse::<Pattern>()?.includes(&pattern));
//!
//! let address: Address = "c/main/orders/o1.status".parse()?;
//! assert_eq!((address.node().machine(), address.path().as_str()), ("c", "o1.status"));
//! # Ok::<(), dhlrs_path::ParsePathError>(())
//! ```
//!
//! Every valid input has one canonical spelling, which is stored and printed: `parse(print(p)) == p`. Parsing a
//! borrowed path that is already canonical does not allocate. Parsing, matching and comparing are iterative, and
//! bounded by the limits below.
//!
//! No dependencies, no IO, `no_std` with `alloc`. Values and trees live in `dhlrs-bag`, which also looks paths up.

#![no_std]

extern crate alloc;

mod address;
mod dotted;
mod error;
mod grammar;
mod limits;
mod path;
mod pattern;
mod query;
mod relation;
mod step;

pub use address::{Address, NodeName, PatternAddress, StoreAddress, StoreName};
pub use dotted::Dotted;
pub use error::{ParsePathError, ParsePathErrorKind};
pub use grammar::{check_label, check_name};
pub use limits::{DEPTH_MAX, LABEL_BYTES_MAX, NAME_BYTES_MAX, PATH_BYTES_MAX, PATTERN_BYTES_MAX};
pub use path::Path;
pub use pattern::{Pattern, PatternStep, PatternSteps};
pub use query::{Names, Query};
pub use step::{Step, StepTexts, Steps};

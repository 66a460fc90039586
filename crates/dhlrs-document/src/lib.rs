//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The planner, which turns the steps of a write into plain edits of a tree. It keeps a list a list, and keeps the parts
//! of a record that its writer cannot see.
//!
//! ```
//! use dhlrs_bag::document::{Action, Document};
//! use dhlrs_bag::{Bag, Edit};
//! use dhlrs_document::{Context, plan};
//!
//! let todo = Document::parse(r#"[{"task":"wash"},{"task":"dry"}]"#)?;
//! let steps = [
//!     Edit::document("todo".parse()?, Action::set(todo)).into(),
//!     Edit::Remove { path: "todo.0".parse()? }.into(),
//! ];
//! let mut bag = Bag::new();
//! let edits = plan(&bag, &steps, &Context::default())?.into_edits();
//! bag.edit_all(&edits)?;
//! assert_eq!(bag.get("todo.#0.task"), Some(&"dry".into()));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! No IO, no clock and no random source. The store calls the planner on head, and validates the edits afterwards.

#![expect(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "an inner crate documents only what a name cannot say"
)]

mod base;
mod basis;
mod changed_fields;
mod content;
mod context;
mod difference;
mod digest;
mod dotted;
mod error;
mod files;
mod import;
mod item_matcher;
mod items;
mod labels;
mod patch;
mod paths;
mod planner;
mod planted;
mod planter;
mod scalars;
mod seen;
mod server_time;
mod whole;

pub use basis::{Basis, StoredCopy};
pub use context::{Context, RebaseText};
pub use difference::changed_attributes;
pub use dotted::check_dotted;
pub use error::{PlanError, PlanErrorKind};
pub use files::{blob_of, written_hashes};
pub use import::{
    ImportPlan, LABEL_COLUMN, VALUE_COLUMN, cell_text, exported_file_name, is_grouped,
    label_by_key, plan_import, retyped, with_point,
};
pub use item_matcher::sources;
pub use labels::{LabelSeed, RULES, first_label, label_of};
pub use planner::{Plan, check_edit, plan, position_at};
pub use planter::PAIRED_NODES_MAX;

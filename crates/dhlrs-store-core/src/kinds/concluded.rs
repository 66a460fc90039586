//! The edits that a rule store, a mirror or expiry makes without a request.

use dhlrs_bag::{GuardedEdit, SubscriberId};

/// Edits that the store writes by itself.
#[derive(Debug, Default)]
pub struct Concluded {
    pub edits: Vec<GuardedEdit>,
    pub reason: Option<String>,
    pub cause: Vec<SubscriberId>,
    /// Whether facts have changed, so that the progress of rules is logged even without edits.
    pub has_read: bool,
    /// Lines for the log.
    pub warnings: Vec<String>,
    /// The lines of `log` actions.
    pub logs: Vec<String>,
}

impl Concluded {
    pub fn of(edits: Vec<GuardedEdit>, reason: String) -> Self {
        Self {
            edits,
            reason: Some(reason),
            ..Self::default()
        }
    }
}

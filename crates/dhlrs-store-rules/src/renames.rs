//! Stores the names of the rules, so that a renamed rule finds its records even if a crash follows the change of the text.
//!
//! The old text cannot supply the former names, because the members of a cluster change their texts at different times. A
//! rule cannot keep its first name in its keys either, because a new member knows only the present name.

use dhlrs_bag::{GuardedEdit, Snapshot, Value};
use dhlrs_rules::Rules;
use dhlrs_store_core::durable::rules::RULES_NODE;

use crate::settings::attribute;

/// The root attribute with the result of [`Rules::follow`] for the active rule set.
const NAMES: &str = "names";

/// Gives a rule set the former names of its rules. Returns the edit that stores its own names, if they are new.
pub(crate) fn follow(rules: &mut Rules, tree: &Snapshot) -> Option<GuardedEdit> {
    let stored = tree.root().attribute(NAMES).and_then(Value::as_text);
    let stored = stored.unwrap_or_default();
    let names = rules.follow(stored);
    (names != stored).then(|| attribute(NAMES, Some(names)))
}

/// Returns the rule set that the store has saved. `None`: there is no valid text.
pub(crate) fn saved(tree: &Snapshot) -> Option<Rules> {
    Rules::parse_saved(RULES_NODE, tree.get(RULES_NODE)?.as_text()?).ok()
}

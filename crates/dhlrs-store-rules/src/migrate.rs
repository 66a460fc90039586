//! Reads the rule stores that earlier releases have stored.

use dhlrs_bag::SubscriberId;
use dhlrs_store_core::edits::cause::answer_id;

/// Whether `stored` is the hash of this file of rules with a byte order mark, which earlier releases did not strip.
pub(crate) fn is_hash_with_byte_order_mark(stored: &str, file: &str) -> bool {
    stored
        == blake3::hash(format!("\u{feff}{file}").as_bytes())
            .to_hex()
            .as_str()
}

/// Returns the id by which a rule is known today. A stored cause may contain the id of a rule without its role.
pub(crate) fn rule_id_with_role(stored: SubscriberId) -> SubscriberId {
    answer_id(stored)
}

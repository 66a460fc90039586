//! Expiry always passes, so a write may set only a deadline whose expiry would pass now. A writer of the whole store is
//! exempt from the checks that use `$old`, `$removed` or `now` without `$user`, so that it can limit the life of a log.

use dhlrs_bag::{Bag, Op, Tree};
use dhlrs_wire::{Refusal, RefusalCause};

use super::{Occasion, test_record};
use crate::config::check::Check;
use crate::state::State;
use crate::state::checks::CheckedWriter;
use crate::write::order::Ordered;

/// Tests each deadline of a write that is applied to head. `before` is the tree before that write.
pub(super) fn test(
    state: &State,
    before: &Tree,
    ordered: &Ordered,
    occasion: Occasion<'_>,
) -> Result<(), Refusal> {
    let applies = |check: &&Check| {
        state.checks.writer == CheckedWriter::Scoped
            || !check.formula.tests_writes()
            || occasion.user.is_some() && check.formula.tests_user()
    };
    let checks = state.checks.list.iter().filter(applies);
    if ordered.deadlines.is_empty() || checks.clone().next().is_none() {
        return Ok(());
    }
    let tree: &Tree = &state.head.bag;
    for (id, deadline) in &ordered.deadlines {
        let (Some(deadline), Some(node)) = (deadline, tree.node_by_id(*id)) else {
            continue;
        };
        let present = state.head.deadlines.get(*id);
        if present.is_some_and(|(_, present)| present.wall_ms <= deadline.wall_ms) {
            continue;
        }
        let mut expired = Bag::from(state.head.bag.snapshot());
        let changes = expired.apply(&[Op::Remove { id: *id }], tree.revision());
        let path = node.path();
        let refused = |why: Refusal| {
            let message = format!("{path} cannot have this TTL, because then {why}");
            Refusal::new(why.kind(), message).with_cause(RefusalCause::FailedCheck)
        };
        for check in checks.clone() {
            // The bag may get further records before it expires.
            if check.formula.tests_removals() && check.is_above_records(tree, &path) {
                return Err(refused(Refusal::failed_check(
                    "a removal below it possibly",
                    check,
                    None,
                )));
            }
            for record in check.touched([tree, &expired], &changes).values() {
                // A new record can have a lifetime, even if callers may not remove it.
                if before.stored_node(record).is_some() || expired.stored_node(record).is_some() {
                    test_record(check, [tree, &expired], record, occasion).map_err(refused)?;
                }
            }
        }
    }
    Ok(())
}

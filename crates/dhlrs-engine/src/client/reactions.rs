//! The writes of triggers and rules, and the calls of rules.

use std::collections::BTreeSet;

use dhlrs_bag::{Edit, GuardedEdit, Precondition};
use dhlrs_path::{Path, Pattern, StoreAddress, StoreName};
use dhlrs_store::{Reacting, Store};
use dhlrs_wire::{EXTRAS_MAX, Extra, Refusal, RefusalKind, RevisionFrom};

use crate::client::outbox::OwnWrite;
use crate::client::writer::Writer;
use crate::port::{Output, Write};
use crate::requests::Router;
use crate::requests::origin::Origin;
use crate::stores::Stores;

/// Timeout in ms for the answer to the write of a trigger or a rule.
pub(crate) const REACTION_TIMEOUT_MS: u64 = 30_000;

/// Executes a reaction of the rule store `rules`.
pub(crate) fn react(
    writer: &mut Writer,
    router: &mut Router<'_>,
    rules: StoreName,
    reacting: Reacting,
) {
    match reacting {
        Reacting::Call {
            outgoing,
            function,
            key,
            arguments,
        } => router.out.push(Output::Call {
            store: rules,
            outgoing,
            function,
            key,
            arguments,
        }),
        Reacting::Write {
            outgoing,
            store,
            edits,
            revision,
            reads,
            reason,
            cause,
        } => {
            let origin = Origin::Rule {
                store: rules.clone(),
                outgoing,
            };
            let source = router.stores.get(&store);
            if source.is_some_and(|source| source.has_changed(revision, &reads)) {
                let message = "the facts that the rule read have changed";
                return router.answer(
                    origin,
                    Err(Refusal::new(RefusalKind::PreconditionFailed, message)),
                );
            }
            let write = Write::atomic(edits, Some(reason));
            let mut write = writer.stamped(router.now, write, cause);
            let target = StoreAddress::new(router.node().clone(), store.clone());
            if !router.stores.is_strong(&store) {
                return router.request(origin, &target, write.into(), REACTION_TIMEOUT_MS);
            }
            add_guards(router.stores, &rules, &store, &mut write, &reads, revision);
            writer.write(router, origin, &target, write, REACTION_TIMEOUT_MS);
        }
    }
}

/// Adds preconditions to a rule's write: everything that the rule read must be unchanged since `revision`, and
/// leadership must not have changed. This member may lack newer writes, so only the leader can check the preconditions.
fn add_guards(
    stores: &Stores,
    rules: &StoreName,
    strong: &StoreName,
    write: &mut OwnWrite,
    reads: &[Pattern],
    number: u64,
) {
    let places = reads
        .iter()
        .map(|place| place.literal_prefix().without_query().into_owned());
    let mut places: BTreeSet<Path<'static>> = places.collect();
    // Fewer and broader paths make the precondition fail more often, but never miss a conflict.
    for depth in (0..places.iter().map(Path::depth).max().unwrap_or(0)).rev() {
        if places.len() >= EXTRAS_MAX {
            places = places
                .iter()
                .map(|path| path.head(depth.min(path.depth())).into_owned())
                .collect();
        }
    }
    let revision = RevisionFrom {
        incarnation: None,
        number,
    };
    let intent = &mut write.intent;
    #[cfg(feature = "rules")]
    intent
        .extras
        .extend(stores.get(rules).and_then(Store::rules_fence));
    // The caller has checked that the published tree matches the revision.
    let tree = stores.get(strong).map(Store::published);
    for path in places {
        match tree.and_then(|tree| tree.stored_node(&path)) {
            Some(_) => intent.extras.push(Extra::Unchanged { path, revision }),
            None => {
                let (edit, precondition) = (Edit::Remove { path }, Some(Precondition::Missing));
                intent.edits.insert(0, GuardedEdit { edit, precondition });
            }
        }
    }
}

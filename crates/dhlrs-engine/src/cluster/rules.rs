//! The writes of rules to a strong store. They need a session, so they go through the outbox.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Edit, GuardedEdit, Precondition};
use dhlrs_clock::Time;
use dhlrs_path::{Path, Pattern, StoreAddress, StoreName};
use dhlrs_store::{ErrandId, Input as StoreInput, Role, Store};
use dhlrs_wire::{EXTRAS_MAX, Extra, Intent, Refusal, Reply, RevisionFrom};

use crate::compat::extended::Outputs;
use crate::engine::Engine;
use crate::port::CallId;
use crate::requests::body::OwnWrite;
use crate::stores::sources::WRITE_TIMEOUT_MS;

/// The writes of rules that wait in the outbox. Their calls count down from the greatest number, and those of the driver up.
#[derive(Debug, Default)]
pub(crate) struct RuleWrites {
    waiting: BTreeMap<CallId, (StoreName, ErrandId)>,
    made: u64,
}

impl Engine {
    /// Tells all rules whether this member leads a strong store.
    pub(super) fn tell_lead(&mut self, now: Time, strong: &StoreName) {
        let role = self.role_of(strong).cloned().unwrap_or(Role::Follows(None));
        for store in self.stores.values_mut() {
            store.note_role(strong, role.clone());
        }
        let readers = self.reads.iter().filter(|(_, read)| read.contains(strong));
        for reader in readers.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            self.store_input(now, &reader, StoreInput::Tick);
        }
    }

    /// Adds the conditions to a rule's write: all that it has read is as at `revision`, and its leader still leads. This
    /// member may lack newer writes, so only the leader can judge that.
    pub(crate) fn guarded(
        &self,
        rules: &StoreName,
        strong: &StoreName,
        mut intent: Intent,
        (reads, number): (Vec<Pattern>, u64),
    ) -> OwnWrite {
        let places = reads
            .iter()
            .map(|place| place.literal_prefix().without_query().into_owned());
        let mut places: BTreeSet<Path<'static>> = places.collect();
        // Fewer and wider places fail more often, and never wrongly.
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
        let mut extras = Vec::from_iter(self.stores.get(rules).and_then(Store::rules_fence));
        // The caller has checked that the published tree is that of the revision.
        let tree = self.stores.get(strong).map(Store::published);
        for path in places {
            match tree.and_then(|tree| tree.stored_node(&path)) {
                Some(_) => extras.push(Extra::Unchanged { path, revision }),
                None => {
                    let (edit, precondition) = (Edit::Remove { path }, Some(Precondition::Missing));
                    intent.edits.insert(0, GuardedEdit { edit, precondition });
                }
            }
        }
        OwnWrite { intent, extras }
    }

    /// Starts a write whose answer goes to a rule store.
    pub(crate) fn write_for_rules(
        &mut self,
        now: Time,
        origin: (StoreName, ErrandId),
        strong: StoreName,
        write: OwnWrite,
        out: &mut Outputs,
    ) {
        let writes = &mut self.rule_writes;
        writes.made += 1;
        let call = CallId(u64::MAX - writes.made);
        writes.waiting.insert(call, origin);
        let target = StoreAddress::new(self.node().clone(), strong);
        self.local_write(now, call, &target, write, WRITE_TIMEOUT_MS, out);
    }

    /// Passes an answer to the rules that have made the call. Returns it if the call is another one.
    pub(crate) fn unless_for_rules(
        &mut self,
        now: Time,
        call: CallId,
        result: Result<Reply, Refusal>,
    ) -> Option<Result<Reply, Refusal>> {
        let Some((store, errand)) = self.rule_writes.waiting.remove(&call) else {
            return Some(result);
        };
        self.store_input(now, &store, StoreInput::ErrandDone { errand, result });
        None
    }
}

//! Twins: two processes that run with the same key, usually because a data directory was copied.

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_link::{Ending, Peer};
use dhlrs_wire::{Problem, ProblemKind};

use crate::replication::Replication;
use crate::stores::Stores;

/// Time in ms for which evidence of a twin stays valid. Twins with the same name keep replacing each other's link, and
/// reconnect within this time.
const TWIN_MS: u64 = 120_000;
/// The maximum number of replaced processes that are remembered.
const REPLACED_MAX: usize = 1_024;

#[derive(Debug, Default)]
pub(crate) struct Twins {
    replaced: BTreeMap<Arc<Peer>, Replaced>,
    /// Monotonic time in ms until which this process is assumed to have a twin.
    own_until_ms: u64,
}

/// A neighbour whose link was taken over by another process with the same name and key.
#[derive(Debug)]
struct Replaced {
    incarnation: [u8; 16],
    /// Monotonic time in ms until which the replaced neighbour is remembered.
    until_ms: u64,
    /// Whether the process that took over the link had itself been replaced before. After an ordinary restart, the
    /// replaced process never reconnects.
    is_twin: bool,
}

impl Twins {
    pub(crate) fn note_ending(&mut self, now: Time, ending: &Ending) {
        if ending.is_twin() || ending.is_ousted() {
            self.own_until_ms = now.monotonic_ms + TWIN_MS;
        }
    }

    /// Records that the incarnation `new` has taken over the link of `old`. Returns whether this is the first sign of
    /// twins.
    pub(super) fn note_takeover(
        &mut self,
        now: Time,
        peer: &Arc<Peer>,
        old: [u8; 16],
        new: [u8; 16],
    ) -> bool {
        self.replaced
            .retain(|_, replaced| replaced.until_ms > now.monotonic_ms);
        let earlier = self.replaced.remove(peer);
        let is_twin = earlier
            .as_ref()
            .is_some_and(|earlier| earlier.incarnation == new);
        if self.replaced.len() < REPLACED_MAX {
            let replaced = Replaced {
                incarnation: old,
                until_ms: now.monotonic_ms + TWIN_MS,
                is_twin,
            };
            self.replaced.insert(peer.clone(), replaced);
        }
        is_twin && earlier.is_some_and(|earlier| !earlier.is_twin)
    }
}

impl Replication {
    pub(super) fn twin_problems(&self, now: Time, own: &Peer, stores: &Stores) -> Vec<Problem> {
        let problem = |message| Problem::new(ProblemKind::KeyInUse, message);
        let twins = self
            .twins
            .replaced
            .iter()
            .filter(|(_, replaced)| replaced.is_twin && replaced.until_ms > now.monotonic_ms);
        let twins = twins
            .map(|(peer, _)| &**peer)
            .chain((self.twins.own_until_ms > now.monotonic_ms).then_some(own));
        let mut problems = Vec::from_iter(twins.map(|peer| problem(twins_of(peer))));
        // Twins with different names both keep their links. But the root-key node grants each key only one feed at a
        // time.
        #[cfg(feature = "replicated")]
        for (store, _) in stores
            .iter()
            .filter(|(_, store)| store.replica().control_log().is_some())
        {
            let mut names = BTreeMap::from([(own.key, &own.name)]);
            for link in self
                .links
                .values()
                .filter(|link| link.shared_stores.contains(store))
            {
                if let Some(other) = names.insert(link.peer.key, &link.peer.name) {
                    let message = format!(
                        "{other} and {} have the same key, and keep closing each other's feeds",
                        link.peer.name
                    );
                    problems.push(problem(message).in_store(store.as_str()));
                }
            }
        }
        problems
    }
}

pub(super) fn twins_of(peer: &Peer) -> String {
    format!(
        "two processes run with the name and the key of {}, and keep closing each other's links",
        peer.name
    )
}

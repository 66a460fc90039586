//! The writes that a process has accepted, and that have not reached their destination.

use dhlrs_clock::Time;
use dhlrs_path::{Address, NodeName};

use crate::engine::Engine;

/// Writes that have not reached their destination.
#[derive(Debug)]
pub struct Undelivered {
    /// The writes and their destination, for people.
    pub description: String,
    /// Whether the destination is connected, so that waiting may help.
    pub is_reachable: bool,
    /// Whether the writes are on disk, so that a later start delivers them.
    pub is_kept: bool,
}

impl Engine {
    /// Makes the replicas take no more events of their peers, because the process is about to stop.
    pub fn stop_intake(&mut self) {
        self.stores.iter_mut().for_each(|store| store.stop_intake());
    }

    /// Lists the undelivered writes of callers, triggers, forwards, publications and replicas. A strong store is left
    /// out, because other members continue its work.
    #[must_use]
    pub fn undelivered(&self, now: Time) -> Vec<Undelivered> {
        let reaches = |node: &NodeName| node == self.node() || self.peers.next_hop(node).is_some();
        let mut all = Vec::new();
        let mut add = |description, is_reachable, is_kept| {
            all.push(Undelivered {
                description,
                is_reachable,
                is_kept,
            })
        };
        for (target, count) in self.writer.unanswered() {
            if !self.stores.is_strong(target.store()) {
                add(
                    format!("writes to {target}: {count}"),
                    reaches(target.node()),
                    false,
                );
            }
        }
        for (name, store) in self
            .stores
            .iter()
            .filter(|(_, store)| store.is_open() && store.role().is_none())
        {
            let is_kept = store.status().durable;
            if store.has_unpublished_changes() {
                add(format!("the last changes of the store {name}"), true, false);
            }
            #[cfg(feature = "replicated")]
            if let owes_events = store.replica().owes_events()
                && (owes_events || store.replica().has_unconfirmed_writes())
            {
                add(
                    format!("the last writes to the replica {name}"),
                    owes_events,
                    is_kept,
                );
            }
            for backlog in store
                .backlogs(now)
                .iter()
                .filter(|backlog| backlog.changes > 0)
            {
                let target = backlog.target.parse::<Address>();
                let is_reachable =
                    backlog.is_topic || target.is_ok_and(|target| reaches(target.store().node()));
                add(
                    format!(
                        "changes of the store {name} for {}: {}",
                        backlog.target, backlog.changes
                    ),
                    is_reachable,
                    is_kept,
                );
            }
        }
        all
    }
}

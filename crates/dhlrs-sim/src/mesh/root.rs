//! Mesh simulations over a store with a root key: the first process decides who writes, and compacts history.

use std::sync::Arc;

use dhlrs_bag::Label;
use dhlrs_feed::{Capability, ControlLog};
use dhlrs_identity::{KeyedHashSigner, PublicKey};
use dhlrs_store::{ControlKeeper, Replication};
use dhlrs_wire::{ControlRequest, Request};

use super::{Governing, HEAL_MS_MAX, STORE, Storm, WRITE_TIMEOUT_MS};
use crate::node::{Loss, NodeIndex, REALM};

const ROOT: PublicKey = PublicKey::from_bytes([0x7f; 32]);
/// `KEEPER` is the process that holds the root key. `ARCHIVE` keeps the full history.
const KEEPER: NodeIndex = NodeIndex(0);
pub(super) const ARCHIVE: NodeIndex = NodeIndex(1);
/// The maximum number of compaction points after the last write: one point covers the write, and a later point makes
/// that compaction final.
pub(super) const LAST_MARKS_MAX: u64 = 4;

pub(super) fn set_up(node: NodeIndex, replication: &mut Replication, governing: &Governing) {
    replication.root = Some(ROOT);
    replication.retains_all = node == ARCHIVE;
    replication.keeper = (node == KEEPER).then(|| ControlKeeper {
        evict_after_ms: governing.evict_after_ms,
        mark_events: governing.mark_events,
        mark_interval_ms: governing.mark_interval_ms,
        ..ControlKeeper::new(Arc::new(KeyedHashSigner::new(REALM, ROOT)))
    });
}

impl Storm {
    pub(super) fn is_root(&self, node: NodeIndex) -> bool {
        self.options.root.is_some() && node == KEEPER
    }

    pub(super) fn control_log(&self, node: NodeIndex) -> Option<&ControlLog> {
        let store = self.cluster.engine(node)?.store(&STORE.parse().ok()?)?;
        store.replica().control_log()
    }

    fn decide(&mut self, request: ControlRequest) {
        let (target, request) = (
            self.cluster.name(KEEPER),
            Request::Control(Box::new(request)),
        );
        let timeout_ms = WRITE_TIMEOUT_MS;
        if self.cluster.is_up(KEEPER) {
            let store = Some(STORE);
            self.cluster
                .request(KEEPER, &target, store, request, timeout_ms);
        }
    }

    /// Grants write access to every node before the faults begin.
    pub(super) fn grant_all(&mut self) -> Result<(), String> {
        if self.options.root.is_none() {
            return Ok(());
        }
        for node in self.nodes.clone() {
            if let Some(author) = self.cluster.key(node).filter(|_| !self.is_root(node)) {
                let capability = Capability::default();
                self.decide(ControlRequest::Grant { author, capability });
            }
        }
        self.go(500)
    }

    /// Two neighbours are restored from backups that are older than the last compaction points. They write, and
    /// synchronise only with each other before they connect to the other processes.
    pub(super) fn restore_old_backups(&mut self) -> Result<(), String> {
        let wires = self.wires.clone();
        let ends = self.cluster.wires.iter().map(|wire| wire.ends);
        let pairs = wires.iter().copied().zip(ends);
        let pairs: Vec<_> = pairs.filter(|(_, ends)| !ends.contains(&KEEPER)).collect();
        let Some((between, pair)) = self.dice.pick(&pairs).copied() else {
            return Ok(());
        };
        self.wait_until_whole()?;
        self.write_some(pair)?;
        pair.into_iter().for_each(|node| self.back_up(node));
        for _ in 0..self.dice.between(1, 2) {
            self.write_some(pair)?;
            self.wait_for_last_mark()?;
        }
        let others = wires.iter().filter(|wire| **wire != between);
        others.for_each(|wire| self.cluster.cut(*wire));
        pair.into_iter().for_each(|node| self.put_back(node, false));
        self.go(500)?;
        self.write_some(pair)?;
        self.go(3_000)?;
        wires.iter().for_each(|wire| self.cluster.heal(*wire));
        Ok(())
    }

    fn write_some(&mut self, pair: [NodeIndex; 2]) -> Result<(), String> {
        for node in pair {
            (0..self.dice.roll(6)).for_each(|_| self.write(node));
        }
        self.go(100)
    }

    pub(super) fn govern(&mut self, what: &str, node: NodeIndex) {
        let Some(author) = self.cluster.key(node).filter(|_| !self.is_root(node)) else {
            return;
        };
        let request = match what {
            "evict" => ControlRequest::Evict { author },
            "revoke" => ControlRequest::Revoke { author },
            _ => ControlRequest::Grant {
                author,
                capability: self.some_capability(),
            },
        };
        self.decide(request);
    }

    /// Returns a random capability that still lets a process write its marker nodes.
    fn some_capability(&mut self) -> Capability {
        let prefix = self.dice.chance(50).then(|| Label::new("m").ok());
        Capability {
            prefix: prefix.flatten().into_iter().collect(),
            depth_max: match self.dice.chance(30) {
                true => 3,
                false => Capability::default().depth_max,
            },
            ..Capability::default()
        }
    }

    pub(super) fn is_revoked(&self, node: NodeIndex) -> bool {
        let author = self.cluster.key(node);
        let grants = author.zip(self.control_log(KEEPER));
        let newest = grants.and_then(|(author, log)| log.grants_of(&author).next_back());
        let close = newest.and_then(|(_, grant)| grant.close);
        close.is_some_and(|close| close.why.is_final())
    }

    /// With a root key, each author has one feed, so one of two machines that share a key must be stopped.
    pub(super) fn end_clones(&mut self) {
        if self.options.root.is_none() {
            return;
        }
        let first = usize::try_from(self.options.nodes).unwrap_or(usize::MAX);
        let (own, clones) = self.nodes.iter().partition(|node| node.0 < first);
        self.nodes = own;
        let clones: Vec<NodeIndex> = clones;
        for clone in clones {
            self.crash(clone, Loss::Process);
            self.own.judge.forget(clone);
        }
    }

    /// Adopts the last control record once all replicas have reported their state. Returns whether the root-key node
    /// may write.
    pub(super) fn adopt(&mut self) -> bool {
        let logs = self.nodes.iter().filter_map(|node| self.control_log(*node));
        let newest = logs.map(ControlLog::number).max();
        let Some(log) = self.control_log(KEEPER) else {
            return false;
        };
        let (number, id) = log.head();
        match log.may_append() {
            true => true,
            false => {
                if newest == Some(number) {
                    self.decide(ControlRequest::Adopt { number, id });
                }
                false
            }
        }
    }

    /// Waits for compaction, which must finish soon after the last write.
    pub(super) fn wait_for_last_mark(&mut self) -> Result<(), String> {
        let Some(governing) = self.options.root.clone() else {
            return Ok(());
        };
        let marks = |storm: &Self| storm.control_log(KEEPER).map_or(0, ControlLog::number);
        let (first, mut last) = (marks(self), 0);
        let deadline_ms = self.cluster.now_ms() + HEAL_MS_MAX + 8 * governing.mark_interval_ms;
        while last != marks(self) {
            last = marks(self);
            if last - first > LAST_MARKS_MAX {
                let more = last - first;
                return Err(format!("{more} control records since the last write"));
            }
            if self.cluster.now_ms() > deadline_ms {
                return Err("the root goes on writing records".to_owned());
            }
            self.go(governing.mark_interval_ms + 5_000)?;
        }
        self.wait_until_whole()
    }
}

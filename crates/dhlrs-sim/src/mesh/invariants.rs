//! The invariants that are checked during a mesh simulation.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Snapshot, Value};
use dhlrs_feed::{Event, HomeStep, Payload, TreeOp};
use dhlrs_wire::{Refusal, Reply};

use super::edits::{mark, mark_path};
use crate::harness::adds::Adds;
use crate::node::NodeIndex;

/// Identifies a write by its node and its number at that node.
pub(crate) type WriteId = (NodeIndex, u64);

#[derive(Debug, Default)]
pub(crate) struct Judge {
    /// Whether feeds may be closed, which can invalidate a Remove and bring the removed data back.
    pub(crate) voids: bool,
    acknowledged: BTreeMap<WriteId, Fate>,
    /// Writes that were definitely rejected, and must never become visible.
    refused: BTreeSet<WriteId>,
    pub(crate) adds: Adds<WriteId>,
    /// The revision in each conditional write's precondition. The writer's marker nodes must not have changed since
    /// that revision.
    pub(crate) guards: BTreeMap<WriteId, u64>,
    /// The revision of the last acknowledged write of each process, on its current disk.
    last_written: BTreeMap<NodeIndex, u64>,
    /// The writes that try to remove a marker node, whether or not they succeed. Each value identifies the marker node,
    /// and says whether the writer could see that node.
    removals: BTreeMap<WriteId, (u64, bool)>,
    /// The marker nodes that have been visible in each process, and whether they have disappeared again.
    marks: BTreeMap<NodeIndex, BTreeMap<String, bool>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    /// The write is on the disk of its process.
    Kept,
    /// The write was on a disk that was replaced by an older copy.
    Replaced,
}

impl Judge {
    pub(crate) fn answered(
        &mut self,
        write: WriteId,
        answer: &Result<Reply, Refusal>,
    ) -> Result<(), String> {
        if let Ok(Reply::Written(written)) = answer
            && let Some(before) = self.last_written.insert(write.0, written.revision.number)
            && self.guards.get(&write).is_some_and(|since| *since < before)
        {
            return Err(format!("the guard of {write:?} missed revision {before}"));
        }
        match answer {
            Ok(_) => {
                self.acknowledged.insert(write, Fate::Kept);
            }
            Err(refusal) if !refusal.outcome_unknown() => {
                self.refused.insert(write);
            }
            Err(_) => {}
        }
        Ok(())
    }

    pub(crate) fn removes(&mut self, removed: WriteId, by: u64, is_there: bool) {
        self.removals.insert(removed, (by, is_there));
    }

    pub(crate) fn acknowledged(&self) -> u64 {
        self.acknowledged.len() as u64
    }

    /// The writes that a process has acknowledged so far.
    pub(crate) fn acknowledged_by(&self, node: NodeIndex) -> BTreeSet<u64> {
        let own = self.acknowledged.keys().filter(|(own, _)| *own == node);
        own.map(|(_, number)| *number).collect()
    }

    /// Records that a node's disk was replaced by a backup. Of that node's writes, the backup contains exactly `kept`.
    pub(crate) fn put_back(&mut self, node: NodeIndex, kept: &BTreeSet<u64>) {
        for ((own, number), fate) in &mut self.acknowledged {
            if *own == node && !kept.contains(number) {
                *fate = Fate::Replaced;
            }
        }
        self.marks.remove(&node);
        self.last_written.remove(&node);
    }

    /// Forgets a process that is lost with its disk. Other replicas may still have its writes.
    pub(crate) fn forget(&mut self, node: NodeIndex) {
        for ((own, _), fate) in &mut self.acknowledged {
            if *own == node {
                *fate = Fate::Replaced;
            }
        }
    }

    /// Checks that a removed marker node does not reappear.
    pub(crate) fn published(&mut self, node: NodeIndex, tree: &Snapshot) -> Result<(), String> {
        if self.voids {
            return Ok(());
        }
        let marks = self.marks.entry(node).or_default();
        let present = marks_of(tree);
        for (mark, is_gone) in marks.iter_mut() {
            match (present.contains(mark), *is_gone) {
                (true, true) => return Err(format!("n{}: {mark} was removed, came back", node.0)),
                (false, false) => *is_gone = true,
                _ => {}
            }
        }
        for mark in present {
            marks.entry(mark).or_insert(false);
        }
        Ok(())
    }

    /// The final check. Each acknowledged write must be visible on all replicas, or be kept as a draft by its author.
    /// Refused or removed writes must not be visible anywhere.
    pub(crate) fn conclude(
        &self,
        tree: &Snapshot,
        drafts: &BTreeMap<NodeIndex, Drafts>,
    ) -> Result<(), String> {
        for (id, fate) in &self.acknowledged {
            let (node, number) = *id;
            let mark = mark(node.0, number);
            let path = mark_path(node.0, number);
            let shows = tree.get(&path) == Some(&Value::from(mark.as_str()));
            let drafts = drafts.get(&node);
            let is_draft = drafts.is_some_and(|drafts| drafts.set.contains(&mark));
            match self.removals.get(id) {
                None => {
                    if !shows && !is_draft && *fate == Fate::Kept {
                        return Err(format!(
                            "{path} was acknowledged and is neither shown nor a draft"
                        ));
                    }
                }
                Some((by, was_there)) => {
                    let kept = self.acknowledged.get(&(node, *by)) == Some(&Fate::Kept);
                    let label = format!("e{number}");
                    let is_void = drafts.is_some_and(|drafts| drafts.removed.contains(&label));
                    if shows && kept && !is_void && *was_there {
                        return Err(format!("{path} was removed and is there"));
                    }
                }
            }
        }
        for (node, number) in &self.refused {
            let path = mark_path(node.0, *number);
            if tree.get(&path).is_some() {
                return Err(format!("{path} was refused and is there"));
            }
        }
        self.adds_count_once(tree, drafts)
    }

    /// Checks the counter increments. An acknowledged increment must be applied or kept as a draft. A refused increment
    /// must not be applied. No increment may be applied twice.
    fn adds_count_once(
        &self,
        tree: &Snapshot,
        drafts: &BTreeMap<NodeIndex, Drafts>,
    ) -> Result<(), String> {
        for (write @ (node, number), times) in self.adds.counted(tree) {
            let (mark, drafts) = (mark(node.0, *number), drafts.get(node));
            let is_draft = drafts.is_some_and(|drafts| drafts.set.contains(&mark));
            let is_due = self.acknowledged.get(write) == Some(&Fate::Kept) && !is_draft;
            if times < i64::from(is_due) || times > i64::from(!self.refused.contains(write)) {
                return Err(format!("the add of {mark} counts {times} times"));
            }
        }
        Ok(())
    }
}

/// The sets and removals in the drafts of a process.
#[derive(Debug, Default)]
pub(crate) struct Drafts {
    set: BTreeSet<String>,
    removed: BTreeSet<String>,
}

impl Drafts {
    pub(crate) fn of<'a>(events: impl Iterator<Item = &'a Event>) -> Self {
        let mut drafts = Self::default();
        for event in events {
            match &event.payload {
                Payload::Tree(TreeOp::Write { value, .. }) => {
                    drafts.set.extend(value.as_text().map(str::to_owned));
                }
                Payload::Tree(TreeOp::Record { fields, .. }) => {
                    let texts = fields.iter().filter_map(|field| field.value.as_text());
                    drafts.set.extend(texts.map(str::to_owned));
                }
                Payload::Tree(TreeOp::Remove { node, .. }) => {
                    if let Some((_, HomeStep::Labelled { label, .. })) = node.home() {
                        drafts.removed.insert(label.to_string());
                    }
                }
                _ => {}
            }
        }
        drafts
    }
}

fn marks_of(tree: &Snapshot) -> BTreeSet<String> {
    let sources = tree.root().child("m");
    let sources = sources.iter().flat_map(|marks| marks.children());
    let mut marks = BTreeSet::new();
    for source in sources {
        for mark in source.children() {
            marks.extend(mark.value().and_then(Value::as_text).map(str::to_owned));
        }
    }
    marks
}

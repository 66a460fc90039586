//! What must hold while a mesh storm blows, each rule a way to say no.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Snapshot, Value};
use dhlrs_feed::{Event, HomeStep, Payload, TreeOp};
use dhlrs_wire::{Refusal, Reply};

use super::edits::{mark, mark_path};
use crate::harness::adds::Adds;
use crate::node::NodeIndex;

/// One write: who made it, and its number there.
pub(crate) type WriteId = (NodeIndex, u64);

#[derive(Debug, Default)]
pub(crate) struct Judge {
    /// Whether feeds may be closed, so that what was removed may come back with the Remove void.
    pub(crate) voids: bool,
    acknowledged: BTreeMap<WriteId, Fate>,
    /// Refused for certain, so never to be seen.
    refused: BTreeSet<WriteId>,
    pub(crate) adds: Adds<WriteId>,
    /// For each guarded write, the revision since which the marks of its process must not have changed.
    pub(crate) guards: BTreeMap<WriteId, u64>,
    /// The revision of the last acknowledged write of each process, on its present disk.
    last_written: BTreeMap<NodeIndex, u64>,
    /// Which write removed which mark, whatever became of it, and whether the mark showed there.
    removals: BTreeMap<WriteId, (u64, bool)>,
    /// Marks that each process has shown, and those that it has ceased to show.
    marks: BTreeMap<NodeIndex, BTreeMap<String, bool>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    /// It is on the disk of its process.
    Kept,
    /// It was on a disk that was replaced by an older one.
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

    /// What a process has acknowledged so far.
    pub(crate) fn acknowledged_by(&self, node: NodeIndex) -> BTreeSet<u64> {
        let own = self.acknowledged.keys().filter(|(own, _)| *own == node);
        own.map(|(_, number)| *number).collect()
    }

    /// A disk was replaced by one on which there are these writes of its process and no others.
    pub(crate) fn put_back(&mut self, node: NodeIndex, kept: &BTreeSet<u64>) {
        for ((own, number), fate) in &mut self.acknowledged {
            if *own == node && !kept.contains(number) {
                *fate = Fate::Replaced;
            }
        }
        self.marks.remove(&node);
        self.last_written.remove(&node);
    }

    /// A process is gone for good, with its disk: others may have what it wrote.
    pub(crate) fn forget(&mut self, node: NodeIndex) {
        for ((own, _), fate) in &mut self.acknowledged {
            if *own == node {
                *fate = Fate::Replaced;
            }
        }
    }

    /// A mark that was removed does not come back.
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

    /// All is whole again: what was acknowledged shows everywhere or is a draft of its author, and
    /// what was refused or removed shows nowhere.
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

    /// An acknowledged add counts or is a draft, a refused one does not count, and none counts twice.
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

/// What the drafts of a process would set and remove.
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

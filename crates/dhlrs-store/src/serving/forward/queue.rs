//! The revisions that wait to be sent to a target, each with the trees before and after it.

use std::collections::VecDeque;
use std::sync::Arc;

use dhlrs_bag::{Changes, Snapshot, SubscriberId};
use dhlrs_path::Pattern;
use dhlrs_trigger::{change_bytes, touches};

use crate::port::Revised;
use crate::serving::forward::echo::Sender;

/// Revisions in their order, with the memory that they take.
#[derive(Debug)]
pub(crate) struct Queue {
    /// The forward or publication that has this queue. Changes that it has copied before are not sent again.
    pub(super) sender: Sender,
    revisions: VecDeque<(Revised, usize)>,
    bytes: usize,
}

impl Queue {
    pub(crate) fn new(pattern: Pattern, plain_id: SubscriberId) -> Self {
        Self {
            sender: Sender { pattern, plain_id },
            revisions: VecDeque::new(),
            bytes: 0,
        }
    }

    /// Whether the changes of a revision may have to be sent.
    pub(crate) fn concerns(&self, changes: &Changes) -> bool {
        let came_from_here = self.sender.route(&changes.meta.cause).is_some();
        let mut list = changes.list.iter();
        !came_from_here && list.any(|change| touches(&self.sender.pattern, change))
    }

    pub(crate) fn push(&mut self, changes: &Arc<Changes>, before: &Snapshot, after: &Snapshot) {
        // This counts the paths and values of the changes, and not the pages that the trees keep alive.
        let bytes = size_of::<Revised>() + changes.list.iter().map(change_bytes).sum::<usize>();
        self.bytes += bytes;
        let revised = Revised {
            changes: changes.clone(),
            before: before.clone(),
            after: after.clone(),
        };
        self.revisions.push_back((revised, bytes));
    }

    pub(crate) fn pop(&mut self) -> Option<Revised> {
        let (revised, bytes) = self.revisions.pop_front()?;
        self.bytes -= bytes;
        Some(revised)
    }

    /// Drops the revisions up to and including this one.
    pub(crate) fn forget_upto(&mut self, revision: u64) {
        while self
            .iter()
            .next()
            .is_some_and(|next| next.changes.meta.revision <= revision)
        {
            self.pop();
        }
    }

    pub(crate) fn clear(&mut self) {
        self.revisions.clear();
        self.bytes = 0;
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &Revised> + ExactSizeIterator {
        self.revisions.iter().map(|(revised, _)| revised)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.revisions.is_empty()
    }

    /// Estimated bytes of memory that the queued changes take.
    pub(crate) const fn bytes(&self) -> usize {
        self.bytes
    }
}

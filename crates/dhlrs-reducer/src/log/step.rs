//! A delivery that stops early, so that readers see the states between transactions.

use dhlrs_clock::Stamp;
use dhlrs_feed::{FeedId, Payload};

/// The kind of the event that ends each transaction of a restore to which rules must not react.
#[doc(hidden)]
pub const RESTORE_KIND: &str = "bag.restore";

/// The transactions that one step applies.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepKind {
    /// Any number of old transactions.
    Bulk,
    /// One transaction.
    Single,
    /// The transactions of a restore.
    Restore,
}

/// One step of a delivery. It applies transactions of one kind, in causal order.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct DeliveryStep {
    /// A transaction that was written at or after this wall-clock time in ms gets a step of its own.
    single_from_ms: u64,
    /// `None`: the step has met no transaction.
    pub kind: Option<StepKind>,
    /// The feeds that continue in the next step.
    pub(crate) paused: Vec<FeedId>,
}

impl DeliveryStep {
    #[must_use]
    pub fn new(single_from_ms: u64) -> Self {
        Self {
            single_from_ms,
            ..Self::default()
        }
    }

    /// Whether another step is needed.
    #[must_use]
    pub const fn has_more(&self) -> bool {
        !self.paused.is_empty()
    }

    /// Whether the transaction with this last payload belongs to the step. If not, its feed pauses.
    pub(crate) fn admits(&mut self, feed: FeedId, last: Option<&Payload>, stamp: Stamp) -> bool {
        let kind = match last {
            Some(Payload::Other { kind, .. }) if kind.as_str() == RESTORE_KIND => StepKind::Restore,
            _ if stamp.wall_ms() >= self.single_from_ms => StepKind::Single,
            _ => StepKind::Bulk,
        };
        if self
            .kind
            .is_some_and(|own| own != kind || own == StepKind::Single)
        {
            self.paused.push(feed);
            return false;
        }
        self.kind = Some(kind);
        true
    }
}

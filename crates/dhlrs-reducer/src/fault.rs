//! Faults that can be injected into the reducer to verify that the tests detect them.

/// A fault that tests can inject in the reducer.
///
/// Injecting a fault requires the feature `_planted-faults`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Fault {
    /// Moves take effect in the order of arrival; none is undone.
    NoUndo,
    /// The concurrent write that arrived last wins.
    ArrivalOrderWins,
    /// A Remove deletes only the events that arrived before it, and is then discarded.
    EagerRemove,
    /// Events with equal timestamps have no order.
    NoTieBreak,
    /// A Move may put a bag node within itself.
    NoCycleCheck,
    /// A Remove also deletes the writes that its author had not seen.
    ContextIgnored,
    /// A compaction point drops all Moves from the move log.
    LogCutEarly,
    /// A dependency includes events above the Close of its feed.
    PastAboveClose,
    /// A compaction point drops history before all open feeds have acknowledged the last compaction point.
    MarkUnacknowledged,
    /// A compaction point drops history up to its own frontier, instead of the frontier of the last compaction point.
    PurgedOneMarkEarly,
    /// A Remove is dropped although a Move in the log has not seen it.
    RemoveDroppedEarly,
    /// Events that a Remove has killed are dropped while the Remove is kept.
    KillsPurgedEarly,
    /// A compaction point also lists stored events that are not applied yet because of a future timestamp or a missing
    /// dependency.
    HeldInMark,
    /// A moved bag node stays subject to a Remove only if the Remove's author may write to that node.
    CarryFiltered,
    /// The state hash ignores the state.
    ConstantHash,
}

/// The fault that was injected, if any.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Planted {
    #[cfg(feature = "_planted-faults")]
    pub(crate) fault: Option<Fault>,
}

impl Planted {
    #[cfg(feature = "_planted-faults")]
    pub(crate) fn has(self, fault: Fault) -> bool {
        self.fault == Some(fault)
    }

    #[cfg(feature = "_planted-faults")]
    pub(crate) const fn fault(self) -> Option<Fault> {
        self.fault
    }

    #[cfg(not(feature = "_planted-faults"))]
    #[expect(
        clippy::unused_self,
        reason = "there is something to look at with the feature only"
    )]
    pub(crate) const fn has(self, _: Fault) -> bool {
        false
    }

    #[cfg(not(feature = "_planted-faults"))]
    #[expect(
        clippy::unused_self,
        reason = "there is something to look at with the feature only"
    )]
    pub(crate) const fn fault(self) -> Option<Fault> {
        None
    }
}

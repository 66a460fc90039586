//! Faults that can be injected into counters to verify that the tests detect them.

/// A deliberately faulty counter design that loses or duplicates adds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShareFault {
    /// All processes with the same key write to the same share.
    ShareOfKey,
    /// A process keeps its writer tag, which identifies its shares, when its events are withdrawn.
    TagKept,
    /// A removed share is recreated with its old id.
    IdReused,
    /// A `set` clears the counter.
    SetClears,
    /// A `set` is implemented as an add of the difference.
    SetAddsDifference,
    /// A start value subtracts the listed totals without comparing their numbers of adds.
    AddsIgnored,
    /// An old draft is written over a later total.
    DraftLowers,
}

#[cfg(feature = "_planted-faults")]
thread_local! {
    static PLANTED: std::cell::Cell<Option<ShareFault>> = const { std::cell::Cell::new(None) };
}

impl ShareFault {
    /// Injects the fault in all code that runs on this thread.
    #[cfg(feature = "_planted-faults")]
    pub fn plant(self) {
        PLANTED.set(Some(self));
    }

    /// Whether the fault is injected on this thread. Always `false` without the feature `_planted-faults`.
    #[must_use]
    pub fn is_planted(self) -> bool {
        #[cfg(feature = "_planted-faults")]
        return PLANTED.get() == Some(self);
        #[cfg(not(feature = "_planted-faults"))]
        false
    }
}

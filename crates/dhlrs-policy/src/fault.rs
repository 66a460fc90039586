//! Faults that tests plant in counters, to show that they would find them.

/// A design of counters that loses or repeats adds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShareFault {
    /// All processes of a key write one share.
    ShareOfKey,
    /// A process keeps its tag when its events are withdrawn.
    TagKept,
    /// A removed share begins again under its old id.
    IdReused,
    /// A `set` clears the counter.
    SetClears,
    /// A `set` adds the difference.
    SetAddsDifference,
    /// A start subtracts totals without comparing the numbers of adds.
    AddsIgnored,
    /// An old draft is written over a later total.
    DraftLowers,
}

#[cfg(feature = "_planted-faults")]
thread_local! {
    static PLANTED: std::cell::Cell<Option<ShareFault>> = const { std::cell::Cell::new(None) };
}

impl ShareFault {
    /// Plants the fault in all code that runs on this thread.
    #[cfg(feature = "_planted-faults")]
    pub fn plant(self) {
        PLANTED.set(Some(self));
    }

    /// Whether the fault is planted on this thread. Without the feature `_planted-faults`, none is.
    #[must_use]
    pub fn is_planted(self) -> bool {
        #[cfg(feature = "_planted-faults")]
        return PLANTED.get() == Some(self);
        #[cfg(not(feature = "_planted-faults"))]
        false
    }
}

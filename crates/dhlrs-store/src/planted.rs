//! Faults that tests plant in a strong store and its Raft group, to show that they would find them.

/// A mistake that an implementation could make.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StrongFault {
    /// A member judges before an empty entry has settled the earlier ones.
    NoEmptyEntry,
    /// A member proposes a ticket of an earlier lead.
    OldTicketProposed,
    /// A former leader keeps the counters of the tickets that it takes back.
    CountersKept,
    /// A read uses the local copy at once.
    ReadUnconfirmed,
    /// A process with a wiped disk gets its former member id.
    MemberIdReused,
}

#[cfg(feature = "_planted-faults")]
thread_local! {
    static PLANTED: std::cell::Cell<Option<StrongFault>> = const { std::cell::Cell::new(None) };
}

impl StrongFault {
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

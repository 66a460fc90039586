//! Faults that tests plant in writes, replicas, strong stores, mirrors and linked rules, to show that they would find them.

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

/// A mistake that the judging of writes could make.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteFault {
    /// A single edit, or the events of a replica, may exceed a record of the log.
    SizeUnchecked,
    /// A replica clears each bag that a branch replaces.
    BagCleared,
}

#[cfg(feature = "_planted-faults")]
thread_local! {
    static PLANTED_IN_WRITES: std::cell::Cell<Option<WriteFault>> = const { std::cell::Cell::new(None) };
}

impl WriteFault {
    /// Plants the fault in all code that runs on this thread.
    #[cfg(feature = "_planted-faults")]
    pub fn plant(self) {
        PLANTED_IN_WRITES.set(Some(self));
    }

    /// Whether the fault is planted on this thread. Without the feature `_planted-faults`, none is.
    #[must_use]
    pub fn is_planted(self) -> bool {
        #[cfg(feature = "_planted-faults")]
        return PLANTED_IN_WRITES.get() == Some(self);
        #[cfg(not(feature = "_planted-faults"))]
        false
    }
}

/// A mistake that an implementation of mirrors, or of rules over them, could make.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MirrorFault {
    /// A mirror without a copy gives rules its empty tree.
    IncompleteIsEmpty,
    /// Rules see each revision of an answer that has several.
    HalfAnAnswer,
    /// The original leaves out the first revision after `since`.
    SinceTooHigh,
    /// The original does not name the path that a move has left.
    OldPathKept,
    /// A mirror's age does not include that of its original.
    OriginalsAgeIgnored,
    /// A new age counts before its revisions are published.
    AgeTooEarly,
    /// A new leader reacts without waiting for the newest facts and records.
    LeaderDoesNotWait,
    /// A call begins before a fenced write is committed.
    CallUnfenced,
    /// Rules take each state of a source without waiting for the rule stores that they read.
    RulesOutOfStep,
}

#[cfg(feature = "_planted-faults")]
thread_local! {
    static PLANTED_IN_MIRRORS: std::cell::Cell<Option<MirrorFault>> = const { std::cell::Cell::new(None) };
}

impl MirrorFault {
    /// Plants the fault in all code that runs on this thread.
    #[cfg(feature = "_planted-faults")]
    pub fn plant(self) {
        PLANTED_IN_MIRRORS.set(Some(self));
    }

    /// Whether the fault is planted on this thread. Without the feature `_planted-faults`, none is.
    #[must_use]
    pub fn is_planted(self) -> bool {
        #[cfg(feature = "_planted-faults")]
        return PLANTED_IN_MIRRORS.get() == Some(self);
        #[cfg(not(feature = "_planted-faults"))]
        false
    }
}

/// A mistake that a replica could make when it continues from the checkpoint of a Mark.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinFault {
    /// Own events count as part of the Mark once any neighbour has heard of them.
    HeardIsListed,
}

#[cfg(feature = "_planted-faults")]
thread_local! {
    static PLANTED_IN_JOINS: std::cell::Cell<Option<JoinFault>> = const { std::cell::Cell::new(None) };
}

impl JoinFault {
    /// Plants the fault in all code that runs on this thread.
    #[cfg(feature = "_planted-faults")]
    pub fn plant(self) {
        PLANTED_IN_JOINS.set(Some(self));
    }

    /// Whether the fault is planted on this thread. Without the feature `_planted-faults`, none is.
    #[must_use]
    pub fn is_planted(self) -> bool {
        #[cfg(feature = "_planted-faults")]
        return PLANTED_IN_JOINS.get() == Some(self);
        #[cfg(not(feature = "_planted-faults"))]
        false
    }
}

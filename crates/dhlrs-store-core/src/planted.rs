//! Faults that tests inject into writes, replicas, strong stores, mirrors and linked rules, to show that the tests detect
//! them.

/// A mistake that an implementation could make.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StrongFault {
    /// A member validates writes before an empty entry has settled the earlier entries.
    NoEmptyEntry,
    /// A member proposes a commit group of an earlier leadership term.
    OldGroupProposed,
    /// A former leader keeps the counters of the commit groups that it rolls back.
    CountersKept,
    /// A read uses the local replica without the leader's confirmation.
    ReadUnconfirmed,
    /// A process with a wiped disk gets its former member id.
    MemberIdReused,
}

/// A bug that write validation could have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteFault {
    /// A single edit, or the events of a replica, may exceed the size limit of a log record.
    SizeUnchecked,
    /// A replica clears each bag that a branch replaces.
    BagCleared,
}

/// A mistake that an implementation of mirrors, or of rules over them, could make.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MirrorFault {
    /// A mirror without a copy gives rules its empty tree.
    IncompleteIsEmpty,
    /// Rules see the intermediate revisions of an answer that spans several revisions.
    HalfAnAnswer,
    /// The source leaves out the first revision after `since`.
    SinceTooHigh,
    /// The source does not report the old path of a moved node.
    OldPathKept,
    /// A mirror's age does not include the age of its source.
    SourceAgeIgnored,
    /// A new age takes effect before its revisions are published.
    AgeTooEarly,
    /// A new leader reacts without waiting for the newest facts and records.
    LeaderDoesNotWait,
    /// A call begins before a fenced write is committed.
    CallUnfenced,
    /// Rules take each snapshot of a source without waiting for the rule stores that they read.
    RulesOutOfStep,
}

/// A mistake that a replica could make when it continues from the checkpoint of a compaction point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinFault {
    /// Local events are treated as part of the compaction point once any neighbour has heard of them.
    HeardIsListed,
}

/// Gives each enum of faults its own slot on each thread, and the calls that use the slot.
macro_rules! plantable {
    ($($faults:ty),*) => {$(
        const _: () = {
            #[cfg(feature = "_planted-faults")]
            thread_local! {
                static PLANTED: std::cell::Cell<Option<$faults>> = const { std::cell::Cell::new(None) };
            }

            impl $faults {
                /// Injects the fault in all code that runs on this thread.
                #[cfg(feature = "_planted-faults")]
                pub fn plant(self) {
                    PLANTED.set(Some(self));
                }

                /// Whether the fault is injected on this thread. Without the feature `_planted-faults`, this is always `false`.
                #[must_use]
                pub fn is_planted(self) -> bool {
                    #[cfg(feature = "_planted-faults")]
                    return PLANTED.get() == Some(self);
                    #[cfg(not(feature = "_planted-faults"))]
                    false
                }
            }
        };
    )*};
}

plantable!(StrongFault, WriteFault, MirrorFault, JoinFault);

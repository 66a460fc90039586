//! Faults that can be injected into the code to verify that the tests detect them.

/// A fault that can be injected.
///
/// Injecting a fault requires the feature `_planted-faults`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Fault {
    /// An author uses any feed opened for its key, even a feed requested by another process with the same key.
    OpenWithoutNonce,
    /// An author keeps adding events to an unsigned batch after applying a new control record.
    RunAcrossRecords,
}

#[cfg(feature = "_planted-faults")]
thread_local! {
    static PLANTED: core::cell::Cell<Option<Fault>> = const { core::cell::Cell::new(None) };
}

impl Fault {
    /// Injects the fault in all code that this thread runs from now on.
    #[cfg(feature = "_planted-faults")]
    pub fn plant(self) {
        PLANTED.set(Some(self));
    }

    #[cfg(feature = "_planted-faults")]
    pub(crate) fn is_planted(self) -> bool {
        PLANTED.get() == Some(self)
    }

    #[cfg(not(feature = "_planted-faults"))]
    #[expect(
        clippy::unused_self,
        reason = "there is something to look at with the feature only"
    )]
    pub(crate) const fn is_planted(self) -> bool {
        false
    }
}

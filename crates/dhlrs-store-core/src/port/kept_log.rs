//! The files of a store's log, including files that the driver retains although a checkpoint covers them.

pub mod start;

use std::fmt;

/// Provides access to the log files. The store reads them only inside a [`Work`](crate::port::work::Work). An error is a
/// human-readable string.
pub trait LogSource: fmt::Debug + Send + Sync {
    /// Returns the positions at which a replay can begin, the oldest first. The numbers mean nothing to the caller.
    fn beginnings(&self) -> Result<Vec<u64>, String>;

    /// Passes the checkpoint at `from` and the records up to `until` to `take`, as long as `take` returns `true`. Stops
    /// early at a missing file.
    fn read(
        &self,
        from: u64,
        until: u64,
        take: &mut dyn FnMut(LogPiece<'_>) -> bool,
    ) -> Result<(), String>;

    /// Like [`read`](Self::read), but leaves out the pieces before the bookmark of an earlier call with the same `from`.
    /// May advance the bookmark past pieces that `take` has accepted.
    fn read_on(
        &self,
        from: u64,
        until: u64,
        _bookmark: &mut LogBookmark,
        take: &mut dyn FnMut(LogPiece<'_>) -> bool,
    ) -> Result<(), String> {
        self.read(from, until, take)
    }

    /// Waits until the files have every applied change. Fails while a new member lacks the history.
    fn complete(&self) -> Result<(), String> {
        Ok(())
    }
}

/// The point at which a read of the log continues.
#[derive(Clone, Copy, Debug, Default)]
pub struct LogBookmark {
    /// The numbers mean nothing to the caller. `None`: the read begins with the checkpoint.
    pub place: Option<(u64, u64)>,
    /// The number of `Record` and `Group` pieces between the checkpoint and this point.
    pub records: u64,
}

#[derive(Clone, Copy, Debug)]
pub enum LogPiece<'a> {
    /// Precedes a checkpoint or a commit group. Has the time that 0.1 has stored for it beside the log, in ms since 1970.
    /// `None`: there is no such time.
    Time(Option<u64>),
    /// A chunk of a checkpoint.
    Chunk(&'a [u8]),
    Record(&'a [u8]),
    /// A committed group of a strong store: the records of [`StrongOutput::Propose`](crate::port::strong::StrongOutput::Propose).
    Group {
        records: &'a [u8],
    },
}

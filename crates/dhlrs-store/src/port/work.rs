//! Computations that would delay the requests of a store for too long.

use crate::durable::mark_checkpoint::NextMark;

/// A computation of up to many seconds, without IO. A store has at most one at a time that it waits for.
#[derive(Debug)]
pub struct Work(pub(crate) Task);

#[derive(Debug)]
pub(crate) enum Task {
    /// Compute the checkpoint of the Mark.
    Try(Box<NextMark>),
    /// Free the history that only the trial of the Mark still holds.
    Free(Box<NextMark>),
}

/// The result of a [`Work`], for [`ExtendedInput::Worked`](crate::ExtendedInput::Worked).
#[derive(Debug)]
pub struct Worked(pub(crate) Box<NextMark>);

impl Work {
    /// Computes. `None`: the store needs no answer.
    #[must_use]
    pub fn run(self) -> Option<Worked> {
        match self.0 {
            Task::Try(mut mark) => {
                mark.try_out();
                Some(Worked(mark))
            }
            Task::Free(mark) => {
                drop(mark);
                None
            }
        }
    }
}

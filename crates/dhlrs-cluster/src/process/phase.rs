//! The phases of a member that closes.

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    #[default]
    Serving,
    /// No job and no call of an actor begins. Running methods can still do everything.
    Finishing,
    /// The process takes no lock and no job.
    Leaving,
}

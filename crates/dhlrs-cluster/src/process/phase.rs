//! The phases of a closing member.

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    #[default]
    Serving,
    /// No new job or actor call starts. Methods that are already running are not restricted.
    Finishing,
    /// The process acquires no more locks or jobs.
    Leaving,
}

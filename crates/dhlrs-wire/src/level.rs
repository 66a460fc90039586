//! Levels: what a build can decode, and what it does with the rest.

use crate::request::Request;

/// The level of this build, which its links show to their peers. `docs/reference/wire.md` lists the additions of each level.
pub const LEVEL: u16 = 6;

/// The first level whose processes pass on messages that they cannot decode, as [`Opaque`](crate::Opaque).
pub const RELAY_LEVEL: u16 = 2;

/// The first level that distinguishes [`Written::replaced`](crate::Written::replaced) from refusals.
pub const REPLACED_LEVEL: u16 = 2;

/// The first level that suits thin lines. Its processes answer every request while the link is up, and take pieces in
/// slices and gossip in packs.
pub const THIN_LEVEL: u16 = 5;

impl Request {
    /// The first level that can decode this request.
    #[must_use]
    pub const fn level(&self) -> u16 {
        match self {
            Self::OpenSession
            | Self::CloseSession { .. }
            | Self::Write(_)
            | Self::Read(_)
            | Self::NextPage(_)
            | Self::EndRead { .. }
            | Self::Refresh { .. }
            | Self::Watch(_)
            | Self::Status
            | Self::Feeds { .. }
            | Self::Drafts(_)
            | Self::History(_)
            | Self::Checkpoint
            | Self::Control(_)
            | Self::MarkCheckpoint { .. }
            | Self::Blob(_) => 1,
            Self::Topics => 3,
        }
    }
}

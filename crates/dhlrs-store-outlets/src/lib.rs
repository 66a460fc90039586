//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The ways by which the changes of a store reach other stores and topics.
//!
//! - [`Forwards`] has the *outlets*: forwards and publications, which deliver every change from a backlog. [`Forwarding`]
//!   runs them, and answers the requests of incoming forwards.
//! - [`Mirror`] is the kind of store that polls a source, and may skip states.

#![expect(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "an inner crate documents only what a name cannot say"
)]

mod forward;
mod mirror;

pub use forward::echo::EchoFilter;
pub use forward::lifecycle::Forwarding;
pub use forward::missing_changes::{Lacking, TopicFinding};
pub use forward::obstacles::{
    Obstacles, archived, find_obstacles, may_be_moved, record_of, unmovable, with_moves,
};
pub use forward::omissions::Omissions;
pub use forward::publishing::{PUBLICATIONS_MAX, Publication};
pub use forward::recent::PendingRevision;
pub use forward::sources::{Source, reports as source_reports};
pub use forward::{Duty, Forwards};
pub use mirror::{Mirror, Mirroring};

//! The Raft group of a strong store: its log, checkpoints, messages, founding and membership.
//!
//! Raft itself is [`openraft`], and only this crate names its types. A [`Member`] joins one [`MemberLog`] with the port of
//! one strong store. The port also carries the messages to other members, so this crate opens no socket.
//!
//! ```
//! use dhlrs_raft::MemberLog;
//! use dhlrs_storage::{DataDir, MemoryVfs};
//!
//! let (disk, stores) = (MemoryVfs::new(), ["shop".parse()?]);
//! let logs = MemberLog::open(&disk, DataDir::open(disk.clone(), "data")?, &stores, 7)?;
//! assert_eq!(logs[0].id(), 7);
//! drop(logs);
//!
//! // The member keeps its id for as long as it keeps its log.
//! let logs = MemberLog::open(&disk, DataDir::open(disk.clone(), "data")?, &stores, 8)?;
//! assert_eq!(logs[0].id(), 7);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! Programs use `dhlrs-cluster`, which finds the other processes and starts the members.

mod calls;
mod catch_up;
mod checkpoints;
mod confirming;
mod error;
mod files;
mod floor;
mod format;
mod founding;
mod journal;
mod leading;
mod leaving;
mod log;
mod machine;
mod member;
mod membership;
mod message;
mod network;
mod parts;
mod raft_config;
mod recover;
mod rollbacks;
mod roster;
mod serving;
mod shared;
mod status;
#[cfg(test)]
mod suite;
mod timers;
mod upkeep;

pub use calls::CallError;
pub use error::{RaftError, RaftErrorKind};
pub use log::MemberLog;
#[doc(hidden)]
pub use log::MemberReading;
pub use member::{CHECKPOINT_BYTES_MIN, Member, MemberOptions, Port};
pub use membership::{MEMBERS_MAX, VOTERS_MAX};
pub use raft_config::{MemberId, random};
pub use recover::{Recovered, recover};
pub use serving::IncomingCall;
pub use status::{MemberStatus, Stranger};
pub use timers::ELECTION_TIMEOUT;

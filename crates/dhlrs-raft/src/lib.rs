//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The Raft group behind a strong (linearizable) store: its log, checkpoints, messages, bootstrap and membership.
//!
//! [`openraft`] implements Raft, and only this crate uses its types. A [`Member`] connects one [`MemberLog`] to the port
//! (message interface) of one strong store. The port also carries the messages to other members, so this crate opens no
//! socket.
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
//! Applications use `dhlrs-cluster`, which discovers the other processes and starts the members.

mod disk;
mod error;
mod machine;
mod member;
mod migrate;
mod mutex;
mod network;
mod options;
mod policy;
mod protocol;
mod report;
mod state;
mod tasks;
mod timers;

pub use disk::log::MemberLog;
pub use disk::log::MemberReading;
pub use disk::recover::{Recovered, recover};
pub use disk::spans::member_log_source;
pub use error::{RaftError, RaftErrorKind};
pub use member::{Member, Port};
pub use options::{CHECKPOINT_BYTES_MIN, MemberOptions};
pub use policy::membership::{MEMBERS_MAX, VOTERS_MAX};
pub use protocol::raft_config::{MemberId, random};
pub use report::status::{MemberStatus, Stranger};
pub use state::calls::CallError;
pub use tasks::call_server::IncomingCall;
pub use timers::ELECTION_TIMEOUT;

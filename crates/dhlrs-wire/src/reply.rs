//! Replies to requests.

use dhlrs_bag::NodeId;
use serde::{Deserialize, Serialize};

use crate::blob::BlobReply;
use crate::control::ControlStatus;
use crate::drafts::Drafts;
use crate::feeds::FeedsStatus;
use crate::history::HistoryPage;
use crate::intent::Written;
use crate::read::Page;
use crate::revision::Revision;
use crate::status::{Status, TopicStatus};

/// The answer to a [`Request`](crate::Request) that was not refused.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Reply {
    /// The session is open and on disk.
    Session {
        /// The session id, chosen by the store.
        session: [u8; 16],
    },
    /// The change is on disk, or there was nothing to change.
    Written(Written),
    /// A page of a read.
    Page(Box<Page>),
    /// The watch is active: every revision starting at `from` is delivered.
    Watching {
        /// The first revision of the stream.
        from: Revision,
        /// The node that a `#` step bound the watch to.
        node: Option<NodeId>,
    },
    /// The process's state.
    Status(Box<Status>),
    /// The request has succeeded, and has no result.
    Done,
    /// The state of a replica and of its feeds.
    Feeds(Box<FeedsStatus>),
    /// The drafts, or the result of an operation on them.
    Drafts(Box<Drafts>),
    /// A page of the history of a bag node.
    History(Box<HistoryPage>),
    /// The reply to a request for a blob or for the checkpoint of a compaction point.
    Blob(Box<BlobReply>),
    /// The state of the control log.
    Control(Box<ControlStatus>),
    /// The topics that the process uses.
    Topics(Vec<TopicStatus>),
}

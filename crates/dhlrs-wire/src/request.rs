//! Requests to a process or to one of its stores.

use dhlrs_feed::FeedId;
use dhlrs_path::Path;
use serde::{Deserialize, Serialize};

use crate::blob::BlobRequest;
use crate::control::ControlRequest;
use crate::drafts::DraftsRequest;
use crate::history::HistoryRequest;
use crate::intent::Intent;
use crate::read::{PageCursor, Read};
use crate::text;
use crate::watch::Watch;

/// One request. Writes go through a session, so that each is applied exactly once and in order. Reads need no session.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Request {
    /// Opens a request session with the store. Answered by [`Reply::Session`](crate::Reply::Session) once the session
    /// is on disk.
    OpenSession,
    /// Ends a session and forgets its answers.
    CloseSession {
        /// The session id.
        session: [u8; 16],
    },
    /// Changes the store. Answered by [`Reply::Written`](crate::Reply::Written).
    Write(Box<Intent>),
    /// Reads from a single revision of the store. Answered by [`Reply::Page`](crate::Reply::Page).
    Read(Box<Read>),
    /// Asks for the next page of a read that is still open.
    NextPage(PageCursor),
    /// Closes a read before its last page.
    EndRead {
        /// The id of the read, from its page cursor.
        read: u64,
    },
    /// Resets a node's resolver and runs it again, at the process that holds the store.
    Refresh {
        /// The node.
        #[serde(with = "text")]
        path: Path<'static>,
    },
    /// Opens a stream of changes.
    Watch(Box<Watch>),
    /// Asks for the status of the process.
    Status,
    /// Asks for the state of each feed on a replica. Answered by [`Reply::Feeds`](crate::Reply::Feeds).
    Feeds {
        /// The pagination cursor: the last feed of the previous page.
        after: Option<FeedId>,
    },
    /// Lists, applies or drops drafts: local writes that were invalidated. Answered by
    /// [`Reply::Drafts`](crate::Reply::Drafts).
    Drafts(DraftsRequest),
    /// Asks for the history of a bag node in a replicated store. Answered by [`Reply::History`](crate::Reply::History).
    History(Box<HistoryRequest>),
    /// Writes a checkpoint now. Answered by [`Reply::Done`](crate::Reply::Done).
    Checkpoint,
    /// A request about the control log of a store with a root key. Answered by [`Reply::Control`](crate::Reply::Control), or
    /// by [`Reply::Done`](crate::Reply::Done) once the control record is on disk.
    Control(Box<ControlRequest>),
    /// Asks for the checkpoint of a compaction point. A replica starts from the checkpoint if its peers have dropped
    /// the earlier events. Answered by [`Reply::Blob`](crate::Reply::Blob), with either the hashes of all pieces or the
    /// bytes of one piece.
    MarkCheckpoint {
        /// The number of the compaction point's record.
        mark: u64,
        /// The index of the piece to fetch, starting at 0. `None` asks for the hashes of all pieces.
        piece: Option<u32>,
    },
    /// Finds, downloads or uploads a blob of the store. Answered by [`Reply::Blob`](crate::Reply::Blob).
    Blob(Box<BlobRequest>),
    /// Asks for the broker topics that the process uses. Answered by [`Reply::Topics`](crate::Reply::Topics).
    Topics,
}

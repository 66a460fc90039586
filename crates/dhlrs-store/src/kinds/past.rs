//! The state of a store at an earlier point of its log, apart from the running store.

#![expect(
    clippy::missing_errors_doc,
    reason = "each call fails only for invalid bytes"
)]

use dhlrs_bag::{Bag, NodeId};
use dhlrs_path::Path;
use dhlrs_policy::Policies;
use dhlrs_wire::Revision;

use crate::config::Config;
use crate::durable::deadline::Deadline;
use crate::durable::entry::unpack;
use crate::durable::record::Record;
use crate::error::StoreError;
use crate::kinds::KindName;
use crate::kinds::image::{ImageReader, Restored};
use crate::state::head::Head;
use crate::write::commit::Replay;

/// Takes a checkpoint and the records after it, and stops before the first change beyond a revision.
#[doc(hidden)]
#[derive(Debug)]
pub struct PastReader {
    config: Config,
    revision_max: u64,
    path: Path<'static>,
    /// `None`: the checkpoint has ended.
    reader: Option<ImageReader>,
    state: Restored,
    is_done: bool,
    last_with_path: Option<u64>,
}

impl PastReader {
    #[must_use]
    pub fn new(config: Config, revision_max: u64, path: Path<'static>) -> Self {
        Self {
            config,
            revision_max,
            path,
            reader: Some(ImageReader::default()),
            state: Restored::default(),
            is_done: false,
            last_with_path: None,
        }
    }

    /// Takes a chunk of the checkpoint. If that is too new, the result has only its revision.
    pub fn chunk(&mut self, chunk: &[u8]) -> Result<(), StoreError> {
        let Some(reader) = &mut self.reader else {
            return Ok(());
        };
        reader.push(chunk)?;
        if let Some(revision) = reader
            .revision()
            .filter(|revision| *revision > self.revision_max)
        {
            (self.reader, self.is_done, self.state.head.revision) = (None, true, revision);
        }
        Ok(())
    }

    pub fn record(&mut self, bytes: &[u8]) -> Result<(), StoreError> {
        self.apply(Record::decode(bytes)?)
    }

    /// Takes the records in an entry of a Raft log.
    pub fn ticket(&mut self, bytes: &[u8]) -> Result<(), StoreError> {
        unpack(bytes)?
            .into_iter()
            .try_for_each(|record| self.apply(record))
    }

    pub fn finish(mut self) -> Result<PastStore, StoreError> {
        self.settle()?;
        Ok(PastStore {
            kind: self.state.kind.name(),
            head: self.state.head,
            last_with_path: self.last_with_path,
        })
    }

    /// Brings the state up to the input so far.
    fn settle(&mut self) -> Result<(), StoreError> {
        if let Some(mut reader) = self.reader.take() {
            self.state = std::mem::take(reader.restored(self.config.replication.as_ref())?);
            self.state
                .kind
                .use_policies(&Policies::default(), &mut self.state.head);
        }
        if self.state.head.bag.stored_node(&self.path).is_some() {
            self.last_with_path = Some(self.state.head.revision);
        }
        Ok(())
    }

    /// Whether further input changes nothing.
    #[must_use]
    pub const fn is_done(&self) -> bool {
        self.is_done
    }

    fn apply(&mut self, record: Record) -> Result<(), StoreError> {
        self.settle()?;
        let next = match record {
            Record::Raised { revision } => Some(revision),
            _ => record.changes_to(),
        };
        self.is_done |= next.is_some_and(|next| next > self.revision_max);
        if self.is_done {
            return Ok(());
        }
        let Restored { head, kind } = &mut self.state;
        let makes_replica = matches!(record, Record::Replica { .. });
        kind.replay(head, &self.config, record)?;
        if makes_replica {
            kind.use_policies(&Policies::default(), head);
        }
        Ok(())
    }
}

/// The result of a [`PastReader`].
#[doc(hidden)]
#[derive(Debug)]
pub struct PastStore {
    head: Head,
    kind: KindName,
    last_with_path: Option<u64>,
}

impl PastStore {
    #[must_use]
    pub fn revision(&self) -> Revision {
        Revision {
            incarnation: self.head.incarnation(),
            number: self.head.revision,
        }
    }

    /// The last revision that had a bag node at the reader's path.
    #[must_use]
    pub const fn last_with_path(&self) -> Option<u64> {
        self.last_with_path
    }

    #[must_use]
    pub const fn tree(&self) -> &Bag {
        &self.head.bag
    }

    #[must_use]
    pub fn deadline(&self, id: NodeId) -> Option<Deadline> {
        self.head.deadlines.get(id).map(|(_, deadline)| deadline)
    }

    /// Whether rules or an original make the tree.
    #[must_use]
    pub const fn follows_others(&self) -> bool {
        matches!(self.kind, KindName::Ruled | KindName::Mirror)
    }

    #[must_use]
    pub fn is_replica(&self) -> bool {
        self.kind == KindName::Replicated
    }
}

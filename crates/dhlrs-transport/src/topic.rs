//! The interface of a topic on a broker.

mod position;
mod record;
mod usage;

pub use position::{POSITION_PARTITIONS_MAX, Place, Position};
pub use record::{HEADER_BYTES_MAX, HEADERS_MAX, KEY_BYTES_MAX, Record};
pub use usage::check_use;

use async_trait::async_trait;

use crate::TransportError;

/// A log of [`Record`]s that a broker keeps, and that any program can read and write.
///
/// A `Topic` never reconnects. When its connection is lost, all reads and calls in progress fail, and later calls
/// return `Closed`. Reopen the topic after a delay from a [`Backoff`](crate::Backoff). A restarted broker may have lost
/// acknowledged records, so check your newest known position with [`look`](Self::look) before you continue.
///
/// All methods may be called concurrently from several tasks. Implementations are tested by the suite in
/// `dhlrs-transport-testkit`.
#[async_trait]
pub trait Topic: Send + Sync {
    /// Returns the maximum size of a record's body in bytes.
    fn body_bytes_max(&self) -> usize;

    /// Returns a warning for each topic or broker setting that is unsuitable for the topic's purpose. Each warning is
    /// one sentence, and includes the fix. The list does not change after the topic is opened.
    fn warnings(&self) -> &[String] {
        &[]
    }

    /// Returns the number of partitions when the topic was opened. Records in different partitions are not ordered
    /// relative to each other.
    fn partitions(&self) -> u32 {
        1
    }

    /// Appends `records` in order, and returns the position of the last record. With several partitions, the position
    /// covers the last record in each partition that received records.
    ///
    /// If `records` is empty, returns the current end of the topic.
    ///
    /// If `last` is set, the append succeeds only if the topic ends at that position. Brokers designed for concurrent
    /// writers, such as Kafka, ignore `last`.
    ///
    /// If the call fails or its future is dropped, any prefix of the records may have been stored, including none or
    /// all.
    ///
    /// # Errors
    ///
    /// - Nothing was appended: `BadRecord`, `RecordTooLarge`, `Conflict` if the topic does not end
    ///   at `last`, `Closed`, `Unavailable`, `Denied`.
    /// - `Unacknowledged`: some of the records may have been stored. Read from the last known position to find out.
    /// - `Duplicate`: the broker dropped a record because it had already seen the record's `id` header.
    async fn append(
        &self,
        records: Vec<Record>,
        last: Option<&Position>,
    ) -> Result<Position, TransportError>;

    /// Starts reading the topic. After the existing records, the read waits for new records indefinitely.
    ///
    /// # Errors
    ///
    /// Returns `Malformed` if the position is not valid for this broker. Returns `Conflict` if the topic ends before
    /// the position; check the position with [`look`](Self::look). Can also fail with `Closed`, `Unavailable` or
    /// `Denied`.
    async fn read(&self, from: ReadFrom) -> Result<Box<dyn Records>, TransportError>;

    /// Reads at least the newest record of each key, in any order of keys, up to [`Reading::End`]. If a key occurs
    /// twice, the later record wins. A record without a body removes the key. Records without a key are skipped, and
    /// headers may be omitted.
    ///
    /// All returned records carry the same position: the end of the topic when the read began. A caller that continues
    /// after that position misses no records.
    ///
    /// # Errors
    ///
    /// `Closed`, `Unavailable` or `Denied`.
    async fn latest(&self) -> Result<Box<dyn Records>, TransportError>;

    /// Deletes the records before `before`. The record at that position stays. A topic that was opened for
    /// [`Commands`](Keeps::Commands) may keep any of them, because other readers may need them.
    ///
    /// # Errors
    ///
    /// `Closed`, `Unavailable`, `Denied`, or `Malformed` if the position is not valid for this broker.
    async fn trim(&self, before: &Position) -> Result<(), TransportError>;

    /// Returns the position of the end of the topic, even if the last record has been deleted. Returns
    /// [`Position::start`] if the topic has never had a record.
    ///
    /// # Errors
    ///
    /// `Closed`, `Unavailable` or `Denied`.
    async fn newest(&self) -> Result<Position, TransportError>;

    /// Checks whether a saved position is still part of the topic's history, or the broker has been rolled back.
    ///
    /// # Errors
    ///
    /// `Closed`, `Unavailable`, `Denied`, or `Malformed` if the position is not valid for this broker.
    async fn look(&self, at: &Position) -> Result<Look, TransportError>;

    /// Returns whether the topic still has any record that was appended up to this position. `false` in these cases:
    ///
    /// - The topic has since been emptied or recreated.
    /// - The topic's retention policy has deleted all records up to the position.
    /// - [`latest`](Self::latest) may lack keys for another reason.
    ///
    /// # Errors
    ///
    /// The errors of [`look`](Self::look).
    async fn keeps_any(&self, upto: &Position) -> Result<bool, TransportError> {
        Ok(matches!(self.look(upto).await?, Look::Stands(records) if !records.is_empty()))
    }
}

/// A stream of records from a [`Topic`]. Dropping the stream stops the read.
#[async_trait]
pub trait Records: Send {
    /// Waits for the next item. Dropping the future loses nothing.
    ///
    /// # Errors
    ///
    /// Any error ends the read. `Closed` means that the connection to the broker was lost, so the topic must be
    /// reopened too. `Unavailable` means that the broker stopped sending. Start a new read after the last received
    /// position.
    async fn next(&mut self) -> Result<Reading, TransportError>;
}

/// An item of [`Records`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reading {
    /// One record.
    Record {
        /// The position that covers this record and all earlier records. Resuming with [`ReadFrom::After`] at this
        /// position repeats no record.
        position: Position,
        /// The record itself.
        record: Record,
    },
    /// Records at this point were deleted before they could be read. A gap is also reported if the broker cannot tell
    /// whether unread records were deleted.
    Gap,
    /// The reader has caught up: the topic had no more records when the reading began, or when the last record was
    /// sent. The next call waits for a new record. In a read started by [`Topic::latest`], the next call instead
    /// returns `End` again.
    End,
}

/// Where [`Topic::read`] begins.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReadFrom {
    /// At the oldest record that is kept.
    Start,
    /// After the record at this position.
    After(Position),
    /// At the first record whose timestamp is later than this position's timestamp. Use this to continue after the
    /// broker has lost the record at the position.
    Later(Position),
}

/// The result of [`Topic::look`] at a remembered position.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Look {
    /// The position is still valid: its record either still exists or has since been trimmed. Contains the remaining
    /// records at the position, at most one per partition.
    Stands(Vec<Record>),
    /// The broker was rolled back: the topic ends before the position, or has a different record at the position.
    RolledBack,
}

/// The purpose of a topic. If the topic has to be created, the purpose determines its retention.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Keeps {
    /// Published changes. At least the newest record of each key is retained.
    Publication,
    /// Commands, which are retained for seven days.
    Commands,
    /// The log of a replicated store. All records are retained.
    Replicas,
    /// The datagrams of links between nodes, which are retained for ten minutes.
    Links,
}

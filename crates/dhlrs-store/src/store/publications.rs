//! The calls for a driver that appends the changes of a store to the topics of brokers.

use dhlrs_bag::SubscriberId;
use dhlrs_store_core::durable::cursor::TopicCursor;
use dhlrs_store_core::error::StoreError;
use dhlrs_store_outlets::{EchoFilter, Lacking, Publication, TopicFinding};

use crate::store::Store;

impl Store {
    /// Returns the last revision of each incarnation in the store's history, the oldest first.
    #[must_use]
    pub fn incarnation_ends(&self) -> Vec<dhlrs_wire::Revision> {
        let head = &self.state.head;
        let current = dhlrs_wire::Revision {
            incarnation: head.incarnation(),
            number: head.revision,
        };
        head.lineage.ended().chain([current]).collect()
    }

    /// Sets the publications of the store. Call it once, before the log is read. Publications are numbered from 0 in this
    /// order.
    ///
    /// # Errors
    ///
    /// [`Config`](crate::StoreErrorKind::Config) if there are more than [`PUBLICATIONS_MAX`](crate::PUBLICATIONS_MAX), or if the store has no log. A store
    /// without a log is empty after each start, and would empty its topics.
    pub fn publish(&mut self, publications: &[Publication]) -> Result<(), StoreError> {
        self.writer().forwarding().publish(publications)
    }

    /// Returns the progress of a publication's topic. `None`: the store is not open, or has no such publication.
    #[must_use]
    pub fn topic_cursor(&self, publication: usize) -> Option<&TopicCursor> {
        let publishing = self.serving.forwards.publishing.get(publication)?;
        publishing.cursor().filter(|_| self.state.is_open())
    }

    /// Returns the subscriber id that the publication adds to the cause of every change it sends. A change whose cause
    /// already contains this id is not sent again. `None`: the store has no such publication.
    #[must_use]
    pub fn publishing_subscriber(&self, publication: usize) -> Option<SubscriberId> {
        let publishing = self.serving.forwards.publishing.get(publication)?;
        Some(publishing.subscriber())
    }

    /// Returns the filter for commands that merely copy changes of this store.
    #[must_use]
    pub fn echo_filter(&self) -> EchoFilter {
        self.serving.forwards.echo_filter()
    }

    /// Returns the number of revisions that the topic of a publication lacks.
    #[must_use]
    pub fn unpublished_revisions(&self, publication: usize) -> u64 {
        let publishing = self.serving.forwards.publishing.get(publication);
        publishing.map_or(0, |own| own.waiting().changes)
    }

    /// Whether a neighbour has reported that it has events which this replica lacks.
    #[must_use]
    pub fn lacks_events(&self) -> bool {
        self.kind.lacks_events(&self.serving.neighbours)
    }

    /// Records the progress of a publication's topic, and returns the changes that the topic lacks. `None`: the store does
    /// not send at present.
    ///
    /// The same revisions are returned until the cursor has passed them. The cursor is logged within a second, so a
    /// restart may repeat the last revisions.
    pub fn lacking(&mut self, publication: usize, cursor: TopicCursor) -> Option<Lacking> {
        let lacks_events = self.kind.lacks_events(&self.serving.neighbours);
        self.writer()
            .forwarding()
            .lacking(publication, cursor, lacks_events)
    }

    /// Records a finding of the driver about the topic of a publication.
    pub fn note_topic(&mut self, publication: usize, finding: TopicFinding) {
        self.writer().forwarding().note_topic(publication, finding);
    }
}

//! The limit and the progress of watches, and their replay window, for the engine and its drivers.

use dhlrs_bag::Change;
use dhlrs_wire::Revision;

use crate::machine::Store;
use crate::request::RequestId;
use crate::serving::watches::WATCHES_MAX;

impl Store {
    /// Allows this many watches in addition to [`WATCHES_MAX`].
    pub const fn allow_extra_watches(&mut self, watches: usize) {
        self.serving.watches.len_max = WATCHES_MAX.saturating_add(watches);
    }

    /// Returns the published revision, if the watch was sent all its changes up to that revision.
    #[must_use]
    pub fn watch_progress(&self, id: RequestId) -> Option<Revision> {
        (self.is_open() && self.serving.watches.is_current(id)).then(|| self.revision())
    }

    /// Returns the published changes after a revision. `None`: the revision is not in the store's history, or the replay
    /// window no longer has all of them.
    #[must_use]
    pub fn changes_after(&self, since: Revision) -> Option<impl Iterator<Item = &Change>> {
        let later = self.serving.watches.after(since.number)?;
        let is_known = self.state.head.has_revision(since);
        is_known.then(|| later.flat_map(|changes| &changes.list))
    }
}

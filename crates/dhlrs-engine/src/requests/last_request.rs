//! The request that this process has executed last, so that the driver can report the cause of a long turn.

use dhlrs_path::{NodeName, StoreName};
use dhlrs_wire::{Intent, Request, Selection};

/// A text description of the last request, without values. Empty if there was no request. The string's buffer is reused
/// for each request.
#[derive(Debug, Default)]
pub(crate) struct LastRequest(pub(crate) String);

impl LastRequest {
    pub(super) fn note(&mut self, request: &Request, store: Option<&StoreName>, source: &NodeName) {
        let (kind, path) = kind_and_path(request);
        self.0.clear();
        self.0.push_str(kind);
        if let Some(store) = store {
            self.0.extend([" at //", store.as_str(), "/", path]);
        }
        self.0.extend([" by ", source.as_str()]);
    }
}

fn kind_and_path(request: &Request) -> (&'static str, &str) {
    match request {
        Request::Write(intent) => ("a write", first_path(intent)),
        Request::Writes(intents) => ("writes that begin", intents.first().map_or("", first_path)),
        Request::Lock(lock) => ("a request for a lock", lock.path.as_str()),
        Request::Read(read) => ("a read", text_of(&read.selection)),
        Request::NextPage(_) | Request::EndRead { .. } => ("the rest of a read", ""),
        Request::Watch(watch) => ("a watch", text_of(&watch.selection)),
        Request::Search(search) => ("a query", search.pattern.as_str()),
        Request::WatchSearch(live) | Request::SearchAgain(live) => {
            ("a live query", live.search.pattern.as_str())
        }
        Request::History(history) => ("a read of history", history.path.as_str()),
        Request::ExpiringPaths { path, .. } => ("a read of deadlines", path.as_str()),
        Request::Changes { .. } | Request::NextChanges(_) => ("a request of a mirror", ""),
        Request::Status { .. } | Request::Feeds { .. } => ("a request for the status", ""),
        Request::Checkpoint | Request::CompactionCheckpoint { .. } => {
            ("a request for a checkpoint", "")
        }
        Request::PruneBlobs { .. } => ("a pruning of attachments", ""),
        Request::Drafts(_) => ("a request about drafts", ""),
        Request::Control(_) => ("a request about grants", ""),
        _ => ("a request", ""),
    }
}

fn first_path(intent: &Intent) -> &str {
    intent
        .edits
        .first()
        .map_or("", |first| first.edit.path().as_str())
}

fn text_of(selection: &Selection) -> &str {
    match selection {
        Selection::Path(path) => path.as_str(),
        Selection::Pattern(pattern) => pattern.as_str(),
    }
}

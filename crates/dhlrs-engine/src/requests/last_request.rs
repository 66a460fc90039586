//! The request that this process has executed last, so that the driver can report the cause of a long turn.

use dhlrs_path::{NodeName, StoreName};
use dhlrs_wire::{AnyRequest, Intent, Selection};

/// A text description of the last request, without values. Empty if there was no request. The string's buffer is reused
/// for each request.
#[derive(Debug, Default)]
pub(crate) struct LastRequest(pub(crate) String);

impl LastRequest {
    pub(super) fn note(
        &mut self,
        request: &AnyRequest,
        store: Option<&StoreName>,
        source: &NodeName,
    ) {
        let (kind, path) = kind_and_path(request);
        self.0.clear();
        self.0.push_str(kind);
        if let Some(store) = store {
            self.0.extend([" at //", store.as_str(), "/", path]);
        }
        self.0.extend([" by ", source.as_str()]);
    }
}

fn kind_and_path(request: &AnyRequest) -> (&'static str, &str) {
    match request {
        AnyRequest::Write(intent) => ("a write", first_path(intent)),
        AnyRequest::Writes(intents) => {
            ("writes that begin", intents.first().map_or("", first_path))
        }
        AnyRequest::Lock(lock) => ("a request for a lock", lock.path.as_str()),
        AnyRequest::Read(read) => ("a read", text_of(&read.selection)),
        AnyRequest::NextPage(_) | AnyRequest::EndRead { .. } => ("the rest of a read", ""),
        AnyRequest::Watch(watch) => ("a watch", text_of(&watch.selection)),
        AnyRequest::Search(search) => ("a query", search.pattern.as_str()),
        AnyRequest::WatchSearch(live) | AnyRequest::SearchAgain(live) => {
            ("a live query", live.search.pattern.as_str())
        }
        AnyRequest::History(history) => ("a read of history", history.path.as_str()),
        AnyRequest::ExpiringPaths { path, .. } => ("a read of deadlines", path.as_str()),
        AnyRequest::Changes { .. } | AnyRequest::NextChanges(_) => ("a request of a mirror", ""),
        AnyRequest::Status { .. } | AnyRequest::Feeds { .. } => ("a request for the status", ""),
        AnyRequest::Checkpoint | AnyRequest::MarkCheckpoint { .. } => {
            ("a request for a checkpoint", "")
        }
        AnyRequest::PruneBlobs { .. } => ("a pruning of attachments", ""),
        AnyRequest::Drafts(_) => ("a request about drafts", ""),
        AnyRequest::Control(_) => ("a request about grants", ""),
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

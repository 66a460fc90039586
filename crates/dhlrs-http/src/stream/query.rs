//! The events of a live query. Each event contains the whole result.

use std::sync::Arc;

use dhlrs_node_core::{Error, SearchBuilder, SearchFollower, Watch, WatchEvent};
use dhlrs_wire::{RefusalKind, Revision, View};
use futures_util::{StreamExt, TryFutureExt, stream};

use crate::read::groups::GroupTarget;
use crate::read::{Reader, search};
use crate::request::parameters::Parameters;
use crate::response::event::{Data, Event, Events};
use crate::response::failure::Failure;
use crate::response::spool::Spool;
use crate::state::Api;

struct Results {
    api: Arc<Api>,
    reader: Reader,
    followed: SearchFollower,
    /// The revision of the last result. `None`: there is none yet.
    last: Option<Revision>,
}

/// `resumed` watches the records for changes since the client's last state. The search is deferred until that watch
/// reports a change.
pub(super) async fn follow(
    api: Arc<Api>,
    search: SearchBuilder,
    reader: Reader,
    ends_if_away: bool,
    resumed: Option<Watch>,
) -> Result<Events, Failure> {
    let begin = Box::pin(begin(api, search, reader, ends_if_away));
    let Some(mut watch) = resumed else {
        return begin.await;
    };
    let after_change = async move {
        if let Some(WatchEvent::Ended(refusal)) = watch.next().await {
            return Err(Error::from(refusal).into());
        }
        drop(watch);
        begin.await
    };
    Ok(after_change.try_flatten_stream().boxed())
}

/// Follows a query in several stores. Such a stream has no revisions, so it always begins with its state.
pub(super) async fn follow_group(
    api: &Arc<Api>,
    group: &GroupTarget,
    parameters: &Parameters,
) -> Result<Events, Failure> {
    let (search, reader) = group.search(parameters, View::Cached, &["whole", "live"])?;
    let results = (search.follow().await?, api.clone(), reader);
    let events = stream::try_unfold(results, |(mut results, api, reader)| async move {
        let Some(hits) = results.next().await.transpose()? else {
            return Ok(None);
        };
        let state = search::document(hits, &reader, Spool::new(&api.room))?;
        let event = Event::new(
            "state",
            state.revision,
            Data::Spooled(state.json.into_line()),
        );
        Ok(Some((event, (results, api, reader))))
    });
    Ok(events.boxed())
}

async fn begin(
    api: Arc<Api>,
    search: SearchBuilder,
    reader: Reader,
    ends_if_away: bool,
) -> Result<Events, Failure> {
    let mut results = Box::new(Results {
        api,
        reader,
        followed: search.follow_unchecked(ends_if_away).await?,
        last: None,
    });
    let first = results.next().await?;
    let rest = stream::try_unfold(results, |mut results| async {
        Ok(Some((results.next().await?, results)))
    });
    Ok(stream::iter([Ok(first)]).chain(rest).boxed())
}

impl Results {
    /// May repeat the last state, because a stream that has joined the broadcast since then can have a different state.
    async fn next(&mut self) -> Result<Event, Failure> {
        let hits = self.followed.next_search().await?;
        let revision = hits.revision;
        let last = self.last.replace(revision);
        if last.is_some_and(|last| !revision.incarnation.continues(last.incarnation)) {
            return Err(Failure::refused(
                RefusalKind::Unavailable,
                "the store's revision history has restarted (new incarnation): subscribe again",
            ));
        }
        let mut state = search::document(hits, &self.reader, Spool::new(&self.api.room))?;
        let hash = state.json.hash()?;
        Ok(Event {
            hash: Some(hash.into()),
            is_of_resolver: last == Some(revision),
            ..Event::new("state", revision, Data::Spooled(state.json.into_line()))
        })
    }
}

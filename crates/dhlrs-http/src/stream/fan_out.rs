//! One subscription for all streams that follow the same URL, so that an event is matched and encoded once.
//!
//! A stream starts with its own subscription, to read its initial state or backlog. After an event, the stream joins
//! the broadcast for its URL, provided that the broadcast still buffers all later events. The first stream hands its
//! subscription over to the broadcast. A stream that falls too far behind resumes with its own subscription, as a
//! reconnecting client would. A slow reader therefore delays no other reader, and misses no change that the store still
//! retains.

use std::sync::Arc;

use dhlrs_wire::{Revision, Selection};
use futures_util::stream;
use futures_util::{Stream, StreamExt};

use crate::request::parameters::Parameters;
use crate::request::target::Target;
use crate::response::event::{Event, Events};
use crate::response::failure::Failure;
use crate::state::Api;
use crate::state::broadcast::{Next, Receiver};
use crate::stream::subscription::Subscription;

/// `last` is the id of the last event that the client has received. The stream ends after its first failure.
pub(crate) async fn follow(
    api: &Arc<Api>,
    target: Target,
    parameters: &Parameters,
    last: Option<&str>,
) -> Result<impl Stream<Item = Result<Event, Failure>> + use<>, Failure> {
    let url = Box::new(Followed {
        api: api.clone(),
        target,
        parameters: parameters.clone(),
        last_hash: None,
    });
    let source = Source::Alone(url.subscribe(last).await?);
    Ok(stream::try_unfold(
        (url, source),
        |(mut url, source)| async move {
            Ok(url
                .next(source)
                .await?
                .map(|(event, source)| (event, (url, source))))
        },
    ))
}

/// The URL of one stream.
struct Followed {
    api: Arc<Api>,
    target: Target,
    parameters: Parameters,
    /// The hash of the last whole state sent to the reader.
    last_hash: Option<Arc<str>>,
}

enum Source {
    Alone(Events),
    Shared(Receiver),
}

impl Followed {
    async fn subscribe(&self, last: Option<&str>) -> Result<Events, Failure> {
        Box::pin(Subscription::begin(
            &self.api,
            self.target.clone(),
            &self.parameters,
            last,
        ))
        .await
    }

    async fn next(&mut self, mut source: Source) -> Result<Option<(Event, Source)>, Failure> {
        loop {
            let event = match &mut source {
                Source::Alone(events) => events.next().await,
                Source::Shared(receiver) => match receiver.next().await {
                    Next::Event(event) => event,
                    Next::Behind(last) => {
                        source = Source::Alone(self.subscribe(Some(&last.to_string())).await?);
                        continue;
                    }
                },
            };
            let Some(event) = event.transpose()? else {
                return Ok(None);
            };
            source = match (source, event.id) {
                (Source::Alone(events), Some(id))
                    if !event.is_of_resolver && !event.is_ahead_of(id.number) =>
                {
                    self.share(events, id)
                }
                (source, _) => source,
            };
            if event.is_heartbeat() {
                return Ok(Some((event, source)));
            }
            if event.hash.is_none() || event.hash != self.last_hash {
                self.last_hash.clone_from(&event.hash);
                return Ok(Some((event, source)));
            }
        }
    }

    fn share(&self, events: Events, last: Revision) -> Source {
        let Target {
            store,
            selection,
            scoped,
            ..
        } = &self.target;
        let selection = match selection {
            Selection::Path(path) => path.as_str(),
            Selection::Pattern(pattern) => pattern.as_str(),
        };
        let scope = scoped.as_ref().map(|(_, scope)| scope.as_str());
        let url = format!("{store} {selection:?} {scope:?} {:?}", self.parameters);
        self.api
            .broadcasts
            .join(url, events, last)
            .map_or_else(Source::Alone, Source::Shared)
    }
}

//! The event stream: a state, then changes.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::request::Parts;
use axum::http::{HeaderName, StatusCode, header};
use axum::response::Response;
use dhlrs_bag::ChangeKind;
use dhlrs_node::{Error, Watch, WatchEvent};
use dhlrs_path::Pattern;
use dhlrs_wire::{RefusalKind, Revision, RevisionFrom, Selection, View, WatchedChanges};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, timeout_at};

use crate::api::{Api, answer, with_header};
use crate::events::{Incomplete, Translation};
use crate::failure::Failure;
use crate::parameters::Parameters;
use crate::reading::{Form, document};
use crate::spool::Pieces;
use crate::target::Target;

/// The most event streams of a router.
pub const STREAMS_MAX: usize = 256;
/// The changes that a stream takes ahead of its reader.
const CREDIT_CHANGES: u32 = 64;
/// The silence after which a comment is sent.
const COMMENT_MS: u64 = 15_000;
const MEDIA_TYPE: &str = "text/event-stream";

pub(crate) fn is_wanted(request: &Parts) -> bool {
    let values = request.headers.get_all(header::ACCEPT).into_iter();
    let mut ranges = values.flat_map(|value| value.to_str().unwrap_or_default().split(','));
    ranges.any(|range| {
        let weight = range
            .split_once("q=")
            .map(|(_, weight)| weight.trim().parse());
        range.contains(MEDIA_TYPE) && weight != Some(Ok(0.0))
    })
}

pub(crate) async fn open(
    api: &Arc<Api>,
    target: Target,
    request: &Parts,
    parameters: &Parameters,
) -> Result<Response, Failure> {
    parameters.only(&["typed", "state", "live"])?;
    let ends_if_away = parameters.flag("live")? || api.node.handle(&target.store).is_strong_here();
    let last = request
        .headers
        .get("last-event-id")
        .and_then(|id| id.to_str().ok());
    let body = match (
        begin(api, target, request, parameters, ends_if_away).await,
        last,
    ) {
        // A browser's `EventSource` tries again after the end of a stream, but gives up at status 503.
        (Err(failure), Some(id)) if ends_if_away && failure.may_pass() => {
            format!("id: {id}\n{}", end_event(&failure)).into()
        }
        (body, _) => body?,
    };
    let answer = answer(StatusCode::OK, "text/event-stream; charset=utf-8", body);
    // nginx would hold events back.
    Ok(with_header(
        answer,
        HeaderName::from_static("x-accel-buffering"),
        "no".to_owned(),
    ))
}

async fn begin(
    api: &Arc<Api>,
    target: Target,
    request: &Parts,
    parameters: &Parameters,
    ends_if_away: bool,
) -> Result<Body, Failure> {
    let translation = translation(&target, parameters.flag("typed")?)?;
    let sends_state = parameters.flag_or("state", true)?;
    let permit = api.streams.clone().try_acquire_owned().map_err(|_| {
        Failure::refused(
            RefusalKind::Overloaded,
            format!("{STREAMS_MAX} event streams are open"),
        )
    })?;
    let store = api.node.handle(&target.store);
    let watch = || {
        store
            .watch(&translation.pattern)
            .credit(CREDIT_CHANGES)
            .ends_if_away(ends_if_away)
    };
    let last = request.headers.get("last-event-id");
    let resumed = match last.and_then(|id| revision_after(id.to_str().ok()?)) {
        Some(from) => match watch().from(from).await.map_err(Failure::from) {
            Err(failure) if ends_if_away && failure.may_pass() => return Err(failure),
            resumed => resumed.ok(),
        },
        None => None,
    };
    let is_resumed = resumed.is_some();
    let watch = match resumed {
        Some(watch) => watch,
        None => watch().await?,
    };
    let mut stream = Stream {
        api: api.clone(),
        target,
        translation,
        sends_state,
        watch,
        state_at: None,
        // A client sees that the stream is open only when bytes arrive through every proxy.
        head: Some(Bytes::from_static(b":\n\n")),
        pieces: None,
        is_over: false,
        _permit: permit,
    };
    if !is_resumed {
        let from = stream.watch.from();
        let before = from.map(|from| Revision {
            number: from.number.saturating_sub(1),
            ..from
        });
        stream
            .restart(if last.is_some() { "gap" } else { "begin" }, before)
            .await?;
    }
    let pieces = futures_util::stream::unfold(stream, |mut stream| async move {
        stream.next().await.map(|piece| (piece, stream))
    });
    Ok(Body::from_stream(pieces))
}

fn end_event(failure: &Failure) -> String {
    format!("event: end\ndata: {}\n\n", failure.to_json())
}

fn translation(target: &Target, is_typed: bool) -> Result<Translation, Failure> {
    let (pattern, is_branch, has_query) = match &target.selection {
        Selection::Path(path) => (Pattern::subtree_of(path)?, true, path.query().is_some()),
        Selection::Pattern(pattern) => (pattern.clone(), false, pattern.query().is_some()),
    };
    if has_query {
        return Err(Failure::usage("a stream follows bag nodes, not attributes")
            .hint("follow the bag node with ?typed: its changes have the field `attrs`"));
    }
    Ok(Translation {
        pattern,
        is_branch,
        is_typed,
    })
}

fn revision_after(id: &str) -> Option<RevisionFrom> {
    let last: RevisionFrom = id.parse().ok()?;
    Some(RevisionFrom {
        number: last.number.checked_add(1)?,
        ..last
    })
}

#[derive(Debug)]
struct Stream {
    api: Arc<Api>,
    target: Target,
    translation: Translation,
    sends_state: bool,
    watch: Watch,
    /// The revision of the last state. The watch may still deliver changes that it contains.
    state_at: Option<Revision>,
    /// The next bytes to send. `pieces` follow them.
    head: Option<Bytes>,
    pieces: Option<Pieces>,
    is_over: bool,
    _permit: OwnedSemaphorePermit,
}

impl Stream {
    async fn next(&mut self) -> Option<io::Result<Bytes>> {
        let deadline = Instant::now() + Duration::from_millis(COMMENT_MS);
        loop {
            if let Some(head) = self.head.take() {
                return Some(Ok(head));
            }
            match self.pieces.as_mut().and_then(Iterator::next) {
                None => self.pieces = None,
                piece => return piece,
            }
            if self.is_over {
                return None;
            }
            let Ok(event) = timeout_at(deadline, self.watch.next()).await else {
                return Some(Ok(Bytes::from_static(b":\n\n")));
            };
            if let Err(failure) = self.take(event?).await {
                self.head = Some(end_event(&failure).into());
                self.is_over = true;
            }
        }
    }

    async fn take(&mut self, event: WatchEvent) -> Result<(), Failure> {
        match event {
            WatchEvent::Changes(changes) => self.take_changes(changes).await,
            WatchEvent::Lagged { next, .. }
                if self
                    .state_at
                    .is_some_and(|at| at.number.saturating_add(1) >= next) =>
            {
                Ok(())
            }
            WatchEvent::Lagged { next, .. } => {
                let number = next.saturating_sub(1);
                let before = self.watch.from().map(|from| Revision { number, ..from });
                self.restart("gap", before).await
            }
            WatchEvent::Ended(refusal) => Err(Error::from(refusal).into()),
        }
    }

    async fn take_changes(&mut self, mut changes: WatchedChanges) -> Result<(), Failure> {
        let revision = changes.revision;
        match self.state_at {
            Some(at) if at.incarnation != revision.incarnation => {
                return Err(Failure::refused(
                    RefusalKind::Unavailable,
                    "the store has a new incarnation",
                ));
            }
            Some(at) if revision.number < at.number => return Ok(()),
            // A resolved value makes no revision, so it may be newer than the state.
            Some(at) if revision.number == at.number => {
                changes
                    .changes
                    .retain(|change| change.kind == ChangeKind::Resolve);
            }
            _ => {}
        }
        match self.translation.entries(&changes) {
            Ok(entries) if entries.is_empty() => {}
            Ok(entries) => {
                let data = entries.join(",");
                self.head =
                    Some(format!("event: change\nid: {revision}\ndata: [{data}]\n\n").into());
            }
            Err(Incomplete) => self.restart("gap", Some(revision)).await?,
        }
        Ok(())
    }

    /// Sends the present state. A stream without states sends the event `name`, after which it continues behind `at`.
    async fn restart(&mut self, name: &str, at: Option<Revision>) -> Result<(), Failure> {
        if !self.sends_state {
            self.head = at.map(|at| format!("event: {name}\nid: {at}\ndata: null\n\n").into());
            return Ok(());
        }
        let form = if self.translation.is_typed {
            Form::Typed
        } else {
            Form::Plain
        };
        let state = document(&self.api, &self.target, form, View::Cached).await?;
        self.pieces = Some(state.json.into_pieces("\n\n")?);
        self.head = Some(format!("event: state\nid: {}\ndata: ", state.revision).into());
        self.state_at = Some(state.revision);
        Ok(())
    }
}

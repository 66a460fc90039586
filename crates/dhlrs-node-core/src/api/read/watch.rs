//! Watches: streams of changes.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use dhlrs_bag::{ChangeKind, marks};
use dhlrs_engine::CallId;
use dhlrs_engine::Input;
use dhlrs_path::{ParsePathError, StoreName};
use dhlrs_wire::{
    Delivery, Kinds, LiveSearch, Refusal, RefusalKind, Reply, Revision, RevisionFrom, Selection,
    Watch as WatchRequest, WatchedChanges,
};
use futures_util::Stream;
use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, oneshot};

use crate::api::any_member::at_any_member;
use crate::api::store_handle::{DEFAULT_TIMEOUT_MS, StoreHandle};
use crate::clock::ms;
use crate::error::Error;
use crate::mailbox::command::{Command, Waiter};
use crate::mailbox::shared::Shared;

/// The default number of changes that a watch buffers.
pub const WATCH_CREDIT: u32 = 256;
/// The maximum number of changes that a watch can buffer.
pub const WATCH_CREDIT_MAX: u32 = 65_536;
/// How many pieces may arrive beyond the credit, because a revision is always delivered whole.
const OVER_CREDIT_PIECES: usize = 4_096 + 64;

/// A pending watch.
#[derive(Debug)]
#[must_use = "nothing is watched until this is awaited"]
pub struct WatchBuilder {
    handle: StoreHandle,
    selection: Result<Selection, ParsePathError>,
    from: Option<RevisionFrom>,
    kinds: Kinds,
    live: Option<Box<LiveSearch>>,
    credit: u32,
    ends_if_away: bool,
    covers_positions: bool,
    timeout: Duration,
}

impl WatchBuilder {
    pub(crate) fn new(handle: StoreHandle, selection: Result<Selection, ParsePathError>) -> Self {
        Self {
            handle,
            selection,
            from: None,
            kinds: Kinds::default(),
            live: None,
            credit: WATCH_CREDIT,
            ends_if_away: false,
            covers_positions: false,
            timeout: Duration::from_millis(DEFAULT_TIMEOUT_MS),
        }
    }

    /// Starts at this revision, which may be in the past. By default, the watch starts after the current revision.
    pub fn from(mut self, revision: impl Into<RevisionFrom>) -> Self {
        self.from = Some(revision.into());
        self
    }

    /// Reports only these kinds of change. With a pattern, it reports them only for the matches, not for their descendants.
    pub fn kinds(mut self, kinds: impl IntoIterator<Item = ChangeKind>) -> Self {
        self.kinds = Kinds(kinds.into_iter().collect());
        self
    }

    /// Sets the flow-control credit: the number of changes that the watch buffers for its reader, from 1 to
    /// [`WATCH_CREDIT_MAX`]. A reader that falls further behind catches up from the store's replay window.
    pub fn credit(mut self, changes: u32) -> Self {
        self.credit = changes.clamp(1, WATCH_CREDIT_MAX);
        self
    }

    /// Whether the watch ends when its node is unreachable, or is a member without a leader. By default it waits, and
    /// resumes.
    pub fn ends_if_away(mut self, ends: bool) -> Self {
        self.ends_if_away = ends;
        self
    }

    /// If a number in the path is a position, watches the whole list, because any of its changes can bring another item
    /// there. For a caller that reads the path again after each event.
    #[doc(hidden)]
    pub fn covering_positions(mut self, covers: bool) -> Self {
        self.covers_positions = covers;
        self
    }

    /// Receives the notifications of a live query instead of changes.
    pub(crate) fn of_search(mut self, live: LiveSearch) -> Self {
        self.live = Some(Box::new(live));
        self
    }

    /// How long to wait for the watch to begin.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }
}

impl IntoFuture for WatchBuilder {
    type Output = Result<Watch, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let mut watch = WatchRequest {
                selection: self.selection?,
                from: self.from,
                kinds: self.kinds,
                credit: self.credit,
                node: None,
            };
            loop {
                let attempt = |timeout| {
                    begin(
                        &self.handle,
                        watch.clone(),
                        self.live.clone(),
                        self.ends_if_away,
                        timeout,
                    )
                };
                let begun = if self.handle.is_of_any_member() {
                    at_any_member(self.timeout, attempt).await
                } else {
                    attempt(self.timeout).await
                };
                let has_position = match &begun {
                    Ok(begun) => begun.is_bound,
                    Err(error) => error.refusal() == Some(RefusalKind::BadPosition),
                };
                match before_last_number(&watch.selection) {
                    Some(wider) if self.covers_positions && has_position => watch.selection = wider,
                    _ => return begun,
                }
            }
        })
    }
}

/// Selects the bag in which the last number of a selection applies, with its descendants.
fn before_last_number(selection: &Selection) -> Option<Selection> {
    let path = selection.prefix();
    let numbers = path
        .step_texts()
        .enumerate()
        .filter(|(_, step)| marks::is_number(step));
    let bag = path.head(numbers.last()?.0).without_query().into_owned();
    Some(Selection::Path(bag))
}

async fn begin(
    handle: &StoreHandle,
    watch: WatchRequest,
    live: Option<Box<LiveSearch>>,
    ends_if_away: bool,
    timeout: Duration,
) -> Result<Watch, Error> {
    let credit = watch.credit;
    let shared = handle.shared.clone();
    let permit = shared
        .commands
        .reserve()
        .await
        .map_err(|_| shared.closed())?;
    let call = shared.next_call();
    let (began, begins) = oneshot::channel();
    let room = usize::try_from(credit).unwrap_or(usize::MAX) + OVER_CREDIT_PIECES;
    let (pieces, incoming) = mpsc::channel(room);
    let target = handle.address.clone();
    let timeout_ms = ms(timeout);
    let input = match live {
        Some(live) => Input::WatchSearch {
            call,
            target,
            live,
            ends_if_away,
            timeout_ms,
        },
        None => Input::Watch {
            call,
            target,
            watch,
            ends_if_away,
            timeout_ms,
            principal: handle.principal.clone(),
        },
    };
    permit.send(Command::Call {
        call,
        input: Box::new(input),
        waiter: Waiter::Watch {
            began: Some(began),
            pieces,
        },
    });
    let mut stream = Watch {
        life: Life {
            shared: shared.clone(),
            call,
        },
        from: None,
        is_bound: false,
        credit,
        taken: 0,
        incoming,
        partial: None,
        then: None,
        last_missed: None,
        over: false,
    };
    let begun = shared.while_driven(begins).await.and_then(Result::ok);
    match begun.ok_or_else(|| handle.shared.closed())?? {
        Reply::Watching { from, node } => {
            stream.is_bound = node.is_some();
            stream.from = Some(from);
            Ok(stream)
        }
        _ => Err(Error::unexpected()),
    }
}

/// A [`Stream`] of changes that survives lost links. Drop the watch to cancel it.
#[derive(Debug)]
pub struct Watch {
    life: Life,
    /// Set when the watch starts, before it is returned to the caller.
    from: Option<Revision>,
    /// Whether the watch follows one bag node, wherever it moves.
    is_bound: bool,
    credit: u32,
    /// The number of consumed changes whose credit has not been returned yet.
    taken: u32,
    incoming: mpsc::Receiver<Delivery>,
    /// The pieces received so far of an incomplete revision.
    partial: Option<WatchedChanges>,
    /// The event that followed an incomplete revision, and is delivered next.
    then: Option<WatchEvent>,
    last_missed: Option<Revision>,
    over: bool,
}

/// An item of a [`Watch`].
#[derive(Clone, Debug, PartialEq)]
pub enum WatchEvent {
    /// All changes of one revision that match the watch.
    Changes(WatchedChanges),
    /// The stream has missed revisions that the store no longer retains. It resumes at `next`.
    Lagged {
        /// The number of missed revisions.
        revisions: u64,
        /// The revision at which the stream resumes.
        next: u64,
    },
    /// The stream has ended for this reason. No further event follows.
    Ended(Refusal),
}

impl Watch {
    /// Returns the first revision of the stream. This revision and all later revisions are delivered.
    #[must_use]
    pub fn from(&self) -> Option<Revision> {
        self.from
    }

    /// Returns the last revision that the latest [`Lagged`](WatchEvent::Lagged) has reported as missed.
    #[doc(hidden)]
    #[must_use]
    pub const fn last_missed(&self) -> Option<Revision> {
        self.last_missed
    }

    /// Waits for the next event; `None` after [`Ended`](WatchEvent::Ended). This method is cancel safe.
    pub async fn next(&mut self) -> Option<WatchEvent> {
        poll_fn(|context| Pin::new(&mut *self).poll_next(context)).await
    }

    /// Returns the current revision of the watched store, if the caller has consumed all events up to that revision.
    /// Always `None` for a store of another process.
    #[doc(hidden)]
    pub async fn progress(&self, store: StoreName) -> Option<Revision> {
        let call = self.life.call;
        let sent = self
            .life
            .shared
            .with_engine(move |engine| engine.watch_progress(&store, call));
        let sent = sent.await.ok()?;
        sent.filter(|_| self.incoming.is_empty() && self.partial.is_none() && self.then.is_none())
    }

    /// Reassembles the pieces of a revision. Consumed changes earn credit, which is returned to the
    /// store in steps of a quarter of the total.
    fn take(&mut self, delivery: Option<Delivery>) -> Option<WatchEvent> {
        let event = match delivery {
            Some(Delivery::Changes(piece)) => {
                let taken = u32::try_from(piece.changes.len()).unwrap_or(u32::MAX);
                self.taken = self.taken.saturating_add(taken);
                if self.taken >= self.credit.div_ceil(4) {
                    let taken = std::mem::take(&mut self.taken);
                    self.life.shared.signals.credit(self.life.call, taken);
                }
                return self.join(piece);
            }
            Some(Delivery::Lagged {
                revisions,
                next,
                incarnation,
            }) => {
                let number = next.saturating_sub(1);
                self.last_missed = Some(Revision {
                    incarnation,
                    number,
                });
                WatchEvent::Lagged { revisions, next }
            }
            Some(Delivery::Ended(refusal)) => {
                self.over = true;
                WatchEvent::Ended(*refusal)
            }
            None => {
                self.over = true;
                let refusal = if self.life.shared.commands.is_closed() {
                    Refusal::new(
                        RefusalKind::Unavailable,
                        self.life.shared.closed().to_string(),
                    )
                } else {
                    let message = "the watch received more changes than its buffer can hold";
                    Refusal::new(RefusalKind::Overloaded, message)
                };
                WatchEvent::Ended(refusal)
            }
        };
        self.cut_short_by(event)
    }

    fn join(&mut self, mut piece: WatchedChanges) -> Option<WatchEvent> {
        if let Some(mut begun) = self.partial.take() {
            if begun.revision == piece.revision {
                begun.changes.append(&mut piece.changes);
                begun.more = piece.more;
                piece = begun;
            } else {
                self.partial = Some(begun);
                // Deliver the part of the previous revision that has arrived.
                if piece.more {
                    let begun = self.partial.replace(piece)?;
                    return Some(whole(begun));
                }
                return self.cut_short_by(WatchEvent::Changes(piece));
            }
        }
        if piece.more {
            self.partial = Some(piece);
            return None;
        }
        Some(WatchEvent::Changes(piece))
    }

    fn cut_short_by(&mut self, event: WatchEvent) -> Option<WatchEvent> {
        match self.partial.take() {
            Some(begun) => {
                self.then = Some(event);
                Some(whole(begun))
            }
            None => Some(event),
        }
    }
}

impl Stream for Watch {
    type Item = WatchEvent;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<WatchEvent>> {
        let this = self.get_mut();
        loop {
            if let Some(event) = this.then.take() {
                return Poll::Ready(Some(event));
            }
            if this.over {
                return Poll::Ready(None);
            }
            let delivery = ready!(this.incoming.poll_recv(context));
            if let Some(event) = this.take(delivery) {
                return Poll::Ready(Some(event));
            }
        }
    }
}

fn whole(mut changes: WatchedChanges) -> WatchEvent {
    changes.more = false;
    WatchEvent::Changes(changes)
}

/// Closes the stream at its source when the reader is dropped.
#[derive(Debug)]
struct Life {
    shared: Arc<Shared>,
    call: CallId,
}

impl Drop for Life {
    fn drop(&mut self) {
        if !self.shared.commands.is_closed() {
            self.shared.signals.cancel(self.call);
        }
    }
}

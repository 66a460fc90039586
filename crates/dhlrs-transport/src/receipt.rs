//! Receipts, which report the outcome of sending an accepted frame.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::sync::oneshot;

use crate::{TransportError, TransportErrorKind};

/// The future outcome of a frame that a channel has accepted.
///
/// Resolves successfully once the frame has met the delivery guarantee that the transport documents. Resolves with an
/// error if that can no longer happen. Dropping the receipt does not cancel the frame.
#[must_use = "a receipt reports whether the frame was sent; drop it only if the result does not matter"]
#[derive(Debug)]
pub struct Receipt {
    state: State,
}

#[derive(Debug)]
enum State {
    Known(Result<(), TransportError>),
    Pending(oneshot::Receiver<Result<(), TransportError>>),
}

impl Receipt {
    /// Creates an already resolved receipt, for transports that know the outcome immediately.
    pub fn known(outcome: Result<(), TransportError>) -> Self {
        Self {
            state: State::Known(outcome),
        }
    }

    pub(crate) fn pending() -> (oneshot::Sender<Result<(), TransportError>>, Self) {
        let (sender, receiver) = oneshot::channel();
        (
            sender,
            Self {
                state: State::Pending(receiver),
            },
        )
    }
}

impl Future for Receipt {
    type Output = Result<(), TransportError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let outcome = match &mut self.state {
            State::Known(outcome) => return Poll::Ready(outcome.clone()),
            State::Pending(receiver) => ready!(Pin::new(receiver).poll(cx)),
        };
        let outcome = outcome.unwrap_or_else(|_| {
            Err(TransportError::new(
                TransportErrorKind::Closed,
                "the channel ended before the frame was sent",
            ))
        });
        self.state = State::Known(outcome.clone());
        Poll::Ready(outcome)
    }
}

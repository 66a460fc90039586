//! A body that is aborted when its token loses its rights.

use std::pin::Pin;
use std::task::{Context, Poll};

use axum::body::{Body, Bytes, HttpBody};
use futures_util::future::BoxFuture;
use hyper::body::{Frame, SizeHint};

pub(crate) struct Revocable {
    pub(crate) body: Body,
    /// `None`: the rights have been revoked.
    pub(crate) withdrawal: Option<BoxFuture<'static, ()>>,
}

impl HttpBody for Revocable {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        self.withdrawal
            .take_if(|withdrawal| withdrawal.as_mut().poll(cx).is_ready());
        match self.withdrawal {
            Some(_) => Pin::new(&mut self.body).poll_frame(cx),
            None => Poll::Ready(Some(Err(axum::Error::new(
                "the rights of the token have changed",
            )))),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

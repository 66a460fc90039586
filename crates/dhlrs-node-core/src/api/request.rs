//! The common part of the builders that send one kind of request.

use std::time::Duration;

use dhlrs_bag::Attributes;
use dhlrs_path::Path;
use dhlrs_wire::{ReadRow, Reply, Request};

use crate::api::read::ReadBuilder;
use crate::api::store_handle::{DEFAULT_TIMEOUT, StoreHandle};
use crate::error::Error;

/// The store and the timeout of a request.
#[derive(Clone, Debug)]
pub(crate) struct RequestOptions {
    pub(crate) handle: StoreHandle,
    /// `None`: the caller has not set a timeout.
    pub(crate) named_timeout: Option<Duration>,
}

impl RequestOptions {
    pub(crate) fn of(handle: &StoreHandle) -> Self {
        Self {
            handle: handle.clone(),
            named_timeout: None,
        }
    }

    pub(crate) fn timeout(&self) -> Duration {
        self.named_timeout.unwrap_or(DEFAULT_TIMEOUT)
    }

    /// Passes the caller's timeout, if any, to another builder.
    pub(crate) fn timed<B>(&self, builder: B, set_timeout: fn(B, Duration) -> B) -> B {
        self.named_timeout.into_iter().fold(builder, set_timeout)
    }

    pub(crate) async fn send(&self, request: Request) -> Result<Reply, Error> {
        self.handle.ask_within(request, self.named_timeout).await
    }

    /// Reads the top-level children of one of a replica's named views.
    pub(crate) async fn view(
        &self,
        name: &str,
        path: Path<'static>,
        arguments: Attributes,
    ) -> Result<Vec<ReadRow>, Error> {
        let read = self.handle.read(path).reduced_by(name).arguments(arguments);
        let mut rows = self.timed(read, ReadBuilder::timeout).await?;
        rows.next().await?;
        rows.collect().await
    }
}

/// Defines a builder that calls its method `ask` when it is awaited.
macro_rules! request_builder {
    ($(#[$docs:meta])* $name:ident { $($field:ident: $type:ty),* $(,)? } -> $output:ty) => {
        $(#[$docs])*
        #[derive(Debug)]
        #[must_use = "nothing is asked until this is awaited"]
        pub struct $name {
            options: $crate::api::request::RequestOptions,
            $($field: $type),*
        }

        impl $name {
            /// How long to wait for each answer.
            pub fn timeout(mut self, timeout: std::time::Duration) -> Self {
                self.options.named_timeout = Some(timeout);
                self
            }
        }

        impl IntoFuture for $name {
            type Output = Result<$output, $crate::error::Error>;
            type IntoFuture = futures_util::future::BoxFuture<'static, Self::Output>;

            fn into_future(self) -> Self::IntoFuture {
                Box::pin(self.ask())
            }
        }
    };
}

pub(crate) use request_builder;

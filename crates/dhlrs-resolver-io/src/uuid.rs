//! The resolver that generates UUIDs.

use dhlrs_bag::Content;
use dhlrs_resolver::{Call, ResolveError};
use futures_util::future::BoxFuture;

use crate::code::code;

/// Returns a new random UUID (version 4) as Text at each call. With `cache_time_ms` below 0, the UUID is kept until it
/// is invalidated or the process exits. To store the UUID permanently, [materialise] it.
///
/// [materialise]: dhlrs_bag::Edit::Materialise
#[derive(Clone, Copy, Debug, Default)]
pub struct UuidResolver;

impl UuidResolver {
    /// Returns a new UUID, in lower case with hyphens.
    #[must_use]
    pub fn resolve(self) -> Content {
        Content::from(::uuid::Uuid::new_v4().to_string())
    }

    /// Converts this resolver into a callback that can be registered with a node.
    pub fn into_code(
        self,
    ) -> impl Fn(Call) -> BoxFuture<'static, Result<Content, ResolveError>> + Send + Sync + 'static
    {
        code(self, |own, _| async move { Ok(own.resolve()) })
    }
}

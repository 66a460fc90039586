//! Resource limits for the resolvers of one store.

/// The limits of the resolvers of one store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The maximum number of in-flight calls per store. A read beyond the limit fails with
    /// [`Overloaded`](crate::ResolveErrorKind::Overloaded).
    pub flights_max: usize,
    /// The maximum number of in-flight calls per node, including calls with other parameters and invalidated calls.
    pub flights_per_node_max: usize,
    /// The maximum number of readers that may wait for one node.
    pub readers_per_node_max: usize,
    /// The maximum number of waiting readers per store.
    pub readers_max: usize,
    /// The maximum number of bytes that are cached for later reads. Above this limit, the least recently used value is
    /// evicted.
    pub cached_bytes_max: u64,
    /// The maximum size of one result in bytes. A larger result fails with
    /// [`TooLarge`](crate::ResolveErrorKind::TooLarge).
    pub result_bytes_max: u64,
}

/// Default of [`Limits::flights_max`].
pub const FLIGHTS_MAX: usize = 1024;
/// Default of [`Limits::flights_per_node_max`].
pub const FLIGHTS_PER_NODE_MAX: usize = 16;
/// Default of [`Limits::readers_per_node_max`].
pub const READERS_PER_NODE_MAX: usize = 4096;
/// Default of [`Limits::readers_max`].
pub const READERS_MAX: usize = 65_536;
/// Default of [`Limits::cached_bytes_max`]: 64 MiB.
pub const CACHED_BYTES_MAX: u64 = 64 << 20;
/// Default of [`Limits::result_bytes_max`]: 8 MiB.
pub const RESULT_BYTES_MAX: u64 = 8 << 20;

impl Default for Limits {
    fn default() -> Self {
        Self {
            flights_max: FLIGHTS_MAX,
            flights_per_node_max: FLIGHTS_PER_NODE_MAX,
            readers_per_node_max: READERS_PER_NODE_MAX,
            readers_max: READERS_MAX,
            cached_bytes_max: CACHED_BYTES_MAX,
            result_bytes_max: RESULT_BYTES_MAX,
        }
    }
}

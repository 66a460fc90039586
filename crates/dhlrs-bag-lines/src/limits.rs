//! Limits of a session, so that no input can exhaust the process.

/// The maximum length of a request line in bytes, excluding the line break.
pub const LINE_BYTES_MAX: usize = 16 << 20;
/// The maximum nesting depth of arrays and objects in a request. Each nested bag needs three levels, and the request
/// itself needs a few more.
pub const JSON_DEPTH_MAX: usize = dhlrs_bag::formats::JSON_DEPTH_MAX;
/// The maximum number of handles per session.
pub const HANDLES_MAX: usize = 4096;
/// The maximum number of subscriptions per handle, including subscriptions to nodes and transactions.
pub const SUBSCRIPTIONS_MAX: usize = 65_536;
/// The maximum number of open transactions.
pub const TRANSACTIONS_OPEN_MAX: usize = 64;
/// The maximum number of resolvers that a session can create.
pub const RESOLVERS_MADE_MAX: usize = 1 << 20;
/// The maximum bytes that a session keeps for the results and names of its resolvers.
pub const RESOLVER_BYTES_MAX: usize = 64 << 20;
/// The maximum number of events per request. Further events are not reported.
pub const EVENTS_MAX: usize = 1 << 20;

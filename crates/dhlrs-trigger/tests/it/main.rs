//! Integration tests of triggers: matching, delivery order and reactions.
#![expect(
    clippy::unwrap_used,
    reason = "a helper that fails is a test that fails"
)]

mod answers;
mod calls;
mod dispatch;
mod inside;
mod kinds;
mod model;
mod order;
mod patterns;
mod places;
mod told;
mod transactions;
mod trees;
mod window;

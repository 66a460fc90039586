//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The attribute `#[actor]` of `dhlrs-cluster`. Use it from there, or as `dhlrs::cluster::actor`.

mod expand;
mod method;

use proc_macro::TokenStream;

/// Turns a type into an actor. Put it on an `impl` block to generate a proxy with the block's methods.
///
/// For `impl Counter`, the proxy is `CounterProxy`. Each of its methods is `async`, and returns a `Result` with a
/// `ClusterError`. The type needs `Default`, `Serialize` and `Deserialize`.
///
/// A method takes `&self` or `&mut self`. Its arguments and its result are sent as JSON, so they must be owned values of
/// serde types. Functions without `self` are left unchanged; put other helpers into a second `impl` block.
///
/// The first argument may be an `&ActorContext`, with the type written under that name. The host supplies it, so the proxy's
/// method omits it.
///
/// Mark a method that only reads with `#[read_only]`. The host then does not serialise the state after it, so the call's cost
/// does not grow with the state.
///
/// The state is stored under the name of the type. `#[actor(name = "Counter")]` fixes that name, so that you can rename the type.
///
/// The generated code refers to `::dhlrs::cluster`. If you do not depend on the crate `dhlrs`, write
/// `#[actor(crate = dhlrs_cluster)]`.
#[proc_macro_attribute]
pub fn actor(options: TokenStream, item: TokenStream) -> TokenStream {
    expand::actor(options.into(), item.into()).into()
}

//! The attribute `#[actor]` of `dhlrs-cluster`. Use it from there, or as `dhlrs::cluster::actor`.

mod expand;
mod method;

use proc_macro::TokenStream;

/// Makes a type an actor. It stands on an `impl` block, and makes a proxy with the block's methods.
///
/// For `impl Counter`, the proxy is `CounterProxy`. Each of its methods is `async`, and returns a `Result` with a
/// `ClusterError`. The type needs `Default`, `Serialize` and `Deserialize`.
///
/// A method takes `&self` or `&mut self`. Its arguments and its result travel as JSON, so they are owned values of serde
/// types. Functions without `self` are left alone; put other helpers into a second `impl` block.
///
/// The first argument may be `&ActorContext`, under this name. The host passes it, and the proxy leaves it out.
///
/// The generated code names `::dhlrs::cluster`. Without the crate `dhlrs`, write `#[actor(crate = dhlrs_cluster)]`.
#[proc_macro_attribute]
pub fn actor(options: TokenStream, item: TokenStream) -> TokenStream {
    expand::actor(options.into(), item.into()).into()
}

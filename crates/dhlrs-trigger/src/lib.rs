//! Subscriptions to changes in a tree: matching, delivery order, and the reactions of subscribers.
//!
//! A subscription covers a node, a bag, a branch, or a [`Pattern`](dhlrs_path::Pattern) over the whole tree, and
//! selects the [kinds](Kinds) of change to receive.
//!
//! - [`Triggers`] runs callbacks. Callbacks on the changed node run first. Next come callbacks on its parent (level 0),
//!   its grandparent (level −1), and so on up to the root. Callbacks on patterns run last. A callback never writes to
//!   the tree; it requests writes through [`Reactions`].
//! - [`Interests`] finds the subscribers of a change without calling them.
//! - A [`Window`] is a replay window: it buffers recent changes for subscribers that read at their own pace.
//!
//! ```
//! use dhlrs_bag::{Bag, Changes, Edit, Meta};
//! use dhlrs_path::{Path, Pattern};
//! use dhlrs_trigger::{Event, Flow, Reactions, Triggers};
//!
//! let mut triggers = Triggers::new(0);
//! let pattern: Pattern = "orders.*.status".parse()?;
//! let latest: Path = "latest".parse()?;
//! triggers.on(pattern, move |event: &Event<'_>, then: &mut Reactions| {
//!     then.emit_here(Edit::set(latest.clone(), event.path().as_str()));
//!     Flow::Continue
//! })?;
//!
//! let mut bag = Bag::new();
//! let list = bag.edit(Edit::set("orders.o1.status".parse()?, "paid"))?;
//! let changes = Changes { meta: Meta::default(), list, transaction: false };
//! for emission in triggers.dispatch(&changes, None).emissions {
//!     bag.edit(emission.edit)?;
//! }
//! assert_eq!(bag.get("latest"), Some(&"orders.o1.status".into()));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! This crate neither reads nor writes a tree: changes carry the ids and paths of their revision. The caller executes
//! the writes that subscribers emit, and defines the meaning of subscriber keys.

mod departed;
mod error;
mod event;
mod index;
mod inside;
mod interests;
mod kinds;
mod lost;
mod reach;
mod reactions;
mod target;
mod touches;
mod trie;
mod triggers;
mod window;

pub use departed::{DEPARTED_NODES_MAX, Departed};
pub use error::{KindsError, SubscribeError, SubscribeErrorKind, WindowError, WindowErrorKind};
pub use event::{Event, EventChange, EventKind, Level};
pub use inside::{INSIDE_BYTES_MAX, Inside, NotKept, Told};
pub use interests::{Interest, Interests};
pub use kinds::Kinds;
#[doc(hidden)]
pub use lost::{Lost, NODE_BYTES, node_bytes};
pub use reach::{Selector, touches, touches_below};
pub use reactions::{Destination, EMISSIONS_MAX, Emission, Flow, Reactions};
pub use target::{Place, Subscription, Target};
pub use trie::PatternTrie;
#[doc(hidden)]
pub use triggers::panic_message;
pub use triggers::{Dispatched, Failure, FailureKind, SUBSCRIPTIONS_MAX, Triggers};
#[doc(hidden)]
pub use window::saved::{SavedWindow, WindowImage};
pub use window::{
    Cursor, Next, WINDOW_BYTES_MAX, WINDOW_CHANGES_MAX, Window, WindowLimits, change_bytes,
};

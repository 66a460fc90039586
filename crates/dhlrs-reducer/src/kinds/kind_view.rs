//! Views of events of custom kinds. Each view is a tree that readers select by name.

use core::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};

use dhlrs_bag::{Label, Name, Snapshot};

use crate::{KindReducer, Reducer, TotalOrder};

/// Updates the state and returns its tree, or only one child of the root.
type Show = dyn FnMut(&Reducer, Option<&Label>) -> Snapshot + Send;

/// A [`KindReducer`] with its state and its view.
pub struct KindView {
    name: Name,
    /// A panic in the [`KindReducer`] poisons the lock.
    show: Arc<Mutex<Show>>,
}

impl KindView {
    /// Creates a view that `reducer` computes from the event kinds that it accepts.
    pub fn new<R>(name: Name, reducer: R) -> Self
    where
        R: KindReducer + Send + 'static,
        R::State: Send,
    {
        let mut order = TotalOrder::new(reducer);
        let mut whole = None;
        Self {
            name,
            show: Arc::new(Mutex::new(
                move |reducer: &Reducer, only: Option<&Label>| {
                    order.view(reducer, only, &mut whole)
                },
            )),
        }
    }

    /// The name by which readers select the view.
    #[must_use]
    pub fn name(&self) -> &Name {
        &self.name
    }

    /// Returns the tree built from the events applied so far. If `only` names a child of the root, the other children
    /// may be missing. Costs as much as [`TotalOrder::state`], plus building the tree if events have arrived since the
    /// last call.
    ///
    /// Returns `None` after a panic in the [`KindReducer`], in this call or an earlier one, because a panic leaves the
    /// state invalid.
    pub fn tree(&mut self, reducer: &Reducer, only: Option<&Label>) -> Option<Snapshot> {
        let show = || Some(self.show.lock().ok()?(reducer, only));
        catch_unwind(AssertUnwindSafe(show)).ok()?
    }

    /// A handle to this view and its state, for another thread.
    #[doc(hidden)]
    #[must_use]
    pub fn share(&self) -> Self {
        Self {
            name: self.name.clone(),
            show: self.show.clone(),
        }
    }
}

impl fmt::Debug for KindView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("KindView").field(&self.name).finish()
    }
}

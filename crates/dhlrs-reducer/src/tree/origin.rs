//! The Creates and Moves of a bag node, and its order keys in its original parent bag.

use crate::log::rank::Rank;
use crate::small_list::Few;
use crate::tree::order_keys::{Given, Orders};

/// A bag node's list of Creates and Moves, and its list of order keys. Nearly always, both lists contain only the
/// Create event, so its `Rank` is stored only once.
#[derive(Clone, Debug, Default)]
pub(crate) enum Origin {
    #[default]
    Empty,
    Created(Given),
    Other(Box<(Few<Rank>, Orders)>),
}

impl Origin {
    pub(crate) fn new(assertions: Few<Rank>, orders: Orders) -> Self {
        match (assertions, orders) {
            (Few::One(rank), Few::One(given)) if rank == given.rank => Self::Created(given),
            (assertions, orders) if assertions.is_empty() && orders.is_empty() => Self::Empty,
            lists => Self::Other(Box::new(lists)),
        }
    }

    /// The Creates and Moves.
    pub(crate) fn assertions(&self) -> &[Rank] {
        match self {
            Self::Empty => &[],
            Self::Created(given) => std::slice::from_ref(&given.rank),
            Self::Other(lists) => &lists.0,
        }
    }

    /// The order keys in the original parent bag.
    pub(crate) fn orders(&self) -> &[Given] {
        match self {
            Self::Empty => &[],
            Self::Created(given) => std::slice::from_ref(given),
            Self::Other(lists) => &lists.1,
        }
    }

    /// Modifies the list of Creates and Moves, and the list of order keys.
    pub(crate) fn edit(&mut self, edit: impl FnOnce(&mut Few<Rank>, &mut Orders)) {
        let (mut assertions, mut orders) = match std::mem::take(self) {
            Self::Empty => Default::default(),
            Self::Created(given) => (Few::One(given.rank), Few::One(given)),
            Self::Other(lists) => *lists,
        };
        edit(&mut assertions, &mut orders);
        *self = Self::new(assertions, orders);
    }
}

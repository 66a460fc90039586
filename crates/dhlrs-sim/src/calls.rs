//! Calls from the nodes' application code, and their outcomes.

use std::collections::BTreeMap;

use dhlrs_engine::CallId;
use dhlrs_wire::{Delivery, Refusal, Reply};

use crate::node::NodeIndex;

/// The outcome of a call.
#[derive(Clone, Debug, PartialEq)]
pub enum Fate {
    /// The call has no outcome yet.
    Open,
    /// The answer.
    Answered(Box<Result<Reply, Refusal>>),
    /// The process died before it answered.
    Lost,
}

/// One call.
#[derive(Clone, Debug)]
pub struct Call {
    /// The node that made the call.
    pub node: NodeIndex,
    /// The outcome of the call.
    pub fate: Fate,
    /// The deliveries of a watch, in order.
    pub deliveries: Vec<Delivery>,
}

#[derive(Debug, Default)]
pub(crate) struct Calls {
    by_id: BTreeMap<CallId, Call>,
    last: u64,
}

impl Calls {
    pub(crate) fn begin(&mut self, node: NodeIndex) -> CallId {
        self.last += 1;
        let id = CallId(self.last);
        let call = Call {
            node,
            fate: Fate::Open,
            deliveries: Vec::new(),
        };
        self.by_id.insert(id, call);
        id
    }

    pub(crate) fn get(&self, id: CallId) -> Option<&Call> {
        self.by_id.get(&id)
    }

    /// Records an answer. Returns whether it was the call's only answer.
    pub(crate) fn answered(&mut self, id: CallId, result: Result<Reply, Refusal>) -> bool {
        match self.by_id.get_mut(&id) {
            Some(call) if call.fate == Fate::Open => {
                call.fate = Fate::Answered(Box::new(result));
                true
            }
            _ => false,
        }
    }

    pub(crate) fn delivered(&mut self, id: CallId, delivery: Delivery) {
        if let Some(call) = self.by_id.get_mut(&id) {
            call.deliveries.push(delivery);
        }
    }

    /// Marks the pending calls of a crashed process as lost.
    pub(crate) fn lose(&mut self, node: NodeIndex) {
        for call in self.by_id.values_mut() {
            if call.node == node && call.fate == Fate::Open {
                call.fate = Fate::Lost;
            }
        }
    }
}

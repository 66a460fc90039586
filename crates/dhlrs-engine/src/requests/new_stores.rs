//! Holds the requests for a store back while a template creates it.

use dhlrs_path::StoreName;
use dhlrs_wire::{Refusal, RefusalKind, Request, RequestEffect};

use crate::port::{CallId, Output};
use crate::requests::origin::Origin;
use crate::requests::{NewRequest, Router};

/// The maximum number of requests that wait for one store.
const WAITING_REQUESTS_MAX: usize = 8_192;

impl Router<'_> {
    pub(crate) fn use_store(&mut self, call: CallId, store: StoreName, timeout_ms: u64) {
        let (origin, node) = (Origin::Call(call), self.node().clone());
        let request = self.own_request(origin, node, Some(store), Request::IsReplica, timeout_ms);
        if let Some(request) = self.unless_awaiting(request, true) {
            self.dispatch(request);
        }
    }

    /// Returns the request, unless it waits for its store. A request that changes a store has it created.
    pub(super) fn unless_store_is_new(&mut self, request: NewRequest) -> Option<NewRequest> {
        use RequestEffect::{OpensSession, Uploads, Writes};

        if self.stores.templates.is_empty() {
            return Some(request);
        }
        let creates = matches!(request.body.facts().effect, OpensSession | Writes | Uploads);
        self.unless_awaiting(request, creates)
    }

    fn unless_awaiting(&mut self, request: NewRequest, creates: bool) -> Option<NewRequest> {
        let Some(name) = &request.store else {
            return Some(request);
        };
        if let Some(waiting) = self.requests.new_stores.get_mut(name) {
            if waiting.len() < WAITING_REQUESTS_MAX {
                waiting.push(request);
            } else {
                let message = format!("too many requests wait for the new store {name}");
                let refusal = Refusal::new(RefusalKind::Overloaded, message);
                self.answer(request.origin, Err(refusal));
            }
            return None;
        }
        if !creates || self.stores.get(name).is_some() || !self.stores.has_template_for(name) {
            return Some(request);
        }
        self.out.push(Output::CreateStore(name.clone()));
        self.requests.new_stores.insert(name.clone(), vec![request]);
        None
    }

    pub(crate) fn store_created(&mut self, name: &StoreName, result: &Result<(), Refusal>) {
        for request in self.requests.new_stores.remove(name).unwrap_or_default() {
            // Without the store, the grants of a neighbour could not be checked.
            let checked = match (result, &request.origin) {
                #[cfg(feature = "replicated")]
                (Ok(()), Origin::Link { peer, .. }) => self.check_grants(peer, &request),
                _ => result.clone(),
            };
            match checked {
                Ok(()) => self.execute(request, false),
                Err(refusal) => self.answer(request.origin, Err(refusal)),
            }
        }
    }
}

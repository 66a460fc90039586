//! Resolved values as overlays in the tree. They are visible but never logged, and are removed together with their node
//! or resolver.

use dhlrs_bag::{Attributes, Changes, Content};
use dhlrs_clock::Time;
use dhlrs_resolver::{Bound, Output as ResolverOutput, Request as ResolverRequest, Slot};
use dhlrs_wire::{Refusal, RefusalKind};

use crate::port::{Output, Outputs};
use crate::request::RequestId;
use crate::serving::derived_values::Deriving;
use crate::serving::resolve::{Progress, Resolving, WaitingRead};

impl Resolving<'_> {
    pub(crate) fn resolver_outputs(&mut self, outputs: Vec<ResolverOutput>, out: &mut Outputs) {
        for output in outputs {
            match output {
                ResolverOutput::Start { flight, call } => {
                    out.push(Output::Resolve { flight, call })
                }
                ResolverOutput::Cancel { flight } => out.push(Output::CancelResolve(flight)),
                ResolverOutput::Answer { reader, result } => {
                    self.waiting.answers.push_back((reader, result));
                }
                ResolverOutput::Store { slot, content } => {
                    self.show(&slot, Some(content.as_ref().clone()), out);
                }
                ResolverOutput::Unstore { slot } => self.show(&slot, None, out),
                ResolverOutput::Due { slot } => self.waiting.due.push_back(slot),
                ResolverOutput::Failed { slot, error } => {
                    let what = self.describe(&slot);
                    out.push(Output::Warning(format!("resolving {what} failed: {error}")));
                }
            }
        }
    }

    /// Sets or removes a resolved value in the tree. The change joins a commit group without a record.
    fn show(&mut self, slot: &Slot, content: Option<Content>, out: &mut Outputs) {
        if !self.state.is_open() {
            return;
        }
        let path = match slot {
            Slot::Missing(path) => path.clone(),
            Slot::Node(id) => match self.state.head.bag.node_by_id(*id) {
                Some(node) => node.path(),
                None => return,
            },
        };
        // A derived value takes precedence over a resolver.
        if self.derivations.covers(&path) {
            return;
        }
        match self.state.head.bag.set_overlay(&path, content) {
            Ok(list) => Deriving {
                state: self.state,
                derivations: self.derivations,
                triggers: self.triggers,
            }
            .overlays_changed(list),
            Err(error) => {
                out.push(Output::Warning(format!(
                    "a resolved value cannot be shown: {error}"
                )));
            }
        }
    }

    fn describe(&self, slot: &Slot) -> String {
        match slot {
            Slot::Missing(path) => path.to_string(),
            Slot::Node(id) => self
                .state
                .published
                .tree
                .node_by_id(*id)
                .map_or_else(|| id.to_string(), |node| node.path().to_string()),
        }
    }

    /// Forgets the cached values of nodes that are not stored, after an `invalidate` of their paths.
    pub fn reset_missing(&mut self, out: &mut Outputs) {
        let mut outputs = Vec::new();
        for path in std::mem::take(&mut self.waiting.resets) {
            let slot = Slot::Missing(path);
            self.resolvers.invalidate(&slot, &mut outputs);
        }
        self.resolver_outputs(outputs, out);
    }

    /// Forgets the cached values that changes of the tree make invalid.
    pub fn resolvers_see(&mut self, now: Time, changes: &Changes, out: &mut Outputs) {
        let mut outputs = Vec::new();
        let bound = Bound {
            bindings: &self.state.config.bindings,
            own: &self.state.head.materialised,
        };
        self.resolvers
            .see(&changes.list, &self.state.head.bag, bound, &mut outputs);
        self.resolver_outputs(outputs, out);
        self.answer_readers(now, out);
    }

    pub fn resolver_tick(&mut self, now: Time, out: &mut Outputs) {
        let mut outputs = Vec::new();
        self.resolvers.tick(now, &mut outputs);
        self.resolver_outputs(outputs, out);
        while let Some(slot) = self.waiting.due.pop_front() {
            self.revalidate(now, &slot, out);
        }
        self.answer_readers(now, out);
    }

    fn revalidate(&mut self, now: Time, slot: &Slot, out: &mut Outputs) {
        let tree = self.state.published.tree.clone();
        let node = match slot {
            Slot::Node(id) => tree.node_by_id(*id),
            Slot::Missing(path) => tree.node(path),
        };
        let place = match (slot, &node) {
            (Slot::Missing(path), _) => path.clone(),
            (Slot::Node(_), Some(node)) => node.path(),
            (Slot::Node(_), None) => return,
        };
        let none = Attributes::new();
        let bound = Bound {
            bindings: &self.state.config.bindings,
            own: &self.state.head.materialised,
        };
        let Some(source) = bound.source_of(&tree, slot, node.as_ref()) else {
            return;
        };
        let attributes = node.as_ref().map_or(&none, |node| node.attributes());
        let request = ResolverRequest {
            slot,
            path: &place,
            source,
            attributes,
            arguments: &none,
        };
        let mut outputs = Vec::new();
        self.resolvers.revalidate(now, &request, &mut outputs);
        self.resolver_outputs(outputs, out);
    }

    pub fn waiting_tick(&mut self, now: Time, out: &mut Outputs) {
        let late = |read: &WaitingRead| read.progress.deadline_ms <= now.monotonic_ms;
        let reads = self.waiting.reads.iter();
        let ids: Vec<RequestId> = reads
            .filter(|(_, read)| late(read))
            .map(|(id, _)| *id)
            .collect();
        for id in ids {
            self.stop_waiting(now, id, out);
            let refusal = Refusal::new(RefusalKind::Timeout, "the resolver did not answer in time");
            out.push(Output::Answer {
                id,
                result: Err(refusal),
            });
        }
    }

    pub fn stop_waiting(&mut self, now: Time, id: RequestId, out: &mut Outputs) {
        if let Some(waiting) = self.waiting.reads.remove(&id) {
            self.leave_resolvers(&waiting.progress, out);
            self.answer_readers(now, out);
        }
    }

    pub(super) fn leave_resolvers(&mut self, progress: &Progress, out: &mut Outputs) {
        let mut outputs = Vec::new();
        for reader in &progress.readers {
            self.waiting.readers.remove(reader);
            self.resolvers.reader_gone(*reader, &mut outputs);
        }
        self.resolver_outputs(outputs, out);
    }

    /// Forgets all cached values after the store was fenced, because the new head has no overlays.
    pub fn forget_resolved(&mut self, now: Time, out: &mut Outputs) {
        let mut outputs = Vec::new();
        self.resolvers.forget_where(|_| true, &mut outputs);
        self.resolver_outputs(outputs, out);
        self.answer_readers(now, out);
    }
}

//! Reads that run resolvers: for the node at the path, and for every node on the way to it, within the deadline.
//!
//! A read that waits for a resolver is parked in this module. When the answer comes, the read starts again at the
//! beginning of its path, with all answers that it has received so far.

mod notes;
mod overlays;
mod resolved_rows;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use dhlrs_bag::{Attributes, BagNode, Content, marks};
use dhlrs_clock::Time;
use dhlrs_path::Path;
use dhlrs_resolver::{
    Bound, FlightId, LazyNode, Read as Resolution, Request as ResolverRequest, ResolveError,
    ResolveErrorKind, Resolvers, Slot, Trail,
};
use dhlrs_trigger::Triggers;
use dhlrs_wire::{Read, Refusal, RefusalKind, Reply, Selection, View};

use crate::port::{Output, Outputs};
use crate::request::{Caller, RequestId};
use crate::serving::derivations::Derivations;
use crate::serving::reads::Reads;
use crate::serving::resolve::resolved_rows::Located;
use crate::state::State;

/// The maximum number of reads that wait for a resolver.
const WAITING_READS_MAX: usize = 65_536;

#[derive(Debug, Default)]
pub(crate) struct Waiting {
    pub(crate) reads: BTreeMap<RequestId, WaitingRead>,
    /// Answers of resolvers that the reads have not received yet, the oldest first.
    pub(crate) answers: VecDeque<(RequestId, Result<Arc<Content>, ResolveError>)>,
    /// Paths of unstored, resolver-bound nodes whose cached values must be discarded.
    pub(crate) resets: Vec<Path<'static>>,
    /// Nodes whose refresh interval has passed.
    pub(crate) due: VecDeque<Slot>,
}

#[derive(Debug)]
pub(crate) struct WaitingRead {
    caller: Caller,
    purpose: Purpose,
    pub(crate) deadline_ms: u64,
    /// The resolver results that the read has received, so that it calls no resolver twice.
    had: BTreeMap<Slot, Arc<Content>>,
    waits_for: Slot,
}

#[derive(Debug)]
enum Purpose {
    Read(Box<Read>),
    Refresh,
}

impl Waiting {
    pub(crate) fn next_deadline_ms(&self) -> Option<u64> {
        self.reads.values().map(|read| read.deadline_ms).min()
    }
}

/// The parts of a store that resolvers work with.
#[derive(Debug)]
pub(crate) struct Resolving<'a> {
    pub(crate) state: &'a mut State,
    pub(crate) resolvers: &'a mut Resolvers,
    pub(crate) waiting: &'a mut Waiting,
    pub(crate) reads: &'a mut Reads,
    pub(crate) derivations: &'a mut Derivations,
    pub(crate) triggers: &'a Triggers,
}

impl Resolving<'_> {
    pub(crate) fn read(
        &mut self,
        now: Time,
        id: RequestId,
        caller: &Caller,
        timeout_ms: u64,
        read: Read,
        out: &mut Outputs,
    ) {
        if self.state.is_opening() {
            let result = Err(self.state.unavailable());
            out.push(Output::Answer { id, result });
            return;
        }
        let deadline_ms = now.monotonic_ms.saturating_add(timeout_ms);
        let purpose = Purpose::Read(Box::new(read));
        self.go_on_reading(
            now,
            id,
            caller.clone(),
            purpose,
            deadline_ms,
            BTreeMap::new(),
            out,
        );
    }

    #[expect(clippy::too_many_arguments, reason = "the parts of a waiting read")]
    fn go_on_reading(
        &mut self,
        now: Time,
        id: RequestId,
        caller: Caller,
        purpose: Purpose,
        deadline_ms: u64,
        mut had: BTreeMap<Slot, Arc<Content>>,
        out: &mut Outputs,
    ) {
        let Purpose::Read(read) = purpose else { return };
        let located = match &read.selection {
            Selection::Pattern(pattern) => self.matches(pattern, read.view),
            Selection::Path(path) => {
                self.locate(now, (id, &caller), path, &read, deadline_ms, &mut had, out)
            }
        };
        let result = match located {
            Ok(Located::Waits(waits_for)) => {
                if self.waiting.reads.len() >= WAITING_READS_MAX {
                    self.leave_resolvers(now, id, out);
                    let message = "too many reads are waiting for resolvers: try again";
                    Err(Refusal::new(RefusalKind::Overloaded, message))
                } else {
                    let purpose = Purpose::Read(read);
                    let waiting = WaitingRead {
                        caller,
                        purpose,
                        deadline_ms,
                        had,
                        waits_for,
                    };
                    self.waiting.reads.insert(id, waiting);
                    return;
                }
            }
            Ok(Located::Here(source)) => {
                let examined = read.has_several_rows().then(|| read.clone());
                let mut reply = self.reads.first_page(now, &caller, *read, *source);
                if let (Reply::Page(page), Some(read)) = (&mut reply, &examined) {
                    let note = self.read_note(read, &page.rows);
                    page.notes.extend(note);
                }
                Ok(reply)
            }
            Ok(Located::Missing) => Ok(Reply::Page(Box::new(dhlrs_wire::Page {
                revision: self.state.revision(),
                rows: Vec::new(),
                next: None,
                notes: Vec::new(),
            }))),
            Err(refusal) => Err(refusal),
        };
        out.push(Output::Answer { id, result });
    }

    /// Whether a read of this path runs a resolver.
    pub(crate) fn is_resolved(&self, path: &Path<'_>) -> Result<bool, Refusal> {
        let trail = Trail::new(self.state.published.tree.clone(), path);
        Ok(!self.derivations.covers(path) && self.next_resolver(&trail)?.is_some())
    }

    /// Follows a path. If the read requests resolution, resolves every node along the path, including the last node.
    #[expect(clippy::too_many_arguments, reason = "the parts of a waiting read")]
    fn locate(
        &mut self,
        now: Time,
        (reader, caller): (RequestId, &Caller),
        path: &Path<'static>,
        read: &Read,
        deadline_ms: u64,
        had: &mut BTreeMap<Slot, Arc<Content>>,
        out: &mut Outputs,
    ) -> Result<Located, Refusal> {
        let mut trail = Trail::new(self.state.published.tree.clone(), path);
        // A waiting read starts again on a newer tree.
        caller.check_read(&trail.tree, &Path::ROOT)?;
        let mut root = None;
        // A derived value takes precedence over a resolver.
        let resolves = read.view == View::Resolve && !self.derivations.covers(path);
        while resolves && let Some(lazy) = self.next_resolver(&trail)? {
            let content = match had.get(&lazy.slot) {
                Some(content) => content.clone(),
                None => {
                    let none = Attributes::new();
                    let arguments = if trail.ends_at(&lazy) {
                        &read.arguments
                    } else {
                        &none
                    };
                    match self.ask_resolver(now, reader, &lazy, arguments, deadline_ms, out) {
                        Resolution::Ready(Ok(content)) => content,
                        Resolution::Ready(Err(error)) => return Err(refusal(&lazy.place, &error)),
                        Resolution::Pending => return Ok(Located::Waits(lazy.slot)),
                    }
                }
            };
            had.insert(lazy.slot.clone(), content.clone());
            let (inside, row) = self.enter(&trail, &lazy, &content)?;
            caller.check_read(&inside.tree, &lazy.place)?;
            trail = inside;
            root = Some(row);
        }
        self.found(trail, root, read.view)
    }

    /// Returns the cache slot of the resolver that provides the value at a path. A local binding takes precedence over
    /// the node's own resolver. `None`: no resolver provides the value.
    pub(crate) fn slot_of(&self, path: &Path<'_>, node: Option<&BagNode<'_>>) -> Option<Slot> {
        let place = node.map(BagNode::path);
        if self.derivations.covers(place.as_ref().unwrap_or(path)) {
            return None;
        }
        self.bound().slot_of(&self.state.published.tree, path, node)
    }

    /// Returns the bindings of the configuration, without the nodes that were materialised.
    pub(crate) fn bound(&self) -> Bound<'_> {
        Bound {
            bindings: &self.state.config.bindings,
            own: &self.state.head.materialised,
        }
    }

    fn ask_resolver(
        &mut self,
        now: Time,
        reader: RequestId,
        lazy: &LazyNode<'_>,
        arguments: &Attributes,
        deadline_ms: u64,
        out: &mut Outputs,
    ) -> Resolution {
        let bound = Bound {
            bindings: &self.state.config.bindings,
            own: &self.state.head.materialised,
        };
        let Some(source) = lazy.source(bound, &self.state.published.tree) else {
            let error = ResolveError::new(ResolveErrorKind::Gone, "the resolver no longer exists");
            return Resolution::Ready(Err(error));
        };
        let none = Attributes::new();
        let request = ResolverRequest {
            slot: &lazy.slot,
            path: &lazy.place,
            source,
            attributes: lazy.node.as_ref().map_or(&none, |node| node.attributes()),
            arguments,
        };
        let mut outputs = Vec::new();
        let read = self
            .resolvers
            .read(now, &request, reader.0, deadline_ms, &mut outputs);
        self.resolver_outputs(outputs, out);
        read
    }

    pub(crate) fn refresh(
        &mut self,
        now: Time,
        id: RequestId,
        caller: &Caller,
        timeout_ms: u64,
        path: &Path<'static>,
        out: &mut Outputs,
    ) {
        if self.state.is_opening() {
            let result = Err(self.state.unavailable());
            out.push(Output::Answer { id, result });
            return;
        }
        let tree = self.state.published.tree.clone();
        let placed = marks::by_numbers(&tree, path);
        let target = placed.as_ref().unwrap_or(path).without_query();
        let node = tree.node(&target);
        let Some(slot) = self.slot_of(&target, node.as_ref()) else {
            let refusal = match node {
                Some(_) if target.is_root() => {
                    Refusal::new(RefusalKind::Invalid, "the root has no resolver")
                }
                Some(node) => {
                    let mut around = node.ancestors();
                    let giver = around.find(|bag| self.slot_of(&bag.path(), Some(bag)).is_some());
                    let message = match giver.filter(|_| node.is_overlay()) {
                        Some(giver) => {
                            let giver = giver.path();
                            format!("{target} is part of a resolver's result: refresh {giver}")
                        }
                        None => format!("{target} has no resolver"),
                    };
                    Refusal::new(RefusalKind::Invalid, message)
                }
                None => match self.state.config.bindings.of(&target, true) {
                    Some(binding) => {
                        let message = format!(
                            "the resolver of {} runs only for existing bag nodes, and {target} is missing",
                            binding.pattern()
                        );
                        Refusal::new(RefusalKind::Missing, message)
                    }
                    None => Refusal::no_node(target),
                },
            };
            out.push(Output::Answer {
                id,
                result: Err(refusal),
            });
            return;
        };
        let mut outputs = Vec::new();
        self.resolvers.invalidate(&slot, &mut outputs);
        self.resolver_outputs(outputs, out);
        let deadline_ms = now.monotonic_ms.saturating_add(timeout_ms);
        let lazy = LazyNode {
            taken: target.depth(),
            place: node
                .as_ref()
                .map_or_else(|| target.clone().into_owned(), BagNode::path),
            node,
            slot,
            named: None,
        };
        let none = Attributes::new();
        let read = self.ask_resolver(now, id, &lazy, &none, deadline_ms, out);
        let result = match read {
            Resolution::Ready(Ok(_)) => Ok(Reply::Done),
            Resolution::Ready(Err(error)) => Err(refusal(&target, &error)),
            Resolution::Pending => {
                let waiting = WaitingRead {
                    caller: caller.clone(),
                    purpose: Purpose::Refresh,
                    deadline_ms,
                    had: BTreeMap::new(),
                    waits_for: lazy.slot,
                };
                self.waiting.reads.insert(id, waiting);
                return;
            }
        };
        out.push(Output::Answer { id, result });
    }

    pub(crate) fn resolved(
        &mut self,
        now: Time,
        flight: FlightId,
        result: Result<Content, ResolveError>,
        out: &mut Outputs,
    ) {
        let mut outputs = Vec::new();
        self.resolvers.resolved(now, flight, result, &mut outputs);
        self.resolver_outputs(outputs, out);
        self.answer_readers(now, out);
    }

    /// Gives the resolvers' answers to the reads that wait for them.
    pub(crate) fn answer_readers(&mut self, now: Time, out: &mut Outputs) {
        while let Some((id, result)) = self.waiting.answers.pop_front() {
            let Some(waiting) = self.waiting.reads.remove(&id) else {
                continue;
            };
            let WaitingRead {
                caller,
                purpose,
                deadline_ms,
                mut had,
                waits_for,
            } = waiting;
            match (result, purpose) {
                (Err(error), _) => {
                    let path = match &waits_for {
                        Slot::Missing(path) => path.clone(),
                        Slot::Node(node) => self
                            .state
                            .published
                            .tree
                            .node_by_id(*node)
                            .map_or_else(Path::default, |node| node.path()),
                    };
                    let result = Err(refusal(&path, &error));
                    out.push(Output::Answer { id, result });
                }
                (Ok(_), Purpose::Refresh) => out.push(Output::Answer {
                    id,
                    result: Ok(Reply::Done),
                }),
                (Ok(content), purpose) => {
                    had.insert(waits_for, content);
                    self.go_on_reading(now, id, caller, purpose, deadline_ms, had, out);
                }
            }
        }
    }
}

fn refusal(path: &Path<'_>, error: &ResolveError) -> Refusal {
    let kind = match error.kind() {
        ResolveErrorKind::Timeout => RefusalKind::Timeout,
        ResolveErrorKind::Overloaded => RefusalKind::Overloaded,
        ResolveErrorKind::Unavailable => RefusalKind::Unavailable,
        ResolveErrorKind::Denied => RefusalKind::Denied,
        ResolveErrorKind::TooLarge => RefusalKind::TooLarge,
        _ => RefusalKind::Resolver,
    };
    Refusal::new(kind, format!("{path} cannot be resolved: {error}"))
}

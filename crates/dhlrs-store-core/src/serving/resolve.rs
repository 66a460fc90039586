//! Reads that run resolvers: on the way to the path, at the path and below it, within the deadline.
//!
//! A read that waits for resolvers is parked in this module. When their answers have come, the read starts again at the
//! beginning of its path, with all answers that it has received so far.

mod overlays;
mod resolved_rows;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use dhlrs_bag::{Attributes, BagNode, Content, marks};
use dhlrs_clock::Time;
use dhlrs_path::Path;
use dhlrs_resolver::{
    Bound, FlightId, LazyDocument, LazyNode, Read as Resolution, Request as ResolverRequest,
    ResolveError, ResolveErrorKind, Resolvers, Slot, Trail,
};
use dhlrs_trigger::Triggers;
use dhlrs_wire::{Note, NoteKind, Read, Refusal, RefusalKind, Reply, Selection, View};

use crate::port::{Output, Outputs};
use crate::request::{Caller, RequestId};
use crate::serving::derivations::Derivations;
use crate::serving::reads::Reads;
use crate::serving::resolve::resolved_rows::{Located, trail_refusal};
use crate::state::State;

/// The maximum number of reads that wait for a resolver.
const WAITING_READS_MAX: usize = 65_536;
/// The maximum number of resolvers that one read waits for at once.
const READ_FLIGHTS_MAX: usize = 256;

#[derive(Debug, Default)]
pub struct Waiting {
    pub reads: BTreeMap<RequestId, WaitingRead>,
    /// The waits of the reads, by their reader numbers, each with the slot and the path that it waits for.
    readers: BTreeMap<u64, (RequestId, Slot, Path<'static>)>,
    last_reader: u64,
    /// Answers of resolvers that the readers have not received yet, the oldest first.
    pub answers: VecDeque<(u64, Result<Arc<Content>, ResolveError>)>,
    /// Paths of unstored, resolver-bound nodes whose cached values must be discarded.
    pub resets: Vec<Path<'static>>,
    /// Nodes whose refresh interval has passed.
    pub due: VecDeque<Slot>,
}

#[derive(Debug)]
pub struct WaitingRead {
    caller: Caller,
    progress: Progress,
    /// `None`: the request is a refresh.
    read: Option<Box<Read>>,
}

#[derive(Debug)]
struct Progress {
    id: RequestId,
    timeout_ms: u64,
    deadline_ms: u64,
    /// The resolver results that the read has received, so that it calls no resolver twice.
    had: BTreeMap<Slot, Arc<Content>>,
    /// The reader numbers of the answers that the read waits for.
    readers: BTreeSet<u64>,
}

impl Progress {
    fn new(now: Time, id: RequestId, timeout_ms: u64) -> Self {
        Self {
            id,
            timeout_ms,
            deadline_ms: now.monotonic_ms.saturating_add(timeout_ms),
            had: BTreeMap::new(),
            readers: BTreeSet::new(),
        }
    }
}

impl Waiting {
    pub fn next_deadline_ms(&self) -> Option<u64> {
        self.reads
            .values()
            .map(|read| read.progress.deadline_ms)
            .min()
    }
}

/// The parts of a store that resolvers work with.
#[derive(Debug)]
pub struct Resolving<'a> {
    pub state: &'a mut State,
    pub resolvers: &'a mut Resolvers,
    pub waiting: &'a mut Waiting,
    pub reads: &'a mut Reads,
    pub derivations: &'a mut Derivations,
    pub triggers: &'a Triggers,
}

impl Resolving<'_> {
    pub fn read(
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
        let progress = Progress::new(now, id, timeout_ms);
        self.go_on_reading(now, caller.clone(), read, progress, out);
    }

    fn go_on_reading(
        &mut self,
        now: Time,
        caller: Caller,
        read: Read,
        mut progress: Progress,
        out: &mut Outputs,
    ) {
        let id = progress.id;
        let located = match &read.selection {
            Selection::Pattern(pattern) => self.matches(pattern, read.view),
            Selection::Path(path) => self.locate(now, &caller, path, &read, &mut progress, out),
        };
        let result = match located {
            Ok(Located::Waits) if self.waiting.reads.len() >= WAITING_READS_MAX => {
                let message = "too many reads are waiting for resolvers: try again";
                Err(Refusal::new(RefusalKind::Overloaded, message))
            }
            Ok(Located::Waits) => {
                let waiting = WaitingRead {
                    caller,
                    progress,
                    read: Some(Box::new(read)),
                };
                self.waiting.reads.insert(id, waiting);
                return;
            }
            Ok(Located::Here(source)) => {
                let note = self.derived_note(&read);
                let mut reply = self.reads.first_page(now, &caller, read, *source);
                if let Reply::Page(page) = &mut reply {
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
        self.leave_resolvers(&progress, out);
        out.push(Output::Answer { id, result });
    }

    fn derived_note(&self, read: &Read) -> Option<Note> {
        let (Selection::Path(top), View::Stored, 1..) = (&read.selection, read.view, read.depth)
        else {
            return None;
        };
        let path = self
            .derivations
            .paths()
            .find(|path| path.starts_with(top))?;
        let message = format!("derived values are left out, such as `{path}`");
        Some(Note::new(NoteKind::DerivedLeftOut, path, message))
    }

    /// Whether a read of this path runs a resolver.
    pub fn is_resolved(&self, path: &Path<'_>) -> Result<bool, Refusal> {
        let trail = Trail::new(self.state.published.tree.clone(), path);
        Ok(!self.derivations.covers(path) && self.next_resolver(&trail)?.is_some())
    }

    /// Follows a path, and runs the resolvers that the read's view asks for.
    fn locate(
        &mut self,
        now: Time,
        caller: &Caller,
        path: &Path<'static>,
        read: &Read,
        progress: &mut Progress,
        out: &mut Outputs,
    ) -> Result<Located, Refusal> {
        let mut trail = Trail::new(self.state.published.tree.clone(), path);
        // A waiting read starts again on a newer tree.
        caller.check_read(&trail.tree, &Path::ROOT)?;
        let mut root = None;
        let none = Attributes::new();
        // A derived value takes precedence over a resolver.
        let resolves =
            matches!(read.view, View::Resolve | View::Listing) && !self.derivations.covers(path);
        while resolves && let Some(lazy) = self.next_resolver(&trail)? {
            let arguments = if trail.ends_at(&lazy) {
                &read.arguments
            } else {
                &none
            };
            let Some(content) = self.result_of(now, &lazy, arguments, progress, out)? else {
                return Ok(Located::Waits);
            };
            let (inside, row) = self.enter(&trail, &lazy, &content)?;
            caller.check_read(&inside.tree, &lazy.place)?;
            trail = inside;
            root = Some(row);
        }
        if !resolves || read.view == View::Listing || read.depth == 0 {
            return self.found(trail, root, read.view);
        }
        let mut document = LazyDocument::new(trail, read.depth, self.resolvers.registry())
            .map_err(trail_refusal)?;
        loop {
            let below = document.resolvers(self.bound(), |path| self.derivations.covers(path));
            let mut results = Vec::new();
            for lazy in below.map_err(trail_refusal)? {
                if progress.readers.len() < READ_FLIGHTS_MAX {
                    let result = self.result_of(now, &lazy, &none, progress, out)?;
                    results.extend(result.map(|content| (lazy.place, content)));
                }
            }
            if !progress.readers.is_empty() {
                return Ok(Located::Waits);
            }
            if results.is_empty() {
                return self.found(document.trail, root, read.view);
            }
            document.fill(results).map_err(trail_refusal)?;
        }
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

    /// Returns the result of a resolver. `None`: the read now waits for it.
    fn result_of(
        &mut self,
        now: Time,
        lazy: &LazyNode<'_>,
        arguments: &Attributes,
        progress: &mut Progress,
        out: &mut Outputs,
    ) -> Result<Option<Arc<Content>>, Refusal> {
        if let Some(content) = progress.had.get(&lazy.slot) {
            return Ok(Some(content.clone()));
        }
        let bound = Bound {
            bindings: &self.state.config.bindings,
            own: &self.state.head.materialised,
        };
        let Some(source) = lazy.source(bound, &self.state.published.tree) else {
            let error = ResolveError::new(ResolveErrorKind::Gone, "the resolver no longer exists");
            return Err(refusal(&lazy.place, &error));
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
        self.waiting.last_reader += 1;
        let reader = self.waiting.last_reader;
        let read = self
            .resolvers
            .read(now, &request, reader, progress.deadline_ms, &mut outputs);
        self.resolver_outputs(outputs, out);
        let Resolution::Ready(result) = read else {
            let wait = (progress.id, lazy.slot.clone(), lazy.place.clone());
            self.waiting.readers.insert(reader, wait);
            progress.readers.insert(reader);
            return Ok(None);
        };
        let content = result.map_err(|error| refusal(&lazy.place, &error))?;
        progress.had.insert(lazy.slot.clone(), content.clone());
        Ok(Some(content))
    }

    pub fn refresh(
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
        let mut progress = Progress::new(now, id, timeout_ms);
        let lazy = LazyNode {
            taken: target.depth(),
            place: node
                .as_ref()
                .map_or_else(|| target.clone().into_owned(), BagNode::path),
            node,
            slot,
            named: None,
        };
        let result = match self.result_of(now, &lazy, &Attributes::new(), &mut progress, out) {
            Ok(Some(_)) => Ok(Reply::Done),
            Err(refusal) => Err(refusal),
            Ok(None) => {
                let waiting = WaitingRead {
                    caller: caller.clone(),
                    progress,
                    read: None,
                };
                self.waiting.reads.insert(id, waiting);
                return;
            }
        };
        out.push(Output::Answer { id, result });
    }

    pub fn resolved(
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
        while let Some((reader, result)) = self.waiting.answers.pop_front() {
            let Some((id, slot, place)) = self.waiting.readers.remove(&reader) else {
                continue;
            };
            let Some(mut waiting) = self.waiting.reads.remove(&id) else {
                continue;
            };
            waiting.progress.readers.remove(&reader);
            let result = result.map(|content| waiting.progress.had.insert(slot, content));
            if let Err(error) = result {
                self.leave_resolvers(&waiting.progress, out);
                let result = Err(refusal(&place, &error));
                out.push(Output::Answer { id, result });
            } else if !waiting.progress.readers.is_empty() {
                self.waiting.reads.insert(id, waiting);
            } else if let Some(read) = waiting.read {
                // A document with many resolvers gets its timeout for each batch.
                let progress = &mut waiting.progress;
                if progress.had.len() >= READ_FLIGHTS_MAX {
                    progress.deadline_ms = now.monotonic_ms.saturating_add(progress.timeout_ms);
                    out.push(Output::Prolonged(id));
                }
                self.go_on_reading(now, waiting.caller, *read, waiting.progress, out);
            } else {
                let result = Ok(Reply::Done);
                out.push(Output::Answer { id, result });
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

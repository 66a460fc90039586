//! The resolver that reads a node of another process. It reads page by page, and assembles the pages into a value or a
//! branch.

use std::collections::BTreeMap;

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Branch, Content, Label, Row};
use dhlrs_path::{Address, DEPTH_MAX, StoreName};
use dhlrs_resolver::{Call, FlightId, ResolveError, ResolveErrorKind};
use dhlrs_store::Input as StoreInput;
use dhlrs_wire::{
    Answer, Page, Read, ReadRow, ReadTree, Refusal, RefusalKind, Reply, Request, Selection, View,
};

use crate::requests::Router;
use crate::requests::origin::Requester;

/// The registered name of the resolver that reads a node of another process.
pub const REMOTE_RESOLVER: &str = "remote";

/// Maximum number of nodes in a resolved branch.
const RESOLVED_NODES_MAX: usize = 100_000;
/// Maximum size in bytes of a resolved branch while it is read. The resolver's own limit decides whether the branch may
/// enter the tree.
const RESOLVED_BYTES_MAX: usize = 16 << 20;

#[derive(Debug, Default)]
pub(crate) struct RemoteReads {
    reads: BTreeMap<(StoreName, FlightId), Reading>,
}

#[derive(Debug)]
struct Reading {
    address: Address,
    deadline_ms: u64,
    rows: Vec<ReadRow>,
    /// Estimated size of `rows` in bytes.
    bytes: usize,
}

impl Reading {
    fn is_too_large(&self) -> bool {
        self.rows.len() > RESOLVED_NODES_MAX || self.bytes > RESOLVED_BYTES_MAX
    }
}

impl RemoteReads {
    pub(crate) fn begin(
        &mut self,
        router: &mut Router<'_>,
        store: StoreName,
        flight: FlightId,
        call: Call,
    ) {
        let Some(address) = call.address else {
            let message = "the remote resolver was given no address";
            let result = Err(ResolveError::new(ResolveErrorKind::Failed, message));
            return router.store_input(&store, StoreInput::Resolved { flight, result });
        };
        let read = Read {
            selection: Selection::Path(address.path().clone()),
            depth: u16::try_from(DEPTH_MAX).unwrap_or(u16::MAX),
            view: View::Resolve,
            arguments: dhlrs_bag::Attributes::new(),
            tree: ReadTree::Present,
        };
        let reading = Reading {
            address,
            deadline_ms: call.deadline_ms,
            rows: Vec::new(),
            bytes: 0,
        };
        let target = reading.address.store().clone();
        self.reads.insert((store.clone(), flight), reading);
        let timeout_ms = call
            .deadline_ms
            .saturating_sub(router.now.monotonic_ms)
            .max(1);
        let origin = Requester::Resolver { store, flight };
        let request = Request::Read(Box::new(read));
        router.request(origin, &target, request, timeout_ms);
    }

    /// Cancels a remote read. Returns `false` if the call belongs to another resolver.
    pub(crate) fn cancel(&mut self, store: &StoreName, flight: FlightId) -> bool {
        // The request continues, and its answer is ignored. A read of a few pages ends by itself.
        self.reads.remove(&(store.clone(), flight)).is_some()
    }

    pub(crate) fn answered(
        &mut self,
        router: &mut Router<'_>,
        store: &StoreName,
        flight: FlightId,
        result: Answer,
    ) {
        let key = (store.clone(), flight);
        let Some(mut reading) = self.reads.remove(&key) else {
            return;
        };
        let next = match result {
            Ok(Reply::Page(page)) => {
                let Page { rows, next, .. } = *page;
                if rows.is_empty() && next.is_some() {
                    // An endless series of empty pages would keep this process busy until the deadline.
                    let message = format!("{} sent a page without rows", reading.address);
                    let result = Err(ResolveError::new(ResolveErrorKind::Failed, &message));
                    return router.store_input(store, StoreInput::Resolved { flight, result });
                }
                reading.bytes += rows.iter().map(ReadRow::encoded_bytes).sum::<usize>();
                reading.rows.extend(rows);
                next
            }
            Ok(_) => None,
            Err(refusal) => {
                let result = Err(resolve_error(&reading.address, &refusal));
                return router.store_input(store, StoreInput::Resolved { flight, result });
            }
        };
        match next {
            Some(cursor) if !reading.is_too_large() => {
                let timeout_ms = reading
                    .deadline_ms
                    .saturating_sub(router.now.monotonic_ms)
                    .max(1);
                let target = reading.address.store().clone();
                self.reads.insert(key, reading);
                let origin = Requester::Resolver {
                    store: store.clone(),
                    flight,
                };
                let request = Request::NextPage(cursor);
                router.request(origin, &target, request, timeout_ms);
            }
            Some(_) => {
                let message = format!(
                    "{} has more than {RESOLVED_NODES_MAX} bag nodes or {RESOLVED_BYTES_MAX} bytes",
                    reading.address
                );
                let result = Err(ResolveError::new(ResolveErrorKind::TooLarge, &message));
                router.store_input(store, StoreInput::Resolved { flight, result });
            }
            None => {
                let result = content(reading);
                router.store_input(store, StoreInput::Resolved { flight, result });
            }
        }
    }
}

fn content(reading: Reading) -> Result<Content, ResolveError> {
    let Reading { address, rows, .. } = reading;
    let mut rows = rows.into_iter();
    let Some(top) = rows.next() else {
        let message = format!("there is no node {address}");
        return Err(ResolveError::new(ResolveErrorKind::Failed, &message));
    };
    if let Some(value) = top.value {
        return Ok(Content::Value(value));
    }
    let malformed = |error: &dyn std::fmt::Display| {
        let message = format!("{address} is not a branch: {error}");
        ResolveError::new(ResolveErrorKind::Failed, &message)
    };
    let mut branch = Vec::new();
    // A result cannot carry the mark of a list, so only the labels 0, 1, 2 … make it read as one.
    let is_list = Shape::of(&top.attributes) == Some(Shape::List);
    let mut positions = 0_u64..;
    for mut row in rows {
        if is_list && row.depth == 1 && marks::is_item(&row.name) {
            row.name = positions.next().unwrap_or_default().to_string();
        }
        let label = Label::new(&row.name).map_err(|error| malformed(&error))?;
        let ReadRow {
            depth,
            value,
            attributes,
            ..
        } = row;
        // Do not copy the other process's resolvers. The rows already contain the resolved values.
        let depth = depth.saturating_sub(1);
        branch.push(Row {
            depth,
            label,
            value,
            attributes,
            resolver: None,
        });
    }
    Branch::from_rows(branch)
        .map(Content::Branch)
        .map_err(|error| malformed(&error))
}

fn resolve_error(address: &Address, refusal: &Refusal) -> ResolveError {
    let kind = match refusal.kind() {
        RefusalKind::Timeout => ResolveErrorKind::Timeout,
        RefusalKind::Denied => ResolveErrorKind::Denied,
        RefusalKind::NoRoute | RefusalKind::Unavailable | RefusalKind::Overloaded => {
            ResolveErrorKind::Unavailable
        }
        _ => ResolveErrorKind::Failed,
    };
    ResolveError::new(kind, &format!("reading {address}: {refusal}"))
}

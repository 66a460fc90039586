//! A session, which turns requests into replies and holds all protocol state.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, atomic::AtomicBool},
};

use dhlrs_bag::{Bag, NodeId, Snapshot};

use crate::{
    counter::Counters, error::ErrorClass, handle::Handle, json::Json, limits::LINE_BYTES_MAX,
    request::Request, writer::Writer,
};

/// One session of the protocol. It holds the bags, keyed by handle, and their subscribers, the clock and the resolvers.
///
/// The result of a request depends only on the earlier requests. No request causes a panic, and memory use is bounded.
pub struct Session {
    pub(crate) handles: BTreeMap<String, Handle>,
    pub(crate) events: Vec<String>,
    pub(crate) counters: Counters,
    pub(crate) open: Vec<OpenTransaction>,
    pub(crate) vetoes: BTreeMap<Arc<str>, Arc<AtomicBool>>,
    pub(crate) clock_ms: u64,
    // The number of temporary bags, which are dropped at the end of the request.
    pub(crate) passing: usize,
}

/// A transaction that has begun.
pub(crate) struct OpenTransaction {
    pub(crate) handle: String,
    pub(crate) bag: NodeId,
    /// The tree as it was when the transaction began.
    pub(crate) before: Snapshot,
    /// The changes made so far, as JSON.
    pub(crate) changes: Vec<String>,
}

/// The JSON of an answer.
pub(crate) type Answer = Result<String, ErrorClass>;

/// Returns the reply for an operation that has no result.
pub(crate) fn done() -> Answer {
    Ok("null".to_owned())
}

pub(crate) const FIRST_HANDLE: &str = "0";
/// The placeholder handle for a bag that has lost its handle.
pub(crate) const GONE: &str = "\0";

impl Session {
    /// Creates a session with one empty bag, whose handle is `0`.
    pub fn new() -> Self {
        Self {
            handles: BTreeMap::from([(FIRST_HANDLE.to_owned(), Handle::new(Bag::new()))]),
            events: Vec::new(),
            counters: Counters::default(),
            open: Vec::new(),
            vetoes: BTreeMap::new(),
            clock_ms: 0,
            passing: 0,
        }
    }

    /// Returns the reply to a request line, without a line break. A blank line gets no reply.
    ///
    /// A line of more than [`LINE_BYTES_MAX`](crate::LINE_BYTES_MAX) bytes, or a line that is not a JSON object in
    /// UTF-8, gets the reply `bad-json`.
    pub fn answer(&mut self, line: &[u8]) -> Option<String> {
        let text = match std::str::from_utf8(line) {
            Ok(text) if line.len() <= LINE_BYTES_MAX => text.trim(),
            _ => return Some(self.reply(&Json::Null, Err(ErrorClass::BadJson))),
        };
        if text.is_empty() {
            return None;
        }
        let Some(request @ Json::Object(_)) = Json::parse(text) else {
            return Some(self.reply(&Json::Null, Err(ErrorClass::BadJson)));
        };
        let answered = self.carry_out(&Request::new(&request));
        self.handles.retain(|name, _| !is_passing(name));
        self.passing = 0;
        Some(self.reply(request.get("id").unwrap_or(&Json::Null), answered))
    }

    fn reply(&mut self, id: &Json, answered: Result<String, ErrorClass>) -> String {
        let events = std::mem::take(&mut self.events);
        let mut writer = Writer::new();
        writer.begin_object();
        writer.key("id");
        writer.json(id, true);
        match answered {
            Ok(answer) => {
                writer.key("ok");
                writer.raw(&answer);
            }
            Err(class) => {
                writer.key("err");
                writer.string(class.as_str());
            }
        }
        if !events.is_empty() {
            writer.key("ev");
            writer.raw("[");
            writer.raw(&events.join(","));
            writer.raw("]");
        }
        writer.end_object();
        writer.finish()
    }

    pub(crate) fn handle(&self, name: &str) -> Result<&Handle, ErrorClass> {
        self.handles.get(name).ok_or(ErrorClass::Missing)
    }

    pub(crate) fn handle_mut(&mut self, name: &str) -> Result<&mut Handle, ErrorClass> {
        self.handles.get_mut(name).ok_or(ErrorClass::Missing)
    }

    /// Keeps a bag for the rest of the request, and returns its handle.
    pub(crate) fn keep_passing(&mut self, handle: Handle) -> String {
        let name = format!("{PASSING}{}", self.passing);
        self.passing += 1;
        self.handles.insert(name.clone(), handle);
        name
    }
}

// The prefix of temporary handles. Requests cannot use a handle with this prefix.
const PASSING: char = '\0';

fn is_passing(name: &str) -> bool {
    name.starts_with(PASSING)
}

impl Default for Session {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session")
            .field("handles", &self.handles.len())
            .field("transactions", &self.open.len())
            .finish_non_exhaustive()
    }
}

/// The entry point for fuzzers: runs lines through a [`Session`], and discards the replies.
pub fn fuzz_lines(data: &[u8]) {
    let mut session = Session::new();
    for line in data.split(|byte| *byte == b'\n') {
        let _ = session.answer(line);
    }
}

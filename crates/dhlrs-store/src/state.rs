//! The part that all stores share, whatever their authority: the tree, and everything that reads, watches or forwards it.

pub(crate) mod emitted;
pub(crate) mod head;
pub(crate) mod session;

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::Snapshot;
use dhlrs_clock::{CLOCKS_APART_MS_MAX, Time};
use dhlrs_feed::{FeedLinkId, LinkOptions};
use dhlrs_path::{StoreAddress, StoreName};
use dhlrs_resolver::Resolvers;
use dhlrs_trigger::Triggers;
use dhlrs_wire::{Incarnation, Refusal, RefusalKind, Reply, Revision};

use crate::config::{self, Config};
use crate::durable::checkpoint::Checkpointing;
use crate::durable::image::ImageReader;
use crate::durable::record::Record;
use crate::durable::ticket::Tickets;
use crate::kinds::ruled::progress::{Backlog, CatchUp};
use crate::kinds::ruled::{RULES_NODE, Ruling};
use crate::port::extended::Outputs;
use crate::port::{Caller, Gossip, Neighbour, Output, RequestId};
use crate::serving::derivations::Derivations;
use crate::serving::forward::Forwards;
use crate::serving::reads::Reads;
use crate::serving::resolve::Waiting;
use crate::serving::watches::Watches;
use crate::state::emitted::Emitted;
use crate::state::head::Head;
use crate::state::session::Opener;
use crate::write::intent::unknown_session;

/// The part of a store that does not depend on its authority.
#[derive(Debug)]
pub(crate) struct Core {
    pub(crate) config: Config,
    pub(crate) address: StoreAddress,
    pub(crate) state: State,
    pub(crate) head: Head,
    pub(crate) published: Published,
    pub(crate) tickets: Tickets,
    /// Sessions whose end is not logged yet. It is logged with the next record, so that it needs no sync of its own. If it is
    /// lost, the session is forgotten later.
    pub(crate) closed_sessions: Vec<[u8; 16]>,
    pub(crate) emitted: Emitted,
    pub(crate) reads: Reads,
    pub(crate) watches: Watches,
    pub(crate) triggers: Triggers,
    pub(crate) resolvers: Resolvers,
    pub(crate) waiting: Waiting,
    pub(crate) forwards: Forwards,
    pub(crate) derivations: Derivations,
    /// Whether the head that is rebuilt from the log shows the derived values already.
    pub(crate) derives: bool,
    pub(crate) checkpoint: Checkpointing,
    /// An internal error, for which the store takes no more writes until its log has been read again. `None`: there is none.
    pub(crate) defect: Option<String>,
    /// The incarnation that this life of the process begins. `None`: it has begun none yet.
    pub(crate) begins: Option<Incarnation>,
    /// Whether this process has already read the log to its end.
    pub(crate) was_open: bool,
    /// Whether the program has promised that the log is never restored or copied, so that the process may continue the last
    /// feed.
    pub(crate) continues_feed: bool,
    pub(crate) neighbours: BTreeMap<FeedLinkId, Met>,
    /// The configuration of the rules that make the store's nodes. `None`: the process names no rules.
    pub(crate) ruling: Option<Ruling>,
    /// The stores of the process, each with the stores that its rules read.
    pub(crate) stores: BTreeMap<StoreName, BTreeSet<StoreName>>,
    /// Whether the rules of other stores may ask for the changes of a revision.
    pub(crate) may_be_read: bool,
    /// The newest revisions of the log that was read at the start, until the rules of other stores have been shown them.
    pub(crate) backlog: Backlog,
    /// Whether other stores of the process are still opening. Their rules may read this store.
    pub(crate) awaits_readers: bool,
    pub(crate) catch_up: CatchUp,
    /// The names of the functions of the process. `None`: they are unknown.
    pub(crate) functions: Option<BTreeSet<String>>,
    pub(crate) names: Names,
}

/// The tree that readers see. All of it is on disk.
#[derive(Debug)]
pub(crate) struct Published {
    pub(crate) tree: Snapshot,
    pub(crate) revision: u64,
}

#[derive(Debug)]
pub(crate) enum State {
    /// The log is being read for the first time.
    Opening(Box<ImageReader>),
    Open,
    /// A write of the log, or an earlier reading of it, has failed. The published tree stays readable while the log is read
    /// again.
    Fenced {
        why: String,
        reader: Box<ImageReader>,
    },
}

/// A neighbour that may hold a replica of the store.
#[derive(Debug)]
pub(crate) struct Met {
    pub(crate) neighbour: Neighbour,
    pub(crate) options: LinkOptions,
    /// How far the neighbour's wall clock is ahead of the local one, in ms; negative if it is behind. `None`: the difference
    /// is too small for a warning.
    pub(crate) clock_ahead_ms: Option<i64>,
}

/// A source of random names, derived from the store's entropy and a counter.
#[derive(Debug)]
pub(crate) struct Names {
    entropy: [u8; 32],
    count: u64,
}

impl Names {
    pub(crate) fn new(entropy: [u8; 32]) -> Self {
        Self { entropy, count: 0 }
    }

    /// A number that no other store has, and no other life of the process. The ids of subscribers are derived from it.
    pub(crate) fn space(&self) -> u64 {
        first_u64(blake3::keyed_hash(&self.entropy, b"subscribers").as_bytes())
    }

    fn next(&mut self) -> [u8; 16] {
        self.count += 1;
        let hash = blake3::keyed_hash(&self.entropy, &self.count.to_le_bytes());
        let mut name = [0; 16];
        name.copy_from_slice(&hash.as_bytes()[..16]);
        name
    }
}

fn first_u64(bytes: &[u8]) -> u64 {
    let first = bytes.first_chunk().copied();
    u64::from_le_bytes(first.unwrap_or_default())
}

impl Core {
    pub(crate) fn is_open(&self) -> bool {
        matches!(self.state, State::Open)
    }

    /// The authority that the store was to be opened with, by its name. `None`: any.
    pub(crate) fn asked(&self) -> Option<&'static str> {
        match &self.ruling {
            Some(_) => Some(RULES_NODE),
            None => self.config.authority.map(config::Authority::as_str),
        }
    }

    pub(crate) fn revision(&self) -> Revision {
        Revision {
            incarnation: self.head.incarnation(),
            number: self.published.revision,
        }
    }

    /// Whether the gathering ticket has room for one more request. If not, the request is refused at once, and out of turn.
    pub(crate) fn takes_more(&self, id: RequestId, out: &mut Outputs) -> bool {
        let refusal = if !self.is_open() {
            self.unavailable()
        } else if self.tickets.is_full() || !self.emitted.is_empty() {
            Refusal::new(
                RefusalKind::Overloaded,
                "too many changes wait for the disk",
            )
        } else {
            return true;
        };
        let result = Err(refusal);
        out.push(Output::Answer { id, result });
        false
    }

    pub(crate) fn open_session(&mut self, id: RequestId, caller: &Caller, out: &mut Outputs) {
        if !self.takes_more(id, out) {
            return;
        }
        let session = self.names.next();
        let neighbour = caller.neighbour.map(|key| *key.as_bytes());
        let opener = Opener::new(&caller.source, neighbour);
        let record = Record::SessionOpened { session, opener };
        self.log_and_replay(record);
        self.tickets.answer(id, Ok(Reply::Session { session }));
    }

    pub(crate) fn close_session(
        &mut self,
        id: RequestId,
        caller: &Caller,
        session: [u8; 16],
        out: &mut Outputs,
    ) {
        if !self.takes_more(id, out) {
            return;
        }
        if !self.head.sessions.knows(&session, &caller.source) {
            self.tickets.answer(id, Err(unknown_session()));
            return;
        }
        self.head.sessions.close(&session);
        if self.config.logged {
            self.closed_sessions.push(session);
        }
        let result = Ok(Reply::Done);
        out.push(Output::Answer { id, result });
    }

    pub(crate) fn cancel(&mut self, now: Time, id: RequestId, out: &mut Outputs) {
        self.watches.end(id);
        self.stop_waiting(now, id, out);
    }

    /// Notes which neighbours can be reached, even while the log is read. Only a replica warns of clocks.
    pub(crate) fn note_neighbour(&mut self, gossip: &Gossip, is_replica: bool, out: &mut Outputs) {
        match gossip {
            Gossip::Opened {
                link,
                options,
                neighbour,
            } => {
                let replication = self.config.replication.as_ref();
                let options = LinkOptions {
                    bytes_per_s: replication
                        .and_then(|replication| replication.gossip_bytes_per_s)
                        .or(options.bytes_per_s),
                    ..*options
                };
                let met = Met {
                    neighbour: neighbour.clone(),
                    options,
                    clock_ahead_ms: None,
                };
                self.neighbours.insert(*link, met);
            }
            Gossip::Closed { link } => _ = self.neighbours.remove(link),
            Gossip::Clock { link, ahead_ms } if is_replica => self.note_clock(link, *ahead_ms, out),
            Gossip::Clock { .. } | Gossip::Received { .. } => {}
        }
    }

    /// Warns if a neighbour's clock differs much. Of two concurrent writes, the one with the later clock shows.
    fn note_clock(&mut self, link: &FeedLinkId, ahead_ms: i64, out: &mut Outputs) {
        let apart_ms = ahead_ms.unsigned_abs();
        if let Some(met) = self.neighbours.get_mut(link)
            && apart_ms > CLOCKS_APART_MS_MAX
        {
            met.clock_ahead_ms = Some(ahead_ms);
            let side = if ahead_ms > 0 { "ahead of" } else { "behind" };
            let (name, apart_s) = (&met.neighbour.node, apart_ms / 1_000);
            out.push(Output::Warning(format!(
                "the clock of {name} is {apart_s} s {side} this node's clock: of two concurrent writes, the one with \
                 the later clock shows"
            )));
        }
    }

    /// Adds a record to the gathering ticket, if the store has a log.
    pub(crate) fn log(&mut self, record: &Record) {
        if !self.config.logged {
            return;
        }
        for session in std::mem::take(&mut self.closed_sessions) {
            self.log(&Record::SessionClosed { session });
        }
        match record.encode() {
            Ok(bytes) => self.tickets.log(bytes),
            // `order` leaves room in the record, so this is an internal error. A change that cannot be logged must not be
            // acknowledged.
            Err(error) => self.defect = Some(error.to_string()),
        }
    }

    /// Logs a record that does not change the tree, and applies it to head.
    pub(crate) fn log_and_replay(&mut self, record: Record) {
        self.log(&record);
        if let Err(error) = self.head.replay(record) {
            self.defect = Some(error.to_string());
        }
    }

    /// 64 random bits, which are unpredictable and differ at each call.
    pub(crate) fn random(&mut self) -> u64 {
        first_u64(&self.names.next())
    }

    /// The incarnation that this process begins. It is the same at each call: even if a failed sync has lost its record,
    /// other processes may have seen it.
    pub(crate) fn new_incarnation(&mut self) -> Incarnation {
        if let Some(incarnation) = self.begins {
            return incarnation;
        }
        let incarnation = Incarnation(self.random());
        self.begins = Some(incarnation);
        incarnation
    }

    /// The refusal while the store takes no writes. It uses no counter of a session, so the caller can retry the request.
    pub(crate) fn unavailable(&self) -> Refusal {
        Refusal::new(RefusalKind::Unavailable, self.why_unavailable())
    }

    pub(crate) fn why_unavailable(&self) -> String {
        let store = &self.address;
        match &self.state {
            State::Opening(_) => format!("{store} is still reading its log: try again soon"),
            State::Open => format!("{store} is open"),
            State::Fenced { why, .. } => {
                format!("{store} takes no writes until its log is open again: {why}")
            }
        }
    }
}

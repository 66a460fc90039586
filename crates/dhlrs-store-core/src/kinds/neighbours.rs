//! The neighbours that may hold a replica. A store tracks them even before it has read its log and knows its kind.

use std::collections::BTreeMap;

use dhlrs_clock::CLOCKS_APART_MS_MAX;
use dhlrs_feed::{FeedLinkId, LinkOptions};
use dhlrs_path::Path;

use crate::config::Config;
use crate::port::{Gossip, Neighbour, Output, Outputs};

pub type Neighbours = BTreeMap<FeedLinkId, Met>;

/// A neighbour that may hold a replica of the store.
#[derive(Debug)]
pub struct Met {
    pub neighbour: Neighbour,
    pub options: LinkOptions,
    /// Whether the link is a radio.
    pub is_slow: bool,
    /// Whether the neighbour has answered that it has no replica of the store.
    pub lacks_store: bool,
    /// The paths that the neighbour's key may write. `None`: the whole store.
    pub writable: Option<Vec<Path<'static>>>,
    /// Whether a warning about the neighbour's dropped events has been logged.
    pub is_reported: bool,
    /// How far the neighbour's wall clock is ahead of the local one, in ms; negative if it is behind. `None`: the difference
    /// is too small for a warning.
    pub clock_ahead_ms: Option<i64>,
}

impl Met {
    pub fn dropped_events(&self) -> String {
        let cause = match self.writable.as_deref() {
            None | Some([]) => "may only read",
            Some(_) => "has no grant within the paths that it may write",
        };
        format!(
            "{} {cause}, and has changes that this replica does not accept",
            self.neighbour.node
        )
    }
}

/// Records which neighbours can be reached, even while the log is read. Only a replica warns about clock skew.
pub fn note_neighbour(
    neighbours: &mut Neighbours,
    config: &Config,
    gossip: &Gossip,
    is_replica: bool,
    out: &mut Outputs,
) {
    match gossip {
        Gossip::Opened {
            link,
            options,
            neighbour,
        } => {
            let replication = config.replication.as_ref();
            let options = LinkOptions {
                bytes_per_s: replication
                    .and_then(|replication| replication.gossip_bytes_per_s)
                    .or(options.bytes_per_s),
                ..*options
            };
            let met = Met {
                neighbour: neighbour.clone(),
                options,
                is_slow: false,
                lacks_store: false,
                writable: None,
                is_reported: false,
                clock_ahead_ms: None,
            };
            neighbours.insert(*link, met);
        }
        Gossip::Closed { link } => _ = neighbours.remove(link),
        Gossip::Clock { link, ahead_ms } if is_replica => {
            note_clock(neighbours, link, *ahead_ms, out)
        }
        // The neighbour may have added the store since.
        Gossip::Received { link, .. } => {
            _ = neighbours
                .entry(*link)
                .and_modify(|met| met.lacks_store = false)
        }
        Gossip::Clock { .. } => {}
    }
}

/// Warns if a neighbour's clock is far off, because the later timestamp wins between two concurrent writes.
fn note_clock(neighbours: &mut Neighbours, link: &FeedLinkId, ahead_ms: i64, out: &mut Outputs) {
    let apart_ms = ahead_ms.unsigned_abs();
    if let Some(met) = neighbours.get_mut(link)
        && apart_ms > CLOCKS_APART_MS_MAX
    {
        met.clock_ahead_ms = Some(ahead_ms);
        let side = if ahead_ms > 0 { "ahead of" } else { "behind" };
        let (name, apart_s) = (&met.neighbour.node, apart_ms / 1_000);
        out.push(Output::Warning(format!(
            "the clock of {name} is {apart_s} s {side} this node's clock: of two concurrent writes, the one with \
             the later timestamp wins"
        )));
    }
}

//! The exchange with one peer.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use dhlrs_transport_reticulum::{MeshKey, MeshLink, MeshSender};
use futures_util::FutureExt;
use futures_util::future::{Fuse, FusedFuture};
use tokio::time::{Instant, sleep, sleep_until};
use tracing::{info, warn};

use crate::BridgeError;
use crate::bridge::Shared;
use crate::event::Event;
use crate::json::inside;
use crate::message::{Frontier, Message, events_message, frontier_message};

/// The minimum interval between two frontier messages on one link. A peer answers each frontier with all events that
/// the bridge lacks.
const ASK_AFTER: Duration = Duration::from_secs(30);

/// The bridge closes a link that it opened if no message arrives within this time. meshlogd ignores such a link if the
/// single packet with the bridge's identity was lost.
const FIRST_MESSAGE_WITHIN: Duration = Duration::from_secs(1_800);

/// How long the bridge waits for the peer on a link that the bridge opened, before sending the first message itself.
const WAKE_AFTER: Duration = Duration::from_secs(60);

/// The bridge logs a warning after this many requests for a feed have returned no new events.
const FRUITLESS_ASKS_MAX: u32 = 4;

/// Serves a link until it ends.
pub(crate) async fn exchange(
    shared: &Shared,
    mut link: MeshLink,
    is_dialled: bool,
) -> Result<(), BridgeError> {
    match is_dialled {
        true => info!("the bridge has opened a link to a peer of the mesh"),
        false => info!("a peer of the mesh has opened a link"),
    }
    let (mut is_in_doubt, opened) = (is_dialled, Instant::now());
    let sender = link.sender().clone();
    let mut answering = pin!(Fuse::terminated());
    let mut asking = pin!(Fuse::terminated());
    let mut waking = pin!(wake(shared, &sender).fuse());
    let mut asked: Option<Instant> = None;
    let mut stalls = Stalls::default();
    loop {
        let bytes = tokio::select! {
            answered = &mut answering => { answered?; continue }
            () = &mut asking => continue,
            () = &mut waking, if is_in_doubt => continue,
            () = sleep_until(opened + FIRST_MESSAGE_WITHIN), if is_in_doubt => return Ok(()),
            bytes = link.recv() => match bytes {
                Some(bytes) => bytes,
                None => return Ok(()),
            },
        };
        is_in_doubt = false;
        match Message::parse(&bytes) {
            None => shared.log().note_dropped("a malformed message"),
            Some(Message::Events(events)) => take(shared, &link, events).await?,
            Some(Message::Frontier(theirs)) => {
                let may_ask = asked.is_none_or(|at| at.elapsed() >= ASK_AFTER);
                let lacking = shared.log().lacking(&theirs);
                if may_ask && asking.is_terminated() && !lacking.is_empty() {
                    stalls.asks_for(lacking);
                    asked = Some(Instant::now());
                    asking.set(ask(shared, &sender).fuse());
                }
                if answering.is_terminated() {
                    answering.set(answer(shared, &sender, theirs).fuse());
                }
            }
        }
    }
}

/// The feeds requested from the peer. Each entry has the feed's last sequence number, and the number of requests since
/// that number advanced.
#[derive(Default)]
struct Stalls(BTreeMap<String, (u64, u32)>);

impl Stalls {
    fn asks_for(&mut self, lacking: Frontier) {
        let before = std::mem::take(&mut self.0);
        for (author, end) in lacking {
            let same = before.get(&author).filter(|(own, _)| *own == end);
            let asks = same.map_or(0, |(_, asks)| asks.saturating_add(1));
            self.0.insert(author, (end, asks));
        }
        let mut stalled = self
            .0
            .iter()
            .filter(|(_, (_, asks))| *asks == FRUITLESS_ASKS_MAX);
        if let Some((author, (end, _))) = stalled.next() {
            warn!(
                "the feed of {:?} and {} other feeds are stalled. A peer's events after number {end} cannot be accepted: \
                 they are forked, malformed, or in a message of over 1 MiB",
                inside(author),
                stalled.count()
            );
        }
    }
}

async fn ask(shared: &Shared, sender: &MeshSender) {
    let message = frontier_message(&shared.log().frontier());
    sender.send(message.as_bytes()).await;
}

/// Prompts a silent peer by requesting the last event of each feed again. meshlogd remembers a closed link to the
/// bridge, and then sends nothing on a new link. But meshlogd opens a link itself when it has an answer to send.
async fn wake(shared: &Shared, sender: &MeshSender) {
    sleep(WAKE_AFTER).await;
    let mut frontier = shared.log().frontier();
    frontier
        .values_mut()
        .for_each(|end| *end = end.saturating_sub(1));
    sender.send(frontier_message(&frontier).as_bytes()).await;
}

/// Sends the events that the peer lacks, one message at a time. After a failure, the peer's next frontier requests the
/// missing events again.
async fn answer(
    shared: &Shared,
    sender: &MeshSender,
    mut theirs: Frontier,
) -> Result<(), BridgeError> {
    loop {
        let lines = shared.log().next_for(&mut theirs)?;
        if lines.is_empty() || !sender.send(events_message(&lines).as_bytes()).await {
            return Ok(());
        }
    }
}

async fn take(
    shared: &Shared,
    link: &MeshLink,
    events: Vec<Option<Event>>,
) -> Result<(), BridgeError> {
    let own = shared.log().identity().clone();
    let mut keys: BTreeMap<[u8; 16], Option<MeshKey>> = [(own.hash(), Some(own.key()))].into();
    let mut checked = Vec::new();
    for event in events {
        let Some(event) = event else {
            shared.log().note_dropped("a malformed event");
            continue;
        };
        if shared.log().has(event.id) {
            continue;
        }
        let hash = event.author_hash();
        if let Some(hash) = hash.filter(|hash| !keys.contains_key(hash)) {
            keys.insert(hash, link.key_of(hash).await);
        }
        let key = hash.and_then(|hash| keys.get(&hash).copied().flatten());
        let lacks_signature = key.is_some_and(|key| !event.is_signed_by(&key));
        // The bridge signs all its events, so no other node can start the bridge's feed.
        if lacks_signature && hash == Some(own.hash()) {
            shared.log().note_dropped("a forged event");
            continue;
        }
        checked.push((event, lacks_signature));
    }
    shared.log().take(checked)?;
    shared.arrival.notify_one();
    Ok(())
}

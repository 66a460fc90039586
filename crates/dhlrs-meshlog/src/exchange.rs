//! The exchange with one peer, over a link that the peer has opened.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use dhlrs_transport_reticulum::{MeshKey, MeshLink, MeshSender};
use futures_util::FutureExt;
use futures_util::future::{Fuse, FusedFuture};
use tokio::time::Instant;

use crate::BridgeError;
use crate::bridge::Shared;
use crate::event::Event;
use crate::message::{Frontier, Message, events_message, frontier_message};

/// The least time between two frontiers on one link. A peer answers each with all events that the bridge lacks.
const ASK_AFTER: Duration = Duration::from_secs(30);

/// Serves a link until it ends.
pub(crate) async fn exchange(shared: &Shared, mut link: MeshLink) -> Result<(), BridgeError> {
    let sender = link.sender().clone();
    let mut answering = pin!(Fuse::terminated());
    let mut asking = pin!(Fuse::terminated());
    let mut asked: Option<Instant> = None;
    loop {
        let bytes = tokio::select! {
            answered = &mut answering => { answered?; continue }
            () = &mut asking => continue,
            bytes = link.recv() => match bytes {
                Some(bytes) => bytes,
                None => return Ok(()),
            },
        };
        match Message::parse(&bytes) {
            None => shared.log().note_dropped("a malformed message"),
            Some(Message::Events(events)) => take(shared, &link, events).await?,
            Some(Message::Frontier(theirs)) => {
                let may_ask = asked.is_none_or(|at| at.elapsed() >= ASK_AFTER);
                if may_ask && asking.is_terminated() && shared.log().is_behind(&theirs) {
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

async fn ask(shared: &Shared, sender: &MeshSender) {
    let message = frontier_message(&shared.log().frontier());
    sender.send(message.as_bytes()).await;
}

/// Sends the events that the peer lacks, one message at a time. After a failure, the peer's next frontier asks again.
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
        // The bridge signs all its events, so nobody can begin its feed for it.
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

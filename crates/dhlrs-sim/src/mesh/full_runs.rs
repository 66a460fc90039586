//! The minimum size of a replica's feeds on the wire.

use dhlrs_clock::Time;
use dhlrs_feed::{EventId, NewEvent, RunError, RunLimits, RunWriter};
use dhlrs_identity::KeyedHashSigner;
use dhlrs_store::Store;

use crate::node::REALM;

/// Returns the size in bytes of all events that a replica holds, as if their authors had signed them in batches of 64.
///
/// # Errors
///
/// Never fails for events that a replica holds.
pub fn full_run_bytes(store: &Store) -> Result<u64, RunError> {
    let mut bytes = 0;
    for (feed, _) in store.replica().feeds_held() {
        let signer = KeyedHashSigner::new(REALM, feed.author);
        let mut writer = RunWriter::new(store.id(), feed, RunLimits::default());
        let mut events = store
            .replica()
            .events_of(&feed)
            .map(|stored| stored.event)
            .peekable();
        while let Some(first) = events.next() {
            let mut group = vec![first];
            group.extend(events.by_ref().take(usize::from(first.following)));
            let group = group.into_iter().map(|event| NewEvent {
                stamp: event.stamp,
                deps: event.deps.clone(),
                payload: event.payload.clone(),
            });
            let none = (0, EventId::NONE);
            let written = writer.append(Time::default(), none, group, &signer)?;
            bytes += written.sealed.map_or(0, |sealed| sealed.run.bytes().len());
        }
        let last = writer.seal(Time::default(), &signer);
        bytes += last.map_or(0, |sealed| sealed.run.bytes().len());
    }
    Ok(bytes as u64)
}

//! Batches a forward's messages into shared requests.

use dhlrs_wire::{Intent, WRITES_MAX};

/// The maximum size in bytes of the messages that share a request. A larger message gains nothing from sharing.
const BULK_BYTES_MAX: usize = 32 << 10;

/// Groups messages into requests, preserving their order. The counters in a group are consecutive. If `shares` is
/// false, each message gets its own request.
pub(super) fn requests(messages: Vec<Intent>, shares: bool) -> Vec<Vec<Intent>> {
    if !shares || messages.len() == 1 {
        return messages.into_iter().map(|alone| vec![alone]).collect();
    }
    let (mut requests, mut bytes): (Vec<Vec<Intent>>, usize) = (Vec::new(), 0);
    for message in messages {
        let own_bytes =
            dhlrs_codec::encoded_bytes(&message, BULK_BYTES_MAX).unwrap_or(BULK_BYTES_MAX);
        let follows = |last: &Intent| last.msg_id.counter + 1 == message.msg_id.counter;
        let joined = requests.last_mut().filter(|request| {
            request.len() < WRITES_MAX
                && bytes + own_bytes <= BULK_BYTES_MAX
                && request.last().is_some_and(follows)
        });
        match joined {
            Some(request) => {
                request.push(message);
                bytes += own_bytes;
            }
            None => {
                requests.push(vec![message]);
                bytes = own_bytes;
            }
        }
    }
    requests
}

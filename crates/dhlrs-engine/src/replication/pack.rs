//! Packs: several messages of a replica, compressed together for a radio. Event batches and signatures stay as they
//! are.
//!
//! A pack starts with the byte 0xFF, which never starts a message. The messages follow, compressed with raw DEFLATE
//! (RFC 1951). Each message is prefixed with its length, as a big-endian `u16`.

use miniz_oxide::deflate::compress_to_vec;
use miniz_oxide::inflate::decompress_to_vec_with_limit;

const MARK: u8 = 0xFF;
const BEST_COMPRESSION: u8 = 9;

/// Size in bytes after which no further message joins a pack. A lost link wastes at most one pack.
pub(super) const PACK_BYTES: usize = 6 << 10;
/// Maximum size in bytes of the content of a received pack.
const CONTENT_BYTES_MAX: usize = 64 << 10;

/// Encodes messages, each under 64 KiB, in order and in as few bytes as possible.
pub(super) fn packed(messages: Vec<Vec<u8>>) -> Vec<Vec<u8>> {
    let (mut packs, mut content) = (Vec::new(), Vec::new());
    let mut messages = messages.into_iter().peekable();
    while let Some(message) = messages.next() {
        let is_alone = content.is_empty();
        content.extend((message.len() as u16).to_be_bytes());
        content.extend(&message);
        if content.len() >= PACK_BYTES || messages.peek().is_none() {
            let pack = [
                vec![MARK],
                compress_to_vec(&std::mem::take(&mut content), BEST_COMPRESSION),
            ]
            .concat();
            packs.push(if is_alone && message.len() <= pack.len() {
                message
            } else {
                pack
            });
        }
    }
    packs
}

/// Returns the messages of a pack. `None`: the bytes are not a valid pack.
pub(super) fn unpacked(bytes: &[u8]) -> Option<Vec<Vec<u8>>> {
    let content =
        decompress_to_vec_with_limit(bytes.strip_prefix(&[MARK])?, CONTENT_BYTES_MAX).ok()?;
    let (mut rest, mut messages) = (content.as_slice(), Vec::new());
    while !rest.is_empty() {
        let (length, after) = rest.split_first_chunk()?;
        let (message, after) = after.split_at_checked(u16::from_be_bytes(*length).into())?;
        messages.push((!message.is_empty()).then(|| message.to_vec())?);
        rest = after;
    }
    Some(messages)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_come_back_in_order_from_several_packs() {
        let messages: Vec<_> = (0..100).map(|number| vec![number; 150]).collect();
        let packs = packed(messages.clone());
        assert_eq!(packs.len(), 3);
        assert_eq!(
            packs
                .iter()
                .flat_map(|pack| unpacked(pack).unwrap())
                .collect::<Vec<_>>(),
            messages
        );
    }

    #[test]
    fn a_short_message_travels_as_it_is() {
        assert_eq!(packed(vec![b"short".to_vec()]), [b"short"]);
    }

    #[test]
    fn a_truncated_or_inflated_pack_is_invalid() {
        for content in [vec![0, 9, 1], vec![0], vec![0, 0], [0, 1, 7].repeat(30_000)] {
            assert_eq!(
                unpacked(&[vec![MARK], compress_to_vec(&content, 1)].concat()),
                None
            );
        }
    }
}

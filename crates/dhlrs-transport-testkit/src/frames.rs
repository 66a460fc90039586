//! Numbered frames whose integrity can be checked.

use bytes::Bytes;
use dhlrs_process_testkit::Random;
use dhlrs_transport::{Channel, Received, TransportErrorKind};

const NUMBER_BYTES: usize = 8;

/// Builds the frame with this number. Its size is `bytes`, but at least eight bytes.
pub(crate) fn numbered(number: u64, bytes: usize) -> Bytes {
    let mut frame = vec![filler(number); bytes.max(NUMBER_BYTES)];
    frame[..NUMBER_BYTES].copy_from_slice(&number.to_le_bytes());
    frame.into()
}

/// Returns the number of an unmodified frame from [`numbered`].
#[track_caller]
pub(crate) fn number(frame: &[u8]) -> u64 {
    let (number, rest) = frame.split_first_chunk().expect("a numbered frame");
    let number = u64::from_le_bytes(*number);
    assert!(
        rest.iter().all(|byte| *byte == filler(number)),
        "frame {number} was changed"
    );
    number
}

fn filler(number: u64) -> u8 {
    number.wrapping_mul(31).to_le_bytes()[0]
}

pub(crate) async fn next(channel: &dyn Channel) -> Bytes {
    match channel.recv().await.expect("a frame") {
        Received::Frame(frame) => frame,
        other => panic!("a frame was due, not {other:?}"),
    }
}

pub(crate) async fn next_number(channel: &dyn Channel) -> u64 {
    number(&next(channel).await)
}

/// Returns the numbers of all frames up to the clean end of the channel.
pub(crate) async fn numbers_to_the_end(channel: &dyn Channel) -> Vec<u64> {
    let mut numbers = Vec::new();
    loop {
        match channel.recv().await {
            Ok(Received::Frame(frame)) => numbers.push(number(&frame)),
            Ok(other) => panic!("a frame was due, not {other:?}"),
            Err(err) if err.kind() == TransportErrorKind::Closed => return numbers,
            Err(err) => panic!("the end was due, not {err}"),
        }
    }
}

/// Returns pseudo-random bytes generated from a seed.
pub(crate) fn noise(seed: u64, bytes: usize) -> Vec<u8> {
    Random::new(seed).bytes(bytes)
}

//! Partially received blob pieces. They are kept even after their request or their link has ended.

use std::collections::VecDeque;

use dhlrs_blob::PIECE_BYTES;
use dhlrs_wire::PieceKey;

/// Maximum number of partial pieces. The least recently extended piece is dropped first.
const PIECES_MAX: usize = 1_024;
/// Maximum size in bytes of all partial pieces.
const PARTIAL_PIECES_BYTES_MAX: usize = 32 << 20;

/// The content is not validated here: the receiver of a message checks its piece against the hash of the blob.
#[derive(Debug, Default)]
pub(super) struct PartialPieces(VecDeque<(PieceKey, Vec<u8>)>);

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Joined {
    Whole(Vec<u8>),
    /// The offset of the next slice.
    Partial(usize),
}

impl PartialPieces {
    /// Adds a slice to its piece. A slice that does not start where the partial piece ends is dropped.
    pub(super) fn join(
        &mut self,
        key: PieceKey,
        offset: usize,
        bytes: &[u8],
        is_last: bool,
    ) -> Joined {
        let place = self.0.iter().rposition(|(other, _)| *other == key);
        let (_, mut piece) = place
            .and_then(|place| self.0.remove(place))
            .unwrap_or_default();
        if offset <= piece.len() && offset + bytes.len() <= PIECE_BYTES {
            piece.extend_from_slice(bytes.get(piece.len() - offset..).unwrap_or_default());
            if is_last {
                piece.truncate(offset + bytes.len());
                return Joined::Whole(piece);
            }
        }
        let held_bytes = piece.len();
        self.0.push_back((key, piece));
        let mut all_bytes: usize = self.0.iter().map(|(_, piece)| piece.len()).sum();
        while (self.0.len() > PIECES_MAX || all_bytes > PARTIAL_PIECES_BYTES_MAX)
            && let Some((_, dropped)) = self.0.pop_front()
        {
            all_bytes -= dropped.len();
        }
        Joined::Partial(held_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sender_that_begins_again_learns_where_to_go_on() {
        let mut pieces = PartialPieces::default();
        assert_eq!(pieces.join([1; 16], 0, b"abcd", false), Joined::Partial(4));
        assert_eq!(pieces.join([1; 16], 0, b"ab", false), Joined::Partial(4));
        assert_eq!(
            pieces.join([1; 16], 3, b"de", true),
            Joined::Whole(b"abcde".to_vec())
        );
    }

    #[test]
    fn a_slice_behind_a_gap_or_beyond_a_piece_is_dropped() {
        let mut pieces = PartialPieces::default();
        assert_eq!(
            pieces.join([1; 16], usize::MAX, b"a", true),
            Joined::Partial(0)
        );
        assert_eq!(pieces.join([1; 16], 0, b"a", false), Joined::Partial(1));
        assert_eq!(
            pieces.join([1; 16], 1, &vec![0; PIECE_BYTES], true),
            Joined::Partial(1)
        );
    }

    #[test]
    fn the_oldest_piece_makes_room() {
        let (mut pieces, most) = (PartialPieces::default(), vec![0; PIECE_BYTES]);
        for number in 0..=128 {
            pieces.join([number; 16], 0, &most, false);
        }
        assert_eq!(
            pieces.join([1; 16], 0, b"", false),
            Joined::Partial(PIECE_BYTES)
        );
        assert_eq!(pieces.join([0; 16], 0, b"", false), Joined::Partial(0));
    }
}

//! The protocol level of a process, stored in the incarnation that its greetings contain.
//!
//! The level is stored there because builds without levels refuse a greeting with additional fields, but accept any
//! incarnation. Eight random bytes remain to tell two runs of a process apart.

const MARK: &[u8; 6] = b"dhlrs+";

/// The level assumed for a process that does not state a level.
const UNMARKED: u16 = 1;

pub(crate) fn mark(incarnation: &mut [u8; 16], level: u16) {
    incarnation[8..14].copy_from_slice(MARK);
    incarnation[14..].copy_from_slice(&level.to_le_bytes());
}

pub(crate) fn of(incarnation: &[u8; 16]) -> u16 {
    match incarnation[8..].strip_prefix(MARK) {
        Some(&[low, high]) => u16::from_le_bytes([low, high]),
        _ => UNMARKED,
    }
}

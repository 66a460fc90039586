//! The parts of a Reticulum packet that are not encrypted.

use personal_rns::routing::links::LinkId;

// Reticulum's packet types, destination types and contexts.
pub(super) const DATA: u8 = 0;
pub(super) const ANNOUNCE: u8 = 1;
pub(super) const LINK_REQUEST: u8 = 2;
pub(super) const LINK: u8 = 3;
pub(super) const NO_CONTEXT: u8 = 0;
pub(super) const KEEPALIVE: u8 = 0xFA;
pub(super) const CLOSE: u8 = 0xFC;
pub(super) const LINK_PROOF: u8 = 0xFF;

pub(super) struct Header {
    /// The packet type, the destination type and the context.
    pub(super) kind: (u8, u8, u8),
    /// The destination. It identifies a link only if the destination type is [`LINK`].
    pub(super) link: LinkId,
}

impl Header {
    /// Returns the header and the payload. `None`: the packet is too short.
    pub(super) fn split(packet: &[u8]) -> Option<(Self, &[u8])> {
        let flags = *packet.first()?;
        let has_transport_id = flags & 0x40 != 0;
        let addressed = packet.get(if has_transport_id { 18 } else { 2 }..)?;
        let (&destination, rest) = addressed.split_first_chunk()?;
        let (&context, payload) = rest.split_first()?;
        let header = Self {
            kind: (flags & 3, (flags >> 2) & 3, context),
            link: LinkId::new(destination),
        };
        Some((header, payload))
    }
}

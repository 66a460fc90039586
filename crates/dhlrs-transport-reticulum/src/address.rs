//! The address of a destination in the mesh.

use std::fmt;

/// A destination hash: the hash of a service's name and an identity. It prints as 32 hex digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct MeshAddress(pub(crate) [u8; 16]);

impl MeshAddress {
    /// Returns a seed for the jitter of connection attempts for this address.
    pub(crate) const fn seed(self) -> u64 {
        u128::from_le_bytes(self.0) as u64
    }

    /// Reads 32 hex digits of either case.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        // `from_str_radix` would also accept a sign.
        let is_hex = text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let number = u128::from_str_radix(text, 16).ok().filter(|_| is_hex)?;
        Some(Self(number.to_be_bytes()))
    }
}

impl fmt::Display for MeshAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", u128::from_be_bytes(self.0))
    }
}

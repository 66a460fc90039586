//! Domain separation for signatures.

/// The purpose of a signature. A signature made in one domain is invalid in every other domain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Domain {
    name: &'static str,
}

impl Domain {
    /// Creates a domain. The name should identify the protocol, the purpose and the version.
    #[must_use]
    pub const fn new(name: &'static str) -> Self {
        Self { name }
    }

    /// Returns the name of the domain.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        self.name
    }

    /// Concatenates the length of the domain's name (8 bytes, little-endian), the name and the message.
    ///
    /// The length prefix prevents ambiguity when one domain's name is a prefix of another domain's name.
    pub(crate) fn separate(&self, message: &[u8]) -> Vec<u8> {
        let name = self.name.as_bytes();
        let mut bytes = Vec::with_capacity(8 + name.len() + message.len());
        bytes.extend_from_slice(&(name.len() as u64).to_le_bytes());
        bytes.extend_from_slice(name);
        bytes.extend_from_slice(message);
        bytes
    }
}

//! The name and parameters of a resolver, which are the only parts that are logged and transmitted.

use crate::{
    Attributes, Name,
    value::{prefixed_bytes, varint_bytes, zigzag},
};

/// A reference by name to the resolver that supplies a node's value. It contains no code.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct ResolverRef {
    /// The resolver's name in the registry.
    pub name: Name,
    /// How long a result is cached, in ms. With 0, the resolver runs at every read. Below 0, the result is cached until
    /// it is reset.
    pub cache_time_ms: i64,
    /// Whether the result is only returned to readers, without becoming visible in the tree.
    pub read_only: bool,
    /// The parameters of the call. Attributes of the bag node override them.
    pub parameters: Attributes,
}

impl ResolverRef {
    /// Creates a reference without parameters or caching, so the resolver is called at every read.
    pub fn new(name: Name) -> Self {
        Self {
            name,
            cache_time_ms: 0,
            read_only: false,
            parameters: Attributes::new(),
        }
    }

    /// Returns the size of the reference in this crate's postcard encoding, in bytes.
    pub fn encoded_bytes(&self) -> usize {
        prefixed_bytes(self.name.as_str().len())
            + varint_bytes(zigzag(i128::from(self.cache_time_ms)))
            + 1
            + self.parameters.encoded_bytes()
    }
}

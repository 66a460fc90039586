//! Random ids for sessions, incarnations and subscribers.

/// A source of random ids, derived from the store's entropy and a counter.
#[derive(Debug)]
pub struct Names {
    entropy: [u8; 32],
    count: u64,
}

impl Names {
    pub(crate) fn new(entropy: [u8; 32]) -> Self {
        Self { entropy, count: 0 }
    }

    /// Returns a number that is unique to this store and this run of the process. The ids of subscribers are derived
    /// from it.
    pub fn space(&self) -> u64 {
        first_u64(blake3::keyed_hash(&self.entropy, b"subscribers").as_bytes())
    }

    /// Returns 64 random bits, which are unpredictable and differ at each call.
    pub fn random(&mut self) -> u64 {
        first_u64(&self.next())
    }

    pub fn next(&mut self) -> [u8; 16] {
        self.count += 1;
        let hash = blake3::keyed_hash(&self.entropy, &self.count.to_le_bytes());
        let mut name = [0; 16];
        name.copy_from_slice(&hash.as_bytes()[..16]);
        name
    }
}

fn first_u64(bytes: &[u8]) -> u64 {
    let first = bytes.first_chunk().copied();
    u64::from_le_bytes(first.unwrap_or_default())
}

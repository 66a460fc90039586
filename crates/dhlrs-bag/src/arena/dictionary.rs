//! A short list of values, to which the cells of one page refer by a one-byte index.

/// The index that refers to no value.
pub(super) const NO_ENTRY: u8 = u8::MAX;

/// A value that has lost its last cell stays until its room is needed, so no references are counted.
#[derive(Clone)]
pub(super) struct Dictionary<T> {
    values: Vec<T>,
}

impl<T> Dictionary<T> {
    pub(super) const fn new() -> Self {
        Self { values: Vec::new() }
    }

    pub(super) fn sized_like(other: &Self) -> Self {
        Self {
            values: Vec::with_capacity(other.len()),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.values.len()
    }

    #[inline]
    pub(super) fn get(&self, entry: u8) -> Option<&T> {
        self.values.get(usize::from(entry))
    }

    pub(super) fn get_mut(&mut self, entry: u8) -> Option<&mut T> {
        self.values.get_mut(usize::from(entry))
    }

    /// Looks at the entry `likely` first.
    #[inline]
    pub(super) fn find(&self, value: &T, likely: u8) -> Option<u8>
    where
        T: PartialEq,
    {
        if self.get(likely) == Some(value) {
            return Some(likely);
        }
        Some(self.values.iter().position(|own| own == value)? as u8)
    }

    /// Adds a value, and returns its entry. `used` has the entry of each cell of the page. There are fewer than 64
    /// cells, and at least one has [`NO_ENTRY`].
    #[inline]
    pub(super) fn add(&mut self, value: T, used: impl ExactSizeIterator<Item = u8>) -> u8 {
        let len = self.len();
        if len == self.values.capacity() {
            let cells = used.len();
            // `NO_ENTRY` sets bit 63, which belongs to no value.
            let unused = used
                .fold(0_u64, |all, entry| all | 1 << (entry % 64))
                .trailing_ones() as u8;
            if let Some(stale) = self.get_mut(unused) {
                *stale = value;
                return unused;
            }
            self.values.reserve_exact((len / 4).max(4).min(cells - len));
        }
        self.values.push(value);
        len as u8
    }
}

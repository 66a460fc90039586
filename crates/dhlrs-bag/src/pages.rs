//! A paged array whose pages are shared between snapshots. Cloning is O(1). The first write to a page after a clone
//! copies the page and its three ancestors in the page tree.

use triomphe::Arc;

// Copying a node of the page tree increments the reference counts of all its children, which lie far apart in memory. A
// smaller fan-out would make the first write after a snapshot a quarter cheaper, but every read correspondingly more
// expensive.
const FAN_BITS: u32 = 5;
const FAN: usize = 1 << FAN_BITS;

/// The sentinel slot number that means "no slot".
pub(crate) const NONE: u32 = u32::MAX;

type Low<T, const PAGE: usize> = Arc<[Option<Arc<[T; PAGE]>>; FAN]>;
type High<T, const PAGE: usize> = Arc<[Option<Low<T, PAGE>>; FAN]>;

/// `PAGE` is the number of slots in a page. A power of two saves a division in each access.
pub(crate) struct Pages<T, const PAGE: usize> {
    top: Arc<Vec<High<T, PAGE>>>,
    len: u32,
}

impl<T, const PAGE: usize> Clone for Pages<T, PAGE> {
    fn clone(&self) -> Self {
        Self {
            top: self.top.clone(),
            len: self.len,
        }
    }
}

/// An element of a page.
pub(crate) trait Item: Clone + Default {
    /// The reference count of the data that a clone would share.
    fn shared(&self) -> usize {
        0
    }
}

impl<T: Item, const PAGE: usize> Pages<T, PAGE> {
    pub(crate) fn new() -> Self {
        Self {
            top: Arc::new(Vec::new()),
            len: 0,
        }
    }

    #[inline]
    pub(crate) fn get(&self, at: u32) -> Option<&T> {
        let high = self.top.get(Self::page_number(at) >> (2 * FAN_BITS))?;
        let low = high[(Self::page_number(at) >> FAN_BITS) % FAN].as_ref()?;
        let page = low[Self::page_number(at) % FAN].as_ref()?;
        Some(&page[(at % PAGE as u32) as usize])
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, at: u32) -> Option<&mut T> {
        let top = Arc::make_mut(&mut self.top);
        let high = top.get_mut(Self::page_number(at) >> (2 * FAN_BITS))?;
        warm(high, &**high);
        let low = &mut Arc::make_mut(high)[(Self::page_number(at) >> FAN_BITS) % FAN];
        let low = low.as_mut()?;
        warm(low, &**low);
        let page = &mut Arc::make_mut(low)[Self::page_number(at) % FAN];
        let page = page.as_mut()?;
        if !page.is_unique() {
            let counts = page.iter().map(T::shared);
            std::hint::black_box(counts.fold(0, usize::wrapping_add));
        }
        Some(&mut Arc::make_mut(page)[(at % PAGE as u32) as usize])
    }

    /// Returns the number of slots, which is also the index of the next new slot.
    pub(crate) fn len(&self) -> u32 {
        self.len
    }

    /// Replaces the page that contains the slot `at`.
    pub(crate) fn set_page(&mut self, at: u32, page: Arc<[T; PAGE]>) {
        let number = Self::page_number(at);
        if let Some(high) = Arc::make_mut(&mut self.top).get_mut(number >> (2 * FAN_BITS))
            && let Some(low) = &mut Arc::make_mut(high)[(number >> FAN_BITS) % FAN]
        {
            Arc::make_mut(low)[number % FAN] = Some(page);
        }
    }

    /// Appends a new slot; `None` if slot numbers are exhausted.
    pub(crate) fn push(&mut self, value: T) -> Option<u32> {
        let at = self.len;
        *self.slot_to_be(at)? = value;
        self.len += 1;
        Some(at)
    }

    // Returns a slot that is about to be used. It must be on the last page or on the page that follows.
    fn slot_to_be(&mut self, at: u32) -> Option<&mut T> {
        if at == NONE {
            return None;
        }
        let top = Arc::make_mut(&mut self.top);
        let high = Self::page_number(at) >> (2 * FAN_BITS);
        if high == top.len() {
            top.push(Arc::new([const { None }; FAN]));
        }
        let low = &mut Arc::make_mut(top.get_mut(high)?)[(Self::page_number(at) >> FAN_BITS) % FAN];
        let low = low.get_or_insert_with(|| Arc::new([const { None }; FAN]));
        let page = &mut Arc::make_mut(low)[Self::page_number(at) % FAN];
        let page = page.get_or_insert_with(|| Arc::new(std::array::from_fn(|_| T::default())));
        Some(&mut Arc::make_mut(page)[(at % PAGE as u32) as usize])
    }

    #[inline]
    const fn page_number(at: u32) -> usize {
        (at / PAGE as u32) as usize
    }
}

/// Prefetches the reference counts that copying `node` will increment. The CPU overlaps cache misses for reads, but not
/// for atomic increments. In a large tree, prefetching halves the time of the first write after a snapshot.
pub(crate) fn warm<N, T>(node: &Arc<N>, below: &[Option<Arc<T>>]) {
    if !node.is_unique() {
        let counts = below.iter().flatten().map(Arc::count);
        std::hint::black_box(counts.fold(0, usize::wrapping_add));
    }
}

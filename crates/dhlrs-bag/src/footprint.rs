//! Estimates of the memory that nodes use.

use crate::{
    Label, Tree, Value,
    slot::{Extra, Held},
};

/// A cell, with its share of the page's dictionaries and of the indexes.
pub(crate) const NODE_BYTES: u64 = 64;
/// The average child list. Equal records share theirs.
const BAG_BYTES: usize = 64;
/// The reference counts and the rounding of a block on the heap.
const BLOCK_BYTES: usize = 24;
/// A longer text is on the heap.
const INLINE_TEXT_BYTES_MAX: usize = 23;

impl Tree {
    /// Estimates the memory of all nodes, including overlays. O(1).
    #[doc(hidden)]
    pub fn memory_bytes(&self) -> u64 {
        self.slots.memory_bytes
    }
}

impl Value {
    /// Estimates the memory that the value uses outside its node.
    #[inline]
    fn heap_bytes(&self) -> usize {
        match self {
            Self::Text(text) => text_bytes(text.len()),
            Self::Bytes(bytes) => BLOCK_BYTES + bytes.as_slice().len(),
            Self::List(list) => items_bytes(list.items()),
            _ => 0,
        }
    }
}

impl Label {
    #[inline]
    pub(crate) fn heap_bytes(&self) -> usize {
        text_bytes(self.len())
    }
}

impl Held {
    #[inline]
    pub(crate) fn heap_bytes(&self) -> usize {
        self.scalar().map_or(BAG_BYTES, Value::heap_bytes)
    }
}

impl Extra {
    pub(crate) fn heap_bytes(&self) -> usize {
        let attributes = self.attributes.iter().map(|(name, value)| {
            2 * size_of::<Value>() + text_bytes(name.len()) + value.heap_bytes()
        });
        BLOCK_BYTES
            + size_of::<Self>()
            + attributes.sum::<usize>()
            + self
                .resolver
                .as_ref()
                .map_or(0, |resolver| resolver.encoded_bytes())
            + self.overlay.as_ref().map_or(0, Held::heap_bytes)
    }
}

#[inline]
const fn text_bytes(len: usize) -> usize {
    if len > INLINE_TEXT_BYTES_MAX {
        BLOCK_BYTES + len
    } else {
        0
    }
}

#[inline(never)]
fn items_bytes(items: &[Value]) -> usize {
    BLOCK_BYTES + size_of_val(items) + items.iter().map(Value::heap_bytes).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use crate::{Bag, Branch, Edit, Label, Row};

    #[test]
    fn the_count_follows_the_content_and_returns_to_its_start() {
        let mut bag = Bag::new();
        bag.set("a", 1).unwrap();
        let empty = bag.memory_bytes();
        let remove = Edit::Remove {
            path: "a".parse().unwrap(),
        };
        bag.edit(remove.clone()).unwrap();
        let long = "x".repeat(100_000);
        let copies = |bag: &Bag| bag.memory_bytes() / 100_000;
        let rows = [Row::value(
            0,
            Label::new(&long[..99]).unwrap(),
            long.as_str(),
        )];
        bag.set("a.record", Branch::from_rows(rows).unwrap())
            .unwrap();
        bag.set("a.text", long.as_str()).unwrap();
        bag.set_attribute("a", "note", long.as_str()).unwrap();
        assert_eq!(copies(&bag), 3);
        let before = bag.clone();
        bag.set("a.text", 1).unwrap();
        bag.set_attribute("a", "note", 1).unwrap();
        assert_eq!((copies(&bag), copies(&before)), (1, 3));
        bag.edit(remove).unwrap();
        bag.set("a", 1).unwrap();
        assert_eq!(bag.memory_bytes(), empty);
    }
}

//! A page of bag nodes in packed form, at about a fifth of its size. The form is never stored or sent.

use std::borrow::Cow;

use dhlrs_bag::Value;
use dhlrs_feed::{Cell, HomePath, HomeStep, OrderKey};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use crate::log::rank::Rank;
use crate::tree::node::{Link, Node, Shows, Siblings};
use crate::tree::order_keys::Given;
use crate::tree::origin::Origin;

/// The number of bag nodes per page. An unpacked page then fills 3 KiB, a size that allocators serve without waste.
pub(crate) const PAGE: usize = 21;
pub(crate) type Nodes = [Option<Node>; PAGE];
const _: () = assert!(size_of::<Nodes>() + size_of::<usize>() <= 3 * 1024);

/// The order of a larger bag is not encoded, so that its page unpacks quickly.
const CHILDREN_MAX: usize = 64;
/// A bag node with a longer encoding stays whole.
const NODE_BYTES_MAX: usize = u16::MAX as usize / PAGE;
/// A longer text is on the heap, where the readers' tree shares it.
const INLINE_TEXT_BYTES_MAX: usize = 23;

/// Each bag node can be read without the others.
#[derive(Debug)]
pub(crate) struct PackedPage {
    /// Where the encoding of each slot ends in `bytes`. It is empty for a free slot and for a whole bag node.
    ends: [u16; PAGE],
    bytes: Box<[u8]>,
    shared: Box<[Shared]>,
    /// The bag nodes that are not [plain](Node::is_plain) or too large, each with its place in the page.
    whole: Box<[(usize, Node)]>,
    /// Whether any bag node of the page has an attribute.
    pub(crate) has_attributes: bool,
}

/// An item to which encoded bag nodes refer by its index.
#[derive(Debug, PartialEq)]
enum Shared {
    Home(HomePath),
    /// The reference point of the ranks of one feed.
    Rank(Box<Rank>),
    Value(Value),
}

/// Links are distances from the bag node's own slot.
#[derive(Serialize, Deserialize)]
struct Encoded<'a> {
    flags: u8,
    previous: i32,
    next: i32,
    /// The creation path; with `step`, that of the original parent bag.
    home: usize,
    step: Option<Cow<'a, HomeStep>>,
    created: NearRank,
    key: Cow<'a, OrderKey>,
    writes: SmallVec<(Cow<'a, Cell>, NearRank, Content<'a>), 1>,
    bag: Option<EncodedBag>,
}

#[derive(Serialize, Deserialize)]
struct EncodedBag {
    living_children: u32,
    first_field: i32,
    first: i32,
    /// The distance of each visible child from the previous one.
    order: Vec<i32>,
}

/// The index of a reference point, and the distance from it.
type NearRank = (usize, [i64; 2]);

#[derive(Serialize, Deserialize)]
enum Content<'a> {
    Inline(Cow<'a, Value>),
    Shared(usize),
}

impl PackedPage {
    /// `first` is the number of the page's first slot.
    pub(crate) fn of(nodes: &Nodes, first: u32) -> Self {
        let mut packer = Packer::default();
        let mut bytes = Vec::with_capacity(1024);
        let mut whole = Vec::new();
        let ends = std::array::from_fn(|place| {
            if let Some(node) = &nodes[place] {
                let encoded = packer.node(node, first + place as u32);
                match encoded.and_then(|encoded| dhlrs_codec::encode(&encoded, NODE_BYTES_MAX).ok())
                {
                    Some(encoded) => bytes.extend_from_slice(&encoded),
                    None => whole.push((place, node.clone())),
                }
            }
            bytes.len() as u16
        });
        // An allocator may leave a shrunk vector in its larger block, so these lists are copied.
        Self {
            ends,
            bytes: bytes.as_slice().into(),
            shared: packer.shared.into_iter().collect(),
            whole: whole.into(),
            has_attributes: nodes.iter().flatten().any(Node::has_attributes),
        }
    }

    /// The bag node in a slot of this page.
    pub(crate) fn node(&self, slot: u32) -> Option<Cow<'_, Node>> {
        let place = slot as usize % PAGE;
        let start = place.checked_sub(1).map_or(0, |before| self.ends[before]);
        let bytes = &self.bytes[start.into()..self.ends[place].into()];
        if bytes.is_empty() {
            let (_, node) = self.whole.iter().find(|(own, _)| *own == place)?;
            return Some(Cow::Borrowed(node));
        }
        let encoded = dhlrs_codec::decode(bytes, NODE_BYTES_MAX).ok();
        let node = encoded.and_then(|encoded| self.unpack(encoded, slot));
        debug_assert!(node.is_some(), "a packed bag node is unreadable");
        node.map(Cow::Owned)
    }

    pub(crate) fn whole_nodes(&self) -> impl Iterator<Item = &Node> {
        self.whole.iter().map(|(_, node)| node)
    }

    /// Whether two pages with the same number certainly have equal bag nodes.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
            || self.whole.is_empty()
                && other.whole.is_empty()
                && (&self.ends, &self.bytes, &self.shared)
                    == (&other.ends, &other.bytes, &other.shared)
    }

    fn unpack(&self, encoded: Encoded<'_>, slot: u32) -> Option<Node> {
        let Shared::Home(home) = self.shared.get(encoded.home)? else {
            return None;
        };
        let mut node = Node::new(match encoded.step {
            Some(step) => home.step_down(step.into_owned()).ok()?,
            None => home.clone(),
        });
        let [
            own_life,
            is_spent,
            is_share,
            is_shown,
            is_displaced,
            has_children,
            has_place,
        ] = std::array::from_fn(|bit| encoded.flags >> bit & 1 == 1);
        (node.own_life, node.is_spent, node.is_share) = (own_life, is_spent, is_share);
        node.shows = Shows {
            is_shown,
            is_displaced,
            has_children,
            place: has_place.into(),
        };
        node.siblings = Siblings {
            previous: link(slot, encoded.previous),
            next: link(slot, encoded.next),
        };
        node.origin = Origin::Created(Given {
            rank: self.rank(encoded.created)?,
            key: encoded.key.into_owned(),
        });
        for (cell, rank, content) in encoded.writes {
            node.cells
                .open(&cell)
                .push((self.rank(rank)?, self.value(content)?));
        }
        if let Some(bag) = encoded.bag {
            node.living_children = bag.living_children;
            let inside = node.inside_mut();
            inside.first_field = link(slot, bag.first_field);
            inside.first = link(slot, bag.first);
            let mut child = slot;
            inside.order.extend(bag.order.into_iter().map(|distance| {
                child = child.wrapping_add_signed(distance);
                child
            }));
        }
        Some(node)
    }

    fn rank(&self, (reference, distance): NearRank) -> Option<Rank> {
        let Shared::Rank(reference) = self.shared.get(reference)? else {
            return None;
        };
        Some(reference.plus(distance))
    }

    fn value(&self, content: Content<'_>) -> Option<Value> {
        match content {
            Content::Inline(value) => Some(value.into_owned()),
            Content::Shared(at) => match self.shared.get(at)? {
                Shared::Value(value) => Some(value.clone()),
                _ => None,
            },
        }
    }
}

#[derive(Default)]
struct Packer {
    shared: SmallVec<Shared, 32>,
}

impl Packer {
    /// `None`: the bag node has to stay whole.
    fn node<'a>(&mut self, node: &'a Node, slot: u32) -> Option<Encoded<'a>> {
        let Shows {
            is_shown,
            is_displaced,
            has_children,
            place,
        } = node.shows;
        let Origin::Created(created) = &node.origin else {
            return None;
        };
        if !node.is_plain() || place > 1 {
            return None;
        }
        let bag = match node.inside() {
            Some(inside) if inside.order.iter().nth(CHILDREN_MAX).is_none() => {
                let mut last = slot;
                let order = inside.order.iter().map(|child| {
                    child
                        .wrapping_sub(std::mem::replace(&mut last, child))
                        .cast_signed()
                });
                Some(EncodedBag {
                    living_children: node.living_children,
                    first_field: distance(slot, inside.first_field),
                    first: distance(slot, inside.first),
                    order: order.collect(),
                })
            }
            None if node.living_children == 0 => None,
            _ => return None,
        };
        // The children of a bag need its creation path anyway.
        let (home, step) = match node.home.home() {
            Some((parent, step)) if bag.is_none() => (parent, Some(Cow::Borrowed(step))),
            _ => (&node.home, None),
        };
        let flags = [
            node.own_life,
            node.is_spent,
            node.is_share,
            is_shown,
            is_displaced,
            has_children,
            place == 1,
        ];
        let mut writes = SmallVec::new();
        for (cell, of_cell) in node.cells.iter() {
            let (rank, value) = of_cell.first()?;
            writes.push((Cow::Borrowed(cell), self.rank(rank), self.content(value)));
        }
        Some(Encoded {
            flags: flags
                .iter()
                .rfold(0, |all, flag| all << 1 | u8::from(*flag)),
            previous: distance(slot, node.siblings.previous),
            next: distance(slot, node.siblings.next),
            home: self.home(home),
            step,
            created: self.rank(&created.rank),
            key: Cow::Borrowed(&created.key),
            writes,
            bag,
        })
    }

    fn home(&mut self, home: &HomePath) -> usize {
        let mut shared = self.shared.iter();
        let known = shared.rposition(|own| matches!(own, Shared::Home(known) if known == home));
        known.unwrap_or_else(|| self.push(Shared::Home(home.clone())))
    }

    fn rank(&mut self, rank: &Rank) -> NearRank {
        let known = self
            .shared
            .iter()
            .enumerate()
            .find_map(|(at, shared)| match shared {
                Shared::Rank(reference) => Some((at, rank.minus(reference)?)),
                _ => None,
            });
        known.unwrap_or_else(|| (self.push(Shared::Rank(Box::new(*rank))), [0; 2]))
    }

    fn content<'a>(&mut self, value: &'a Value) -> Content<'a> {
        let is_inline = match value {
            Value::Null | Value::Bool(_) | Value::Int(_) => true,
            Value::Float(number) => !number.is_nan(),
            Value::Text(text) => text.len() <= INLINE_TEXT_BYTES_MAX,
            _ => false,
        };
        if is_inline {
            Content::Inline(Cow::Borrowed(value))
        } else {
            Content::Shared(self.push(Shared::Value(value.clone())))
        }
    }

    fn push(&mut self, shared: Shared) -> usize {
        self.shared.push(shared);
        self.shared.len() - 1
    }
}

/// The end of a list has the distance 0, because no bag node links to itself.
fn distance(slot: u32, link: Link) -> i32 {
    if link == Link::default() {
        0
    } else {
        link.0.wrapping_sub(slot).cast_signed()
    }
}

fn link(slot: u32, distance: i32) -> Link {
    if distance == 0 {
        Link::default()
    } else {
        Link(slot.wrapping_add_signed(distance))
    }
}

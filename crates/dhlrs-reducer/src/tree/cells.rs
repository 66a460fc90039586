//! The writes to one bag node: to its scalar and its attributes.

use std::collections::BTreeMap;

use dhlrs_bag::{Value, marks};
use dhlrs_feed::{Cell, HomePath, HomeStep};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::log::rank::Rank;
use crate::small_list::Few;

/// The writes to a value or attribute that have not been overwritten. There is nearly always exactly one write. The
/// winner is last: [original](is_original) values come first, and the total order of events decides the rest.
pub(crate) type Writes = Few<(Rank, Value)>;

static SCALAR: Cell = Cell::Scalar;

/// Whether a list item got its label from this value. Each replica writes that value when it turns a list of scalars into
/// a bag, so the value must not undo a concurrent edit of the item.
pub(crate) fn is_original(item: &HomePath, cell: &Cell, value: &Value) -> bool {
    *cell == Cell::Scalar
        && matches!(item.home(), Some((_, HomeStep::Labelled { label, .. })) if marks::is_label_of(label, value))
}

/// Writes, keyed by cell. The scalar's writes are stored inline, so that writing the scalar touches no other memory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Cells {
    scalar: Writes,
    #[expect(
        clippy::box_collection,
        reason = "8 bytes, not 24: few bag nodes have any"
    )]
    attributes: Option<Box<BTreeMap<Cell, Writes>>>,
}

impl Cells {
    pub(crate) fn get(&self, cell: &Cell) -> &[(Rank, Value)] {
        match cell {
            Cell::Scalar => &self.scalar,
            Cell::Attribute(_) => {
                let writes = self.attributes.as_ref().and_then(|all| all.get(cell));
                writes.map_or(&[], |writes| writes)
            }
        }
    }

    /// Returns the writes of a cell mutably. The caller must add a write.
    pub(crate) fn open(&mut self, cell: &Cell) -> &mut Writes {
        match cell {
            Cell::Scalar => &mut self.scalar,
            Cell::Attribute(_) => {
                let attributes = self.attributes.get_or_insert_default();
                attributes.entry(cell.clone()).or_default()
            }
        }
    }

    /// The attributes that have writes, in their order.
    pub(crate) fn attributes(&self) -> impl Iterator<Item = (&Cell, &Writes)> {
        self.attributes.iter().flat_map(|all| all.iter())
    }

    /// All cells that have writes, in their order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Cell, &Writes)> {
        let scalar = (!self.scalar.is_empty()).then_some((&SCALAR, &self.scalar));
        scalar.into_iter().chain(self.attributes())
    }

    /// The writes of each cell.
    pub(crate) fn writes_mut(&mut self) -> impl Iterator<Item = &mut Writes> {
        let attributes = self.attributes.iter_mut();
        let attributes = attributes.flat_map(|all| all.values_mut());
        std::iter::once(&mut self.scalar).chain(attributes)
    }

    /// Keeps the writes for which `holds` is true.
    pub(crate) fn retain(&mut self, mut holds: impl FnMut(&Cell, &Rank) -> bool) {
        self.scalar.retain(|(rank, _)| holds(&SCALAR, rank));
        if let Some(attributes) = &mut self.attributes {
            attributes.retain(|cell, writes| {
                writes.retain(|(rank, _)| holds(cell, rank));
                !writes.is_empty()
            });
        }
        self.attributes.take_if(|attributes| attributes.is_empty());
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.scalar.is_empty() && self.attributes().next().is_none()
    }
}

impl Serialize for Cells {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let cells = self.iter().count();
        let mut map = serializer.serialize_map(Some(cells))?;
        for (cell, writes) in self.iter() {
            serde::ser::SerializeMap::serialize_entry(&mut map, cell, writes)?;
        }
        serde::ser::SerializeMap::end(map)
    }
}

impl<'de> Deserialize<'de> for Cells {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut cells = Self::default();
        for (cell, writes) in BTreeMap::<Cell, Vec<(Rank, Value)>>::deserialize(deserializer)? {
            *cells.open(&cell) = writes.into();
        }
        Ok(cells)
    }
}

//! The facts of one type, stored as rows in one vector. A removed row's slot is not reused until the next step.

use dhlrs_bag::{Text, Value};

/// The index of an immutable row. A fact that changes moves to a new slot.
pub(crate) type Slot = u32;

#[derive(Debug)]
pub(crate) struct Table {
    // The number of values per row. At least 1, so that rows can be counted.
    width: usize,
    values: Vec<Value>,
    rows: Vec<Row>,
    free: Vec<Slot>,
    // Rows that were removed in this step. Their values are still needed to retract their consequences.
    ended: Vec<Slot>,
}

#[derive(Clone, Debug, Default)]
struct Row {
    /// Identifies the fact within its type. Empty if the values identify it.
    id: Text,
    /// The sequence number of the fact's last change. 0 sorts before all changes.
    stamp: u64,
    is_present: bool,
    /// The sequence number at which a conclusion was derived, or 0 for an input fact.
    born: u32,
}

impl Table {
    pub(crate) fn memory_bytes(&self) -> usize {
        (self.rows.len() - self.free.len()) * self.row_bytes()
    }

    pub(crate) const fn row_bytes(&self) -> usize {
        size_of::<Row>() + self.width * size_of::<Value>()
    }

    pub(crate) fn new(width: usize) -> Self {
        Self {
            width: width.max(1),
            values: Vec::new(),
            rows: Vec::new(),
            free: Vec::new(),
            ended: Vec::new(),
        }
    }

    pub(crate) const fn width(&self) -> usize {
        self.width
    }

    /// Adds a row that is not present yet. Missing values are Null.
    pub(crate) fn add(&mut self, id: Text, values: impl IntoIterator<Item = Value>) -> Slot {
        let row = Row {
            id,
            ..Row::default()
        };
        let slot = match self.free.pop() {
            Some(slot) => {
                self.rows[slot as usize] = row;
                slot
            }
            None => {
                self.values
                    .resize(self.values.len() + self.width, Value::Null);
                self.rows.push(row);
                (self.rows.len() - 1) as Slot
            }
        };
        let start = slot as usize * self.width;
        let places = self.values[start..start + self.width].iter_mut();
        places.zip(values).for_each(|(place, value)| *place = value);
        slot
    }

    /// Frees the row's slot for reuse at the end of the step.
    pub(crate) fn end(&mut self, slot: Slot) {
        self.rows[slot as usize].is_present = false;
        self.ended.push(slot);
    }

    pub(crate) fn finish_step(&mut self) {
        for slot in self.ended.drain(..) {
            let start = slot as usize * self.width;
            self.values[start..start + self.width].fill(Value::Null);
            self.rows[slot as usize] = Row::default();
            self.free.push(slot);
        }
    }

    #[inline]
    pub(crate) fn value(&self, slot: Slot, field: u32) -> &Value {
        &self.values[slot as usize * self.width + field as usize]
    }

    pub(crate) fn values(&self, slot: Slot) -> &[Value] {
        let start = slot as usize * self.width;
        &self.values[start..start + self.width]
    }

    pub(crate) fn id(&self, slot: Slot) -> &Text {
        &self.rows[slot as usize].id
    }

    pub(crate) fn stamp(&self, slot: Slot) -> u64 {
        self.rows[slot as usize].stamp
    }

    pub(crate) fn set_stamp(&mut self, slot: Slot, stamp: u64) {
        self.rows[slot as usize].stamp = stamp;
    }

    pub(crate) fn born(&self, slot: Slot) -> u32 {
        self.rows[slot as usize].born
    }

    pub(crate) fn set_born(&mut self, slot: Slot, born: u32) {
        self.rows[slot as usize].born = born;
    }

    pub(crate) fn is_present(&self, slot: Slot) -> bool {
        self.rows[slot as usize].is_present
    }

    pub(crate) fn set_present(&mut self, slot: Slot, is_present: bool) {
        self.rows[slot as usize].is_present = is_present;
    }

    /// Returns the table slots of the current facts.
    pub(crate) fn present(&self) -> impl Iterator<Item = Slot> {
        let rows = (0..).zip(&self.rows);
        rows.filter(|(_, row)| row.is_present).map(|(slot, _)| slot)
    }
}

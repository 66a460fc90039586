//! The encoding of events in a batch. It omits data that is already in the batch's header or in an earlier event of the
//! batch.

use dhlrs_bag::{Label, Name, Text, VALUE_BYTES_MAX, Value};
use dhlrs_clock::{Dot, Stamp};
use dhlrs_path::LABEL_BYTES_MAX;

use crate::event::{DEPS_MAX, OTHER_PAYLOAD_BYTES_MAX};
use crate::run::cursor::{Cursor, put_varint};
use crate::run::dictionary::{Dictionary, check_label};
use crate::{
    Cell, Event, FeedId, ORDER_KEY_BYTES_MAX, OnConcurrentWrite, OrderKey, Payload,
    RECORD_FIELDS_MAX, RecordField, RecordFields, RunError, TreeOp,
};

/// The maximum size in bytes of an encoded value. The limit applies to both writers and readers, so every event that is
/// read can be stored and forwarded.
const ENCODED_VALUE_BYTES_MAX: usize = VALUE_BYTES_MAX * 2;

const SEEN: u8 = 0;
const CREATE: u8 = 1;
const WRITE_SCALAR: u8 = 2;
const WRITE_ATTRIBUTE: u8 = 3;
const MOVE: u8 = 4;
const RENAME: u8 = 5;
const REORDER: u8 = 6;
const REMOVE: u8 = 7;
const REMOVE_UNSEEN: u8 = 8;
const CLEAR: u8 = 9;
const CLEAR_UNSEEN: u8 = 10;
const OTHER: u8 = 11;
const WRITE_INTEGER: u8 = 12;
const RECORD: u8 = 13;
const KIND: u8 = 0x0f;

const STAMP_NEXT: u8 = 0x00;
const STAMP_WALL: u8 = 0x10;
const STAMP_BITS: u8 = 0x20;
const STAMP: u8 = 0x30;

const HAS_DEPS: u8 = 0x40;
const HAS_FOLLOWING: u8 = 0x80;

impl Dictionary {
    /// Appends the encoded event. The feed id, sequence number and control record number are omitted, because readers
    /// derive them from the batch header and the event's position.
    pub(crate) fn encode(&mut self, event: &Event, bytes: &mut Vec<u8>) -> Result<(), RunError> {
        let expected = self.next_stamp();
        if self.is_begun && event.stamp <= self.stamp || event.stamp < self.stamp {
            return Err(RunError::stamp_not_rising());
        }
        let stamp = match event.stamp {
            stamp if Some(stamp) == expected => STAMP_NEXT,
            stamp if stamp.counter() == 0 && stamp.wall_ms() > self.stamp.wall_ms() => STAMP_WALL,
            _ => STAMP_BITS,
        };
        let mut tag = stamp | kind(&event.payload);
        if !event.deps.is_empty() {
            tag |= HAS_DEPS;
        }
        if event.following > 0 {
            tag |= HAS_FOLLOWING;
        }
        bytes.push(tag);
        match stamp {
            STAMP_WALL => put_varint(bytes, event.stamp.wall_ms() - self.stamp.wall_ms()),
            STAMP_BITS => put_varint(bytes, event.stamp.to_bits() - self.stamp.to_bits()),
            _ => {}
        }
        self.stamp = event.stamp;
        self.is_begun = true;
        if !event.deps.is_empty() {
            put_varint(bytes, event.deps.len() as u64);
            event.deps.iter().for_each(|dep| self.put_dep(dep, bytes));
        }
        if event.following > 0 {
            put_varint(bytes, u64::from(event.following));
        }
        self.put_payload(&event.payload, bytes)
    }

    /// Decodes the next event, whose feed and sequence number are `dot`.
    pub(crate) fn decode(
        &mut self,
        from: &mut Cursor<'_>,
        dot: Dot<FeedId>,
        control: u64,
    ) -> Result<Event, RunError> {
        self.refs = None;
        let tag = from.byte()?;
        let stamp = match tag & STAMP {
            STAMP_NEXT => self.next_stamp(),
            STAMP_WALL => {
                let wall_ms = self.stamp.wall_ms().checked_add(from.varint()?);
                wall_ms.and_then(|wall_ms| Stamp::new(wall_ms, 0))
            }
            STAMP_BITS => {
                let bits = self.stamp.to_bits().checked_add(from.varint()?);
                bits.map(Stamp::from_bits)
            }
            _ => None,
        };
        // After the first event, a timestamp that does not increase is invalid. That also excludes a delta of 0.
        let rises = |stamp: &Stamp| !self.is_begun || *stamp > self.stamp;
        let stamp = stamp.filter(rises).ok_or_else(|| from.malformed())?;
        self.stamp = stamp;
        self.is_begun = true;
        let mut deps = Vec::new();
        if tag & HAS_DEPS != 0 {
            let count = from.length()?;
            if count == 0 || count > DEPS_MAX {
                return Err(from.malformed());
            }
            for _ in 0..count {
                deps.push(self.take_dep(from)?);
            }
        }
        let following = match tag & HAS_FOLLOWING {
            0 => 0,
            _ => u16::try_from(from.varint()?).map_err(|_| from.malformed())?,
        };
        let event = Event {
            dot,
            stamp,
            control,
            deps,
            following,
            payload: self.take_payload(tag & KIND, from)?,
        };
        event.check().map_err(RunError::event)?;
        Ok(event)
    }

    fn next_stamp(&self) -> Option<Stamp> {
        match self.is_begun {
            true => self.stamp.next(),
            false => Some(self.stamp),
        }
    }

    pub(crate) fn put_payload(
        &mut self,
        payload: &Payload,
        bytes: &mut Vec<u8>,
    ) -> Result<(), RunError> {
        match payload {
            Payload::Seen => {}
            Payload::Tree(op) => self.put_op(op, bytes)?,
            Payload::Other {
                kind,
                bytes: payload,
            } => {
                check_bytes(kind.len(), LABEL_BYTES_MAX)?;
                check_bytes(payload.len(), OTHER_PAYLOAD_BYTES_MAX)?;
                self.put_text(kind, bytes);
                put_varint(bytes, payload.len() as u64);
                bytes.extend_from_slice(payload);
            }
        }
        Ok(())
    }

    pub(crate) fn take_payload(
        &mut self,
        kind: u8,
        from: &mut Cursor<'_>,
    ) -> Result<Payload, RunError> {
        Ok(match kind {
            SEEN => Payload::Seen,
            OTHER => {
                let kind = self.take_text(from)?;
                let length = from.length()?;
                if length > OTHER_PAYLOAD_BYTES_MAX {
                    return Err(from.malformed());
                }
                Payload::Other {
                    kind,
                    bytes: from.take(length)?.to_vec(),
                }
            }
            kind => Payload::Tree(self.take_op(kind, from)?),
        })
    }

    fn put_op(&mut self, op: &TreeOp, bytes: &mut Vec<u8>) -> Result<(), RunError> {
        self.put_path(op.node(), bytes)?;
        match op {
            TreeOp::Create { order, .. } => put_order(order, bytes),
            TreeOp::Write { cell, value, .. } => {
                match (cell, value) {
                    (Cell::Attribute(name), _) => self.put_text(&Text::new(name), bytes),
                    (Cell::Scalar, Value::Int(value)) => {
                        put_varint(bytes, (value << 1 ^ value >> 63) as u64);
                        return Ok(());
                    }
                    (Cell::Scalar, _) => {}
                }
                put_value(value, bytes)?;
            }
            TreeOp::Move { parent, order, .. } | TreeOp::Reorder { parent, order, .. } => {
                self.put_path(parent, bytes)?;
                put_order(order, bytes);
            }
            TreeOp::Rename { label, .. } => {
                check_label(label, bytes)?;
                self.put_text(&Text::new(label), bytes);
            }
            TreeOp::Remove { .. } | TreeOp::Clear { .. } => {}
            TreeOp::Record { order, fields, .. } => {
                put_order(order, bytes);
                self.put_fields(fields, bytes)?;
            }
        }
        Ok(())
    }

    fn put_fields(&mut self, fields: &RecordFields, bytes: &mut Vec<u8>) -> Result<(), RunError> {
        put_varint(bytes, fields.len() as u64);
        let mut next = 0;
        for field in fields.iter() {
            put_varint(bytes, u64::from(field.position - next));
            next = field.position + 1;
            check_label(&field.label, bytes)?;
            self.put_text(&Text::new(&field.label), bytes);
            put_value(&field.value, bytes)?;
        }
        Ok(())
    }

    fn take_fields(&mut self, from: &mut Cursor<'_>) -> Result<RecordFields, RunError> {
        let count = from.length()?;
        if count > RECORD_FIELDS_MAX.min(from.rest().len()) {
            return Err(from.malformed());
        }
        let mut fields = Vec::with_capacity(count);
        let mut next: u64 = 0;
        for _ in 0..count {
            let position = next.saturating_add(from.varint()?);
            next = position.saturating_add(1);
            fields.push(RecordField {
                position: u16::try_from(position).map_err(|_| from.malformed())?,
                label: Label::new(&self.take_text(from)?).map_err(|_| from.malformed())?,
                value: take_value(from)?,
            });
        }
        RecordFields::new(fields).ok_or_else(|| from.malformed())
    }

    fn take_op(&mut self, kind: u8, from: &mut Cursor<'_>) -> Result<TreeOp, RunError> {
        let node = self.take_path(from)?;
        Ok(match kind {
            CREATE => TreeOp::Create {
                node,
                order: take_order(from)?,
            },
            WRITE_SCALAR => TreeOp::Write {
                node,
                cell: Cell::Scalar,
                value: take_value(from)?,
            },
            WRITE_INTEGER => {
                let bits = from.varint()?;
                TreeOp::Write {
                    node,
                    cell: Cell::Scalar,
                    value: Value::Int((bits >> 1) as i64 ^ -((bits & 1) as i64)),
                }
            }
            WRITE_ATTRIBUTE => {
                let name = self.take_text(from)?;
                TreeOp::Write {
                    node,
                    cell: Cell::Attribute(Name::new(&name).map_err(|_| from.malformed())?),
                    value: take_value(from)?,
                }
            }
            MOVE => TreeOp::Move {
                node,
                parent: self.take_path(from)?,
                order: take_order(from)?,
            },
            RENAME => {
                let label = self.take_text(from)?;
                TreeOp::Rename {
                    node,
                    label: Label::new(&label).map_err(|_| from.malformed())?,
                }
            }
            REORDER => TreeOp::Reorder {
                node,
                parent: self.take_path(from)?,
                order: take_order(from)?,
            },
            REMOVE => TreeOp::Remove {
                node,
                unseen: OnConcurrentWrite::Keep,
            },
            REMOVE_UNSEEN => TreeOp::Remove {
                node,
                unseen: OnConcurrentWrite::Remove,
            },
            CLEAR => TreeOp::Clear {
                node,
                unseen: OnConcurrentWrite::Keep,
            },
            CLEAR_UNSEEN => TreeOp::Clear {
                node,
                unseen: OnConcurrentWrite::Remove,
            },
            RECORD => TreeOp::Record {
                node,
                order: take_order(from)?,
                fields: self.take_fields(from)?,
            },
            _ => return Err(from.malformed()),
        })
    }
}

pub(crate) fn kind(payload: &Payload) -> u8 {
    use OnConcurrentWrite::{Keep, Remove};
    match payload {
        Payload::Seen => SEEN,
        Payload::Other { .. } => OTHER,
        Payload::Tree(op) => match op {
            TreeOp::Create { .. } => CREATE,
            TreeOp::Write { cell, value, .. } => match (cell, value) {
                (Cell::Scalar, Value::Int(_)) => WRITE_INTEGER,
                (Cell::Scalar, _) => WRITE_SCALAR,
                (Cell::Attribute(_), _) => WRITE_ATTRIBUTE,
            },
            TreeOp::Move { .. } => MOVE,
            TreeOp::Rename { .. } => RENAME,
            TreeOp::Reorder { .. } => REORDER,
            TreeOp::Remove { unseen: Keep, .. } => REMOVE,
            TreeOp::Remove { unseen: Remove, .. } => REMOVE_UNSEEN,
            TreeOp::Clear { unseen: Keep, .. } => CLEAR,
            TreeOp::Clear { unseen: Remove, .. } => CLEAR_UNSEEN,
            TreeOp::Record { .. } => RECORD,
        },
    }
}

fn put_value(value: &Value, bytes: &mut Vec<u8>) -> Result<(), RunError> {
    check_bytes(longest(value), VALUE_BYTES_MAX)?;
    let append = |piece: &[u8]| bytes.extend_from_slice(piece);
    dhlrs_codec::encode_to(value, ENCODED_VALUE_BYTES_MAX, append).map_err(RunError::encode)?;
    Ok(())
}

fn take_value(from: &mut Cursor<'_>) -> Result<Value, RunError> {
    let rest = from.rest();
    let head = rest.get(..ENCODED_VALUE_BYTES_MAX).unwrap_or(rest);
    let (value, used) = dhlrs_codec::decode_head(head, ENCODED_VALUE_BYTES_MAX)
        .map_err(|source| RunError::value(from.at(), source))?;
    from.take(used)?;
    Ok(value)
}

fn put_order(order: &OrderKey, bytes: &mut Vec<u8>) {
    put_varint(bytes, order.as_bytes().len() as u64);
    bytes.extend_from_slice(order.as_bytes());
}

fn take_order(from: &mut Cursor<'_>) -> Result<OrderKey, RunError> {
    let length = from.length()?;
    if length > ORDER_KEY_BYTES_MAX {
        return Err(from.malformed());
    }
    OrderKey::from_bytes(from.take(length)?).map_err(|_| from.malformed())
}

/// Rejects sizes that readers would not accept.
const fn check_bytes(found: usize, most: usize) -> Result<(), RunError> {
    match found > most {
        true => Err(RunError::part(found, most)),
        false => Ok(()),
    }
}

/// Returns the length in bytes of the longest string or byte string in a value.
fn longest(value: &Value) -> usize {
    match value {
        Value::Text(text) => text.len(),
        Value::Bytes(bytes) => bytes.as_slice().len(),
        Value::List(list) => list.items().iter().map(longest).max().unwrap_or(0),
        _ => 0,
    }
}

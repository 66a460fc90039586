//! Serializes a value of a serde type into rows.

use dhlrs_path::{DEPTH_MAX, Path};
use serde::ser::{self, Serialize, Serializer};
use smol_str::SmolStr;

use super::{
    TypedError, TypedErrorKind as Kind, Typings,
    keys::{KeyWriter, label},
    scalars::{DecimalWriter, IntWriter},
    server_time::SERVER_TIME,
};
use crate::{
    BRANCH_NODES_MAX, Branch, BranchErrorKind, Content, Decimal, LIST_ITEMS_MAX, Label, List, Row,
    Timestamp, Value,
    document::{Form, TAGS_MAX, Typing},
    marks::{self, Shape},
    serde_impls::{DECIMAL, TIMESTAMP, VALUE},
};

/// The structs of the standard library whose fields are parts of one value.
const WHOLE_STRUCTS: [&str; 4] = ["Duration", "SystemTime", "Range", "RangeInclusive"];

/// Converts a value to rows: one for the value itself, then one for each descendant. See [`Rows::is_marked`].
pub(super) fn rows<T: Serialize + ?Sized>(
    value: &T,
    is_marked: bool,
) -> Result<(Vec<Row>, Typings), TypedError> {
    let mut rows = Rows {
        rows: vec![Row::value(0, Label::unchecked("top".into()), Value::Null)],
        above: Vec::new(),
        is_marked,
        typings: Typings::new(),
    };
    let placed = value.serialize(RowWriter {
        rows: &mut rows,
        at: 0,
    });
    placed.map_err(|error| error.at(&rows.path()))?;
    Ok((rows.rows, rows.typings))
}

pub(super) fn content<T: Serialize + ?Sized>(value: &T) -> Result<Content, TypedError> {
    let mut rows = rows(value, false)?.0.into_iter();
    if let Some(value) = rows.next().and_then(|top| top.value) {
        return Ok(Content::Value(value));
    }
    let rows = rows.map(|row| Row {
        depth: row.depth - 1,
        ..row
    });
    Branch::from_rows(rows)
        .map(Content::Branch)
        .map_err(|cause| {
            let kind = match cause.kind() {
                BranchErrorKind::DuplicateLabel => Kind::BadLabel,
                _ => Kind::TooLarge,
            };
            TypedError::new(kind, cause)
        })
}

#[derive(Debug)]
struct Rows {
    rows: Vec<Row>,
    // The labels of the path being written. An error leaves them unchanged.
    above: Vec<Label>,
    /// Whether attributes mark the sequences, and hold the keys that cannot be labels.
    is_marked: bool,
    /// Empty unless `is_marked`.
    typings: Typings,
}

impl Rows {
    fn note_typing(&mut self, at: usize, note: impl FnOnce(&mut Typing)) {
        if self.is_marked {
            note(self.typings.entry(at).or_default());
        }
    }

    fn note_struct(&mut self, at: usize, form: Form, name: &'static str, fields: usize) {
        self.note_typing(at, |typing| {
            typing.form = form;
            typing.declaration.reserve_exact(fields + 1);
            typing.declaration.push((name, ""));
        });
    }

    fn path(&self) -> Path<'static> {
        Path::from_labels(&self.above).unwrap_or_default()
    }

    fn open(&mut self, at: usize) {
        if let Some(row) = self.rows.get_mut(at) {
            row.value = None;
        }
    }

    // Adds a node to a bag, and returns its index.
    fn push(&mut self, parent: usize, key: &str) -> Result<usize, TypedError> {
        let depth = self.rows.get(parent).map_or(0, |row| row.depth) + 1;
        if usize::from(depth) > DEPTH_MAX {
            let detail =
                format_args!("nested deeper than the maximum depth of a tree, limit {DEPTH_MAX}");
            return Err(TypedError::new(Kind::TooLarge, detail));
        }
        if self.rows.len() > BRANCH_NODES_MAX {
            let detail = format_args!("the value needs more than {BRANCH_NODES_MAX} bag nodes");
            return Err(TypedError::new(Kind::TooLarge, detail));
        }
        let at = self.rows.len();
        let row = match label(key) {
            Err(_) if self.is_marked => Row {
                attributes: marks::attribute(marks::KEY, key),
                ..Row::value(depth, label(marks::KEY_LABEL)?, Value::Null)
            },
            label => Row::value(depth, label?, Value::Null),
        };
        self.above.push(row.label.clone());
        self.rows.push(row);
        Ok(at)
    }

    fn child<T: Serialize + ?Sized>(
        &mut self,
        parent: usize,
        key: &str,
        value: &T,
    ) -> Result<(), TypedError> {
        let at = self.push(parent, key)?;
        value.serialize(RowWriter { rows: self, at })?;
        self.above.pop();
        Ok(())
    }

    // Collapses the bag just written into a List, if it contains only scalars and is within the
    // item limit.
    fn fold(&mut self, at: usize) -> Result<(), TypedError> {
        let children = self.rows.get(at + 1..).unwrap_or_default();
        let depth = self.rows.get(at).map_or(0, |row| row.depth) + 1;
        let is_flat = |row: &Row| {
            row.depth == depth && matches!(&row.value, Some(value) if value.as_list().is_none())
        };
        if children.len() > LIST_ITEMS_MAX || !children.iter().all(is_flat) {
            if let Some(row) = self.rows.get_mut(at).filter(|_| self.is_marked) {
                row.attributes
                    .merge(&marks::attribute(marks::SHAPE, Shape::List.name()));
            }
            return Ok(());
        }
        let items = self.rows.drain(at + 1..).filter_map(|row| row.value);
        let list =
            List::new(items.collect()).map_err(|cause| TypedError::new(Kind::TooLarge, cause))?;
        self.put(at, list.into());
        Ok(())
    }

    fn put(&mut self, at: usize, value: Value) {
        if let Some(row) = self.rows.get_mut(at) {
            row.value = Some(value);
        }
    }
}

struct RowWriter<'a> {
    rows: &'a mut Rows,
    at: usize,
}

impl<'a> RowWriter<'a> {
    fn put(self, value: impl Into<Value>) -> Result<(), TypedError> {
        self.rows.put(self.at, value.into());
        Ok(())
    }

    fn int<N: Copy + std::fmt::Display + TryInto<i64> + TryInto<u64>>(
        self,
        number: N,
    ) -> Result<(), TypedError> {
        if let Ok(unsigned) = TryInto::<u64>::try_into(number) {
            return self.put(unsigned);
        }
        let Ok(number) = number.try_into() else {
            let detail = format_args!("{number} does not fit a 64-bit integer");
            return Err(TypedError::new(Kind::OutOfRange, detail));
        };
        self.put(Value::Int(number))
    }

    fn bag(self) -> Result<Children<'a>, TypedError> {
        self.rows.open(self.at);
        Ok(Children {
            rows: self.rows,
            at: self.at,
            next: 0,
            key: None,
            in_variant: false,
            may_fold: false,
            may_flatten: false,
        })
    }

    fn list(self) -> Result<Children<'a>, TypedError> {
        Ok(Children {
            may_fold: true,
            ..self.bag()?
        })
    }

    // Creates a bag whose only child is the variant. Subsequent content goes into that child.
    fn variant(self, variant: &'static str, may_fold: bool) -> Result<Children<'a>, TypedError> {
        self.rows.open(self.at);
        self.rows
            .note_typing(self.at, |typing| typing.form = Form::Variant);
        let at = self.rows.push(self.at, variant)?;
        self.rows.open(at);
        Ok(Children {
            rows: self.rows,
            at,
            next: 0,
            key: None,
            in_variant: true,
            may_fold,
            may_flatten: false,
        })
    }
}

macro_rules! ints {
    ($($method:ident $from:ty;)*) => {$(
        fn $method(self, number: $from) -> Result<(), TypedError> {
            self.int(number)
        }
    )*};
}

impl<'a> Serializer for RowWriter<'a> {
    type Ok = ();
    type Error = TypedError;
    type SerializeSeq = Children<'a>;
    type SerializeTuple = Children<'a>;
    type SerializeTupleStruct = Children<'a>;
    type SerializeTupleVariant = Children<'a>;
    type SerializeMap = Children<'a>;
    type SerializeStruct = Children<'a>;
    type SerializeStructVariant = Children<'a>;

    ints! {
        serialize_i8 i8;
        serialize_i16 i16;
        serialize_i32 i32;
        serialize_i64 i64;
        serialize_i128 i128;
        serialize_u8 u8;
        serialize_u16 u16;
        serialize_u32 u32;
        serialize_u64 u64;
        serialize_u128 u128;
    }

    fn serialize_bool(self, value: bool) -> Result<(), TypedError> {
        self.put(value)
    }

    fn serialize_f32(self, value: f32) -> Result<(), TypedError> {
        self.put(f64::from(value))
    }

    fn serialize_f64(self, value: f64) -> Result<(), TypedError> {
        self.put(value)
    }

    fn serialize_char(self, value: char) -> Result<(), TypedError> {
        self.put(&*value.encode_utf8(&mut [0; 4]))
    }

    fn serialize_str(self, value: &str) -> Result<(), TypedError> {
        self.put(value)
    }

    fn serialize_bytes(self, value: &[u8]) -> Result<(), TypedError> {
        self.put(value)
    }

    fn serialize_none(self) -> Result<(), TypedError> {
        self.put(Value::Null)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<(), TypedError> {
        value.serialize(self)
    }

    fn serialize_unit(self) -> Result<(), TypedError> {
        self.put(Value::Null)
    }

    fn serialize_unit_struct(self, _: &'static str) -> Result<(), TypedError> {
        self.put(Value::Null)
    }

    fn serialize_unit_variant(
        self,
        name: &'static str,
        _: u32,
        variant: &'static str,
    ) -> Result<(), TypedError> {
        match name {
            VALUE => self.put(Value::Null),
            _ => self.put(variant),
        }
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        value: &T,
    ) -> Result<(), TypedError> {
        match name {
            TIMESTAMP => {
                let ns = value.serialize(IntWriter)?;
                self.put(Timestamp::from_ns(ns))
            }
            SERVER_TIME if self.rows.is_marked => {
                self.rows.open(self.at);
                self.rows
                    .note_typing(self.at, |typing| typing.form = Form::ServerTime);
                Ok(())
            }
            DECIMAL => {
                let (mantissa, scale) = value.serialize(DecimalWriter::default())?;
                let number = Decimal::new(mantissa, scale)
                    .map_err(|cause| TypedError::new(Kind::OutOfRange, cause))?;
                self.put(number)
            }
            _ => value.serialize(self),
        }
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        _: u32,
        variant: &'static str,
        value: &T,
    ) -> Result<(), TypedError> {
        if name == VALUE {
            return value.serialize(self);
        }
        self.rows.open(self.at);
        self.rows
            .note_typing(self.at, |typing| typing.form = Form::Variant);
        self.rows.child(self.at, variant, value)
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Children<'a>, TypedError> {
        self.list()
    }

    fn serialize_tuple(self, _: usize) -> Result<Children<'a>, TypedError> {
        self.list().map(Children::into_tuple)
    }

    fn serialize_tuple_struct(self, _: &'static str, _: usize) -> Result<Children<'a>, TypedError> {
        self.list().map(Children::into_tuple)
    }

    fn serialize_tuple_variant(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Children<'a>, TypedError> {
        self.variant(variant, true).map(Children::into_tuple)
    }

    fn serialize_map(self, len: Option<usize>) -> Result<Children<'a>, TypedError> {
        Ok(Children {
            may_flatten: len.is_none(),
            ..self.bag()?
        })
    }

    fn serialize_struct(
        self,
        name: &'static str,
        fields: usize,
    ) -> Result<Children<'a>, TypedError> {
        let form = if WHOLE_STRUCTS.contains(&name) {
            Form::Whole
        } else {
            Form::Struct
        };
        self.rows.note_struct(self.at, form, name, fields);
        self.bag()
    }

    fn serialize_struct_variant(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Children<'a>, TypedError> {
        self.variant(variant, false)
    }
}

/// An open bag.
struct Children<'a> {
    rows: &'a mut Rows,
    at: usize,
    next: usize,
    key: Option<SmolStr>,
    in_variant: bool,
    may_fold: bool,
    /// Whether the bag is a map of unknown length, as a struct with flattened fields is.
    may_flatten: bool,
}

impl Children<'_> {
    fn into_tuple(self) -> Self {
        self.rows
            .note_typing(self.at, |typing| typing.form = Form::Tuple);
        self
    }

    fn item<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), TypedError> {
        let label = self.next.serialize(KeyWriter)?;
        self.next += 1;
        self.rows.child(self.at, &label, value)
    }

    fn field<T: Serialize + ?Sized>(
        &mut self,
        name: &'static str,
        value: &T,
    ) -> Result<(), TypedError> {
        if let Some(typing) = self.rows.typings.get_mut(&self.at) {
            typing.declaration.push((name, std::any::type_name::<T>()));
        }
        self.member(name, value)
    }

    fn member<T: Serialize + ?Sized>(&mut self, key: &str, value: &T) -> Result<(), TypedError> {
        // Serde has no call for the tag of an enum, and passes it as the first member. No declared field has these types.
        let type_name = std::any::type_name::<T>();
        let is_tag = type_name == "str" || type_name.ends_with("::AdjacentlyTaggedEnumVariant");
        if is_tag && (self.next == 0 || self.may_flatten) {
            self.rows.note_typing(self.at, |typing| {
                typing
                    .tags
                    .extend((typing.tags.len() < TAGS_MAX).then(|| key.into()));
            });
        }
        self.next += 1;
        self.rows.child(self.at, key, value)
    }

    fn close(self) -> Result<(), TypedError> {
        if self.may_fold {
            self.rows.fold(self.at)?;
        }
        if self.in_variant {
            self.rows.above.pop();
        }
        Ok(())
    }
}

macro_rules! sequences {
    ($($trait:ident $method:ident;)*) => {$(
        impl ser::$trait for Children<'_> {
            type Ok = ();
            type Error = TypedError;

            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), TypedError> {
                self.item(value)
            }

            fn end(self) -> Result<(), TypedError> {
                self.close()
            }
        }
    )*};
}

sequences! {
    SerializeSeq serialize_element;
    SerializeTuple serialize_element;
    SerializeTupleStruct serialize_field;
    SerializeTupleVariant serialize_field;
}

macro_rules! structs {
    ($($trait:ident)*) => {$(
        impl ser::$trait for Children<'_> {
            type Ok = ();
            type Error = TypedError;

            fn serialize_field<T: Serialize + ?Sized>(
                &mut self,
                name: &'static str,
                value: &T,
            ) -> Result<(), TypedError> {
                self.field(name, value)
            }

            fn skip_field(&mut self, name: &'static str) -> Result<(), TypedError> {
                if let Some(typing) = self.rows.typings.get_mut(&self.at) {
                    typing.declaration.push((name, ""));
                    typing.skipped.push(name.into());
                }
                Ok(())
            }

            fn end(self) -> Result<(), TypedError> {
                self.close()
            }
        }
    )*};
}

structs! { SerializeStruct SerializeStructVariant }

impl ser::SerializeMap for Children<'_> {
    type Ok = ();
    type Error = TypedError;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), TypedError> {
        self.key = Some(key.serialize(KeyWriter)?);
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), TypedError> {
        match self.key.take() {
            Some(label) => {
                // Without the mark, a map with the keys 0, 1, 2 … would read as a list.
                if let Some(map) = self.rows.rows.get_mut(self.at).filter(|_| label == "0") {
                    let mark = marks::attribute(marks::SHAPE, Shape::Object.name());
                    map.attributes.merge(&mark);
                }
                self.member(&label, value)
            }
            None => Err(ser::Error::custom(
                "a map value was serialized before its key",
            )),
        }
    }

    fn end(self) -> Result<(), TypedError> {
        self.close()
    }
}

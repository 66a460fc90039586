//! Writes rows as TYTX, or as Genro's typed JSON.

use std::io::{self, Write};

use crate::{
    Attributes, BagNode, Label, ResolverRef, Value,
    branch::RowRef,
    formats::{resolver_to_json, text_of, value_to_json, write_text, write_value},
};

impl BagNode<'_> {
    /// Returns the stored content of this bag in TYTX, which [`Bag::from_tytx`](crate::Bag::from_tytx) reads back as an
    /// equal tree. For a leaf, only the attributes are written. O(n).
    ///
    /// The layout is `{"rows":[[parent, label, null, value, {attribute: value}]…]}` followed by a marker. `parent` is
    /// the parent's path as a list of labels. If `compact` is true, `parent` is instead a number that is defined in
    /// `paths`. Genro can read the output, except for three things that it cannot represent: sub-microsecond precision,
    /// attributes of the root (in `attrs`), and resolvers of other programs.
    pub fn to_tytx(&self, compact: bool) -> String {
        text_of(|out| write(*self, compact, out))
    }

    /// Returns the stored content of this bag as the JSON that Genro's `to_json` writes:
    /// `[{"label", "value", "attr"}…]`, with types as in TYTX. Not lossless: an empty bag and an empty List look the
    /// same, and a Text that resembles a typed value cannot be distinguished from that value. O(n).
    pub fn to_tytx_json(&self) -> String {
        text_of(|out| write_nodes(*self, out))
    }
}

// Whether a document has a value for which JSON has no type.
#[derive(Default)]
struct Types {
    has_any: bool,
}

fn write(node: BagNode<'_>, compact: bool, out: &mut Vec<u8>) -> io::Result<()> {
    let mut types = Types::default();
    // The labels of the open bags, and their numbers.
    let mut above: Vec<(Label, u64)> = Vec::new();
    let mut paths = Vec::new();
    let mut bags = 0_u64;
    out.write_all(b"{\"rows\":[")?;
    for (number, row) in node.row_refs().enumerate() {
        above.truncate(usize::from(row.depth));
        if number > 0 {
            out.write_all(b",")?;
        }
        out.write_all(b"[")?;
        match (compact, above.last()) {
            (true, None) => out.write_all(b"null")?,
            (true, Some((_, number))) => write!(out, "{number}")?,
            (false, _) => write_labels(out, &above)?,
        }
        out.write_all(b",")?;
        write_text(out, row.label)?;
        out.write_all(b",null,")?;
        match row.resolver {
            Some(resolver) => write_resolver(out, resolver, row.value)?,
            None => match row.value {
                None => out.write_all(b"\"::X\"")?,
                Some(Value::Null) => out.write_all(b"\"::NN\"")?,
                Some(value) => types.write(out, value, true)?,
            },
        }
        out.write_all(b",")?;
        types.write_attributes(out, row.attributes, true)?;
        out.write_all(b"]")?;
        if row.value.is_none() {
            above.push((row.label.clone(), bags));
            if compact {
                write!(paths, "{}\"{bags}\":", if bags > 0 { "," } else { "" })?;
                write_labels(&mut paths, &above)?;
            }
            bags += 1;
        }
    }
    out.write_all(b"]")?;
    if compact {
        out.write_all(b",\"paths\":{")?;
        out.write_all(&paths)?;
        out.write_all(b"}")?;
    }
    if !node.attributes().is_empty() {
        out.write_all(b",\"attrs\":")?;
        types.write_attributes(out, node.attributes(), true)?;
    }
    out.write_all(if types.has_any { b"}::JS::X" } else { b"}::X" })
}

fn write_labels(out: &mut Vec<u8>, labels: &[(Label, u64)]) -> io::Result<()> {
    out.write_all(b"[")?;
    for (at, (label, _)) in labels.iter().enumerate() {
        if at > 0 {
            out.write_all(b",")?;
        }
        write_text(out, label)?;
    }
    out.write_all(b"]")
}

// Writes a resolver instead of the value, with the value nested inside.
fn write_resolver(
    out: &mut Vec<u8>,
    resolver: &ResolverRef,
    value: Option<&Value>,
) -> io::Result<()> {
    let json = resolver_to_json(resolver);
    let inner = json.strip_suffix('}').unwrap_or(&json);
    let held = match value {
        None => ",\"$bag\":true".to_owned(),
        Some(Value::Null) => String::new(),
        Some(value) => format!(",\"$value\":{}", value_to_json(value)),
    };
    write_text(out, &format!("::RSLV:{inner}{held}}}"))
}

impl Types {
    // With `escapes`, a string that looks like a typed value is explicitly marked as a string.
    fn write(&mut self, out: &mut Vec<u8>, value: &Value, escapes: bool) -> io::Result<()> {
        let Value::List(list) = value else {
            return self.write_scalar(out, value, escapes);
        };
        out.write_all(b"[")?;
        for (at, item) in list.items().iter().enumerate() {
            if at > 0 {
                out.write_all(b",")?;
            }
            self.write_scalar(out, item, escapes)?;
        }
        out.write_all(b"]")
    }

    fn write_scalar(&mut self, out: &mut Vec<u8>, value: &Value, escapes: bool) -> io::Result<()> {
        let (text, code) = match value {
            Value::Text(text) if escapes && text.contains("::") => {
                return write_text(out, &format!("{text}::T"));
            }
            Value::Float(number) if number.is_nan() => ("nan".to_owned(), "R"),
            Value::Float(number) if number.is_infinite() => (number.to_string(), "R"),
            Value::Decimal(_) => (value.to_string(), "N"),
            Value::Bytes(_) => (value.to_string(), "RAW"),
            Value::Timestamp(time) => (milliseconds(&time.to_string()), "DHZ"),
            value => return write_value(out, value),
        };
        self.has_any = true;
        write!(out, "\"{text}::{code}\"")
    }

    fn write_attributes(
        &mut self,
        out: &mut Vec<u8>,
        attributes: &Attributes,
        escapes: bool,
    ) -> io::Result<()> {
        out.write_all(b"{")?;
        for (at, (name, value)) in attributes.iter().enumerate() {
            if at > 0 {
                out.write_all(b",")?;
            }
            write_text(out, name)?;
            out.write_all(b":")?;
            self.write(out, value, escapes)?;
        }
        out.write_all(b"}")
    }
}

// Genro writes three fractional digits; more are kept here.
fn milliseconds(time: &str) -> String {
    let time = time.strip_suffix('Z').unwrap_or(time);
    let (whole, fraction) = time.split_once('.').unwrap_or((time, ""));
    format!("{whole}.{fraction:0<3}Z")
}

fn write_nodes(node: BagNode<'_>, out: &mut Vec<u8>) -> io::Result<()> {
    let mut types = Types::default();
    // For each open bag, the bytes to write after its children.
    let mut open: Vec<Vec<u8>> = Vec::new();
    let mut has_child = false;
    out.write_all(b"[")?;
    for row in node.row_refs() {
        while open.len() > usize::from(row.depth) {
            out.write_all(b"]")?;
            out.write_all(&open.pop().unwrap_or_default())?;
            has_child = true;
        }
        out.write_all(if has_child { b",{" } else { b"{" })?;
        out.write_all(b"\"label\":")?;
        write_text(out, row.label)?;
        out.write_all(b",\"value\":")?;
        let rest = rest_of(row, &mut types)?;
        match row.value {
            Some(value) => {
                types.write(out, value, false)?;
                out.write_all(&rest)?;
                has_child = true;
            }
            None => {
                out.write_all(b"[")?;
                open.push(rest);
                has_child = false;
            }
        }
    }
    while let Some(rest) = open.pop() {
        out.write_all(b"]")?;
        out.write_all(&rest)?;
    }
    out.write_all(if types.has_any { b"]::JS" } else { b"]" })
}

fn rest_of(row: RowRef<'_>, types: &mut Types) -> io::Result<Vec<u8>> {
    let mut rest = b",\"attr\":".to_vec();
    types.write_attributes(&mut rest, row.attributes, false)?;
    if let Some(resolver) = row.resolver {
        rest.write_all(b",\"resolver\":")?;
        write_text(&mut rest, &format!("::RSLV:{}", resolver_to_json(resolver)))?;
    }
    rest.write_all(b"}")?;
    Ok(rest)
}

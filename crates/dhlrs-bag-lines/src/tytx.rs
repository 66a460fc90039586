//! Writes TYTX and JSON exactly as Genro Bag does.

use dhlrs_bag::{Attributes, BagNode, Label, Name, Timestamp, Value};

use crate::{
    attributes::given,
    decode::base64,
    error::ErrorClass,
    writer::{python_decimal, python_json_float, write_string},
};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// TYTX, in which a string that ends in a type code is explicitly marked as a string.
    Tytx,
    TypedJson,
    /// As `json.dumps` writes it: with spaces, in ASCII, and without types.
    Plain,
}

/// Formats values as the Python reference implementation does, including `1e+22`, `Infinity` and Null attributes. In
/// contrast, `dhlrs-bag` writes a form that other JSON readers accept too.
pub(crate) struct Spelling {
    out: String,
    form: Form,
    // Whether there was a value for which JSON has no type.
    has_types: bool,
}

impl Spelling {
    pub(crate) fn new(form: Form) -> Self {
        Self {
            out: String::new(),
            form,
            has_types: false,
        }
    }

    fn punctuate(&mut self, mark: char) {
        self.out.push(mark);
        self.out
            .push_str(if self.form == Form::Plain { " " } else { "" });
    }

    fn key(&mut self, name: &str) {
        self.string(name);
        self.punctuate(':');
    }

    fn list<T>(&mut self, items: impl IntoIterator<Item = T>, mut write: impl FnMut(&mut Self, T)) {
        self.out.push('[');
        for (at, item) in items.into_iter().enumerate() {
            if at > 0 {
                self.punctuate(',');
            }
            write(self, item);
        }
        self.out.push(']');
    }

    fn value(&mut self, value: &Value) {
        match value {
            Value::List(list) => self.list(list.items(), Self::scalar),
            scalar => self.scalar(scalar),
        }
    }

    fn scalar(&mut self, value: &Value) {
        match value {
            Value::Null => self.out.push_str("null"),
            Value::Bool(value) => self.out.push_str(if *value { "true" } else { "false" }),
            Value::Int(number) => self.out.push_str(&number.to_string()),
            Value::Float(number) => self.out.push_str(&python_json_float(*number)),
            Value::Text(text) if self.form == Form::Tytx && text.contains("::") => {
                self.string(&format!("{text}::T"));
            }
            Value::Text(text) => self.string(text),
            Value::Decimal(number) => self.typed(&format!("{}::N", python_decimal(number))),
            Value::Timestamp(time) => self.typed(&format!("{}::DHZ", in_ms(*time))),
            Value::Bytes(bytes) => self.typed(&format!("{}::RAW", base64(bytes.as_slice()))),
            // Lists cannot be nested.
            Value::List(_) => {}
        }
    }

    fn typed(&mut self, text: &str) {
        self.has_types = true;
        self.string(text);
    }

    fn string(&mut self, text: &str) {
        write_string(&mut self.out, text, self.form == Form::Plain);
    }

    pub(crate) fn object<'a>(&mut self, entries: impl IntoIterator<Item = (&'a Name, &'a Value)>) {
        self.out.push('{');
        for (at, (name, value)) in entries.into_iter().enumerate() {
            if at > 0 {
                self.punctuate(',');
            }
            self.key(name);
            self.value(value);
        }
        self.out.push('}');
    }

    fn attributes(&mut self, attributes: &Attributes) {
        self.object(attributes.iter().map(|(name, value)| (name, given(value))));
    }

    pub(crate) fn finish(mut self) -> Result<String, ErrorClass> {
        match (self.form, self.has_types) {
            (Form::Plain, true) => return Err(ErrorClass::Type),
            (_, has_types) => self.out.push_str(if has_types { "::JS" } else { "" }),
        }
        self.out
            .push_str(if self.form == Form::Tytx { "::X" } else { "" });
        Ok(self.out)
    }
}

// Formats a timestamp with millisecond precision, the finest that Genro Bag writes.
fn in_ms(time: Timestamp) -> String {
    const NS_PER_MS: i64 = 1_000_000;
    const MS_PER_S: i64 = 1000;
    let ms = time.as_ns().div_euclid(NS_PER_MS);
    let seconds = Timestamp::from_ns(ms.div_euclid(MS_PER_S) * MS_PER_S * NS_PER_MS).to_string();
    let seconds = seconds.strip_suffix('Z').unwrap_or(&seconds);
    format!("{seconds}.{:03}Z", ms.rem_euclid(MS_PER_S))
}

/// Encodes a bag as TYTX rows. Each row identifies its parent by labels, or by number if `compact` is set.
pub(crate) fn tytx(bag: BagNode<'_>, compact: bool) -> Result<String, ErrorClass> {
    let mut tytx = Spelling::new(Form::Tytx);
    // The labels of the open bags, and their numbers.
    let mut open: Vec<(&Label, usize)> = Vec::new();
    let mut paths = Vec::new();
    tytx.out.push_str("{\"rows\":");
    tytx.list(bag.walk(), |tytx, visited| {
        let node = visited.node;
        open.truncate(usize::from(visited.depth));
        tytx.out.push('[');
        match (compact, open.last()) {
            (true, None) => tytx.out.push_str("null"),
            (true, Some((_, number))) => tytx.out.push_str(&number.to_string()),
            (false, _) => tytx.out.push_str(&labels(&open)),
        }
        tytx.out.push(',');
        tytx.value(&Value::from(node.label().as_str()));
        tytx.out.push_str(",null,");
        match node.value() {
            None => tytx.string("::X"),
            Some(Value::Null) => tytx.string("::NN"),
            Some(value) => tytx.value(value),
        }
        tytx.out.push(',');
        tytx.attributes(node.attributes());
        tytx.out.push(']');
        if node.is_bag() {
            open.push((node.label(), paths.len()));
            paths.push(labels(&open));
        }
    });
    if compact {
        let paths = paths.iter().enumerate();
        let paths: Vec<_> = paths.map(|(at, path)| format!("\"{at}\":{path}")).collect();
        tytx.out
            .push_str(&format!(",\"paths\":{{{}}}", paths.join(",")));
    }
    tytx.out.push('}');
    tytx.finish()
}

fn labels(open: &[(&Label, usize)]) -> String {
    let mut list = Spelling::new(Form::Tytx);
    list.list(open, |list, (label, _)| {
        list.value(&Value::from(label.as_str()));
    });
    list.out
}

/// Encodes the nodes as `[{"label","value","attr"}…]`; in the plain form a value that JSON has no type for is refused.
pub(crate) fn nodes_json(bag: BagNode<'_>, form: Form) -> Result<String, ErrorClass> {
    let mut json = Spelling::new(form);
    let mut open: Vec<BagNode<'_>> = Vec::new();
    let end = |json: &mut Spelling, node: BagNode<'_>| {
        json.punctuate(',');
        json.key("attr");
        json.attributes(node.attributes());
        json.out.push('}');
    };
    let close = |json: &mut Spelling, open: &mut Vec<BagNode<'_>>, depth: usize| {
        while open.len() > depth {
            json.out.push(']');
            open.pop().into_iter().for_each(|node| end(json, node));
        }
    };
    json.out.push('[');
    for visited in bag.walk() {
        let node = visited.node;
        close(&mut json, &mut open, usize::from(visited.depth));
        if !json.out.ends_with('[') {
            json.punctuate(',');
        }
        json.out.push('{');
        json.key("label");
        json.string(node.label());
        json.punctuate(',');
        json.key("value");
        match node.value() {
            Some(value) => {
                json.value(value);
                end(&mut json, node);
            }
            None => {
                json.out.push('[');
                open.push(node);
            }
        }
    }
    close(&mut json, &mut open, 0);
    json.out.push(']');
    json.finish()
}

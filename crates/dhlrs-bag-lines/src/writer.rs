//! Writes JSON exactly as Python's `json` module does, so that digests of both outputs match.

use dhlrs_bag::{Attributes, BagNode, Decimal, Value, formats::text_to_json};

use crate::{attributes::given, counter, instant, json::Json};

/// Writes JSON into a string.
///
/// If a reply is a list of rows, the reference implementation encodes the rows twice, so each object in a row appears
/// as `{"$d":…}`. `twice` reproduces this.
pub(crate) struct Writer {
    out: String,
    twice: bool,
}

/// Returns the output of `write`.
pub(crate) fn written(write: impl FnOnce(&mut Writer)) -> String {
    let mut writer = Writer::new();
    write(&mut writer);
    writer.finish()
}

impl Writer {
    pub(crate) fn new() -> Self {
        Self {
            out: String::new(),
            twice: false,
        }
    }

    pub(crate) fn twice() -> Self {
        Self {
            twice: true,
            ..Self::new()
        }
    }

    pub(crate) fn finish(self) -> String {
        self.out
    }

    /// How many bytes were written.
    pub(crate) fn bytes(&self) -> usize {
        self.out.len()
    }

    pub(crate) fn raw(&mut self, text: &str) {
        self.out.push_str(text);
    }

    /// Writes a comma, except before the first item of an array or object.
    pub(crate) fn comma(&mut self) {
        if !self.out.is_empty() && !self.out.ends_with(['[', '{', ':', ',']) {
            self.out.push(',');
        }
    }

    pub(crate) fn begin_object(&mut self) {
        self.raw(if self.twice { r#"{"$d":{"# } else { "{" });
    }

    pub(crate) fn end_object(&mut self) {
        self.raw(if self.twice { "}}" } else { "}" });
    }

    pub(crate) fn key(&mut self, key: &str) {
        self.comma();
        self.string(key);
        self.raw(":");
    }

    pub(crate) fn list<T>(
        &mut self,
        items: impl IntoIterator<Item = T>,
        mut write: impl FnMut(&mut Self, T),
    ) {
        self.raw("[");
        for item in items {
            self.comma();
            write(self, item);
        }
        self.raw("]");
    }

    /// Writes the item, or `null` if it is absent.
    pub(crate) fn or_null<T>(&mut self, item: Option<T>, write: impl FnOnce(&mut Self, T)) {
        match item {
            Some(item) => write(self, item),
            None => self.null(),
        }
    }

    pub(crate) fn null(&mut self) {
        self.raw("null");
    }

    pub(crate) fn bool(&mut self, value: bool) {
        self.raw(if value { "true" } else { "false" });
    }

    pub(crate) fn int(&mut self, value: impl std::fmt::Display) {
        self.out.push_str(&value.to_string());
    }

    pub(crate) fn string(&mut self, text: &str) {
        write_string(&mut self.out, text, false);
    }

    fn tagged(&mut self, tag: &str, text: &str) {
        self.begin_object();
        self.key(tag);
        self.string(text);
        self.end_object();
    }

    pub(crate) fn float(&mut self, value: f64) {
        match python_float(value) {
            text if value.is_finite() => self.raw(&text),
            text => self.tagged("$f", &text),
        }
    }

    pub(crate) fn value(&mut self, value: &Value) {
        match value {
            Value::Null => self.null(),
            Value::Bool(value) => self.bool(*value),
            Value::Int(value) => self.int(value),
            Value::Float(value) => self.float(*value),
            Value::Text(text) => self.string(text),
            Value::Bytes(bytes) => {
                let text = crate::decode::base64(bytes.as_slice());
                self.tagged("$b64", &text);
            }
            Value::Timestamp(time) => {
                let text = instant::spell(*time);
                self.tagged("$dt", &text);
            }
            Value::Decimal(number) => self.tagged("$dec", &python_decimal(number)),
            // Lists cannot be nested.
            Value::List(list) => self.list(list.items(), Self::value),
        }
    }

    /// Writes the attributes as an object, sorted by name.
    pub(crate) fn attributes(&mut self, attributes: &Attributes) {
        let mut sorted: Vec<_> = attributes.iter().collect();
        sorted.sort_unstable_by(|a, b| a.0.cmp(b.0));
        self.begin_object();
        for (name, value) in sorted {
            self.key(name);
            self.value(given(value));
        }
        self.end_object();
    }

    /// Writes attributes as `{"$d":{…}}`.
    pub(crate) fn attribute_map(&mut self, attributes: &Attributes) {
        self.begin_object();
        self.key("$d");
        self.attributes(attributes);
        self.end_object();
    }

    /// Writes the content of a node, without calling its resolver.
    pub(crate) fn held(&mut self, node: BagNode<'_>) {
        match node.value() {
            Some(value) => self.value(value),
            None => self.bag(node),
        }
    }

    /// Writes a bag with all its descendants as `{"$bag":[…]}`.
    pub(crate) fn bag(&mut self, bag: BagNode<'_>) {
        self.begin_object();
        self.key("$bag");
        self.raw("[");
        let mut open: Vec<BagNode<'_>> = Vec::new();
        let close_down_to = |writer: &mut Self, open: &mut Vec<BagNode<'_>>, depth: usize| {
            while open.len() > depth {
                writer.raw("]");
                writer.end_object();
                if let Some(node) = open.pop() {
                    writer.row_end(node);
                }
            }
        };
        for visited in bag.walk() {
            let node = visited.node;
            close_down_to(self, &mut open, usize::from(visited.depth));
            self.comma();
            self.raw("[");
            self.string(node.label());
            self.raw(",");
            match node.value() {
                Some(value) => {
                    self.value(value);
                    self.row_end(node);
                }
                None => {
                    self.begin_object();
                    self.key("$bag");
                    self.raw("[");
                    open.push(node);
                }
            }
        }
        close_down_to(self, &mut open, 0);
        self.raw("]");
        self.end_object();
    }

    fn row_end(&mut self, node: BagNode<'_>) {
        self.raw(",");
        self.attributes(node.attributes());
        if let Some(resolver) = node.resolver() {
            self.raw(",");
            self.begin_object();
            self.key("res");
            self.value(counter::name(resolver));
            self.end_object();
        }
        self.raw("]");
    }

    /// Writes a node as `{"$node":[…]}`.
    pub(crate) fn node(&mut self, node: BagNode<'_>) {
        self.begin_object();
        self.key("$node");
        self.raw("[");
        self.string(node.label());
        self.raw(",");
        self.held(node);
        self.row_end(node);
        self.end_object();
    }

    /// Writes a value taken from the request. Objects are written as maps, or unchanged if `echo` is set.
    pub(crate) fn json(&mut self, json: &Json, echo: bool) {
        let (begin, end) = match echo {
            true => ("{", "}"),
            false => (r#"{"$d":{"#, "}}"),
        };
        enum Todo<'j> {
            Value(&'j Json),
            Key(&'j str),
            Text(&'static str),
        }
        let mut todo = vec![Todo::Value(json)];
        while let Some(next) = todo.pop() {
            let value = match next {
                Todo::Value(value) => value,
                Todo::Key(key) => {
                    self.key(key);
                    continue;
                }
                Todo::Text(text) => {
                    self.raw(text);
                    continue;
                }
            };
            match value {
                Json::Null => self.null(),
                Json::Bool(value) => self.bool(*value),
                Json::Int(value) => self.int(value),
                Json::BigInt(digits) => self.raw(digits),
                Json::Float(value) => self.float(*value),
                Json::Text(text) => self.string(text),
                Json::Array(items) => {
                    self.raw("[");
                    todo.push(Todo::Text("]"));
                    for (at, item) in items.iter().enumerate().rev() {
                        todo.push(Todo::Value(item));
                        if at > 0 {
                            todo.push(Todo::Text(","));
                        }
                    }
                }
                Json::Object(entries) => {
                    self.raw(begin);
                    todo.push(Todo::Text(end));
                    for (key, item) in entries.iter().rev() {
                        todo.push(Todo::Value(item));
                        todo.push(Todo::Key(key));
                    }
                }
            }
        }
    }

    /// Encodes already encoded JSON a second time.
    pub(crate) fn encode_again(&mut self, json: &str) {
        match Json::parse(json) {
            Some(json) => self.json(&json, !self.twice),
            // This writer produces only valid JSON, so parsing fails only if the nesting exceeds the limit for
            // requests.
            None => self.raw(json),
        }
    }
}

/// A JSON string; `ascii` writes non-ASCII characters as `\uXXXX`.
pub(crate) fn write_string(out: &mut String, text: &str, ascii: bool) {
    let json = text_to_json(text);
    if !ascii {
        return out.push_str(&json);
    }
    for char in json.chars() {
        match char {
            ..='~' => out.push(char),
            _ => (char.encode_utf16(&mut [0; 2]).iter())
                .for_each(|unit| out.push_str(&format!("\\u{unit:04x}"))),
        }
    }
}

/// Returns the shortest text that reads back as the number, as Python's `repr` writes it.
pub(crate) fn python_float(value: f64) -> String {
    if value.is_nan() {
        return "nan".to_owned();
    }
    if value.is_infinite() {
        return if value > 0.0 { "inf" } else { "-inf" }.to_owned();
    }
    // Scientific notation, such as `1.2345e-7`, yields the shortest digits and the position of the decimal point.
    let scientific = format!("{value:e}");
    let (mantissa, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    let exponent: i32 = exponent.parse().unwrap_or_default();
    if (-4..16).contains(&exponent) {
        let plain = format!("{value}");
        return if plain.contains('.') {
            plain
        } else {
            plain + ".0"
        };
    }
    let sign = if exponent < 0 { '-' } else { '+' };
    format!("{mantissa}e{sign}{:02}", exponent.unsigned_abs())
}

/// Formats a number as Python's `json` module does.
pub(crate) fn python_json_float(value: f64) -> String {
    match value {
        value if value.is_nan() => "NaN".to_owned(),
        f64::INFINITY => "Infinity".to_owned(),
        f64::NEG_INFINITY => "-Infinity".to_owned(),
        value => python_float(value),
    }
}

/// Formats a decimal like Python's `str`, which uses an exponent for very small numbers.
pub(crate) fn python_decimal(number: &Decimal) -> String {
    let digits = number.mantissa().unsigned_abs().to_string();
    let scale = usize::from(number.scale());
    // The number of digits before the decimal point. If negative, the number of zeros after it.
    let before = digits.len() as i64 - scale as i64;
    if before > -6 {
        return number.to_string();
    }
    let sign = if number.mantissa() < 0 { "-" } else { "" };
    let (first, rest) = digits.split_at(1);
    let point = if rest.is_empty() { "" } else { "." };
    format!("{sign}{first}{point}{rest}E{}", before - 1)
}

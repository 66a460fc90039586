//! Parses TYTX into a bag.

use std::collections::BTreeMap;

use dhlrs_path::DEPTH_MAX;

use crate::{
    ATTRIBUTES_MAX, Attributes, Bag, LIST_ITEMS_MAX, Label, List, Name, ResolverRef, Row, Value,
    formats::{
        FormatError, FormatErrorKind as Kind, JsonToken, JsonTokens, ReadLimits, ReadNotes,
        assemble::Assembly,
        number_from_json, read_json_held,
        type_code::{decoded, stays_text},
        want,
    },
};

impl Bag {
    /// Parses the TYTX that [`BagNode::to_tytx`](crate::BagNode::to_tytx) or Genro's `to_tytx` wrote, compact or not.
    /// The row of a bag must precede the rows of its children.
    ///
    /// Node tags are not kept, nor are the classes of bags, which Genro writes as an attribute
    /// `__cls`. Calendar dates and times of day are Texts. Resolvers of other programs are refused.
    ///
    /// # Errors
    /// See [`FormatErrorKind`](crate::formats::FormatErrorKind).
    pub fn from_tytx(text: &[u8], limits: &ReadLimits) -> Result<Self, FormatError> {
        Self::from_tytx_noted(text, limits).map(|(bag, _)| bag)
    }

    /// Like [`from_tytx`](Self::from_tytx), but also returns notes on the differences between the document and the bag.
    ///
    /// # Errors
    /// See [`FormatErrorKind`](crate::formats::FormatErrorKind).
    pub fn from_tytx_noted(
        text: &[u8],
        limits: &ReadLimits,
    ) -> Result<(Self, ReadNotes), FormatError> {
        limits.check_bytes(text.len() as u64)?;
        let text = text.trim_ascii_end();
        let Some(json) = text.strip_suffix(b"::X") else {
            return Err(
                FormatError::new(Kind::BadShape, "a bag in TYTX must end in ::X")
                    .at_byte(text.len() as u64),
            );
        };
        let json = json.strip_suffix(b"::JS").unwrap_or(json);
        let mut reader = Reader {
            tokens: JsonTokens::new(json).with_constants(),
            limits: *limits,
            rows: Vec::new(),
            paths: BTreeMap::new(),
            attributes: Attributes::new(),
            notes: ReadNotes::default(),
        };
        reader.document()?;
        let notes = std::mem::take(&mut reader.notes);
        Ok((reader.bag()?, notes))
    }
}

// The key under which Genro stores a bag's class: next to `rows` for the root, and in the attributes for other bags.
const CLASS: &str = "__cls";

struct Reader<'a> {
    tokens: JsonTokens<&'a [u8]>,
    limits: ReadLimits,
    rows: Vec<(Parent, Row)>,
    paths: BTreeMap<u64, Vec<Label>>,
    attributes: Attributes,
    notes: ReadNotes,
}

enum Parent {
    Path(Vec<Label>),
    Code(u64),
}

struct Node {
    row: Row,
    children: Vec<usize>,
}

enum Held {
    Value(Value),
    Bag,
    Resolver(ResolverRef, Option<Value>),
}

impl Reader<'_> {
    fn document(&mut self) -> Result<(), FormatError> {
        self.expect(&JsonToken::ObjectStart)?;
        loop {
            let key = match want(&mut self.tokens)? {
                JsonToken::ObjectEnd => break,
                JsonToken::Key(key) => key,
                _ => return Err(self.wrong("a bag in TYTX must be {\"rows\":[…]}")),
            };
            match key.as_str() {
                "rows" => self.rows()?,
                "paths" => self.paths()?,
                "attrs" => {
                    self.expect(&JsonToken::ObjectStart)?;
                    self.attributes = self.attributes()?;
                }
                CLASS => {
                    let JsonToken::Text(_) = want(&mut self.tokens)? else {
                        return Err(self.wrong("the name of a class must be a string"));
                    };
                }
                _ => {
                    return Err(self.wrong(
                        "invalid entry: expected one of `rows`, `paths`, `attrs` and `__cls`",
                    ));
                }
            }
        }
        match self.tokens.next_token()? {
            None => Ok(()),
            Some(_) => Err(self.wrong("unexpected data after the bag")),
        }
    }

    fn rows(&mut self) -> Result<(), FormatError> {
        self.expect(&JsonToken::ListStart)?;
        loop {
            match want(&mut self.tokens)? {
                JsonToken::ListEnd => return Ok(()),
                JsonToken::ListStart => {}
                _ => return Err(self.wrong("a row must be [parent,label,tag,value,{attributes}]")),
            }
            let parent = match want(&mut self.tokens)? {
                JsonToken::Null => Parent::Path(Vec::new()),
                JsonToken::ListStart => Parent::Path(self.labels()?),
                JsonToken::Text(path) => Parent::Path(self.path(&path)?),
                JsonToken::Number(code) => Parent::Code(self.code(&code)?),
                _ => {
                    return Err(
                        self.wrong("a parent must be a list of labels, a path, a number or null")
                    );
                }
            };
            let JsonToken::Text(label) = want(&mut self.tokens)? else {
                return Err(self.wrong("a label must be a string"));
            };
            let label = self.label(&label)?;
            match want(&mut self.tokens)? {
                JsonToken::Null | JsonToken::Text(_) => {}
                _ => return Err(self.wrong("a tag must be a string or null")),
            }
            let (value, resolver) = match self.held()? {
                Held::Value(value) => (Some(value), None),
                Held::Bag => (None, None),
                Held::Resolver(resolver, value) => (value, Some(resolver)),
            };
            self.expect(&JsonToken::ObjectStart)?;
            let mut attributes = self.attributes()?;
            if value.is_none() {
                attributes.remove(CLASS);
            }
            self.expect(&JsonToken::ListEnd)?;
            let row = Row {
                depth: 0,
                label,
                value,
                attributes,
                resolver,
            };
            self.rows.push((parent, row));
            (self.limits.check_nodes(self.rows.len() as u64))
                .map_err(|error| self.tokens.place(error))?;
        }
    }

    fn paths(&mut self) -> Result<(), FormatError> {
        self.expect(&JsonToken::ObjectStart)?;
        loop {
            let code = match want(&mut self.tokens)? {
                JsonToken::ObjectEnd => return Ok(()),
                JsonToken::Key(code) => self.code(&code)?,
                _ => return Err(self.wrong("`paths` must be an object of lists")),
            };
            self.expect(&JsonToken::ListStart)?;
            let labels = self.labels()?;
            if self.paths.insert(code, labels).is_some() {
                return Err(self.wrong("a path number appears twice"));
            }
        }
    }

    // Reads the rest of a list of labels.
    fn labels(&mut self) -> Result<Vec<Label>, FormatError> {
        let mut labels = Vec::new();
        loop {
            match want(&mut self.tokens)? {
                JsonToken::ListEnd => return Ok(labels),
                JsonToken::Text(label) => self.step_down(&mut labels, &label)?,
                _ => return Err(self.wrong("a path must be a list of labels")),
            }
        }
    }

    // Parses a path written as a single string, as in older documents. The empty string is the root.
    fn path(&self, text: &str) -> Result<Vec<Label>, FormatError> {
        let mut labels = Vec::new();
        for label in text.split('.').filter(|_| !text.is_empty()) {
            self.step_down(&mut labels, label)?;
        }
        Ok(labels)
    }

    fn step_down(&self, labels: &mut Vec<Label>, label: &str) -> Result<(), FormatError> {
        if labels.len() == DEPTH_MAX {
            let detail = format!("a path must not have more than {DEPTH_MAX} labels");
            return Err(self.tokens.error(Kind::TooDeep, detail));
        }
        labels.push(Label::new(label).map_err(|cause| {
            let detail = format!("invalid parent label: {cause}");
            self.tokens.error(Kind::BadShape, detail)
        })?);
        Ok(())
    }

    fn held(&mut self) -> Result<Held, FormatError> {
        match want(&mut self.tokens)? {
            JsonToken::Text(text) if text == "::X" => Ok(Held::Bag),
            JsonToken::Text(text) if text.starts_with("::RSLV:") && text.ends_with('}') => {
                let json = text.get("::RSLV:".len()..).unwrap_or_default();
                let (resolver, value) =
                    read_json_held(json).map_err(|error| self.tokens.place(error))?;
                Ok(Held::Resolver(resolver, value))
            }
            token => self.value(token).map(Held::Value),
        }
    }

    fn value(&mut self, token: JsonToken) -> Result<Value, FormatError> {
        if token != JsonToken::ListStart {
            return self.scalar(token);
        }
        let mut items = Vec::new();
        loop {
            match want(&mut self.tokens)? {
                JsonToken::ListEnd => break,
                token => items.push(self.scalar(token)?),
            }
            if items.len() > LIST_ITEMS_MAX {
                let detail = format!("a list must not have more than {LIST_ITEMS_MAX} items");
                return Err(self.tokens.error(Kind::TooLarge, detail));
            }
        }
        List::new(items)
            .map(Value::List)
            .map_err(|cause| self.tokens.error(Kind::BadShape, cause.to_string()))
    }

    fn scalar(&mut self, token: JsonToken) -> Result<Value, FormatError> {
        Ok(match token {
            JsonToken::Null => Value::Null,
            JsonToken::Bool(value) => Value::Bool(value),
            JsonToken::Number(text) => match text.as_str() {
                "NaN" => Value::Float(f64::NAN),
                "Infinity" => Value::Float(f64::INFINITY),
                "-Infinity" => Value::Float(f64::NEG_INFINITY),
                text => number_from_json(text).map_err(|why| {
                    self.tokens
                        .error(Kind::BadNumber, format!("`{text}` {why}"))
                })?,
            },
            JsonToken::Text(text) => match text.rsplit_once("::") {
                Some((inner, code)) => match decoded(inner, code) {
                    Some(Ok(Value::List(_))) => {
                        return Err(self.wrong("JSON embedded in a string is not supported"));
                    }
                    Some(value) => {
                        self.notes.kept_as_text += u64::from(stays_text(code));
                        value.map_err(|error| self.tokens.place(error))?
                    }
                    None => Value::Text(text),
                },
                None => Value::Text(text),
            },
            _ => {
                let detail = "a value must be a scalar or a flat list of scalars";
                return Err(self.tokens.error(Kind::NoType, detail));
            }
        })
    }

    // Reads the rest of an object as attributes.
    fn attributes(&mut self) -> Result<Attributes, FormatError> {
        let mut attributes = Attributes::new();
        loop {
            let name = match want(&mut self.tokens)? {
                JsonToken::ObjectEnd => return Ok(attributes),
                JsonToken::Key(name) => name,
                _ => return Err(self.wrong("attributes must be an object")),
            };
            let name = Name::new(&name).map_err(|cause| {
                self.tokens
                    .error(Kind::BadLabel, format!("attribute: {cause}"))
            })?;
            let token = want(&mut self.tokens)?;
            let value = self.value(token)?;
            if attributes.len() == ATTRIBUTES_MAX {
                let detail = format!("more than {ATTRIBUTES_MAX} attributes");
                return Err(self.tokens.error(Kind::TooLarge, detail));
            }
            if attributes.insert(name, value).is_some() {
                let detail = "this attribute appears twice";
                return Err(self.tokens.error(Kind::DuplicateLabel, detail));
            }
        }
    }

    // Places each row below its parent, then emits the rows in pre-order.
    fn bag(self) -> Result<Bag, FormatError> {
        let root = Row::bag(0, Label::unchecked("root".into()));
        let mut nodes = vec![Node {
            row: root,
            children: Vec::new(),
        }];
        let mut places: BTreeMap<(usize, Label), usize> = BTreeMap::new();
        for (number, (parent, row)) in self.rows.into_iter().enumerate() {
            let wrong = |kind, detail: String| {
                FormatError::new(kind, detail).at_pointer(&format!("/rows/{number}"))
            };
            let labels = match &parent {
                Parent::Path(labels) => labels,
                Parent::Code(code) => self
                    .paths
                    .get(code)
                    .ok_or_else(|| wrong(Kind::BadShape, format!("`paths` has no entry {code}")))?,
            };
            let mut at = 0;
            for label in labels {
                at = *places.get(&(at, label.clone())).ok_or_else(|| {
                    wrong(Kind::BadShape, format!("the parent `{label}` is missing"))
                })?;
            }
            let own = nodes.len();
            if places.insert((at, row.label.clone()), own).is_some() {
                let path: Vec<&str> = labels
                    .iter()
                    .chain([&row.label])
                    .map(Label::as_str)
                    .collect();
                let detail = format!("`{}` appears twice", path.join("."));
                return Err(wrong(Kind::DuplicateLabel, detail));
            }
            let depth = u16::try_from(labels.len()).unwrap_or(u16::MAX);
            match nodes.get_mut(at) {
                Some(node) if node.row.value.is_none() => node.children.push(own),
                _ => {
                    return Err(wrong(
                        Kind::BadShape,
                        "its parent holds a value, and cannot have children".to_owned(),
                    ));
                }
            }
            nodes.push(Node {
                row: Row { depth, ..row },
                children: Vec::new(),
            });
        }
        let mut assembly = Assembly::new(self.limits);
        assembly.root_attributes(self.attributes)?;
        let children = |node: Option<&mut Node>| match node {
            Some(node) => std::mem::take(&mut node.children).into_iter(),
            None => Vec::new().into_iter(),
        };
        let mut open = vec![children(nodes.first_mut())];
        while let Some(last) = open.last_mut() {
            let Some(at) = last.next() else {
                open.pop();
                continue;
            };
            if let Some(node) = nodes.get_mut(at) {
                assembly.row(std::mem::replace(&mut node.row, Row::bag(0, Label::ROOT)))?;
                open.push(children(Some(node)));
            }
        }
        Ok(assembly.finish())
    }

    fn code(&self, text: &str) -> Result<u64, FormatError> {
        text.parse()
            .map_err(|_| self.wrong("the number of a path must be an integer"))
    }

    fn label(&self, text: &str) -> Result<Label, FormatError> {
        Label::new(text).map_err(|cause| {
            self.tokens
                .error(Kind::BadLabel, format!("cannot be a label: {cause}"))
        })
    }

    fn expect(&mut self, wanted: &JsonToken) -> Result<(), FormatError> {
        match want(&mut self.tokens)? {
            token if token == *wanted => Ok(()),
            _ => Err(self.wrong("a row must be [parent,label,tag,value,{attributes}]")),
        }
    }

    fn wrong(&self, detail: &'static str) -> FormatError {
        self.tokens.error(Kind::BadShape, detail)
    }
}

//! Parses the JSON of requests.

use dhlrs_bag::formats::{JsonToken, JsonTokens};

/// One JSON value.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Json {
    Null,
    Bool(bool),
    Int(i64),
    /// An integer beyond 64 bits, as it was written.
    BigInt(String),
    Float(f64),
    Text(String),
    Array(Vec<Json>),
    // The members in input order. If a key occurs twice, the later value wins.
    Object(Vec<(String, Json)>),
}

impl Json {
    /// Parses one value. Returns `None` if the text is not a single JSON value, or is nested too deeply.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut tokens = JsonTokens::new(text.as_bytes()).with_long_words(text.len());
        // The open arrays and objects, each with its own key.
        let mut open: Vec<(String, Self)> = Vec::new();
        let mut key = String::new();
        while let Some(token) = tokens.next_token().ok()? {
            let value = match token {
                JsonToken::Key(text) => {
                    key = text.to_string();
                    continue;
                }
                JsonToken::ListStart | JsonToken::ObjectStart => {
                    let value = match token {
                        JsonToken::ListStart => Self::Array(Vec::new()),
                        _ => Self::Object(Vec::new()),
                    };
                    open.push((std::mem::take(&mut key), value));
                    continue;
                }
                JsonToken::ListEnd | JsonToken::ObjectEnd => {
                    let value;
                    (key, value) = open.pop()?;
                    match value {
                        Self::Object(entries) => Self::Object(unique(entries)),
                        value => value,
                    }
                }
                JsonToken::Text(text) => Self::Text(text.to_string()),
                JsonToken::Number(text) if text.contains(['.', 'e', 'E']) => {
                    Self::Float(text.parse().ok()?)
                }
                JsonToken::Number(text) => match text.parse() {
                    Ok(number) => Self::Int(number),
                    Err(_) => Self::BigInt(text.to_string()),
                },
                JsonToken::Bool(value) => Self::Bool(value),
                JsonToken::Null => Self::Null,
            };
            match open.last_mut() {
                Some((_, Self::Array(items))) => items.push(value),
                Some((_, Self::Object(entries))) => {
                    entries.push((std::mem::take(&mut key), value));
                }
                _ => return tokens.next_token().ok()?.is_none().then_some(value),
            }
        }
        None
    }

    pub(crate) fn get(&self, key: &str) -> Option<&Self> {
        match self {
            Self::Object(entries) => entries
                .iter()
                .find_map(|(own, value)| (own == key).then_some(value)),
            _ => None,
        }
    }

    pub(crate) fn text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            _ => None,
        }
    }

    /// Returns the approximate size of the value in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let mut bytes = 0_usize;
        let mut todo = vec![self];
        while let Some(json) = todo.pop() {
            bytes = bytes.saturating_add(size_of::<Self>());
            match json {
                Self::Text(text) | Self::BigInt(text) => bytes = bytes.saturating_add(text.len()),
                Self::Array(items) => todo.extend(items),
                Self::Object(entries) => {
                    for (key, value) in entries {
                        bytes = bytes.saturating_add(size_of::<String>() + key.len());
                        todo.push(value);
                    }
                }
                _ => {}
            }
        }
        bytes
    }

    /// Whether the value is truthy in Python.
    pub(crate) fn is_truthy(&self) -> bool {
        match self {
            Self::Null => false,
            Self::Bool(value) => *value,
            Self::Int(value) => *value != 0,
            Self::BigInt(_) => true,
            Self::Float(value) => *value != 0.0,
            Self::Text(text) => !text.is_empty(),
            Self::Array(items) => !items.is_empty(),
            Self::Object(entries) => !entries.is_empty(),
        }
    }
}

// Removes duplicate keys. Each key keeps its first position and its last value.
fn unique(entries: Vec<(String, Json)>) -> Vec<(String, Json)> {
    let mut order: Vec<usize> = (0..entries.len()).collect();
    let key = |place: &usize| entries.get(*place).map(|(key, _)| key);
    // Stable, so that equal keys stay in the order of the text.
    order.sort_by(|a, b| key(a).cmp(&key(b)));
    let is_double = |pair: &[usize]| matches!(pair, [a, b] if key(a) == key(b));
    if !order.windows(2).any(is_double) {
        return entries;
    }
    let runs: Vec<_> = order
        .chunk_by(|a, b| key(a) == key(b))
        .filter_map(|run| Some((*run.first()?, *run.last()?)))
        .collect();
    let mut entries: Vec<_> = entries.into_iter().map(Some).collect();
    let mut kept: Vec<_> = runs
        .into_iter()
        .filter_map(|(first, last)| Some((first, entries.get_mut(last)?.take()?)))
        .collect();
    kept.sort_by_key(|(first, _)| *first);
    kept.into_iter().map(|(_, entry)| entry).collect()
}

//! Field records: forms that many people fill in. Each field has the value of its last writer; notes keep their order.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::formats::{JsonToken, JsonTokens};
use dhlrs_bag::{Bag, Label, List, Text, Value};
use dhlrs_identity::PublicKey;
use dhlrs_path::Path;
use serde::{Deserialize, Serialize, Serializer};

use crate::{KindReducer, Logged};

/// The kinds that [`FieldRecords`] reads. Each payload is a JSON object with the string `record_id` and further members
/// that depend on the kind.
pub const FIELD_RECORD_KINDS: [&str; 4] = [
    // Members: `form` (a string).
    "record.create",
    // Members: `field` (a string) and `value` (a scalar or a flat list).
    "field.set",
    // Members: `field`, `blob_hash` and `mime` (strings), and `size` (a number).
    "attachment.add",
    // Members: `text`.
    "note.add",
];

/// Builds records, keyed by record id, from events of [`FIELD_RECORD_KINDS`].
///
/// Notes and attachments accumulate. For the form name and for each field, the last write in total order wins. A record
/// exists as soon as an event refers to it. An event is ignored if its payload is not a JSON object of the expected
/// shape, or if its record id or field cannot be a label. Readers see one bag node for each record, which typed access
/// turns into a [`FieldRecord`].
#[derive(Clone, Copy, Debug, Default)]
pub struct FieldRecords;

impl FieldRecords {
    /// The name of the view in which every replicated store shows its records.
    pub const VIEW: &str = "records";
}

/// One record.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FieldRecord {
    /// The name of the record's form; empty until the event that creates the record is applied.
    pub form: Text,
    /// The author of the event that created the record; `None` until that event is applied.
    #[serde(with = "key_as_text")]
    pub created_by: Option<PublicKey>,
    /// The value of each field that was filled in.
    pub fields: BTreeMap<Label, Value>,
    /// The attachments of its fields.
    pub attachments: BTreeSet<FieldAttachment>,
    /// Its notes, the oldest first.
    #[serde(serialize_with = "one_by_one")]
    pub notes: Vec<Text>,
}

/// An attachment of a field of a record.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FieldAttachment {
    /// The name of the field.
    pub field: Text,
    /// The hash of the attachment's content.
    pub blob_hash: Text,
    /// The size in bytes, or 0 if the event does not specify a size.
    pub size: u64,
    /// The media type, or an empty string if the event does not specify a type.
    pub mime: Text,
}

impl KindReducer for FieldRecords {
    type State = BTreeMap<Label, FieldRecord>;

    fn takes(&self, kind: &str) -> bool {
        FIELD_RECORD_KINDS.contains(&kind)
    }

    fn initial(&self) -> Self::State {
        BTreeMap::new()
    }

    fn apply(&self, state: &mut Self::State, at: &Logged, kind: &str, payload: &[u8]) {
        // A record is created only after the whole event was read.
        if let Some((id, said)) = read(kind, payload) {
            let record = state.entry(id).or_default();
            match said {
                Said::Create(form) => {
                    record.form = form;
                    record.created_by = Some(at.dot.feed.author);
                }
                Said::Set(field, value) => {
                    record.fields.insert(field, value);
                }
                Said::Attach(attachment) => {
                    record.attachments.insert(attachment);
                }
                Said::Note(text) => record.notes.push(text),
            }
        }
    }

    fn view(&self, state: &Self::State, only: Option<&Label>) -> Bag {
        let mut records = Bag::new();
        let mut show = |id: &Label, record| {
            // Each part of a record fitted in one event, so no part exceeds the size limit of a bag node.
            if let Ok(path) = Path::from_labels([id]) {
                let _ = records.set_from(path.as_str(), record);
            }
        };
        match only {
            Some(id) => drop(state.get(id).map(|record| show(id, record))),
            None => state.iter().for_each(|(id, record)| show(id, record)),
        }
        records
    }
}

/// Writes each note to a separate bag node, because all notes together may exceed the size limit of a bag node.
fn one_by_one<S: Serializer>(notes: &[Text], serializer: S) -> Result<S::Ok, S::Error> {
    let notes = notes.iter().enumerate();
    serializer.collect_map(notes.map(|(number, note)| (number.to_string(), note)))
}

/// Serializes a public key as text.
mod key_as_text {
    use dhlrs_identity::PublicKey;
    use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};

    pub(super) fn serialize<S: Serializer>(
        key: &Option<PublicKey>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        key.map(|key| key.to_string()).serialize(serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<PublicKey>, D::Error> {
        let text = Option::<String>::deserialize(deserializer)?;
        let key = text.map(|text| text.parse()).transpose();
        key.map_err(D::Error::custom)
    }
}

enum Said {
    Create(Text),
    Set(Label, Value),
    Attach(FieldAttachment),
    Note(Text),
}

fn read(kind: &str, payload: &[u8]) -> Option<(Label, Said)> {
    let mut object = flat_object(payload)?;
    let id = label(&mut object, "record_id")?;
    let said = match kind {
        "record.create" => Said::Create(text(&mut object, "form")?),
        "field.set" => Said::Set(label(&mut object, "field")?, object.remove("value")?),
        "attachment.add" => Said::Attach(FieldAttachment {
            field: text(&mut object, "field")?,
            blob_hash: text(&mut object, "blob_hash")?,
            size: match object.remove("size") {
                Some(Value::Int(size)) => u64::try_from(size).ok()?,
                _ => 0,
            },
            mime: text(&mut object, "mime").unwrap_or_default(),
        }),
        "note.add" => Said::Note(text(&mut object, "text")?),
        _ => return None,
    };
    Some((id, said))
}

fn label(object: &mut BTreeMap<String, Value>, name: &str) -> Option<Label> {
    Label::new(&text(object, name)?).ok()
}

fn text(object: &mut BTreeMap<String, Value>, name: &str) -> Option<Text> {
    match object.remove(name)? {
        Value::Text(text) => Some(text),
        _ => None,
    }
}

/// Parses an object whose values are scalars and flat lists; `None` for any other JSON.
fn flat_object(json: &[u8]) -> Option<BTreeMap<String, Value>> {
    let mut tokens = JsonTokens::new(json);
    let mut object = BTreeMap::new();
    let mut next = || tokens.next_token().ok();
    if next()? != Some(JsonToken::ObjectStart) {
        return None;
    }
    loop {
        match next()?? {
            JsonToken::ObjectEnd => break,
            JsonToken::Key(name) => {
                let value = match next()?? {
                    JsonToken::ListStart => {
                        let mut items = Vec::new();
                        loop {
                            match next()?? {
                                JsonToken::ListEnd => break,
                                token => items.push(token.into_scalar()?),
                            }
                        }
                        Value::List(List::new(items).ok()?)
                    }
                    token => token.into_scalar()?,
                };
                object.insert((*name).to_owned(), value);
            }
            _ => return None,
        }
    }
    // Nothing may follow the object.
    next()?.is_none().then_some(object)
}

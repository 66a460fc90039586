//! Where the primitives are stored in the tree, and how keys and names become labels.

pub(crate) mod job_ids;
pub(crate) mod jobs;
pub(crate) mod locks;
pub(crate) mod retries;
pub(crate) mod values;

use dhlrs_bag::{
    Attributes, BagNode, Content, Edit, GuardedEdit, Label, Name, Precondition, Snapshot, Value,
};
use dhlrs_path::Path;
use serde::de::DeserializeOwned;

use crate::error::ClusterError;

pub(crate) use dhlrs_store::cluster_layout::{
    ACTORS, KEY, LOCKS, MAPS, QUEUES, RESERVED, TOPICS, is_random_label,
};

/// The maximum size of a key that is used directly as its label.
const PLAIN_BYTES_MAX: usize = 200;
const HASHED: char = '%';

/// A key or a name in the form in which it is stored in the tree.
#[derive(Clone, Debug)]
pub(crate) struct Key {
    pub(crate) label: String,
    /// The text of the key, if the label is its hash. `None`: the label is the text.
    pub(crate) text: Option<String>,
}

impl Key {
    /// Converts a serialised key to text. A string is used as it is, and any other value as JSON.
    pub(crate) fn of(key: &serde_json::Value) -> Self {
        match key {
            serde_json::Value::String(text) => Self::of_text(text),
            other => Self::of_text(&other.to_string()),
        }
    }

    pub(crate) fn of_text(text: &str) -> Self {
        if text.len() <= PLAIN_BYTES_MAX && !text.starts_with(HASHED) && Label::new(text).is_ok() {
            let label = text.to_owned();
            return Self { label, text: None };
        }
        let hash = blake3::hash(text.as_bytes()).to_hex();
        Self {
            label: format!("{HASHED}{}", &hash[..32]),
            text: Some(text.to_owned()),
        }
    }

    /// Returns the text of a key. `None`: the label is a hash, and `attribute` does not contain the key.
    pub(crate) fn text_of<'a>(label: &'a str, attribute: Option<&'a Value>) -> Option<&'a str> {
        match label.starts_with(HASHED) {
            true => attribute?.as_text(),
            false => Some(label),
        }
    }

    /// The attributes that a bag node under this label needs.
    pub(crate) fn attributes(&self) -> Result<Attributes, ClusterError> {
        attributes(self.text.as_deref().map(|text| (KEY, text.into())))
    }
}

/// The path of the primitive with this name, below a bag such as [`MAPS`].
pub(crate) fn path_of(bag: &str, name: &str) -> Result<Path<'static>, ClusterError> {
    Ok(Path::from_labels([bag, &Key::of_text(name).label])?)
}

pub(crate) fn attributes<'a>(
    pairs: impl IntoIterator<Item = (&'a str, Value)>,
) -> Result<Attributes, ClusterError> {
    let mut attributes = Attributes::new();
    for (name, value) in pairs {
        attributes.insert(Name::new(name)?, value);
    }
    Ok(attributes)
}

/// Returns 16 random hex digits.
pub(crate) fn random_label() -> Result<String, ClusterError> {
    Ok(format!("{:016x}", dhlrs_raft::random()?))
}

/// Deserialises the content of a bag node into a serde type. An error includes the full path of the field.
pub(crate) fn value_of<T: DeserializeOwned>(node: BagNode<'_>) -> Result<T, ClusterError> {
    Ok(node.to_type()?)
}

pub(crate) fn content_of(node: BagNode<'_>) -> Content {
    match node.stored_value() {
        Some(value) => value.clone().into(),
        None => node.branch().into(),
    }
}

/// An edit that writes a bag node. If content or attributes are omitted, the existing content or attributes are kept.
pub(crate) fn set(
    path: Path<'static>,
    content: Option<Content>,
    attributes: Option<Attributes>,
) -> Edit {
    Edit::Set {
        path,
        content,
        attributes,
        position: None,
        overwrite: false,
    }
}

pub(crate) fn only_if(precondition: Precondition, edit: Edit) -> GuardedEdit {
    let precondition = Some(precondition);
    GuardedEdit { edit, precondition }
}

pub(crate) fn children<'a>(
    tree: &'a Snapshot,
    bag: &str,
) -> impl Iterator<Item = BagNode<'a>> + use<'a> {
    tree.root()
        .child(bag)
        .into_iter()
        .flat_map(|bag| bag.children())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn keys_become_the_labels_that_the_manual_names() {
        let label = |key| Key::of(&key).label;
        assert_eq!(label(json!("a.b c")), "a.b c");
        assert_eq!(label(json!(-7)), "-7");
        assert_eq!(label(json!([1, "x"])), r#"[1,"x"]"#);
        // The BLAKE3 hash of the empty input, from the BLAKE3 test vectors.
        assert_eq!(label(json!("")), "%af1349b9f5f9a1a6a0404dea36dcc949");
        for text in ["%20", &"x".repeat(201)] {
            assert_eq!(Key::of_text(text).text.as_deref(), Some(text));
        }
    }
}

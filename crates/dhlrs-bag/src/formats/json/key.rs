//! The field that labels the records of a list.

use dhlrs_path::{Path, Step};

/// The name of the key field. If a record has no field with this name, the name is treated as a path within the record.
#[derive(Debug)]
pub(super) struct Key {
    pub(super) name: String,
    /// The name, parsed as a path of labels. Empty if the name is not such a path, or if the path is just the field
    /// name itself.
    pub(super) labels: Vec<String>,
}

impl Key {
    pub(super) fn new(name: String) -> Self {
        let labels = labels(&name).filter(|labels| *labels != [name.as_str()]);
        let labels = labels.unwrap_or_default();
        Self { name, labels }
    }
}

fn labels(text: &str) -> Option<Vec<String>> {
    let path = Path::parse(text)
        .ok()
        .filter(|path| path.query().is_none())?;
    let labels = path.steps().map(|step| match step {
        Step::Label(label) => Some(label.into_owned()),
        _ => None,
    });
    labels.collect()
}

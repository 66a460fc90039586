//! JSON Merge Patch (RFC 7386) as edits.

use std::fmt;

use dhlrs_bag::{Branch, Content, Edit, GuardedEdit, Precondition};
use dhlrs_node::StoreHandle;
use dhlrs_path::Path;
use dhlrs_store::content_from_json;
use dhlrs_wire::{EDITS_MAX, RefusalKind, View};
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use crate::response::failure::Failure;

/// The edits of a patch, in document order. Each object is an empty `Merge`, which creates a missing bag.
#[derive(Debug)]
pub(crate) struct Patch(Vec<Edit>);

impl Patch {
    pub(crate) fn parse(path: &Path<'static>, json: &str) -> Result<Self, Failure> {
        // This checks labels and depth, which bounds the recursion.
        content_from_json(json.as_bytes())?;
        let mut patch = Self(Vec::new());
        patch.add(path.clone(), json.trim())?;
        Ok(patch)
    }

    fn add(&mut self, path: Path<'static>, json: &str) -> Result<(), Failure> {
        let members = match json.starts_with('{') {
            true => Some(members(json)?),
            false => None,
        };
        // `{"$dec":"1.5"}` is a value.
        let is_value = |members: &Vec<(String, &RawValue)>| {
            matches!(&members[..], [(name, _)] if name.starts_with('$'))
                && matches!(content_from_json(json.as_bytes()), Ok(Content::Value(_)))
        };
        let Some(members) = members.filter(|members| !is_value(members)) else {
            return self.push(Edit::set(path, content_from_json(json.as_bytes())?));
        };
        let branch = Branch::new();
        self.push(Edit::Merge {
            path: path.clone(),
            branch,
        })?;
        for (label, member) in members {
            let path = path.child(&label)?;
            match member.get() {
                "null" => self.push(Edit::Remove { path })?,
                json => self.add(path, json)?,
            }
        }
        Ok(())
    }

    fn push(&mut self, edit: Edit) -> Result<(), Failure> {
        // One edit is reserved for a precondition.
        if self.0.len() + 1 >= EDITS_MAX {
            let message = format!(
                "patch too large: it has {EDITS_MAX} members or more, which is too many for one transaction"
            );
            return Err(Failure::refused(RefusalKind::TooLarge, message));
        }
        self.0.push(edit);
        Ok(())
    }

    /// Returns the edits, assuming that no object in the patch has to replace a stored value.
    pub(crate) fn edits(&self) -> Vec<GuardedEdit> {
        self.0.iter().cloned().map(GuardedEdit::from).collect()
    }

    /// Returns the edits for the current tree. Where the patch has an object and the tree has a value, the edits
    /// replace the value, provided that it is unchanged.
    pub(crate) async fn edits_over_values(
        &self,
        store: &StoreHandle,
    ) -> Result<Vec<GuardedEdit>, Failure> {
        let mut edits = self.edits();
        for own in &mut edits {
            if let Edit::Merge { path, .. } = &own.edit
                && let Some(reading) = store.get(path).view(View::Stored).await?
                && reading.value().is_some()
            {
                *own = GuardedEdit {
                    edit: Edit::set(path.clone(), Branch::new()),
                    precondition: Some(Precondition::Revision(reading.revision.number)),
                };
            }
        }
        Ok(edits)
    }
}

/// Returns the members of an object, in order.
fn members(json: &str) -> Result<Vec<(String, &RawValue)>, Failure> {
    struct Members;

    impl<'a> Visitor<'a> for Members {
        type Value = Vec<(String, &'a RawValue)>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("an object")
        }

        fn visit_map<A: MapAccess<'a>>(self, mut object: A) -> Result<Self::Value, A::Error> {
            std::iter::from_fn(|| object.next_entry().transpose()).collect()
        }
    }

    let mut reader = serde_json::Deserializer::from_str(json);
    reader.deserialize_map(Members).map_err(Failure::bad_input)
}

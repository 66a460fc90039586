//! Plain objects, which become a branch without marks, and without a look at the old content.

use dhlrs_bag::{Branch, Label, Row, Text, marks};

use super::Document;

/// `None`: the document needs the general conversion, which also reports each error.
pub(super) fn branch(document: &Document) -> Option<Branch> {
    let Document::Object(members) = document else {
        return None;
    };
    let mut rows = Vec::with_capacity(members.len());
    push_rows(members, 0, &mut rows)?;
    Branch::from_rows(rows).ok()
}

fn push_rows(members: &[(Text, Document)], depth: u16, rows: &mut Vec<Row>) -> Option<()> {
    if members.is_empty()
        || members
            .iter()
            .any(|(key, _)| matches!(key.as_str(), "0" | marks::FILE))
    {
        return None;
    }
    for (key, member) in members {
        let row = Row::bag(depth, Label::new(key).ok()?);
        match member {
            Document::Scalar(value) if !value.is_null() => rows.push(Row {
                value: Some(value.clone()),
                ..row
            }),
            Document::Object(inner) => {
                rows.push(row);
                push_rows(inner, depth + 1, rows)?;
            }
            _ => return None,
        }
    }
    Some(())
}

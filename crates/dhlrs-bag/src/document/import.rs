//! The parts in which a file is sent to a store.

use crate::{Content, Text, Value};

/// A part of a file that has neither attributes nor the labels of list items.
///
/// A list that is not one value has the mark of a list, and its items are numbered. Records with a key are an object. A
/// part that begins inside a bag repeats that bag and its ancestors.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct ImportPart {
    /// The rows below the top level, or the only value of the file.
    pub content: Content,
    /// Whether the top level of the file is a list.
    pub is_list: bool,
    /// For the top level and each repeated bag, outermost first: the number of children that earlier parts have
    /// completed. Empty in the first part.
    pub starts: Vec<u64>,
    /// The number of bags that the next part continues, including the top level. 0 in the last part.
    pub unfinished: u16,
    /// The options of the import.
    pub rules: ImportRules,
}

/// The options that all parts of a file share.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct ImportRules {
    /// The kind of file.
    pub form: ImportForm,
    /// The effect on stored data.
    pub mode: ImportMode,
    /// The field or dotted path whose value labels a record.
    pub key: Option<Text>,
    /// The columns of a table that have a rule.
    pub columns: Vec<(Text, ColumnRule)>,
}

/// How the cells of a column are read.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum ColumnRule {
    /// The caller has set the type, so the cells do not take the stored type.
    Typed,
    /// Cells such as `1.250` are sent as text, because the stored column may be text.
    Grouped {
        /// A value that has the type of a new column.
        sample: Value,
        /// Whether a point groups thousands even over a stored fraction.
        is_sure: bool,
    },
    /// Nothing in the table shows whether the point in `1.250` groups thousands.
    Unclear,
}

/// The kind of an imported file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum ImportForm {
    /// One document.
    Document,
    /// One record per line.
    Lines,
    /// One record per row. A column with a dotted name refers to a nested field of the stored record.
    Table {
        /// Whether numbers are written as 2,5.
        has_decimal_comma: bool,
    },
    /// Names with values that are all text, as in a `.env` file.
    Settings,
}

/// The effect of an import on stored data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum ImportMode {
    /// Merges objects, and replaces values and lists.
    Merge,
    /// Replaces objects too. The work has no bound, so the caller plans it on a copy.
    Replace,
    /// Merges objects, and keeps the stored values and lists.
    IfMissing,
}

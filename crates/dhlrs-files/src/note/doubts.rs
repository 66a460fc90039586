//! Places in a file that were imported in a way that its author may not have meant.

/// Characters of a value that a message shows.
const SHOWN_CHARS_MAX: usize = 40;

/// Places of one kind that the author of a file may have meant in another way.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Doubt {
    /// The kind of the places.
    pub kind: DoubtKind,
    /// The description of the first place, for people.
    pub message: String,
    /// The number of further places.
    pub others: u64,
}

/// The kind of a [`Doubt`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DoubtKind {
    /// The first row of a table looks like units.
    UnitsRow,
    /// A row of a table looks like sums.
    SumRow,
    /// The name of a column has spaces around it.
    ColumnSpaces,
    /// Columns have got a detected type.
    DetectedTypes,
    /// A column stays text because of a few cells.
    MixedColumn,
    /// A column stays text, and may have numbers with a decimal comma.
    DecimalComma,
    /// A point was read as a decimal point, and may group thousands.
    DecimalPoint,
    /// A point was read as grouping thousands, and may be a decimal point.
    ThousandsPoint,
    /// A time without a zone was read as UTC.
    TimeZone,
    /// A date or a local time of TOML was kept as text.
    KeptAsText,
    /// The documents of a YAML file were numbered.
    YamlDocuments,
    /// A scalar was read as a number with another spelling.
    Respelled,
    /// A text is a bool in YAML 1.1.
    YamlBool,
    /// A text may be meant as a number.
    YamlNumber,
    /// A text may be meant as an entry, and lacks the space behind its colon.
    YamlColon,
    /// The lines above the header of a table were left out as its title.
    TitleLines,
    /// A stored list keeps items beyond the end of the file's list.
    ItemsKept,
    /// A record with an attachment has got another `id`.
    AttachmentPassed,
    /// A column with a dotted name became one field, although stored records nest such fields.
    DottedField,
}

/// The first place of each kind, and the number of the others.
#[derive(Debug, Default)]
pub(crate) struct Doubts(pub(crate) Vec<Doubt>);

impl Doubts {
    pub(crate) fn add(&mut self, kind: DoubtKind, message: impl FnOnce() -> String) {
        match self.0.iter_mut().find(|doubt| doubt.kind == kind) {
            Some(doubt) => doubt.others += 1,
            None => self.0.push(Doubt {
                kind,
                message: message(),
                others: 0,
            }),
        }
    }
}

/// The beginning of a text, in backticks and on one line.
pub(crate) fn shown(text: &str) -> String {
    let (beginning, rest) = match text.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => (&text[..end], "…"),
        None => (text, ""),
    };
    format!("`{}{rest}`", beginning.replace(['\r', '\n'], " "))
}

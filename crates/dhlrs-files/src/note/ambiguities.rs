//! Ambiguous parts of a file, which may not have been imported as its author intended.

/// The maximum number of characters of a value that a message shows.
const SHOWN_CHARS_MAX: usize = 40;

/// Ambiguities of one kind: parts of a file that its author may have meant differently.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Doubt {
    /// The kind of ambiguity.
    pub kind: DoubtKind,
    /// A human-readable description of the first occurrence.
    pub message: String,
    /// The number of further occurrences.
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
    /// Types were detected for some columns.
    DetectedTypes,
    /// A column was kept as text, because a few of its cells do not match the type of the other cells.
    MixedColumn,
    /// A column was kept as text, but may contain numbers with a decimal comma.
    DecimalComma,
    /// A point was read as a decimal point, but may group thousands.
    DecimalPoint,
    /// A point was read as grouping thousands, but may be a decimal point.
    ThousandsPoint,
    /// A time without a zone was read as UTC.
    TimeZone,
    /// A date or a local time of TOML was kept as text.
    KeptAsText,
    /// The documents of a YAML file were numbered.
    YamlDocuments,
    /// A scalar was read as a number that is spelt differently from the text in the file.
    Respelled,
    /// A string would be a bool in YAML 1.1.
    YamlBool,
    /// A string may be meant as a number.
    YamlNumber,
    /// A string may be meant as a mapping entry, but lacks the space after its colon.
    YamlColon,
    /// The lines above the header of a table were left out as its title.
    TitleLines,
    /// A name of a `.env` or `.properties` file has several values, and the last one was kept.
    RepeatedName,
    /// A backslash of a `.env` file may be meant differently.
    Backslash,
    /// A value of a `.env` file keeps its typographic quotes or backticks.
    KeptInValue,
}

/// The first occurrence of each kind, and the number of further occurrences.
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

/// Formats the beginning of a string in backticks, on one line.
pub(crate) fn shown(text: &str) -> String {
    let (beginning, rest) = match text.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => (&text[..end], "…"),
        None => (text, ""),
    };
    format!("`{}{rest}`", beginning.replace(['\r', '\n'], " "))
}

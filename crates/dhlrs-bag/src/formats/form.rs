//! Detects the format of a document.

/// Common document formats.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum DocumentForm {
    /// JSON: one value.
    Json,
    /// JSON Lines: a value on each line.
    JsonLines,
    /// A table whose column separator is detected from the header.
    Csv,
    /// A table whose columns are separated by tabs.
    Tsv,
    /// XML.
    Xml,
}

impl DocumentForm {
    /// Detects the format from a file's extension: `.json`, `.jsonl`, `.ndjson`, `.csv`, `.tsv`, `.tab`, `.xml`.
    pub fn of_name(name: &str) -> Option<Self> {
        let (_, ending) = name.rsplit_once('.')?;
        Some(match ending.to_ascii_lowercase().as_str() {
            "json" => Self::Json,
            "jsonl" | "ndjson" => Self::JsonLines,
            "csv" => Self::Csv,
            "tsv" | "tab" => Self::Tsv,
            "xml" => Self::Xml,
            _ => return None,
        })
    }

    /// Detects the format from the beginning of a document: `<` is XML, `{` and `[` are JSON, and a line of names
    /// between separators is the header of a table.
    pub fn of_beginning(text: &[u8]) -> Option<Self> {
        let text = text.trim_ascii_start();
        match text.first()? {
            b'<' => Some(Self::Xml),
            b'{' | b'[' if has_lines_of_json(text) => Some(Self::JsonLines),
            b'{' | b'[' => Some(Self::Json),
            // A number or a string may be a whole document of JSON.
            b'0'..=b'9' | b'-' => None,
            _ => is_header(text).then_some(Self::Csv),
        }
    }

    /// Returns JSON Lines if this form is JSON and `text` starts with one record per line, because many programs
    /// name such files `.json`. Otherwise returns this form.
    #[must_use]
    pub fn or_lines(self, text: &[u8]) -> Self {
        match self {
            Self::Json if has_lines_of_json(text) => Self::JsonLines,
            form => form,
        }
    }
}

/// Identifies other formats that are often saved with the file extension of a table.
#[cfg(feature = "csv")]
pub(super) fn no_table(text: &[u8]) -> Option<&'static str> {
    let text = text.trim_ascii_start();
    let begins = |with: &str| {
        let first = text.get(..with.len());
        first.is_some_and(|first| first.eq_ignore_ascii_case(with.as_bytes()))
    };
    if begins("<!doctype html") || begins("<html") {
        return Some("an HTML page, not a table; does its URL require a login?");
    }
    // Detect XML without a declaration. A column name such as `<5 mm` must not be mistaken for an element.
    let is_element = || {
        let name = text.strip_prefix(b"<").and_then(<[u8]>::first);
        name.is_some_and(u8::is_ascii_alphabetic) && text.trim_ascii_end().ends_with(b">")
    };
    if begins("<?xml") || begins("<!doctype") || is_element() {
        return Some("an XML document, not a table");
    }
    // A leading bracket does not prove that this is JSON: a column name can also begin with a bracket.
    let mut signs = text.iter().filter(|byte| !byte.is_ascii_whitespace());
    let is_json = matches!(
        (signs.next(), signs.next()),
        (Some(b'{' | b'['), Some(b'"' | b'{' | b'[' | b'}' | b']'))
    );
    is_json.then_some("JSON, not a table")
}

// Returns whether a line ends with a record and the next line begins with another record. That cannot occur in a single
// JSON document: a comma would separate the records, and strings contain no line breaks.
fn has_lines_of_json(text: &[u8]) -> bool {
    let mut lines = text
        .split(|byte| matches!(byte, b'\r' | b'\n'))
        .map(<[u8]>::trim_ascii)
        .filter(|line| !line.is_empty());
    let ends = lines.next().and_then(|line| line.last());
    let begins = lines.next().and_then(|line| line.first());
    matches!((ends, begins), (Some(b'}' | b']'), Some(b'{' | b'[')))
}

// Returns whether the first line contains a column separator outside quotes.
fn is_header(text: &[u8]) -> bool {
    let mut is_quoted = false;
    for byte in text {
        match byte {
            b'"' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            b'\r' | b'\n' => return false,
            b',' | b';' | b'\t' | b'|' => return true,
            _ => {}
        }
    }
    false
}

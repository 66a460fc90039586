//! Detects the format of a file, including known formats that an import refuses.

use std::path::Path;

use dhlrs_bag::formats::{DocumentForm, FormatError, FormatErrorKind};

use super::ImportOptions;

/// The number of content lines sampled to detect YAML and TOML.
const SAMPLE_LINES_MAX: usize = 3;

/// The formats that an import reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum InputFormat {
    /// JSON.
    Json,
    /// JSON Lines: a record on each line.
    Jsonl,
    /// YAML 1.2. Requires the feature `yaml`.
    Yaml,
    /// TOML. Requires the feature `toml`.
    Toml,
    /// CSV with a header.
    Csv,
    /// Columns separated by tabs, with a header.
    Tsv,
    /// XML. The root element is the bag.
    Xml,
    /// A `.env` file, as Docker Compose and python-dotenv read it. All values are strings.
    Env,
    /// A `.properties` file, as Java reads it. All values are strings, and a dotted name is one label.
    Properties,
}

impl From<DocumentForm> for InputFormat {
    fn from(form: DocumentForm) -> Self {
        match form {
            DocumentForm::JsonLines => Self::Jsonl,
            DocumentForm::Csv => Self::Csv,
            DocumentForm::Tsv => Self::Tsv,
            DocumentForm::Xml => Self::Xml,
            _ => Self::Json,
        }
    }
}

/// Determines the format from the options, else from the file name, else from the first bytes.
pub(super) fn form(options: &ImportOptions, beginning: &[u8]) -> Result<InputFormat, FormatError> {
    let name = lower_name(options.file.as_deref());
    let text = String::from_utf8_lossy(beginning);
    if text.trim_start().starts_with("```") && options.header_line.is_none() {
        let detail = "the file begins with a Markdown code fence; remove both lines with ```";
        return Err(FormatError::new(FormatErrorKind::Refused, detail));
    }
    let table = options.describes_table().then_some(InputFormat::Csv);
    let form = match options.format.or(of_extension(&name)).or(table) {
        Some(form) => form,
        None => match (of_content(&text), of_settings_name(&name)) {
            (Some(InputFormat::Toml), _) if name.ends_with(".ini") => return Err(ini_not_read()),
            (Some(InputFormat::Toml), None) if is_env_variant(&name, &text) => InputFormat::Env,
            (None, Some(settings)) if !text.trim_start().starts_with(['{', '[', '<']) => settings,
            (Some(_), Some(settings)) => settings,
            (Some(form), None) => form,
            (None, _) => {
                DocumentForm::of_beginning(beginning).map_or(InputFormat::Json, From::from)
            }
        },
    };
    Ok(match form {
        InputFormat::Json => DocumentForm::Json.or_lines(beginning).into(),
        form => form,
    })
}

/// Returns the last part of a path in lower case.
pub(crate) fn lower_name(file: Option<&Path>) -> String {
    let name = file.and_then(Path::file_name).unwrap_or_default();
    name.to_string_lossy().to_ascii_lowercase()
}

pub(crate) fn of_extension(name: &str) -> Option<InputFormat> {
    match name.rsplit_once('.') {
        Some((_, "yaml" | "yml")) => Some(InputFormat::Yaml),
        Some((_, "toml")) => Some(InputFormat::Toml),
        _ => DocumentForm::of_name(name).map(InputFormat::from),
    }
}

/// The error for assignments that are not valid TOML. Unless the user specified TOML, the message suggests the likely
/// format.
#[cfg(feature = "toml")]
pub(super) fn of_other_assignments(
    options: &ImportOptions,
    text: &str,
    cause: FormatError,
) -> FormatError {
    let is_named_toml = options.format.is_some()
        || options
            .file
            .as_deref()
            .and_then(Path::extension)
            .is_some_and(|ending| ending.eq_ignore_ascii_case("toml"));
    let has_sections = content_lines(text).any(is_section);
    if is_named_toml {
        return cause;
    }
    let remedy = if has_sections {
        "INI files are not supported; if this is one, put each string in double quotes to make it TOML"
    } else {
        "for a .env file add `InputFormat::Env`, and for a .properties file `InputFormat::Properties`"
    };
    FormatError::new(FormatErrorKind::Syntax, format!("{cause}; {remedy}"))
}

pub(crate) fn of_settings_name(name: &str) -> Option<InputFormat> {
    if name.ends_with(".properties") {
        return Some(InputFormat::Properties);
    }
    (name.ends_with(".env") || name.starts_with(".env.")).then_some(InputFormat::Env)
}

/// Whether a file such as `env.production` or `app.env.example` assigns only upper-case names.
fn is_env_variant(name: &str, text: &str) -> bool {
    let is_variable = |line: &str| {
        line.split_once('=')
            .is_none_or(|(name, _)| !name.contains(|c: char| c == ' ' || c.is_lowercase()))
    };
    name.split(['.', '-', '_']).any(|part| part == "env")
        && content_lines(text).all(|line| is_variable(line) && !is_section(line))
}

fn ini_not_read() -> FormatError {
    let detail = "this looks like an INI file, which is not supported; put each string in double quotes, and read \
        it as TOML with `InputFormat::Toml`";
    FormatError::new(FormatErrorKind::Syntax, detail)
}

/// Recognises the formats whose first line can look like JSON or like the header of a table.
fn of_content(text: &str) -> Option<InputFormat> {
    let lines: Vec<&str> = content_lines(text).take(SAMPLE_LINES_MAX).collect();
    let first = *lines.first()?;
    if first.starts_with("//") || first.starts_with("/*") {
        return Some(InputFormat::Json);
    }
    let is_yaml = |line: &&str| line.starts_with([' ', '}', ']']) || begins_yaml(line);
    let is_marked = first.trim_end() == "---" || first.starts_with("%YAML");
    if is_marked || begins_yaml(first.trim_start()) && lines.iter().all(is_yaml) {
        return Some(InputFormat::Yaml);
    }
    let mut entries = content_lines(text).filter(|line| !is_section(line));
    let first = entries
        .next()
        .filter(|line| is_assignment(line) && !line.starts_with("sep="))?;
    // A column name can contain this character too.
    let is_table =
        !first.contains(" = ") && entries.next().is_some_and(|second| !second.contains('='));
    (!is_table).then_some(InputFormat::Toml)
}

/// The lines that are neither empty nor comments.
fn content_lines(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.split(['\r', '\n']);
    lines.filter(|line| !line.trim().is_empty() && !line.trim_start().starts_with(['#', ';']))
}

fn begins_yaml(line: &str) -> bool {
    let is_entry =
        |(key, rest): (&str, &str)| is_name(key) && (rest.is_empty() || rest.starts_with(' '));
    line.starts_with("- ") || line.starts_with("---") || line.split_once(':').is_some_and(is_entry)
}

fn is_section(line: &str) -> bool {
    let line = line.split('#').next().unwrap_or_default().trim();
    let name = line
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'));
    name.is_some_and(|name| !name.contains([',', '{']) && name.contains(char::is_alphabetic))
}

fn is_assignment(line: &str) -> bool {
    line.split_once('=')
        .is_some_and(|(name, _)| is_name(name.trim()))
}

fn is_name(text: &str) -> bool {
    let is_part = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '.' | ' ');
    !text.is_empty() && text.chars().all(is_part)
}

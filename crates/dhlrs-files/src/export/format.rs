//! The formats that an export writes.

use std::path::Path;

use crate::error::FileError;
use crate::import::form::{InputFormat, lower_name, of_extension, of_settings_name};

/// The formats that an export writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum OutputFormat {
    /// JSON for other programs.
    #[default]
    Json,
    /// JSON with types, attributes, resolvers and expiry times. Importing it reproduces the tree.
    TypedJson,
    /// XML for other programs, below a root element.
    Xml,
    /// XML with types, attributes, resolvers and expiry times.
    TypedXml,
    /// A table with a row for each child of the bag.
    Csv,
    /// A table whose columns are separated by tabs.
    Tsv,
    /// JSON Lines: a line for each item of a list.
    Jsonl,
    /// YAML 1.2.
    Yaml,
    /// TOML, which needs an object without nulls. Requires the feature `toml`.
    Toml,
    /// A `.env` file, which needs an object of single values.
    Env,
    /// A `.properties` file, which needs an object of single values.
    Properties,
}

impl OutputFormat {
    /// Returns the format in which an import reads a file of this name. For a name without a known extension, that is
    /// JSON.
    ///
    /// # Errors
    ///
    /// `Unwritable` if the name is that of a workbook or an INI file.
    pub fn of_file_name(file: impl AsRef<Path>) -> Result<Self, FileError> {
        let name = lower_name(Some(file.as_ref()));
        if let Some((_, extension @ ("xlsx" | "xls" | "ods" | "ini"))) = name.rsplit_once('.') {
            let message = format!(
                "cannot write a .{extension} file; write .csv for a spreadsheet, or .toml for settings"
            );
            return Err(FileError::unwritable(message));
        }
        Ok(of_extension(&name)
            .or_else(|| of_settings_name(&name))
            .map_or(Self::Json, Self::from))
    }
}

impl From<InputFormat> for OutputFormat {
    fn from(format: InputFormat) -> Self {
        match format {
            InputFormat::Json => Self::Json,
            InputFormat::Jsonl => Self::Jsonl,
            InputFormat::Yaml => Self::Yaml,
            InputFormat::Toml => Self::Toml,
            InputFormat::Csv => Self::Csv,
            InputFormat::Tsv => Self::Tsv,
            InputFormat::Xml => Self::Xml,
            InputFormat::Env => Self::Env,
            InputFormat::Properties => Self::Properties,
        }
    }
}

//! Writes `.env` and `.properties` files.

use dhlrs_bag::document::Document;

use super::format::OutputFormat;
use crate::import::dotenv::is_in_name;
use crate::note::ambiguities::shown;

/// The error says why the format cannot hold the document.
pub(super) fn text(document: &Document, format: OutputFormat) -> Result<String, String> {
    let is_env = format == OutputFormat::Env;
    let file = if is_env {
        "a .env file"
    } else {
        "a .properties file"
    };
    let members = match document {
        Document::Object(members) if !members.is_empty() => members,
        _ => return Err(format!("{file} needs an object with at least one value")),
    };
    let line = |(name, member): &(dhlrs_bag::Text, Document)| match member {
        _ if is_env && (name.is_empty() || !name.chars().all(is_in_name)) => {
            Err(format!("{file} cannot hold the name {}", shown(name)))
        }
        Document::Scalar(value) if !value.is_null() => {
            let text = value.to_string();
            if !is_env {
                return Ok(format!(
                    "{}={}\n",
                    escaped(name, true),
                    escaped(&text, false)
                ));
            }
            let text = env_value(&text).ok_or_else(|| {
                format!(
                    "{file} cannot hold {}, because programs would expand its value",
                    shown(name)
                )
            })?;
            Ok(format!("{}={text}\n", name.as_str()))
        }
        _ => Err(format!(
            "{file} cannot hold {}, which is an object, a list or null",
            shown(name)
        )),
    };
    members.iter().map(line).collect()
}

/// `None`: no spelling is literal for Compose, python-dotenv and a shell alike.
fn env_value(text: &str) -> Option<String> {
    if text
        .chars()
        .all(|c| c.is_alphanumeric() || "_-.,:/@+=%".contains(c))
    {
        return Some(text.to_owned());
    }
    if !text.contains(['\'', '\\', '\n', '\r']) {
        return (!text.contains("${")).then(|| format!("'{text}'"));
    }
    if text.contains(['$', '`']) {
        return None;
    }
    let escapes = [('\\', r"\\"), ('"', "\\\""), ('\n', r"\n"), ('\r', r"\r")];
    let text = escapes
        .iter()
        .fold(text.to_owned(), |text, (plain, escape)| {
            text.replace(*plain, escape)
        });
    Some(format!("\"{text}\""))
}

/// Writes only ASCII, which Java reads in each of its encodings.
fn escaped(text: &str, is_name: bool) -> String {
    let unit = |(at, unit): (usize, u16)| match u8::try_from(unit).map(char::from) {
        Ok('\n') => r"\n".to_owned(),
        Ok(c @ ' '..='~') => {
            let is_syntax = if is_name {
                " =:#![{<`".contains(c)
            } else {
                c == ' ' && at == 0
            };
            let backslash = if is_syntax || c == '\\' { "\\" } else { "" };
            format!("{backslash}{c}")
        }
        _ => format!("\\u{unit:04x}"),
    };
    text.encode_utf16().enumerate().map(unit).collect()
}

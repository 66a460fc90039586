//! `serve --config`: converts a TOML file, whose keys are long option names, into command-line arguments.

#[cfg(unix)]
pub(crate) mod changes;

use std::{ffi::OsString, fs::File, path::Path};

use clap::{Arg, ArgAction, ArgMatches, Command, parser::ValueSource};
use dhlrs_bag::formats::read_lines;
use toml::Value;

use crate::arguments::mix_ups::{CLUSTER_FILE_HINT, RULES_FILE_HINT};
use crate::error::{Failure, FailureKind};

/// The maximum size of a configuration file, in bytes.
pub const CONFIG_BYTES_MAX: u64 = 1024 * 1024;

/// Returns the file's options as arguments, except for options that are already on the command line `given`.
///
/// # Errors
///
/// `BadConfig` if a key is unknown or its value has the wrong type. `File` if the file cannot be read.
pub(crate) fn arguments(
    path: &Path,
    command: &Command,
    given: &ArgMatches,
) -> Result<Vec<OsString>, Failure> {
    arguments_of(&read(path)?, path, command, given)
}

fn arguments_of(
    table: &toml::Table,
    path: &Path,
    command: &Command,
    given: &ArgMatches,
) -> Result<Vec<OsString>, Failure> {
    let bad = |why: String| Failure::new(FailureKind::BadConfig, why).at(path.display());
    let mut added = Vec::new();
    if table.contains_key("nodes") || table.get("cluster").is_some_and(Value::is_table) {
        let why = "expected options, but this file has cluster tables, which only the Rust function `Cluster::from_config` reads";
        return Err(bad(why.to_owned()).hint(CLUSTER_FILE_HINT));
    }
    for (key, value) in table {
        let Some(arg) = flags(command).find(|arg| arg.get_long() == Some(key.as_str())) else {
            let shown = flags(command).filter(|arg| !arg.is_hide_set());
            let known: Vec<&str> = shown.filter_map(Arg::get_long).collect();
            return Err(bad(format!("`{key}` is not an option"))
                .hint(format!("known options: {}", known.join(", "))));
        };
        let texts = texts(arg, value).ok_or_else(|| {
            bad(format!("`{key}` has a value of the wrong type"))
                .hint(format!("`{key}` needs {}", form(arg)))
        })?;
        if !is_on_command_line(arg, given) {
            added.extend(texts.into_iter().map(|text| match text {
                Some(text) => OsString::from(format!("--{key}={text}")),
                None => OsString::from(format!("--{key}")),
            }));
        }
    }
    Ok(added)
}

fn is_on_command_line(arg: &Arg, given: &ArgMatches) -> bool {
    given.value_source(arg.get_id().as_str()) == Some(ValueSource::CommandLine)
}

fn read(path: &Path) -> Result<toml::Table, Failure> {
    let cannot = |why: String| {
        Failure::new(FailureKind::File, why)
            .at(path.display())
            .hint("--config needs a TOML file with the long names of the flags as keys, such as listen = [\"ws://127.0.0.1:7411\"]")
    };
    let file = File::open(path).map_err(|cause| cannot(format!("cannot be read: {cause}")))?;
    let text = read_lines(file, None, CONFIG_BYTES_MAX as usize)
        .map_err(|cause| cannot(cause.to_string()))?;
    text.parse().map_err(|cause: toml::de::Error| {
        let before = cause.span().and_then(|span| text.get(..span.start));
        let line = before.unwrap_or_default().matches('\n').count() + 1;
        let why = format!("line {line}: not TOML: {}", cause.message());
        Failure::new(FailureKind::BadConfig, why)
            .at(path.display())
            .hint(match path.extension().and_then(|ending| ending.to_str()) {
                Some("rules") => RULES_FILE_HINT,
                Some("json" | "yaml" | "yml" | "csv") => {
                    "--config reads only TOML, with lines OPTION = VALUE; `dhlrs import` reads data into a store"
                }
                _ => "correct this line; each line must be OPTION = VALUE, with strings in double quotes",
            })
            .caused_by(cause)
    })
}

// A configuration file cannot include another one, ask for help, or set `--json`.
fn flags(command: &Command) -> impl Iterator<Item = &Arg> {
    command
        .get_arguments()
        .filter(|arg| !matches!(arg.get_long(), None | Some("config" | "help" | "json")))
}

// Returns one item for each occurrence of the option. The item is `None` for a flag without a value.
fn texts(arg: &Arg, value: &Value) -> Option<Vec<Option<String>>> {
    match (arg.get_action(), value) {
        (ArgAction::SetTrue, Value::Boolean(on)) => Some(if *on { vec![None] } else { Vec::new() }),
        (ArgAction::Append, Value::Array(items)) => {
            items.iter().map(|item| text(item).map(Some)).collect()
        }
        (ArgAction::Append | ArgAction::Set, single) => Some(vec![Some(text(single)?)]),
        _ => None,
    }
}

fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Integer(number) => Some(number.to_string()),
        _ => None,
    }
}

fn form(arg: &Arg) -> &'static str {
    match arg.get_action() {
        ArgAction::SetTrue => "true or false",
        ArgAction::Append => "a string, or a list of strings",
        _ => "a string",
    }
}

//! Hints for extra arguments, and for arguments in the wrong order.

use std::{ffi::OsString, path::Path};

use clap::Command;

use crate::error::{Failure, FailureKind};
use crate::values::target::PathTarget;

/// Returns the hint for a rejected command line, or `None` if no argument is misplaced.
pub(crate) fn hint(command: &Command, words: &[OsString]) -> Option<String> {
    let words: Vec<&str> = words
        .iter()
        .skip(1)
        .map(|word| word.to_str())
        .collect::<Option<_>>()?;
    let (name, rest) = words.split_at(words.iter().position(|word| *word != "--json")? + 1);
    let command = command.find_subcommand(name.last()?)?;
    let name = command.get_name();
    Some(match (name, positionals(command, rest)?.as_slice()) {
        ("set" | "append", [address, value @ ..]) if value.len() > 1 => {
            format!(
                "put a value with spaces in quotes: dhlrs {name} {} {}",
                quoted(address),
                quoted(&value.join(" "))
            )
        }
        ("import" | "attach" | "fetch", [first, second]) if are_swapped(first, second) => {
            order(name, first, second)
        }
        ("export", [address, file]) => {
            format!(
                "--output specifies the file: dhlrs export {} --output {}",
                quoted(address),
                quoted(file)
            )
        }
        ("serve", [word]) if word.contains("://") => {
            format!(
                "--listen accepts connections, --connect makes one: dhlrs serve --listen {word}"
            )
        }
        ("serve", [word]) if word.ends_with(".toml") => {
            format!(
                "--config specifies a file of options: dhlrs serve --config {}",
                quoted(word)
            )
        }
        ("serve", [word]) if words.ends_with(&["--memory", word]) => {
            format!(
                "--memory takes no value, and --memory-max sets a limit: dhlrs serve --memory-max {}",
                quoted(word)
            )
        }
        ("serve", [word]) => {
            format!(
                "--data specifies the directory, and --store specifies a store: dhlrs serve --data {}",
                quoted(word)
            )
        }
        _ => return None,
    })
}

/// Rejects the swapped order `FILE ADDRESS` if the file name is also a valid address, such as `data/in/stock.csv`.
pub(crate) fn check_order(name: &str, target: &PathTarget, file: &Path) -> Result<(), Failure> {
    let (Some(node), Some(second)) = (&target.store.node, file.to_str()) else {
        return Ok(());
    };
    let first = format!("{node}/{}/{}", target.store.store, target.path);
    let first = first.trim_end_matches('/');
    if file.exists() || !Path::new(first).is_file() || !are_swapped(first, second) {
        return Ok(());
    }
    let message = format!("{second}: there is no such file, but {first} is a file");
    Err(Failure::new(FailureKind::File, message).hint(order(name, first, second)))
}

/// Returns the positional arguments, or `None` if an option is unknown.
fn positionals<'a>(command: &Command, words: &[&'a str]) -> Option<Vec<&'a str>> {
    let (mut found, mut words) = (Vec::new(), words.iter().copied());
    while let Some(word) = words.next() {
        let option = match word.strip_prefix('-') {
            None | Some("") => {
                found.push(word);
                continue;
            }
            Some("-json") => continue,
            Some(option) => option,
        };
        let name = option.split('=').next().unwrap_or_default();
        let known = command
            .get_arguments()
            .find(|arg| match name.strip_prefix('-') {
                Some(long) => arg.get_long() == Some(long),
                None => arg
                    .get_short()
                    .is_some_and(|short| name.chars().eq([short])),
            })?;
        if known.get_action().takes_values() && name == option {
            words.next();
        }
    }
    Some(found)
}

fn are_swapped(first: &str, second: &str) -> bool {
    let is_file = Path::new(first).is_file() || first == "-";
    !first.starts_with("//")
        && (second.starts_with("//") || is_file && second.parse::<PathTarget>().is_ok())
}

fn order(name: &str, file: &str, address: &str) -> String {
    format!(
        "the address must come first: dhlrs {name} {} {}",
        quoted(address),
        quoted(file)
    )
}

/// Quotes a word for the shell if necessary.
pub(crate) fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || matches!(c, '.' | '/' | '-' | '_');
    match !word.is_empty() && !word.starts_with("//") && word.chars().all(is_plain) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

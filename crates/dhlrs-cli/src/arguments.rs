//! Parses the command line and the configuration file into a [`Cli`].

pub(crate) mod config;
pub(crate) mod home;
pub(crate) mod misplaced;
pub(crate) mod mix_ups;

use std::{ffi::OsString, path::PathBuf};

use clap::{Arg, ArgAction, Args, FromArgMatches, error::ErrorKind};

use crate::command::{Cli, ClientArgs, Command, SetArgs, grouped};
use crate::error::{Failure, FailureKind};

/// The result of parsing a command line.
#[derive(Debug)]
pub enum Parsed {
    /// A command.
    Cli(Box<Cli>),
    /// The text to print for `--help` or `--version`.
    Text(String),
    /// The help to print when the command is missing, which is a usage error.
    Help(String),
}

/// Parses a command line whose first word is the program's name.
///
/// # Errors
///
/// `Usage`, with a hint, if the arguments are invalid. Also fails if the file of `--config` is invalid.
pub fn parse(words: Vec<OsString>) -> Result<Parsed, Failure> {
    if let Some(cli) = set(&words) {
        return Ok(Parsed::Cli(Box::new(cli)));
    }
    let command = grouped();
    let mut words = behind_the_command(words, &command);
    let mut config_file = None;
    let serves = words.iter().any(|word| word == "serve" || word == "start");
    // The first pass ignores errors, because a required option may be in the file.
    let lenient = || command.clone().ignore_errors(true);
    if serves
        && let Ok(matches) = lenient().try_get_matches_from(&words)
        && let Some(serve) = matches.subcommand_matches("serve")
        && let Ok(Some(file)) = serve.try_get_one::<PathBuf>("config")
        && let Some(known) = command.find_subcommand("serve")
    {
        words.extend(config::arguments(file, known, serve)?);
        config_file = Some(file.clone());
    }
    let misplaced = misplaced::hint(&command, &words);
    let cli = command
        .try_get_matches_from(words)
        .and_then(|matches| Cli::from_arg_matches(&matches));
    match cli {
        Ok(cli) => Ok(Parsed::Cli(Box::new(cli))),
        Err(error) => match error.kind() {
            ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => {
                Ok(Parsed::Text(error.render().to_string()))
            }
            ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
                Ok(Parsed::Help(error.render().to_string()))
            }
            ErrorKind::MissingSubcommand => Err(no_command()),
            _ => Err(misplaced
                .into_iter()
                .fold(usage(&error, config_file), Failure::hint)),
        },
    }
}

/// A fast path for a valid `dhlrs set …`, which scripts run in loops. Defining the other commands would take a tenth of its
/// run time. Returns `None` for any other command line, including `--help`.
fn set(words: &[OsString]) -> Option<Cli> {
    words.get(1).filter(|word| *word == "set")?;
    let json = Arg::new("json").long("json").action(ArgAction::SetTrue);
    let command = SetArgs::augment_args(clap::Command::new("set")).arg(json);
    let matches = command.try_get_matches_from(words.iter().skip(1)).ok()?;
    Some(Cli {
        json: matches.get_flag("json"),
        command: Command::Set(SetArgs::from_arg_matches(&matches).ok()?),
    })
}

fn no_command() -> Failure {
    Failure::new(FailureKind::Usage, "no command was given")
        .hint("`dhlrs --help` lists the commands")
}

// Moves connection options from before the command to after it. They are not global options, so that a command that
// connects to no node rejects them.
fn behind_the_command(words: Vec<OsString>, mut command: &clap::Command) -> Vec<OsString> {
    let options = ClientArgs::augment_args(clap::Command::new("client"));
    let option_of = |word: &str| {
        let name = word.strip_prefix("--").unwrap_or_default();
        let name = name.split_once('=').map_or(name, |(name, _)| name);
        options.get_arguments().find(|arg| {
            arg.get_long() == Some(name)
                || arg.get_all_aliases().is_some_and(|all| all.contains(&name))
        })
    };
    let mut words = words.into_iter();
    let mut front: Vec<OsString> = words.next().into_iter().collect();
    let mut moved = Vec::new();
    while let Some(word) = words.next() {
        match word.to_str() {
            Some(text) if let Some(option) = option_of(text) => {
                let has_value = text.contains('=') || !option.get_action().takes_values();
                moved.push(word);
                if !has_value {
                    moved.extend(words.next());
                }
            }
            // Not `help`, which takes no options.
            Some(text) if let Some(named) = command.find_subcommand(text) => {
                front.push(word);
                if !named.has_subcommands() {
                    break;
                }
                command = named;
            }
            _ => {
                front.push(word);
                if front.last().is_some_and(|word| word != "--json") {
                    break;
                }
            }
        }
    }
    front.append(&mut moved);
    front.extend(words);
    front
}

// Clap prints the error in its first paragraph, followed by tips and the usage. A value parser's error is the source.
fn usage(error: &clap::Error, config_file: Option<PathBuf>) -> Failure {
    use std::error::Error;

    let own = error
        .source()
        .and_then(|source| source.downcast_ref::<Failure>());
    let text = error.render().to_string();
    let text = text.strip_prefix("error: ").unwrap_or(&text).trim_end();
    let (message, rest) = text.split_once("\n\n").unwrap_or((text, ""));
    let kind = own.map_or(FailureKind::Usage, Failure::kind);
    let value = error
        .get(clap::error::ContextKind::InvalidValue)
        .map(ToString::to_string);
    let has_login = value.is_some_and(|value| {
        value
            .split_once("://")
            .is_some_and(|(_, rest)| rest.contains('@'))
    });
    let mut failure = match own {
        // This message already quotes the address, truncated if necessary.
        Some(own) if kind == FailureKind::BadAddress => Failure::new(kind, own.to_string()),
        // Clap would quote a URL with its password.
        Some(own) if has_login => Failure::new(kind, own.to_string()),
        _ => Failure::new(kind, message),
    };
    if let Some(file) = config_file {
        failure = failure.at(format_args!("with {}", file.display()));
    }
    match own.and_then(Failure::hint_text) {
        Some(hint) => failure.hint(hint),
        None if rest.is_empty() => failure,
        None => failure.hint(rest.trim_start().trim_start_matches("tip: ")),
    }
}

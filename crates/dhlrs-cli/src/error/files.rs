//! Exit codes and hints for the errors of import, export, backup, verify and restore.

use std::error::Error as _;

use FailureKind::{BadInput, Bug, CheckFailed, File, Missing, Node, Refused, Usage};
use dhlrs::files::{FileError, FileErrorKind as Kind};
use dhlrs::{NodeError, NodeErrorKind};
use dhlrs_bag::formats::{FormatError, FormatErrorKind, ReadSetting};
use dhlrs_wire::RefusalKind;

use crate::error::refusal::OTHER_VERSION_HINT;
use crate::error::{Exit, Failure, FailureKind};

impl From<FileError> for Failure {
    fn from(error: FileError) -> Self {
        let failure = of_kind(&error).unwrap_or_else(|| of_cause(&error));
        failure.with_message(error.to_string()).caused_by(error)
    }
}

/// `None`: the cause of the error decides.
fn of_kind(error: &FileError) -> Option<Failure> {
    let (kind, hint) = match error.kind() {
        Kind::TooLargeToCompare => (
            BadInput,
            "import it in parts; or `dhlrs rm` the bag, and import without --replace, --if-missing and --dry-run",
        ),
        Kind::Unfit => (
            BadInput,
            "the root of a store is a bag, and a path has at most 64 steps and 1,024 bytes: import to another address",
        ),
        Kind::BagOverValue => (
            BadInput,
            "--replace makes the store equal to the file; --replace --dry-run shows the places",
        ),
        Kind::ImportOverruled => (
            Refused(RefusalKind::Invalid),
            "a merge policy keeps another value there: see `dhlrs policy list`, and --dry-run for all such values",
        ),
        Kind::Contended => (
            Refused(RefusalKind::PreconditionFailed),
            "others keep changing this bag; try again when they pause",
        ),
        Kind::NothingReplaced => (BadInput, "correct the file there, then import it again"),
        Kind::TableTooLarge => (
            Usage,
            "export the bag whose children are the records, or use --format json",
        ),
        Kind::Missing => (
            Missing,
            "`dhlrs ls ADDRESS` of the bag above shows what is there",
        ),
        Kind::NotATable => (Usage, "export the bag above it"),
        Kind::InvalidAnswer => (Bug, OTHER_VERSION_HINT),
        Kind::IncompleteBackup => (File, "use another one"),
        Kind::NoDataDirectory => (
            File,
            "name the directory of `dhlrs serve --data`, or one that `dhlrs backup` has made",
        ),
        Kind::SeveralMembers => (
            File,
            &*format!(
                "name one, such as {}",
                error.choices().first().map_or("", String::as_str)
            ),
        ),
        Kind::NoStore => (Missing, &*format!("it has: {}", error.choices().join(", "))),
        Kind::NoRevision => (Missing, "name that one, or another directory"),
        Kind::NoTimes => (
            Missing,
            "name a revision with --at; --dry-run shows its state",
        ),
        Kind::HistoryGone => (
            Missing,
            "use an older backup; `serve --keep-history 7d` keeps all states of a week",
        ),
        Kind::NoIdentity => (
            Node(NodeErrorKind::Corrupt),
            "a replicated store needs the key of its node in the file `identity` there",
        ),
        Kind::UnreadableLog => (
            Node(NodeErrorKind::Corrupt),
            "use the version of the node, or a later one",
        ),
        Kind::TargetInside => (File, "name a place outside it, best on another disk"),
        Kind::TargetNotEmpty => (File, "name a new one, so that no earlier backup is spoilt"),
        Kind::NoFormatFile => (
            Missing,
            "name the directory that `dhlrs serve --data DIR` writes to",
        ),
        Kind::FollowsOthers => (Usage, "restore the branch there"),
        Kind::PathByPosition => (Usage, "name the branch by its labels"),
        Kind::MissingThen => (
            Missing,
            "without --at, the last state with this branch is restored",
        ),
        Kind::HeldByProcesses => (
            Usage,
            "they write it again by themselves; name a branch with your data",
        ),
        Kind::Unrestorable => (BadInput, "restore its children one by one"),
        Kind::RestoreOverruled => (
            CheckFailed,
            "a merge policy keeps another value there: `dhlrs rm` it, and restore again",
        ),
        Kind::Bug => (Bug, "this is a defect of dhlrs; please report it"),
        _ => return None,
    };
    Some(Failure::new(kind, error.to_string()).hint(hint))
}

fn of_cause(error: &FileError) -> Failure {
    if let Some(cause) = error.source().and_then(|cause| cause.downcast_ref()) {
        return import_failure(cause);
    }
    if let Some(cause) = error
        .source()
        .and_then(|cause| cause.downcast_ref::<NodeError>())
    {
        return cause.clone().into();
    }
    let Some(cause) = error.request() else {
        return Failure::new(FailureKind::File, error.to_string());
    };
    let failure = Failure::from(cause.clone());
    let is_final = matches!(
        failure.kind(),
        FailureKind::Refused(RefusalKind::Denied | RefusalKind::Invalid)
    );
    match error.kind() {
        Kind::ImportWrite(_) if failure.kind().exit() >= Exit::Unreachable => failure.hint(
            "run the import again when the node is there: bag nodes that are already imported are merged, not duplicated",
        ),
        Kind::RestoreWrite { from, .. } if !is_final => failure.hint(format!(
            "run it again with --at {}: it writes only the difference",
            from.number
        )),
        _ => failure,
    }
}

/// What is wrong with a file, and what to do about it.
pub(crate) fn import_failure(cause: &FormatError) -> Failure {
    let hint = match (cause.setting(), cause.kind()) {
        (Some(ReadSetting::Encoding), _) => {
            "save the file in UTF-8, or name its encoding: --encoding windows-1252, utf-16le, shift_jis, …"
        }
        (Some(ReadSetting::Separator), _) => "set the column separator: --delimiter ';'",
        (Some(ReadSetting::HeaderLine), FormatErrorKind::MissingKey) => {
            "if a title stands above the header, name the line of the header with --header-line N; else choose another --key"
        }
        (Some(ReadSetting::HeaderLine), _) => {
            "correct the file there: a cell with a separator in it needs quotes. If another line names the columns, add \
             --header-line N; if the columns have another separator, add --delimiter"
        }
        (_, kind) => hint_for(kind),
    };
    Failure::new(FailureKind::BadInput, cause.to_string()).hint(format!(
        "{hint}; then import the file again: bag nodes that are already there are merged"
    ))
}

fn hint_for(kind: FormatErrorKind) -> &'static str {
    match kind {
        FormatErrorKind::Io => "can the file be read to its end?",
        FormatErrorKind::Syntax => {
            "correct the file there; if it has another format, add --format json, jsonl, yaml, toml, csv, tsv or xml"
        }
        FormatErrorKind::MissingKey | FormatErrorKind::DuplicateKey => {
            "choose a --key that each record of a list has, with a different value in each; without --key, the labels are 0, 1, 2, …"
        }
        FormatErrorKind::DuplicateLabel => {
            "the labels of a bag are unique: rename one of the two, or remove it from the file"
        }
        FormatErrorKind::BadNumber => {
            "write the number as a string, or {\"$dec\":\"…\"} with --typed"
        }
        FormatErrorKind::BadValue => "correct the file there, or --types",
        FormatErrorKind::BadShape => {
            "--typed reads what `dhlrs export --typed` wrote; without it any JSON is read"
        }
        FormatErrorKind::BadLabel => {
            "each column needs a name, and each node a label, of 1 to 255 bytes without control characters"
        }
        _ => "correct the file there",
    }
}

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

/// Converts a file error to a `Failure` based on its kind. Returns `None` if the error's source must be examined too.
fn of_kind(error: &FileError) -> Option<Failure> {
    let (kind, hint) = match error.kind() {
        Kind::TooLargeToCompare => (
            BadInput,
            "import into a smaller bag, or remove the bag with `dhlrs rm` and import without --replace, --if-missing and --dry-run",
        ),
        Kind::Unfit => (
            BadInput,
            "the root of a store must be a bag, and a path is limited to 64 steps and 1,024 bytes: import to another address",
        ),
        Kind::BagOverValue => (
            BadInput,
            "`dhlrs rm` removes the value, and --replace makes the store equal to the file; --replace --dry-run shows the differences",
        ),
        Kind::OtherData => (
            BadInput,
            "--key FIELD matches records by a field, --types COLUMN=TYPE changes the type of a column, and --replace makes the store equal to the file",
        ),
        Kind::ImportOverruled => (
            Refused(RefusalKind::Invalid),
            "a merge policy keeps a different value at that path: `dhlrs policy list` shows the policies, and \
             --dry-run lists all affected values",
        ),
        Kind::Contended => (
            Refused(RefusalKind::PreconditionFailed),
            "other writers keep changing this bag; try again when they pause",
        ),
        Kind::NothingReplaced => (
            BadInput,
            "correct the file at that position, then import it again",
        ),
        Kind::TableTooLarge => (
            Usage,
            "export the bag whose children are the records, or use --format json",
        ),
        Kind::Unwritable => (
            Usage,
            "export other data, or choose another format; JSON holds any data",
        ),
        Kind::Missing => (
            Missing,
            "run `dhlrs ls ADDRESS` on the parent bag to list its children",
        ),
        Kind::NotATable => (Usage, "export the parent bag"),
        Kind::InvalidAnswer => (Bug, OTHER_VERSION_HINT),
        Kind::IncompleteBackup => (File, "use another backup"),
        Kind::NoDataDirectory => (
            File,
            "specify the directory of `dhlrs serve --data`, or one that `dhlrs backup` has made",
        ),
        Kind::SeveralMembers => (
            File,
            &*format!(
                "specify one member's directory, such as {}",
                error.choices().first().map_or("", String::as_str)
            ),
        ),
        Kind::NoStore => (
            Missing,
            &*format!("available stores: {}", error.choices().join(", ")),
        ),
        Kind::NoRevision => (
            Missing,
            "specify the nearest revision, or another directory",
        ),
        Kind::HistoryGone => (
            Missing,
            "if the path and --at are right, use an older backup; `serve --keep-history 7d` keeps every state for a week",
        ),
        Kind::NoSuchState => (
            Missing,
            "the log has the store's whole history: check the path, or specify a later time or a revision with --at",
        ),
        Kind::NoIdentity => (
            Node(NodeErrorKind::Corrupt),
            "a replicated store needs the key of its node in the file `identity` of that directory",
        ),
        Kind::UnreadableLog => (
            Node(NodeErrorKind::Corrupt),
            "use the same dhlrs version as the node, or a later version",
        ),
        Kind::TargetInside => (
            File,
            "choose a directory outside the data directory, preferably on another disk",
        ),
        Kind::TargetNotEmpty => (
            File,
            "choose a new directory, so that no earlier backup is overwritten",
        ),
        Kind::NoFormatFile => (
            Missing,
            "specify the directory that `dhlrs serve --data DIR` writes to",
        ),
        Kind::FollowsOthers => (Usage, "restore the branch in the source store"),
        Kind::RulesWouldReact => (
            Usage,
            "run the restore on the node that runs the reactions, or let the rules react with --react",
        ),
        Kind::PathByPosition => (Usage, "write the path of the branch with labels only"),
        Kind::MissingThen => (
            Missing,
            "omit --at to restore the last state in which this branch existed",
        ),
        Kind::HeldByProcesses => (
            Usage,
            "the processes recreate this data automatically; specify a branch that holds your own data",
        ),
        Kind::Unrestorable => (BadInput, "restore the children of the branch one by one"),
        Kind::RestoreOverruled => (
            CheckFailed,
            "a merge policy keeps a different value at that path: remove the value with `dhlrs rm`, and restore again",
        ),
        Kind::Bug => (Bug, "this is a bug in dhlrs; please report it"),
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
            "run the import again when the node is reachable: bag nodes that are already imported are merged, not duplicated",
        ),
        Kind::RestoreWrite { from, .. } if !is_final => failure.hint(format!(
            "run the command again with --at {}: it writes only the difference",
            from.number
        )),
        _ => failure,
    }
}

/// Converts a file format error to a `Failure` with a hint.
pub(crate) fn import_failure(cause: &FormatError) -> Failure {
    let hint = match (cause.setting(), cause.kind()) {
        (Some(ReadSetting::Encoding), _) => {
            "save the file in UTF-8, or specify its encoding: --encoding windows-1252, utf-16le, shift_jis, …"
        }
        (Some(ReadSetting::Separator), _) => "set the column separator: --delimiter ';'",
        (Some(ReadSetting::HeaderLine), FormatErrorKind::MissingKey) => {
            "if there is a title above the header, specify the header's line with --header-line N; otherwise choose another --key"
        }
        (Some(ReadSetting::HeaderLine), _) => {
            "correct the file at that position: a cell that contains a separator needs quotes. If the header is on \
             another line, add --header-line N. If the file uses another separator, add --delimiter"
        }
        (_, kind) => hint_for(kind),
    };
    Failure::new(FailureKind::BadInput, cause.to_string()).hint(hint)
}

fn hint_for(kind: FormatErrorKind) -> &'static str {
    match kind {
        FormatErrorKind::Io => "check that the whole file is readable",
        FormatErrorKind::Syntax => {
            "correct the file at that position; if it has another format, add --format json, jsonl, yaml, toml, csv, tsv, xml, env or properties"
        }
        FormatErrorKind::MissingKey | FormatErrorKind::DuplicateKey => {
            "choose a --key field that has a unique value in every record of the list; without --key, the records form a list"
        }
        FormatErrorKind::DuplicateLabel => {
            "the labels of a bag must be unique: rename one of the two, or remove it from the file"
        }
        FormatErrorKind::BadNumber => {
            "write the number as a string, or {\"$dec\":\"…\"} with --typed"
        }
        FormatErrorKind::BadValue => "correct the file at that position, or change --types",
        FormatErrorKind::BadShape => {
            "--typed reads the output of `dhlrs export --typed`; omit --typed to read plain JSON"
        }
        FormatErrorKind::BadLabel => {
            "column names and labels must be 1 to 255 bytes long, without control characters"
        }
        _ => "correct the file at that position",
    }
}

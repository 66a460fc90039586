//! Formats the notes and the planned changes of `import` and `restore`.

use dhlrs::files::{DoubtKind, FileNote, PlannedChange, PlannedState};
use dhlrs_bag::formats::{attributes_to_json, text_to_json, value_to_json};

use super::word;
use crate::output::notes::remark;

/// The fallback kind and hint for a note that this program does not recognise.
const OTHER_NOTE: (&str, &str) = ("other", "check the result");

/// Formats a planned change as `KIND PATH OLD -> NEW`, or as the JSON object `{"kind","path","old","new"}`.
pub(crate) fn planned_line(change: &PlannedChange, json: bool) -> String {
    let kind = change.kind.name();
    let path = change.path.as_str();
    let [old, new] = [&change.old, &change.new].map(|state| match state {
        Some(PlannedState::Value(value)) => value_to_json(value),
        Some(PlannedState::Bag(children)) => format!(r#"{{"$branch":{children}}}"#),
        Some(PlannedState::Attributes(attributes)) => attributes_to_json(attributes),
        Some(PlannedState::Resolver(resolver)) => text_to_json(&resolver.name),
        Some(PlannedState::Index(index)) => index.to_string(),
        _ if json => "null".to_owned(),
        _ => "-".to_owned(),
    });
    match json {
        true => format!(
            r#"{{"kind":"{kind}","path":{},"old":{old},"new":{new}}}"#,
            text_to_json(path)
        ),
        false => format!("{kind} {} {old} -> {new}", word(path)),
    }
}

/// Prints a note with its hint to standard error.
pub(crate) fn remark_note(note: &FileNote, json: bool) {
    let (kind, hint) = match note {
        FileNote::Doubt(doubt) => doubt_words(doubt.kind),
        FileNote::BagsReplaced { .. } => (
            "branch_replaced",
            "import to another address to keep the existing data",
        ),
        FileNote::ImportRelabelled { .. } => ("relabelled", "`dhlrs rename` changes the label"),
        FileNote::AttachmentsRemoved(_) => {
            ("attachments_removed", "`dhlrs restore` brings them back")
        }
        FileNote::SeveralRevisions => (
            "several_revisions",
            "readers can see the intermediate states",
        ),
        FileNote::OtherIncarnation { present, .. } => (
            "other_incarnation",
            &*format!(
                "the store was at revision {} before this command",
                present.number
            ),
        ),
        FileNote::LeftAlone(_) => (
            "left_alone",
            "sessions, locks, keep-alive entries and the reaction state of rules are not restored, because running processes maintain them",
        ),
        FileNote::Expired(_) => (
            "expired",
            "this machine's clock decides which entries have expired",
        ),
        FileNote::TtlsDropped(_) => ("ttls_dropped", "an owned or a strong store keeps the TTLs"),
        FileNote::DeadlinesRenewed(_) => (
            "deadlines_renewed",
            "their TTL starts again now; `dhlrs expire` changes it",
        ),
        FileNote::RulesUnknown(_) => (
            "rules_unknown",
            "without --react, the running rules of this node do not react to restored matches",
        ),
        FileNote::DeadlinesDropped(_) => (
            "deadlines_dropped",
            "these bag nodes stay until `dhlrs expire` gives them a new TTL",
        ),
        FileNote::RestoreRelabelled { .. } => (
            "relabelled",
            "a replicated store reserves labels of the form label~ID for conflicts",
        ),
        FileNote::AttachmentsMissing(_) => (
            "attachments_missing",
            "another replica or an older backup may have the file",
        ),
        _ => OTHER_NOTE,
    };
    remark(kind, &note.to_string(), hint, json);
}

/// Returns the `kind` field for JSON output, and the hint, for an import warning.
fn doubt_words(kind: DoubtKind) -> (&'static str, &'static str) {
    match kind {
        DoubtKind::TitleLines => ("title_lines", "--header-line N specifies the header line"),
        DoubtKind::UnitsRow => (
            "units_row",
            "if the row is not a record, remove it from the file, and import with --replace",
        ),
        DoubtKind::SumRow => (
            "sum_row",
            "if the row is not a record, remove it from the file, and import with --replace",
        ),
        DoubtKind::DetectedTypes => (
            "types",
            "--types auto,COLUMN=text keeps a column as it is written",
        ),
        DoubtKind::MixedColumn => (
            "mixed_column",
            "correct the cell, or specify the type with --types auto,COLUMN=TYPE",
        ),
        DoubtKind::DecimalComma => (
            "decimal_comma",
            "if the comma is the decimal separator, add --decimal-comma",
        ),
        DoubtKind::DecimalPoint => (
            "decimal_point",
            "if the point is a thousands separator, add --decimal-comma",
        ),
        DoubtKind::ThousandsPoint => (
            "thousands_point",
            "if the point is the decimal separator, as in a coordinate, import the column as text with --types \
             COLUMN=text, or replace the points with commas",
        ),
        DoubtKind::TimeZone => (
            "time_zone",
            "for another time zone, include its offset, as in 2026-01-31T12:00:00+01:00",
        ),
        DoubtKind::KeptAsText => (
            "kept_as_text",
            "a timestamp must have a date, a time and a zone: 2026-01-31T12:00:00Z",
        ),
        DoubtKind::YamlDocuments => (
            "yaml_documents",
            "--key FIELD labels the records by a field, such as metadata.name",
        ),
        DoubtKind::Respelled => (
            "respelled",
            "if the value is a string, such as a version, put it in quotes",
        ),
        DoubtKind::YamlBool => (
            "yaml_bool",
            "write true or false for a bool, or put the text in quotes",
        ),
        DoubtKind::YamlNumber => (
            "yaml_number",
            "write a number in plain decimal digits, or put the text in quotes",
        ),
        DoubtKind::RepeatedName => (
            "repeated_name",
            "the last value is imported; remove the other assignments",
        ),
        DoubtKind::Backslash => (
            "backslash",
            "check the imported value; for a literal backslash, put the value in single quotes",
        ),
        DoubtKind::KeptInValue => (
            "kept_in_value",
            "if these characters are not part of the setting, remove them and import again",
        ),
        DoubtKind::YamlColon => (
            "yaml_colon",
            "for a mapping entry, put a space after the colon; for a string, put it in quotes",
        ),
        _ => OTHER_NOTE,
    }
}

//! The command in a consumed record.

use dhlrs_bag::{Content, Edit, GuardedEdit, Precondition, SubscriberId, Value, marks};
use dhlrs_path::{Dotted, Path, Pattern};
use dhlrs_store::content_from_json;
use dhlrs_transport::Record;
use dhlrs_wire::{CAUSE_MAX, Incarnation, RevisionFrom};

use crate::event::{REMOVE, SET};
use crate::structured::unpacked;

/// The placeholder that a publication writes for a body that is too long.
const LARGE: &[u8] = b"{\"$large\":";

/// The headers of commands and of published changes.
const KNOWN_HEADERS: [&str; 10] = [
    "cause",
    "datacontenttype",
    "id",
    "if",
    "more",
    "reason",
    "source",
    "specversion",
    "time",
    "type",
];

/// A record that can be executed.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Command {
    pub(crate) edit: GuardedEdit,
    /// Removes the mark by which the replaced bag was a list or an object. `None`: the mark stays.
    pub(crate) unmarking: Option<GuardedEdit>,
    /// The store incarnation that the precondition's revision refers to.
    pub(crate) incarnation: Option<Incarnation>,
    pub(crate) cause: Vec<SubscriberId>,
    /// The sender's id for the command.
    pub(crate) id: Option<String>,
}

impl Command {
    /// Reads the command in a record. The command's target path must match the pattern.
    ///
    /// # Errors
    ///
    /// Returns a message for the sender that explains why the command can never be executed.
    pub(crate) fn read(record: &Record, pattern: &Pattern) -> Result<Self, String> {
        if let Some(why) = record.unreadable() {
            return Err(why.to_owned());
        }
        let (envelope, data) = unpacked(record)?.unzip();
        let (record, data) = (envelope.as_ref().unwrap_or(record), data.flatten());
        let key = record.key.as_deref();
        let key = key.ok_or("it has no key: set the key to the path of a bag node")?;
        let path = Path::parse(key).map_err(|error| format!("its key is not a path: {error}"))?;
        if path.query().is_some() {
            return Err(format!(
                "its key {key} names an attribute, which a command cannot write"
            ));
        }
        if !path.labels_only() || !pattern.matches_path(&path) {
            return Err(format!("its key {key} does not match {pattern}"));
        }
        // The key of a record that a store has published has only one reading.
        let is_published = matches!(record.header("type"), Some(SET | REMOVE));
        let path = path.into_owned().dotted(!is_published);
        match (
            record.header("type"),
            record.body.is_some() || data.is_some(),
        ) {
            (Some(SET), false) => return Err(format!("its type is {SET}, but it has no body")),
            (Some(REMOVE), true) => {
                return Err(format!("its type is {REMOVE}, but it has a body"));
            }
            _ => {}
        }
        let edit = match &record.body {
            None if let Some(data) = data => Edit::set(path, data),
            None => Edit::Remove { path },
            // A shell sends an empty body for a variable that is not set.
            Some(body) if body.is_empty() => {
                return Err(
                    "its body is empty: send JSON, or a removal as described in docs/guides/brokers.md"
                        .to_owned(),
                );
            }
            Some(body) if body.starts_with(LARGE) => {
                return Err(
                    "its value was too long for the topic in which it was published".to_owned(),
                );
            }
            Some(body) => {
                let content: Content =
                    content_from_json(body).map_err(|error| format!("its body: {error}"))?;
                Edit::set(path, content)
            }
        };
        let (precondition, incarnation) = match record.header("if") {
            None => (None, None),
            Some("missing") => (Some(Precondition::Missing), None),
            Some("present") => (Some(Precondition::Present), None),
            Some(revision) => {
                let revision: RevisionFrom = revision.parse().map_err(|_| {
                    format!(
                        "its condition {revision:?} is invalid: expected `missing`, `present` or a revision"
                    )
                })?;
                let condition = Precondition::Revision(revision.number);
                (Some(condition), revision.incarnation)
            }
        };
        Ok(Self {
            unmarking: unmarking(&edit, record.body.as_deref()),
            edit: GuardedEdit { edit, precondition },
            incarnation,
            cause: cause(record.header("cause"))?,
            id: record.header("id").map(ToOwned::to_owned),
        })
    }
}

/// Without a mark, the labels of a bag tell whether it is a list. An object with the keys of a list needs its mark.
fn unmarking(edit: &Edit, body: Option<&[u8]>) -> Option<GuardedEdit> {
    let Edit::Set {
        path,
        content: Some(Content::Branch(branch)),
        ..
    } = edit
    else {
        return None;
    };
    let is_object = body.is_some_and(|body| body.trim_ascii_start().starts_with(b"{"));
    let is_numbered = branch
        .rows()
        .first()
        .is_some_and(|row| row.label.as_str() == "0");
    let (path, attributes) = (path.clone(), marks::attribute(marks::SHAPE, Value::Null));
    (!(is_object && is_numbered)).then(|| Edit::SetAttributes { path, attributes }.into())
}

/// Refuses a Redis entry that has no body, but has a field that may be a misspelling of the body field. Other brokers
/// mark removals explicitly.
pub(crate) fn check_entry(record: &Record) -> Result<(), String> {
    let mut names = record.headers.iter().map(|(name, _)| name.as_ref());
    match names.find(|name| record.body.is_none() && !KNOWN_HEADERS.contains(name)) {
        Some(name) => Err(format!(
            "it has the field `{name}`, but no field `data`: put the value in `data`, or leave `{name}` out to \
             remove the bag node"
        )),
        None => Ok(()),
    }
}

fn cause(text: Option<&str>) -> Result<Vec<SubscriberId>, String> {
    let Some(text) = text else {
        return Ok(Vec::new());
    };
    let id = |hex: &str| {
        let is_hex = hex.len() == 32 && hex.bytes().all(|byte| byte.is_ascii_hexdigit());
        let number = u128::from_str_radix(hex, 16).ok().filter(|_| is_hex)?;
        Some(SubscriberId(number.to_be_bytes()))
    };
    let cause: Option<Vec<_>> = text.split(',').take(CAUSE_MAX + 1).map(id).collect();
    match cause {
        Some(cause) if cause.len() <= CAUSE_MAX => Ok(cause),
        Some(_) => Err(format!(
            "its cause names more than {CAUSE_MAX} subscribers: the command runs in a loop"
        )),
        None => Err("its cause is malformed: copy the `cause` of a published change".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    fn record(key: &str, headers: &[(&str, &str)], body: Option<&str>) -> Record {
        let headers = headers.iter();
        Record {
            key: Some(key.to_owned()),
            headers: headers
                .map(|(name, value)| ((*name).to_owned().into(), (*value).to_owned().into()))
                .collect(),
            body: body.map(|body| Bytes::from(body.to_owned())),
        }
    }

    fn read(record: &Record) -> Result<Command, String> {
        Command::read(record, &"orders.**".parse().unwrap())
    }

    #[test]
    fn key_and_body_are_enough() {
        let command = read(&record("orders.o1", &[], Some("\"paid\""))).unwrap();
        let path: Path<'static> = "orders.o1".parse().unwrap();
        assert_eq!(command.edit, Edit::set(path.clone(), "paid").into());
        let command = read(&record("orders.o1", &[], None)).unwrap();
        assert_eq!(command.edit, Edit::Remove { path }.into());
    }

    #[test]
    fn headers_are_conditions_names_and_causes() {
        let hex = "0b7e41d2c95f4a6688d3f01729ac5be4";
        let headers = [("if", "5f2c8e0d91a4b736/7"), ("id", "x1"), ("cause", hex)];
        let command = read(&record("orders.o1", &headers, Some("1"))).unwrap();
        assert_eq!(command.edit.precondition, Some(Precondition::Revision(7)));
        assert_eq!(
            command.incarnation,
            Some(Incarnation(0x5f2c_8e0d_91a4_b736))
        );
        assert_eq!(command.cause.len(), 1);
        assert_eq!(command.cause[0].to_string(), hex);
        assert_eq!(command.id.as_deref(), Some("x1"));
    }

    #[test]
    fn typed_values_come_back_as_they_were_published() {
        for text in [
            "{\"$dt\":\"2026-11-21T10:15:30Z\"}",
            "{\"$dec\":\"1.10\"}",
            "{\"$f\":\"nan\"}",
        ] {
            let content = content_from_json(text.as_bytes()).unwrap();
            let Content::Value(value) = content else {
                panic!("{text}");
            };
            assert_eq!(dhlrs_bag::formats::value_to_json(&value), text);
        }
        let content = content_from_json(b"{\"a\":{\"$dec\":\"2\"},\"b\":{}}").unwrap();
        let Content::Branch(branch) = content else {
            panic!("a branch");
        };
        let first = branch.rows()[0].value.as_ref();
        assert!(matches!(first, Some(Value::Decimal(_))));
        assert_eq!(branch.rows().len(), 2);
    }

    #[test]
    fn a_subject_beside_the_key_is_noticed() {
        let media_type = [("datacontenttype", "application/cloudevents+json")];
        let body = r#"{"specversion":"1.0","subject":"prices.p1","data":1}"#;
        let check = |key| crate::structured::check_subject(&record(key, &media_type, Some(body)));
        assert!(check("prices.p1").is_ok() && check("orders.o1").is_err());
    }

    #[test]
    fn a_structured_event_is_unpacked() {
        let structured = |members: &str| {
            let body = format!(r#"{{"specversion":"1.0","id":"e1",{members}}}"#);
            let media_type = [(
                "datacontenttype",
                "application/CloudEvents+json; charset=utf-8",
            )];
            read(&Record {
                key: None,
                ..record("", &media_type, Some(&body))
            })
        };
        let plain = |body| {
            read(&record(
                "orders.o1",
                &[("id", "e1"), ("if", "missing")],
                body,
            ))
        };
        for data in [
            r#"{"a":{"b":1},"at":{"$dec":"1.10"}}"#,
            "{}",
            "[1,2]",
            "null",
            "9223372036854775807",
        ] {
            let members = format!(r#""data":{data},"subject":"orders.o1","if":"missing""#);
            assert_eq!(structured(&members), plain(Some(data)));
        }
        let rest = r#""subject":"orders.o1","if":"missing""#;
        assert_eq!(
            structured(&format!(r#"{rest},"data_base64":"NDI=""#)),
            plain(Some("42"))
        );
        assert_eq!(
            structured(&format!(r#"{rest},"type":"dhlrs.remove""#)),
            plain(None)
        );
        assert!(structured(rest).unwrap_err().contains("no `data`"));
    }

    #[test]
    fn an_invalid_command_is_reported() {
        let cases = [
            (record("other.o1", &[], Some("1")), "does not match"),
            (record("orders.#0", &[], Some("1")), "does not match"),
            (record("orders.o1?a", &[], Some("1")), "names an attribute"),
            (record("orders..o1", &[], Some("1")), "not a path"),
            (record("orders.o1", &[], Some("")), "its body is empty"),
            (record("orders.o1", &[], Some("{")), "its body"),
            (record("orders.o1", &[], Some("1,5")), "its body"),
            (record("orders.o1", &[], Some("10:30")), "its body"),
            (record("orders.o1", &[], Some("12 EUR")), "its body"),
            (record("orders.o1", &[], Some("0x10")), "its body"),
            (record("orders.o1", &[], Some("truex")), "its body"),
            (
                record("orders.o1", &[], Some("{\"$dt\":\"x\"}")),
                "its body",
            ),
            (
                record("orders.o1", &[("if", "maybe")], None),
                "its condition",
            ),
            (record("orders.o1", &[("cause", "zz")], None), "its cause"),
            (record("orders.o1", &[("type", SET)], None), "no body"),
            (
                record("orders.o1", &[("type", REMOVE)], Some("1")),
                "has a body",
            ),
            (Record::default(), "no key"),
        ];
        for (record, why) in cases {
            let error = read(&record).unwrap_err();
            assert!(error.contains(why), "{error}");
        }
    }
}

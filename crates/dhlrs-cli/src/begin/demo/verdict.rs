//! Compares the acknowledged writes with the content of a replica.

use std::collections::BTreeMap;

use dhlrs::Value;

use super::records::Records;
use super::writes::{Fate, Tried};

/// The maximum number of examples listed for each kind of failure.
const NAMED_MAX: usize = 3;

/// The content found in one replica.
#[derive(Debug, Default)]
pub(super) struct There {
    /// The values that the demo's writes left in the replica, keyed by path.
    pub(super) writes: BTreeMap<String, Option<Value>>,
    /// The number of records.
    pub(super) records: u64,
    /// The total number of bag nodes in the records.
    pub(super) nodes: u64,
}

impl There {
    /// Returns one message for each way in which the replica differs from the imported records.
    pub(super) fn lacks(&self, records: &Records) -> Vec<String> {
        [
            ("records", records.count, self.records),
            ("bag nodes of records", records.nodes, self.nodes),
        ]
        .into_iter()
        .filter(|(_, before, now)| before != now)
        .map(|(what, before, now)| format!("{now} of {before} {what} were found"))
        .collect()
    }
}

/// The outcome of the comparison.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Verdict {
    pub(super) acknowledged: u64,
    /// The number of writes that got no response but were applied.
    pub(super) unknown_there: u64,
    /// The number of writes that got no response and were not applied.
    pub(super) unknown_gone: u64,
    /// Acknowledged writes that are missing or have a different value.
    pub(super) missing: Vec<String>,
    /// Writes that were applied twice.
    pub(super) doubled: Vec<String>,
    /// Refused writes, with the reason.
    pub(super) refused: Vec<String>,
    /// Values in the replica that no writer wrote.
    pub(super) strange: Vec<String>,
}

impl Verdict {
    pub(super) fn of(tried: &[Tried], there: &There) -> Self {
        let mut verdict = Self::default();
        let mut known = BTreeMap::new();
        for write in tried {
            known.insert(write.path.as_str(), ());
            let found = there.writes.get(&write.path);
            let is_there = found.is_some_and(|value| *value == Some(Value::Int(write.value)));
            match &write.fate {
                Fate::Acknowledged(_) => {
                    verdict.acknowledged += 1;
                    if !is_there {
                        verdict.missing.push(write.path.clone());
                    }
                }
                Fate::Unknown if found.is_some() => verdict.unknown_there += 1,
                Fate::Unknown => verdict.unknown_gone += 1,
                Fate::Doubled => verdict.doubled.push(write.path.clone()),
                Fate::Refused(why) => verdict.refused.push(format!("{}: {why}", write.path)),
            }
        }
        let nobodys = there
            .writes
            .keys()
            .filter(|path| !known.contains_key(path.as_str()));
        verdict.strange = nobodys.cloned().collect();
        verdict
    }

    /// Returns the number of writes that have taken effect.
    pub(super) fn applied(&self) -> u64 {
        self.acknowledged + self.unknown_there
    }

    /// Returns one message for each kind of failure that the comparison found.
    pub(super) fn complaints(&self) -> Vec<String> {
        let of = self.acknowledged;
        [
            (
                &self.missing,
                format!("of {of} acknowledged writes are missing"),
            ),
            (&self.doubled, "writes were applied twice".to_owned()),
            (&self.refused, "writes were refused".to_owned()),
            (
                &self.strange,
                "writes were found that no client had sent".to_owned(),
            ),
        ]
        .into_iter()
        .filter(|(labels, _)| !labels.is_empty())
        .map(|(labels, what)| format!("{} {what} ({})", labels.len(), named(labels)))
        .collect()
    }
}

fn named(labels: &[String]) -> String {
    let mut text = labels.get(..NAMED_MAX).unwrap_or(labels).join(", ");
    if labels.len() > NAMED_MAX {
        text.push_str(", …");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tried(path: &str, value: i64, fate: Fate) -> Tried {
        Tried {
            path: path.to_owned(),
            value,
            fate,
        }
    }

    fn there(writes: &[(&str, i64)]) -> There {
        let writes = writes
            .iter()
            .map(|(label, value)| ((*label).to_owned(), Some(Value::Int(*value))));
        There {
            writes: writes.collect(),
            ..There::default()
        }
    }

    #[test]
    fn is_content_when_all_that_was_acknowledged_is_there() {
        let all = [
            tried("a", 1, Fate::Acknowledged(7)),
            tried("b", 2, Fate::Unknown),
            tried("c", 3, Fate::Unknown),
        ];
        let verdict = Verdict::of(&all, &there(&[("a", 1), ("c", 3)]));
        assert_eq!(verdict.complaints(), Vec::<String>::new());
        assert_eq!(
            (
                verdict.unknown_there,
                verdict.unknown_gone,
                verdict.applied()
            ),
            (1, 1, 2)
        );
    }

    #[test]
    fn reports_absent_nodes_and_different_values_as_missing() {
        let all = [
            tried("a", 1, Fate::Acknowledged(7)),
            tried("b", 2, Fate::Acknowledged(8)),
        ];
        let verdict = Verdict::of(&all, &there(&[("a", 9)]));
        assert_eq!(
            verdict.complaints(),
            ["2 of 2 acknowledged writes are missing (a, b)"]
        );
    }

    #[test]
    fn names_duplicated_refused_and_unexpected_writes() {
        let all = [
            tried("a", 1, Fate::Doubled),
            tried("b", 2, Fate::Refused("no".to_owned())),
        ];
        let verdict = Verdict::of(&all, &there(&[("a", 1), ("b", 2), ("x", 3)]));
        assert_eq!(
            verdict.complaints(),
            [
                "1 writes were applied twice (a)",
                "1 writes were refused (b: no)",
                "1 writes were found that no client had sent (x)",
            ]
        );
    }
}

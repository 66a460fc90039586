//! Topic retention: the settings of a new topic, and the compatibility check of an existing topic.

use std::collections::BTreeMap;

use dhlrs_transport::{
    Keeps, POSITION_PARTITIONS_MAX, TransportError, TransportErrorKind, TransportUrl,
};

const COMMANDS_KEPT_MS: i64 = 7 * 24 * 3_600 * 1_000;

/// The maximum size of a batch in bytes, if the broker does not report its limit.
const BATCH_BYTES_MAX: usize = 1 << 20;

/// The maximum length of a topic name in bytes.
const NAME_BYTES_MAX: usize = 249;

/// The replication factor of a new topic, if the cluster has enough brokers.
pub(crate) const COPIES: usize = 3;

/// Returns the settings for a new topic with this purpose. A new topic has one partition, so that its records are
/// totally ordered.
pub(crate) fn created(keeps: Keeps) -> Vec<(&'static str, &'static str)> {
    let own: &[_] = match keeps {
        Keeps::Publication => &[("cleanup.policy", "compact")],
        Keeps::Commands => &[("cleanup.policy", "delete"), ("retention.ms", "604800000")],
        Keeps::Links => &[
            ("cleanup.policy", "delete"),
            ("retention.ms", "600000"),
            ("segment.ms", "600000"),
        ],
        // Keep all records. This is also the default for purposes added in the future.
        _ => &[
            ("cleanup.policy", "delete"),
            ("retention.ms", "-1"),
            ("retention.bytes", "-1"),
        ],
    };
    // Positions need the broker's time.
    [&[("message.timestamp.type", "LogAppendTime")], own].concat()
}

/// The result of checking an existing topic against its intended use.
#[derive(Debug)]
pub(crate) struct Fit {
    /// The maximum size of a batch in bytes.
    pub(crate) batch_bytes_max: usize,
    /// Whether each record needs a key.
    pub(crate) is_compacted: bool,
    /// One warning sentence for each setting that is unsuitable for the intended use.
    pub(crate) warnings: Vec<String>,
}

impl Fit {
    /// `settings` is empty if the user may not read the topic's settings.
    pub(crate) fn new(
        url: &TransportUrl,
        keeps: Keeps,
        partitions: u32,
        settings: &BTreeMap<String, String>,
    ) -> Result<Self, TransportError> {
        let name = url.topic()?;
        let partitions_max = u32::try_from(POSITION_PARTITIONS_MAX).unwrap_or(u32::MAX);
        if partitions > partitions_max {
            let detail =
                format!("{url}: the topic has {partitions} partitions, limit {partitions_max}");
            return Err(TransportError::new(TransportErrorKind::Unsupported, detail));
        }
        let get = |name: &str| settings.get(name).map(String::as_str);
        let number = |name| get(name).and_then(|value| value.parse::<i64>().ok());
        let policy = get("cleanup.policy").unwrap_or("delete");
        let is_compacted = policy.contains("compact");
        let retention = keeps.retention_at(url);
        let mut drops = Vec::new();
        let mut add = |what: String, setting: &str| {
            drops.push(format!(
                "the topic {what}; change that with `kafka-configs.sh --alter --topic {name} \
                 --add-config {setting}`"
            ));
        };
        if is_compacted && ![Keeps::Publication, Keeps::Commands].contains(&retention) {
            let what = "drops all but the last record of each key";
            // If only the policy were changed to `delete`, the broker's default retention of a week would begin to
            // apply.
            let setting = match retention {
                Keeps::Links => "cleanup.policy=delete",
                _ => "cleanup.policy=delete,retention.ms=-1,retention.bytes=-1",
            };
            add(what.to_owned(), setting);
        }
        if policy.contains("delete") {
            let kept_ms = match retention {
                Keeps::Commands => COMMANDS_KEPT_MS,
                Keeps::Links => 0,
                _ => i64::MAX,
            };
            if let Some(ms) = number("retention.ms").filter(|ms| (0..kept_ms).contains(ms)) {
                let what = format!("drops records after {} s", ms / 1_000);
                add(what, "retention.ms=-1");
            }
            if let Some(bytes) = number("retention.bytes").filter(|bytes| *bytes >= 0) {
                let what = format!("keeps only the newest {bytes} bytes of each partition");
                add(what, "retention.bytes=-1");
            }
        }
        // A publication without compaction would lose values.
        if is_compacted && retention == Keeps::Commands {
            drops.push(format!(
                "the topic drops all but the last record of each key. This is correct if a store publishes to the topic; \
                 otherwise, change the setting with `kafka-configs.sh --alter --topic {name} --add-config cleanup.policy=delete`"
            ));
        }
        if keeps == Keeps::Replicas {
            let misfit = match drops.first() {
                // Every replica would re-append the records that the topic has dropped.
                Some(first) => Some(format!(
                    "a replicated store needs every record, but {first}"
                )),
                None if partitions != 1 => Some(format!(
                    "a replicated store needs a topic with one partition, but this topic has \
                     {partitions}: choose another topic"
                )),
                None => None,
            };
            if let Some(why) = misfit {
                let detail = format!("{url}: {why}");
                return Err(TransportError::new(TransportErrorKind::Unsupported, detail));
            }
        }
        if get("message.timestamp.type") == Some("CreateTime") {
            drops.push(format!(
                "the topic uses the producers' timestamps instead of the broker's, so a rollback of the broker may go unnoticed; change \
                 that with `kafka-configs.sh --alter --topic {name} --add-config message.timestamp.type=LogAppendTime`"
            ));
        }
        if settings.is_empty() {
            drops.push(
                "the user may not read the topic's settings, so its retention was not checked; allow DescribeConfigs"
                    .to_owned(),
            );
        }
        let batch_bytes_max = number("max.message.bytes").and_then(|max| usize::try_from(max).ok());
        Ok(Self {
            batch_bytes_max: batch_bytes_max.unwrap_or(BATCH_BYTES_MAX),
            is_compacted,
            warnings: drops,
        })
    }
}

/// Returns the name of the topic at `url`.
pub(crate) fn topic_name(url: &TransportUrl) -> Result<&str, TransportError> {
    let name = url.topic()?;
    let is_letter = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    let is_good = name.bytes().all(is_letter) && name.len() <= NAME_BYTES_MAX;
    if is_good && ![".", ".."].contains(&name) {
        return Ok(name);
    }
    Err(TransportError::new(
        TransportErrorKind::BadUrl,
        format!(
            "{url}: a topic name on Kafka must have only letters, digits, . _ and -, and at most {NAME_BYTES_MAX} bytes"
        ),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fit(keeps: Keeps, partitions: u32, settings: &[(&str, &str)]) -> Result<Fit, String> {
        let url = "kafka://a/t".parse().unwrap();
        let settings = settings.iter();
        let settings = settings.map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let fit = Fit::new(&url, keeps, partitions, &settings.collect());
        fit.map_err(|error| error.to_string())
    }

    #[test]
    fn a_new_topic_fits_its_use() {
        for keeps in [
            Keeps::Publication,
            Keeps::Commands,
            Keeps::Replicas,
            Keeps::Links,
        ] {
            let fit = fit(keeps, 1, &created(keeps)).unwrap();
            assert!(fit.warnings.is_empty(), "{keeps:?}: {fit:?}");
        }
    }

    #[test]
    fn a_replicated_store_refuses_a_topic_that_drops_records() {
        for (setting, what) in [
            (("retention.ms", "604800000"), "after 604800 s"),
            (("retention.bytes", "1000"), "the newest 1000 bytes"),
            (("cleanup.policy", "compact"), "all but the last record"),
        ] {
            let error = fit(Keeps::Replicas, 1, &[setting]).unwrap_err();
            assert!(error.contains(what), "{error}");
            assert!(
                error.contains("kafka-configs.sh --alter --topic t"),
                "{error}"
            );
        }
        let error = fit(Keeps::Replicas, 4, &created(Keeps::Replicas)).unwrap_err();
        assert!(error.contains("this topic has 4"), "{error}");
    }

    #[test]
    fn a_history_is_warned_of_every_topic_that_drops_records() {
        let url = "kafka://a/t?history".parse().unwrap();
        for keeps in [Keeps::Publication, Keeps::Commands] {
            let warnings = |made_for| {
                let settings = created(made_for)
                    .into_iter()
                    .map(|(name, value)| (name.to_owned(), value.to_owned()));
                Fit::new(&url, keeps, 2, &settings.collect())
                    .unwrap()
                    .warnings
                    .concat()
            };
            assert_eq!(warnings(keeps.retention_at(&url)), "");
            assert!(warnings(keeps).contains("retention.ms=-1"), "{keeps:?}");
        }
    }

    #[test]
    fn other_uses_are_warned() {
        let settings = [("retention.ms", "3600000")];
        for keeps in [Keeps::Publication, Keeps::Commands] {
            let fit = fit(keeps, 1, &settings).unwrap();
            assert!(fit.warnings[0].contains("after 3600 s"), "{fit:?}");
        }
    }
}

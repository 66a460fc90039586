//! The JetStream stream behind a topic: its name, its settings, and whether the settings suit the topic's purpose.

use std::time::Duration;

use async_nats::jetstream::stream::{Config, DiscardPolicy, Info, RetentionPolicy, StorageType};
use dhlrs_transport::{Keeps, TransportError, TransportErrorKind, TransportUrl};

/// The number of records per key that a new publication retains. This is the maximum for a key-value bucket.
const HISTORY: i64 = 64;
const COMMANDS_KEPT: Duration = Duration::from_secs(7 * 24 * 3_600);
/// The description of a stream whose limits are a node's defaults, and nobody's choice.
const DEFAULT_LIMITS: &str = "dhlrs: default limits, which ?history removes";
const BUCKET: &str = "$KV.";
/// The maximum length of a topic name in bytes, so that the longest subject fits into a line of the protocol.
const NAME_BYTES_MAX: usize = 200;

/// The subjects of a topic and the name of its stream.
pub(crate) struct Names {
    /// The subject prefix `TOPIC.`, which precedes each key.
    pub(crate) prefix: String,
    pub(crate) stream: String,
}

impl Names {
    pub(crate) fn new(url: &TransportUrl) -> Result<Self, TransportError> {
        let topic = url.topic()?;
        let is_letter = |byte: u8| byte.is_ascii_alphanumeric() || b"_-$".contains(&byte);
        let is_token = |token: &str| !token.is_empty() && token.bytes().all(is_letter);
        if !topic.split('.').all(is_token) || topic.len() > NAME_BYTES_MAX {
            return Err(TransportError::new(
                TransportErrorKind::BadUrl,
                format!(
                    "{url}: a topic name on NATS must consist of words of letters, digits, _ - and $, joined by single \
                     dots, and have at most {NAME_BYTES_MAX} bytes"
                ),
            ));
        }
        Ok(Self {
            prefix: format!("{topic}."),
            stream: topic.replace('$', "").replace('.', "_"),
        })
    }

    /// Returns the subject filter that matches all keys.
    pub(crate) fn filter(&self) -> String {
        format!("{}>", self.prefix)
    }
}

/// Returns the stream settings for a new topic with this purpose.
pub(crate) fn settings(names: &Names, keeps: Keeps) -> Config {
    let is_bucket = names.prefix.starts_with(BUCKET);
    let mut config = Config {
        name: names.stream.clone(),
        subjects: vec![names.filter()],
        storage: StorageType::File,
        // A full server refuses new records instead of dropping old ones.
        discard: DiscardPolicy::New,
        allow_direct: true,
        // The settings that key-value clients expect of a bucket.
        allow_rollup: is_bucket,
        deny_delete: is_bucket,
        ..Config::default()
    };
    match keeps {
        Keeps::Publication => config.max_messages_per_subject = HISTORY,
        Keeps::Commands => config.max_age = COMMANDS_KEPT,
        // Keep all records. This is also the default for purposes added in the future.
        _ => return config,
    }
    config.description = Some(DEFAULT_LIMITS.to_owned());
    config
}

/// Returns the settings of a stream without the limits that a node gave it by default. `None`: the stream has no such
/// limits, or an administrator has changed them.
pub(crate) fn without_default_limits(config: &Config) -> Option<Config> {
    let limits = (config.max_messages_per_subject, config.max_age);
    let is_default = config.description.as_deref() == Some(DEFAULT_LIMITS)
        && [(HISTORY, Duration::ZERO), (-1, COMMANDS_KEPT)].contains(&limits);
    is_default.then(|| Config {
        description: None,
        max_messages_per_subject: -1,
        max_age: Duration::ZERO,
        ..config.clone()
    })
}

/// The reasons why an existing topic is unsuitable for its intended use, one sentence each.
#[derive(Default)]
pub(crate) struct Misfits {
    /// Settings that delete records which are still needed.
    pub(crate) drops: Vec<String>,
    /// Settings under which a server failure may lose records.
    pub(crate) weak: Vec<String>,
}

impl Misfits {
    pub(crate) fn new(names: &Names, keeps: Keeps, info: &Info) -> Self {
        let config = &info.config;
        let mut drops = Vec::new();
        let mut add = |what: String, option: &str| {
            let stream = &names.stream;
            drops.push(format!(
                "the topic {what}; change that with `nats stream edit {stream} {option}`"
            ));
        };
        if config.discard == DiscardPolicy::Old && config.max_messages > 0 {
            let records = config.max_messages;
            add(format!("drops all but {records} records"), "--max-msgs=-1");
        }
        if config.discard == DiscardPolicy::Old && config.max_bytes > 0 {
            let bytes = config.max_bytes;
            add(format!("drops all but {bytes} bytes"), "--max-bytes=-1");
        }
        let kept = match keeps {
            Keeps::Commands => COMMANDS_KEPT,
            _ => Duration::MAX,
        };
        if !config.max_age.is_zero() && config.max_age < kept {
            let age_s = config.max_age.as_secs();
            add(format!("drops records after {age_s} s"), "--max-age=0");
        }
        let per_key = config.max_messages_per_subject;
        if per_key > 0 && keeps == Keeps::Replicas {
            let what = format!("drops all but {per_key} records of each key");
            add(what, "--max-msgs-per-subject=-1");
        }
        if config.retention != RetentionPolicy::Limits {
            let what = "drops records that other programs have read";
            add(what.to_owned(), "--retention=limits");
        }
        // A publication without this limit would grow for ever.
        if per_key > 0 && keeps == Keeps::Commands {
            drops.push(format!(
                "the topic drops all but {per_key} records of each key. This is correct if a store publishes to the \
                 topic; otherwise, change the setting with `nats stream edit {} --max-msgs-per-subject=-1`",
                names.stream
            ));
        }
        let mut weak = Vec::new();
        if config.storage != StorageType::File {
            weak.push(
                "the topic is in memory and is lost when the server stops; create it again with \
                 `--storage=file`"
                    .to_owned(),
            );
        }
        Self { drops, weak }
    }
}

/// Returns whether the stream captures all subjects of the topic.
pub(crate) fn has_subjects(names: &Names, info: &Info) -> bool {
    let filter = names.filter();
    info.config
        .subjects
        .iter()
        .any(|subject| *subject == filter || subject == ">")
}

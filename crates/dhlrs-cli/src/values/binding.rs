//! Parses the values of `--store`, `--allow`, `--resolve`, `--forward`, `--publish` and `--consume`.

use std::{fmt::Display, path::PathBuf, str::FromStr, time::Duration};

use dhlrs::ForwardMode;
use dhlrs::transport::TransportUrl;
use dhlrs_identity::PublicKey;
use dhlrs_path::{Address, NodeName, Pattern, StoreAddress, StoreName};
pub use dhlrs_store::Reacts;

use crate::error::{Failure, FailureKind};
use crate::values::duration::parse_duration;

/// The value of `--store`: `NAME[=owned[,memory|,sync=DURATION]]`,
/// `NAME=replicated[,root=KEY][,retain=all][,attachments=all][,principals=shared][,topic=URL]`,
/// `NAME=rules:FILE[,reacts=here|none|MACHINE/PROCESS|//STORE][,brake=N|,pace=N]` or
/// `NAME=mirror:ADDRESS[,or=STORE][,every=DURATION]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreOption {
    /// The store's name.
    pub name: StoreName,
    /// Whether the store is owned or replicated.
    pub kind: StoreKind,
    /// Broker topics for syncing replicas that are never online at the same time.
    pub topics: Vec<TransportUrl>,
    /// Whether this node fetches every attached file.
    pub fetches_attachments: bool,
    /// Whether the replicas exchange the principals and reasons of writes.
    pub shares_principals: bool,
    /// The rules, if this is a rule store.
    pub rules: Option<RulesOption>,
    /// The source, if this is a mirror.
    pub mirror: Option<MirrorOption>,
    /// The durability of writes.
    pub persistence: Persistence,
}

/// The durability of a store's writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Persistence {
    /// Each write is synced to disk before it is acknowledged.
    Synced,
    /// Each write is synced to disk within this time after it is acknowledged.
    SyncedWithin(Duration),
    /// The store is kept in memory.
    Memory,
}

/// The source of a mirror.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct MirrorOption {
    /// The source store, and the path within it to mirror.
    pub original: Address,
    /// Fallback sources, tried in order when a request fails.
    pub or: Vec<StoreAddress>,
    /// The polling delay between the source's response and the mirror's next request.
    pub every: Duration,
}

/// The rules of a store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RulesOption {
    /// The rule file.
    pub file: PathBuf,
    /// The node that executes reactions.
    pub reacts: Option<Reacts>,
    /// The rate limit, in reactions per rule per minute.
    pub brake: Option<u64>,
    /// The reactions per minute to which each rule is slowed.
    pub pace: Option<u64>,
}

/// `NAME=PROGRAM` or `NAME=URL`: a function that rules can call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FunctionOption {
    /// The function name used in rules.
    pub name: String,
    /// A program, or the URL of a server.
    pub target: String,
}

/// The kind of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoreKind {
    /// The store exists only in this process.
    Owned,
    /// Every process that opens the store with the same name and root key has a replica.
    Replicated {
        /// The root key, which controls write access. If `None`, the key from `--root-key` is used, if given.
        root: Option<PublicKey>,
        /// Whether this node keeps the full history despite compaction.
        retains_all: bool,
    },
}

/// A key passed to `--allow`, written as `KEY[=MACHINE/PROCESS]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Allow {
    /// The key that may connect.
    pub key: PublicKey,
    /// The node name reserved for this key.
    pub name: Option<NodeName>,
}

/// The value of `--allow`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Allowed {
    /// `any`: every key.
    Any,
    /// One key.
    Key(Allow),
}

/// The value of `--resolve`: `STORE/PATTERN=ADDRESS[,cache=SECONDS]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resolve {
    /// The name of the local store.
    pub store: StoreName,
    /// The bag nodes whose values are fetched.
    pub pattern: Pattern,
    /// The source address. `{name}` is replaced by the bag node's attribute of that name.
    pub address: String,
    /// How long a value is cached. If zero, every read fetches the value again.
    pub cache: Duration,
}

/// The value of `--forward`: `STORE/PATTERN=ADDRESS`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Forward {
    /// The name of the local store.
    pub store: StoreName,
    /// The bag nodes whose changes are forwarded.
    pub pattern: Pattern,
    /// The target address.
    pub address: Address,
    /// The mode selected by the `exact,` or `keep,` prefix.
    pub mode: ForwardMode,
    /// The pattern in the prefix `keep=RECORDS,`.
    pub records: Option<String>,
    /// Whether the prefix `from=now,` is given.
    pub starts_now: bool,
}

/// The value of `--publish` or `--consume`: `STORE/PATTERN=URL`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicOption {
    /// The name of the local store.
    pub store: StoreName,
    /// The bag nodes that are published, or that consumed commands may write.
    pub pattern: Pattern,
    /// The URL of the broker topic.
    pub url: TransportUrl,
}

impl FromStr for StoreOption {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        const HINT: &str = "write NAME, NAME=owned, NAME=owned,memory, NAME=owned,sync=DURATION, NAME=rules:FILE, \
                            NAME=mirror:ADDRESS, or NAME=replicated, followed by any of ,root=KEY ,retain=all ,attachments=all ,principals=shared ,topic=URL";
        const SEVERAL_HINT: &str = "repeat the option for each store: --store a --store b; in a configuration file, write store = [\"a\", \"b\"]";
        let (name, kind) = text.split_once('=').unwrap_or((text, "owned"));
        let hint = if name.contains([',', ' '])
            && !name.ends_with(",memory")
            && !name.ends_with(",sync")
        {
            SEVERAL_HINT
        } else {
            HINT
        };
        let mut store = Self {
            name: parse_part(text, name, hint)?,
            kind: StoreKind::Owned,
            topics: Vec::new(),
            fetches_attachments: false,
            shares_principals: false,
            rules: None,
            mirror: None,
            persistence: Persistence::Synced,
        };
        if let Some(rules) = kind.strip_prefix("rules:") {
            store.rules = Some(rules_option(text, rules)?);
            return Ok(store);
        }
        if let Some(mirror) = kind.strip_prefix("mirror:") {
            store.mirror = Some(mirror_option(text, mirror)?);
            return Ok(store);
        }
        let mut options = kind.split(',');
        let kind = options.next().unwrap_or_default();
        if !["owned", "replicated"].contains(&kind) {
            return Err(usage(
                text,
                format!("`{kind}` is not a kind of store"),
                HINT,
            ));
        }
        let is_replicated = kind == "replicated";
        let (mut root, mut retains_all) = (None, false);
        for option in options {
            if !is_replicated && let Some(asked) = persistence_option(text, option)? {
                if std::mem::replace(&mut store.persistence, asked) != Persistence::Synced {
                    let why = "a store can have only one of `memory` and `sync=`";
                    return Err(usage(text, why, HINT));
                }
                continue;
            }
            match option.split_once('=').filter(|_| is_replicated) {
                Some(("retain", "all")) => retains_all = true,
                Some(("attachments", "all")) => store.fetches_attachments = true,
                Some(("principals", "shared")) => store.shares_principals = true,
                Some(("topic", url)) => store.topics.push(topic_url(text, url, HINT)?),
                Some(("root", key)) => {
                    let hint = "root= requires a key: `dhlrs key --identity FILE` creates one and prints it";
                    root = Some(parse_part(text, key, hint)?);
                }
                _ => {
                    let why = format!("stores of the kind `{kind}` have no option `{option}`");
                    let is_store = match option.split_once('=') {
                        Some((_, kind)) => ["owned", "replicated"].contains(&kind),
                        None => ![
                            "",
                            "root",
                            "retain",
                            "attachments",
                            "principals",
                            "topic",
                            "memory",
                            "sync",
                        ]
                        .contains(&option),
                    };
                    return Err(usage(text, why, if is_store { SEVERAL_HINT } else { HINT }));
                }
            }
        }
        if is_replicated {
            store.kind = StoreKind::Replicated { root, retains_all };
        }
        Ok(store)
    }
}

/// Parses `memory` or `sync=DURATION`. Returns `None` for any other option.
fn persistence_option(text: &str, option: &str) -> Result<Option<Persistence>, Failure> {
    let Some(within) = option.strip_prefix("sync=") else {
        return Ok((option == "memory").then_some(Persistence::Memory));
    };
    let hint = "sync= requires a number with its unit, such as 5s";
    let within = parse_duration(within)
        .map_err(|cause| usage(text, format!("in `{option}`: {cause}"), hint))?;
    Ok(Some(Persistence::SyncedWithin(within)))
}

fn rules_option(text: &str, rules: &str) -> Result<RulesOption, Failure> {
    const HINT: &str = "write NAME=rules:FILE, followed by any of ,reacts=here ,reacts=none ,reacts=MACHINE/PROCESS ,reacts=//STORE ,brake=N ,pace=N";
    let mut pace = None;
    let (mut file, mut reacts, mut brake) = (rules, None, None);
    // Split from the right, because a file name may contain commas.
    while let Some((rest, (name, value))) = file
        .rsplit_once(',')
        .and_then(|(rest, option)| Some((rest, option.split_once('=')?)))
    {
        match (name, value) {
            ("reacts", _) => reacts = Some(parse_part(text, value, HINT)?),
            ("brake" | "pace", number) => {
                let number = number.parse();
                let number =
                    number.map_err(|_| usage(text, format!("`{value}` is not a number"), HINT))?;
                if name == "pace" {
                    pace = Some(number);
                } else {
                    brake = Some(number);
                }
            }
            _ if std::path::Path::new(file).exists() => break,
            _ => {
                return Err(usage(
                    text,
                    format!("`{name}` is not an option of a rule store"),
                    HINT,
                ));
            }
        }
        file = rest;
    }
    if file.is_empty() {
        return Err(usage(text, "the file name is missing", HINT));
    }
    Ok(RulesOption {
        file: file.into(),
        reacts,
        brake,
        pace,
    })
}

fn mirror_option(text: &str, mut original: &str) -> Result<MirrorOption, Failure> {
    const HINT: &str = "write NAME=mirror:MACHINE/PROCESS/STORE[/PATH], followed by any of ,or=MACHINE/PROCESS/STORE \
                        ,every=DURATION";
    let wrong =
        |part: &str, cause: &dyn Display| usage(text, format!("in `{part}`: {cause}"), HINT);
    let (mut or, mut every) = (Vec::new(), Duration::ZERO);
    // Split from the right, because a path may contain commas.
    while let Some((rest, (name, value))) = original
        .rsplit_once(',')
        .and_then(|(rest, option)| Some((rest, option.split_once('=')?)))
    {
        match name {
            "or" => or.insert(0, value.parse().map_err(|cause| wrong(value, &cause))?),
            "every" => every = parse_duration(value).map_err(|cause| wrong(value, &cause))?,
            _ => {
                return Err(usage(
                    text,
                    format!("a mirror has no option `{name}`"),
                    HINT,
                ));
            }
        }
        original = rest;
    }
    let original = original.parse().map_err(|cause| wrong(original, &cause))?;
    Ok(MirrorOption {
        original,
        or,
        every,
    })
}

impl FromStr for FunctionOption {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        const HINT: &str = "write NAME=PROGRAM, such as sms=./sms.sh, or NAME=URL, such as sms=http://127.0.0.1:8080/sms";
        match text.split_once('=') {
            Some((name, target)) if !name.is_empty() && !target.is_empty() => Ok(Self {
                name: name.to_owned(),
                target: target.to_owned(),
            }),
            _ => Err(usage(
                text,
                "the name, or the program or URL, is missing",
                HINT,
            )),
        }
    }
}

impl FromStr for Allowed {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        match text {
            "any" => Ok(Self::Any),
            key => key.parse().map(Self::Key),
        }
    }
}

impl FromStr for Allow {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        const HINT: &str = "write KEY, KEY=MACHINE/PROCESS or any; `dhlrs key` prints a user's key, and `dhlrs status` prints a node's key";
        let (key, name) = match text.split_once('=') {
            Some((key, name)) => (key, Some(name)),
            None => (text, None),
        };
        let key = key
            .parse()
            .map_err(|cause| usage(text, format!("{cause}"), HINT))?;
        let name = name.map(|name| parse_part(text, name, HINT)).transpose()?;
        Ok(Self { key, name })
    }
}

impl FromStr for Resolve {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        const HINT: &str = "write 'STORE/PATTERN=MACHINE/PROCESS/STORE/PATH,cache=SECONDS'; without cache=, each read fetches the value again";
        let (store, pattern, address) = sides(text, HINT)?;
        // Split from the right, because a path may contain commas.
        let (address, cache) = match address.rsplit_once(",cache=") {
            Some((address, seconds)) => {
                let seconds = seconds
                    .parse()
                    .ok()
                    .and_then(|seconds: f64| Duration::try_from_secs_f64(seconds).ok())
                    .ok_or_else(|| {
                        usage(
                            text,
                            format!("`{seconds}` is not a number of seconds"),
                            HINT,
                        )
                    })?;
                (address, seconds)
            }
            None => (address, Duration::ZERO),
        };
        if address.split('/').count() < 3 {
            return Err(usage(
                text,
                format!("`{address}` is not a complete address"),
                HINT,
            ));
        }
        Ok(Self {
            store,
            pattern,
            address: address.to_owned(),
            cache,
        })
    }
}

impl FromStr for Forward {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        const HINT: &str = "write 'STORE/PATTERN=MACHINE/PROCESS/STORE/PATH', optionally prefixed with `from=now,` and one of `exact,`, `keep,` or `keep=RECORDS,`";
        const FROM_NOW: &str = "from=now,";
        let after_start = text.strip_prefix(FROM_NOW);
        let prefixed = after_start.unwrap_or(text);
        let mut records = None;
        // The mode precedes the store name, which cannot contain commas. A suffix would be ambiguous, because a path
        // can.
        let (mode, rest) = match prefixed.split_once(',') {
            Some(("exact", rest)) => (ForwardMode::Exact, rest),
            Some(("keep", rest)) => (ForwardMode::Keep, rest),
            Some((mode, rest))
                if let Some(pattern) = mode.strip_prefix("keep=")
                    && rest.contains('=') =>
            {
                records = Some(pattern.to_owned());
                (ForwardMode::Keep, rest)
            }
            _ => (ForwardMode::Plain, prefixed),
        };
        let after_mode = rest.strip_prefix(FROM_NOW);
        let rest = after_mode.unwrap_or(rest);
        if rest.starts_with("from=") {
            return Err(usage(
                text,
                "the only start is `from=now`, given once",
                HINT,
            ));
        }
        if matches!(rest.split_once(','), Some(("exact" | "keep", _))) {
            return Err(usage(
                text,
                "a forward can have only one of `exact` and `keep`",
                HINT,
            ));
        }
        let (store, pattern, address) = sides(rest, HINT)?;
        let address = parse_part(text, address, HINT)?;
        Ok(Self {
            store,
            pattern,
            address,
            mode,
            records,
            starts_now: after_start.or(after_mode).is_some(),
        })
    }
}

impl FromStr for TopicOption {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        const HINT: &str =
            "write 'STORE/PATTERN=nats://HOST/TOPIC', or redis://, kafka:// or mqtt://";
        let (store, pattern, url) = sides(text, HINT)?;
        Ok(Self {
            store,
            pattern,
            url: topic_url(text, url, HINT)?,
        })
    }
}

fn topic_url(text: &str, url: &str, hint: &str) -> Result<TransportUrl, Failure> {
    let url: TransportUrl = url.parse().map_err(|cause| {
        // The URL may contain a password.
        let shown = if url.contains('@') { "…" } else { text };
        usage(shown, format!("{cause}"), hint)
    })?;
    if !is_mqtt(url.scheme()) {
        url.topic()
            .map_err(|cause| usage(text, format!("{cause}"), hint))?;
    }
    Ok(url)
}

pub(crate) fn is_mqtt(scheme: &str) -> bool {
    matches!(scheme, "mqtt" | "mqtt+tls")
}

// Splits `STORE/PATTERN=ADDRESS`.
fn sides<'a>(text: &'a str, hint: &str) -> Result<(StoreName, Pattern, &'a str), Failure> {
    let end = first_equals(text).ok_or_else(|| usage(text, "`=ADDRESS` is missing", hint))?;
    let (left, address) = (&text[..end], &text[end + 1..]);
    let (store, pattern) = left.split_once('/').unwrap_or((left, ""));
    let store = parse_part(text, store, hint)?;
    let pattern = Pattern::parse(pattern)
        .map_err(|cause| usage(text, format!("in `{pattern}`: {cause}"), hint))?;
    Ok((store, pattern, address))
}

// Returns the offset of the first `=` that is neither escaped nor part of a path step such as `#colour=red`.
fn first_equals(text: &str) -> Option<usize> {
    let mut escaped = false;
    let mut in_hash_step = false;
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            _ if escaped => escaped = false,
            b'\\' => escaped = true,
            b'#' => in_hash_step = true,
            b'.' | b'/' => in_hash_step = false,
            b'=' if in_hash_step => in_hash_step = false,
            b'=' => return Some(at),
            _ => {}
        }
    }
    None
}

pub(crate) fn usage(text: &str, why: impl Display, hint: &str) -> Failure {
    Failure::new(FailureKind::Usage, format!("`{text}`: {why}")).hint(hint)
}

/// Parses `part` of the option `text`. The error quotes both.
pub(crate) fn parse_part<T>(text: &str, part: &str, hint: &str) -> Result<T, Failure>
where
    T: FromStr,
    T::Err: Display,
{
    part.parse::<T>()
        .map_err(|cause| usage(text, format!("in `{part}`: {cause}"), hint))
}

//! What `--store`, `--allow`, `--resolve`, `--forward`, `--publish` and `--consume` bind to each other.

use std::{path::PathBuf, str::FromStr, time::Duration};

use dhlrs::ForwardMode;
use dhlrs::transport::TransportUrl;
use dhlrs_identity::PublicKey;
use dhlrs_path::{Address, NodeName, Pattern, StoreAddress, StoreName};

use crate::error::{Failure, FailureKind};
use crate::values::duration::parse_duration;

/// `NAME[=owned[,memory|,sync=DURATION]]`, `NAME=replicated[,root=KEY][,retain=all][,attachments=all][,topic=URL]`,
/// `NAME=rules:FILE[,reacts=here|MACHINE/PROCESS|//STORE][,brake=N]` or `NAME=mirror:ADDRESS[,or=STORE][,every=DURATION]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreOption {
    /// The store's name.
    pub name: StoreName,
    /// Who has it.
    pub kind: StoreKind,
    /// Where its copies meet that are never online together.
    pub topics: Vec<TransportUrl>,
    /// Whether this node fetches every attached file.
    pub fetches_attachments: bool,
    /// What makes its nodes, if rules do.
    pub rules: Option<RulesOption>,
    /// The store that it follows, if it is a mirror.
    pub mirror: Option<MirrorOption>,
    /// How its writes reach the disk.
    pub persistence: Persistence,
}

/// How the writes of a store reach the data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Persistence {
    /// Each is synced before it is acknowledged.
    Synced,
    /// Each is synced within this time after it is acknowledged.
    SyncedWithin(Duration),
    /// The store is kept in memory.
    Memory,
}

/// The original of a mirror.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct MirrorOption {
    /// The store, and the part of it that is copied.
    pub original: Address,
    /// The stores that are asked in turn when a request fails.
    pub or: Vec<StoreAddress>,
    /// The pause between an answer and the next question.
    pub every: Duration,
}

/// The rules of a store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RulesOption {
    /// The file that has their text.
    pub file: PathBuf,
    /// The process that carries out what they want done.
    pub reacts: Option<Reacts>,
    /// How many reactions of a rule are too many.
    pub brake: Option<u64>,
}

/// Which process reacts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reacts {
    /// This one.
    Here,
    /// The one with this name.
    At(NodeName),
    /// The leader of this strong store.
    LeaderOf(StoreName),
}

/// `NAME=PROGRAM` or `NAME=URL`: what rules call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FunctionOption {
    /// The name in the rules.
    pub name: String,
    /// A program, or the URL of a server.
    pub target: String,
}

/// Who has a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoreKind {
    /// This process alone.
    Owned,
    /// Every process that opens it under its name and with its root.
    Replicated {
        /// The key that decides who writes; `None`: as --root-key says, or nobody.
        root: Option<PublicKey>,
        /// Its history is kept whole here.
        retains_all: bool,
    },
}

/// `KEY[=MACHINE/PROCESS]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Allow {
    /// Who may connect.
    pub key: PublicKey,
    /// The name that is held for this key.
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

/// `STORE/PATTERN=ADDRESS[,cache=SECONDS]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resolve {
    /// The store of this node.
    pub store: StoreName,
    /// The bag nodes whose values are fetched.
    pub pattern: Pattern,
    /// Where from; `{name}` in it is an attribute of the bag node.
    pub address: String,
    /// How long a value is kept; zero fetches at every read.
    pub cache: Duration,
}

/// `STORE/PATTERN=ADDRESS`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Forward {
    /// The store of this node.
    pub store: StoreName,
    /// The changes that are sent on.
    pub pattern: Pattern,
    /// Where to.
    pub address: Address,
    /// The option before the store.
    pub mode: ForwardMode,
}

/// `STORE/PATTERN=URL`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicOption {
    /// The store of this node.
    pub store: StoreName,
    /// The nodes whose changes go there, or that commands from there may write.
    pub pattern: Pattern,
    /// The topic.
    pub url: TransportUrl,
}

impl FromStr for StoreOption {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        const HINT: &str = "write NAME, NAME=owned, NAME=owned,memory, NAME=owned,sync=DURATION, NAME=rules:FILE, \
                            NAME=mirror:ADDRESS, or NAME=replicated, followed by any of ,root=KEY ,retain=all ,attachments=all ,topic=URL";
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
        let name = name
            .parse()
            .map_err(|cause| usage(text, format!("in `{name}`: {cause}"), hint))?;
        let rules = kind.strip_prefix("rules:");
        let mirror = kind.strip_prefix("mirror:");
        if rules.is_some() || mirror.is_some() {
            return Ok(Self {
                name,
                kind: StoreKind::Owned,
                topics: Vec::new(),
                fetches_attachments: false,
                rules: rules.map(|own| rules_option(text, own)).transpose()?,
                mirror: mirror.map(|own| mirror_option(text, own)).transpose()?,
                persistence: Persistence::Synced,
            });
        }
        let (kind, options) = match kind.split_once(',') {
            Some((kind, options)) => (kind, Some(options)),
            None => (kind, None),
        };
        if !["owned", "replicated"].contains(&kind) {
            return Err(usage(
                text,
                format!("`{kind}` is not a kind of store"),
                HINT,
            ));
        }
        let is_replicated = kind == "replicated";
        let (mut root, mut retains_all, mut fetches_attachments) = (None, false, false);
        let mut topics = Vec::new();
        let mut persistence = Persistence::Synced;
        for option in options.into_iter().flat_map(|options| options.split(',')) {
            if !is_replicated && let Some(asked) = persistence_option(text, option)? {
                if std::mem::replace(&mut persistence, asked) != Persistence::Synced {
                    let why = "a store takes only one of `memory` and `sync=`".to_owned();
                    return Err(usage(text, why, HINT));
                }
                continue;
            }
            match option.split_once('=').filter(|_| is_replicated) {
                Some(("retain", "all")) => retains_all = true,
                Some(("attachments", "all")) => fetches_attachments = true,
                Some(("topic", url)) => topics.push(topic_url(text, url, HINT)?),
                Some(("root", key)) => {
                    let key = key.parse().map_err(|cause| {
                        let hint = "root= takes a key: `dhlrs key --identity FILE` makes one and prints it";
                        usage(text, format!("in `{key}`: {cause}"), hint)
                    })?;
                    root = Some(key);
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
        let kind = match is_replicated {
            true => StoreKind::Replicated { root, retains_all },
            false => StoreKind::Owned,
        };
        Ok(Self {
            name,
            kind,
            topics,
            fetches_attachments,
            rules: None,
            mirror: None,
            persistence,
        })
    }
}

/// `None`: it is another option.
fn persistence_option(text: &str, option: &str) -> Result<Option<Persistence>, Failure> {
    let Some(within) = option.strip_prefix("sync=") else {
        return Ok((option == "memory").then_some(Persistence::Memory));
    };
    let hint = "sync= takes a whole number with its unit, such as 5s";
    let within = parse_duration(within)
        .map_err(|cause| usage(text, format!("in `{option}`: {cause}"), hint))?;
    Ok(Some(Persistence::SyncedWithin(within)))
}

fn rules_option(text: &str, rules: &str) -> Result<RulesOption, Failure> {
    const HINT: &str = "write NAME=rules:FILE, followed by any of ,reacts=here ,reacts=MACHINE/PROCESS ,reacts=//STORE ,brake=N";
    let (mut file, mut reacts, mut brake) = (rules, None, None);
    // From the right, because the name of a file may hold commas.
    while let Some((rest, (name, value))) = file
        .rsplit_once(',')
        .and_then(|(rest, option)| Some((rest, option.split_once('=')?)))
    {
        match (name, value) {
            ("reacts", "here") => reacts = Some(Reacts::Here),
            ("reacts", _) if let Some(store) = value.strip_prefix("//") => {
                let store = store.parse();
                let store =
                    store.map_err(|cause| usage(text, format!("in `{value}`: {cause}"), HINT))?;
                reacts = Some(Reacts::LeaderOf(store));
            }
            ("reacts", node) => {
                let node = node.parse();
                let node =
                    node.map_err(|cause| usage(text, format!("in `{value}`: {cause}"), HINT))?;
                reacts = Some(Reacts::At(node));
            }
            ("brake", number) => {
                let number = number.parse();
                let number =
                    number.map_err(|_| usage(text, format!("`{value}` is not a number"), HINT))?;
                brake = Some(number);
            }
            _ => break,
        }
        file = rest;
    }
    if file.is_empty() {
        return Err(usage(text, "no file is named".to_owned(), HINT));
    }
    Ok(RulesOption {
        file: file.into(),
        reacts,
        brake,
    })
}

fn mirror_option(text: &str, mut original: &str) -> Result<MirrorOption, Failure> {
    const HINT: &str = "write NAME=mirror:MACHINE/PROCESS/STORE[/PATH], followed by any of ,or=MACHINE/PROCESS/STORE \
                        ,every=DURATION";
    let wrong = |part: &str, cause: &dyn std::fmt::Display| {
        usage(text, format!("in `{part}`: {cause}"), HINT)
    };
    let (mut or, mut every) = (Vec::new(), Duration::ZERO);
    // From the right, because a path may hold commas.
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
        const HINT: &str =
            "write NAME=PROGRAM, as sms=./sms.sh, or NAME=URL, as sms=http://127.0.0.1:8080/sms";
        match text.split_once('=') {
            Some((name, target)) if !name.is_empty() && !target.is_empty() => Ok(Self {
                name: name.to_owned(),
                target: target.to_owned(),
            }),
            _ => Err(usage(
                text,
                "the name, or the program or URL, is missing".to_owned(),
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
        const HINT: &str = "write KEY, KEY=MACHINE/PROCESS or any; `dhlrs key` prints a user's key, `dhlrs status` a node's";
        let (key, name) = match text.split_once('=') {
            Some((key, name)) => (key, Some(name)),
            None => (text, None),
        };
        let key = key
            .parse()
            .map_err(|cause| usage(text, format!("{cause}"), HINT))?;
        let name = name
            .map(|name| {
                name.parse()
                    .map_err(|cause| usage(text, format!("in `{name}`: {cause}"), HINT))
            })
            .transpose()?;
        Ok(Self { key, name })
    }
}

impl FromStr for Resolve {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        const HINT: &str = "write 'STORE/PATTERN=MACHINE/PROCESS/STORE/PATH,cache=SECONDS'; without cache=, each read fetches the value again";
        let (store, pattern, address) = sides(text, HINT)?;
        // From the right, because a path may hold commas.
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
        const HINT: &str = "write 'STORE/PATTERN=MACHINE/PROCESS/STORE/PATH', or the same with `exact,` or `keep,` in front";
        // The option stands in front, because a path may hold commas, and the name of a store may not.
        let (mode, rest) = match text.split_once(',') {
            Some(("exact", rest)) => (ForwardMode::Exact, rest),
            Some(("keep", rest)) => (ForwardMode::Keep, rest),
            _ => (ForwardMode::Plain, text),
        };
        if matches!(rest.split_once(','), Some(("exact" | "keep", _))) {
            return Err(usage(
                text,
                "a forward has only one of `exact` and `keep`".to_owned(),
                HINT,
            ));
        }
        let (store, pattern, address) = sides(rest, HINT)?;
        let address = address
            .parse()
            .map_err(|cause| usage(text, format!("in `{address}`: {cause}"), HINT))?;
        Ok(Self {
            store,
            pattern,
            address,
            mode,
        })
    }
}

impl FromStr for TopicOption {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        const HINT: &str = "write 'STORE/PATTERN=nats://HOST/TOPIC', or redis:// or kafka://";
        let (store, pattern, url) = sides(text, HINT)?;
        Ok(Self {
            store,
            pattern,
            url: topic_url(text, url, HINT)?,
        })
    }
}

fn topic_url(text: &str, url: &str, hint: &str) -> Result<TransportUrl, Failure> {
    let url: TransportUrl = url
        .parse()
        .map_err(|cause| usage(text, format!("{cause}"), hint))?;
    url.topic()
        .map_err(|cause| usage(text, format!("{cause}"), hint))?;
    Ok(url)
}

// Cuts `STORE/PATTERN=ADDRESS`.
fn sides<'a>(text: &'a str, hint: &str) -> Result<(StoreName, Pattern, &'a str), Failure> {
    let end =
        first_equals(text).ok_or_else(|| usage(text, "`=ADDRESS` is missing".to_owned(), hint))?;
    let (left, address) = (&text[..end], &text[end + 1..]);
    let (store, pattern) = left.split_once('/').unwrap_or((left, ""));
    let store = store
        .parse()
        .map_err(|cause| usage(text, format!("in `{store}`: {cause}"), hint))?;
    let pattern = Pattern::parse(pattern)
        .map_err(|cause| usage(text, format!("in `{pattern}`: {cause}"), hint))?;
    Ok((store, pattern, address))
}

// The first `=` that is neither escaped nor part of a step `#a=t`.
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

pub(crate) fn usage(text: &str, why: String, hint: &str) -> Failure {
    Failure::new(FailureKind::Usage, format!("`{text}`: {why}")).hint(hint)
}

//! Parses ADDRESS arguments: a path or a pattern in a store on any node.

use std::str::FromStr;

use dhlrs_json::parse_path;
use dhlrs_path::{
    Dotted, NodeName, ParsePathError, ParsePathErrorKind, Path, Pattern, StoreAddress, StoreName,
};
use dhlrs_wire::access::StorePrefix;

use crate::error::refusal::ESCAPE_HINT;
use crate::error::{Failure, FailureKind};

/// A store on a named node, or on the `--via` node (the shorthand `//STORE`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreTarget {
    /// The node that hosts the store. `None`: the `--via` node.
    pub node: Option<NodeName>,
    /// The store's name.
    pub store: StoreName,
}

/// A bag node's address: `machine/process/store/path` or `//STORE/PATH`, optionally followed by `?attribute`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PathTarget {
    /// The store.
    pub store: StoreTarget,
    /// The path, including any `?attribute` query.
    pub path: Path<'static>,
}

/// Like [`PathTarget`], with a pattern as the path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PatternTarget {
    /// The store.
    pub store: StoreTarget,
    /// The pattern, including any `?attribute` query.
    pub pattern: Pattern,
}

/// An address whose store can be a prefix with a star, as in `//tech-*/orders`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupTarget<T> {
    /// The prefix. `None`: the address names one store.
    pub prefix: Option<StorePrefix>,
    /// The address without the star.
    pub address: T,
}

/// The argument of `ls`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ListTarget {
    /// `//`: all stores.
    Stores,
    /// The bag whose children are listed.
    Path(PathTarget),
}

/// The argument of `watch`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WatchTarget {
    /// A bag node and everything below it. The path may contain `#` steps and end in `?attribute`.
    Path(PathTarget),
    /// The bag nodes that match a pattern.
    Pattern(PatternTarget),
}

impl StoreTarget {
    /// Returns the complete store address, using the node name `via` to expand `//STORE`.
    #[must_use]
    pub fn at(&self, via: &NodeName) -> StoreAddress {
        StoreAddress::new(
            self.node.as_ref().unwrap_or(via).clone(),
            self.store.clone(),
        )
    }
}

impl WatchTarget {
    /// The store that contains the path or pattern.
    #[must_use]
    pub const fn store(&self) -> &StoreTarget {
        match self {
            Self::Path(target) => &target.store,
            Self::Pattern(target) => &target.store,
        }
    }
}

impl FromStr for StoreTarget {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        match split(text)? {
            (store, "") => Ok(store),
            (_, path) => Err(wrong(
                text,
                format!("expected a store, without the path `{path}`"),
            )),
        }
    }
}

impl FromStr for PathTarget {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        let (store, path) = split(text)?;
        let path = parse_path(path).map_err(|cause| in_path(text, path, cause))?;
        Ok(Self { store, path })
    }
}

impl<T: FromStr<Err = Failure>> FromStr for GroupTarget<T> {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        // Both `//STORE` and `MACHINE/PROCESS/STORE` have the store as their third part.
        let mut parts = Vec::from_iter(text.splitn(4, '/'));
        let mut prefix = None;
        if let Some(store) = parts.get_mut(2).filter(|store| !store.contains('?'))
            && let Some(start) = store.strip_suffix('*')
        {
            prefix = Some(
                store
                    .parse()
                    .map_err(|why: &str| wrong(text, why.to_owned()))?,
            );
            *store = start;
        }
        let address = parts.join("/").parse()?;
        Ok(Self { prefix, address })
    }
}

impl FromStr for ListTarget {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        match text {
            "//" => Ok(Self::Stores),
            path => path.parse().map(Self::Path),
        }
    }
}

impl FromStr for PatternTarget {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        let (store, pattern) = split(text)?;
        let pattern =
            Pattern::parse_dotted(pattern).map_err(|cause| in_path(text, pattern, cause))?;
        Ok(Self { store, pattern })
    }
}

impl FromStr for WatchTarget {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        let (store, path) = split(text)?;
        match parse_path(path) {
            Ok(path) => Ok(Self::Path(PathTarget { store, path })),
            Err(cause) if cause.kind() == ParsePathErrorKind::Wildcard => {
                text.parse().map(Self::Pattern)
            }
            Err(cause) => Err(in_path(text, path, cause)),
        }
    }
}

// Splits an address into its store and its path.
fn split(text: &str) -> Result<(StoreTarget, &str), Failure> {
    let (node, rest) = match text.strip_prefix("//") {
        Some(rest) => (None, rest),
        None => {
            let Some((end, _)) = text.match_indices('/').nth(1) else {
                return Err(wrong(text, "the store name is missing".to_owned()));
            };
            let (node, rest) = (&text[..end], &text[end + 1..]);
            let node = node.parse().map_err(|cause| in_name(text, node, cause))?;
            (Some(node), rest)
        }
    };
    // A query for the root's attributes may directly follow the store name, as in `//main?owner`.
    let (store, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    if store.ends_with('*') {
        let why = "only `query` and `conflicts` take a store name that ends in *";
        return Err(wrong(text, why.to_owned()));
    }
    let store = store.parse().map_err(|cause| in_name(text, store, cause))?;
    Ok((
        StoreTarget { node, store },
        path.strip_prefix('/').unwrap_or(path),
    ))
}

/// The maximum number of characters of an address quoted in an error.
const SHOWN_CHARS_MAX: usize = 60;

// Truncates long input for display.
pub(super) fn shown(text: &str) -> String {
    let mut shown: String = text.chars().take(SHOWN_CHARS_MAX).collect();
    if shown.len() < text.len() {
        shown.push('…');
    }
    shown
}

fn in_name(text: &str, name: &str, cause: ParsePathError) -> Failure {
    wrong(text, format!("in `{}`: {cause}", shown(name))).caused_by(cause)
}

fn in_path(text: &str, path: &str, cause: ParsePathError) -> Failure {
    let (whole, part) = (shown(text), shown(path));
    let failure = Failure::new(
        FailureKind::BadAddress,
        format!("`{whole}` is not an address: in `{part}`: {cause}"),
    );
    let is_beside_a_star = || {
        let at = cause.at().saturating_sub(1);
        let beside = path.as_bytes().get(at..).unwrap_or_default();
        beside.iter().take(2).any(|byte| *byte == b'*')
    };
    match cause.kind() {
        ParsePathErrorKind::Wildcard => {
            failure.hint("only query and watch accept patterns; write a star that belongs to a label as \\*")
        }
        ParsePathErrorKind::Reserved if is_beside_a_star() => failure.hint(
            "a star must be a step of its own: * matches one step, ** any number of steps, and neither matches a part \
             of a label; write a star that belongs to a label as \\*",
        ),
        ParsePathErrorKind::HashInPattern => {
            failure.hint("a pattern cannot contain # steps: specify the bag nodes by label, or use a path without *")
        }
        ParsePathErrorKind::Slash => {
            failure.hint("dots separate the steps of a path: '//main/orders.o1'")
        }
        ParsePathErrorKind::LabelTooLong | ParsePathErrorKind::NameTooLong => {
            failure.hint("shorten the label, and keep the long text as a value")
        }
        ParsePathErrorKind::PathTooLong
        | ParsePathErrorKind::PatternTooLong
        | ParsePathErrorKind::TooDeep => {
            failure.hint("shorten the labels, or nest fewer bags")
        }
        ParsePathErrorKind::ControlCharacter => failure.hint(
            "labels and names cannot contain tabs, line ends or other control characters; values can",
        ),
        _ => failure.hint(ESCAPE_HINT),
    }
    .caused_by(cause)
}

fn wrong(text: &str, why: String) -> Failure {
    Failure::new(
        FailureKind::BadAddress,
        format!("`{}` is not an address: {why}", shown(text)),
    )
    .hint("write MACHINE/PROCESS/STORE/PATH, or '//STORE/PATH' for a store of the node at --via")
}

/// The hint for an invalid node name.
pub(crate) const NODE_NAME_HINT: &str =
    "give the node a name with --name MACHINE/PROCESS: --name base/main";

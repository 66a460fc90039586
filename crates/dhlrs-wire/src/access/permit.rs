//! The rights that one access-file line grants to a key or a token.

use std::fmt;
use std::str::{FromStr, SplitWhitespace};

use dhlrs_path::{Path, Step, StoreName};

use super::StoreSelector;

const NODES: &str = "nodes";
/// The rights that cannot be scopes. `work` can, because stores with that name are older than the right.
const RIGHTS: [&str; 3] = ["read", "write", "admin"];

/// An access level. From `Read` on, each variant includes the rights of the earlier variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Right {
    /// Fetching the calls of functions. The path of a scope is a function's name. See
    /// [`Principal::may_work`](super::Principal::may_work).
    Work,
    Read,
    Write,
    Admin,
}

/// `read|write|admin [nodes] [STORE[/PATH]]...`, or `work [STORE[/FUNCTION]]...`. `STORE` can be `PREFIX*`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Permit {
    pub right: Right,
    /// Whether the permit also applies to the stores of other nodes.
    pub reaches_nodes: bool,
    /// The scopes to which the permit applies. Empty: all stores.
    pub places: Vec<PermitScope>,
}

/// The scope of a permit: a bag node and its descendants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PermitScope {
    pub store: StoreSelector,
    /// The path of the bag node. It consists only of labels.
    pub path: Path<'static>,
}

/// The index and the words of each line that is neither empty nor a comment.
pub fn words_of_lines(text: &str) -> impl Iterator<Item = (usize, SplitWhitespace<'_>)> {
    let lines = text
        .trim_start_matches('\u{feff}')
        .lines()
        .map(str::split_whitespace);
    lines.enumerate().filter(|(_, words)| {
        words
            .clone()
            .next()
            .is_some_and(|first| !first.starts_with('#'))
    })
}

impl Permit {
    /// A permit to read and write everywhere.
    pub const UNLIMITED: Self = Self {
        right: Right::Write,
        reaches_nodes: true,
        places: Vec::new(),
    };

    /// A permit to do everything.
    pub const ADMIN: Self = Self {
        right: Right::Admin,
        reaches_nodes: false,
        places: Vec::new(),
    };

    /// Parses a permit that a person has written, and rejects likely typos. Errors never quote the input, because any
    /// word may be a token.
    pub fn parse<'a>(words: impl Iterator<Item = &'a str> + Clone) -> Result<Self, &'static str> {
        if words.clone().any(|word| word.starts_with('=')) {
            return Err("KEY=NAME must not contain spaces");
        }
        for word in words.clone().skip(1) {
            if RIGHTS.contains(&word) {
                return Err(Self::ONE_RIGHT);
            }
            if word.starts_with('#') {
                return Err("a comment needs a line of its own");
            }
            PermitScope::parse_strictly(word)?;
        }
        Self::from_words(words)
    }

    /// The error for a line such as `write sales read prices`. Accepting that line would grant write access to
    /// `prices`.
    const ONE_RIGHT: &str = "a line can have only one right: put each further right on its own line. If a store has \
        the same name as a right, add a slash, as in `read/`";

    #[must_use]
    pub fn is_right(word: &str) -> bool {
        RIGHTS.contains(&word) || word == "work"
    }

    /// Checks that a key can have this permit.
    ///
    /// # Errors
    ///
    /// The right is `work`.
    pub fn check_for_key(&self) -> Result<(), &'static str> {
        if self.right == Right::Work {
            return Err(
                "a key cannot have the right `work`, because workers use HTTP: give it to an access token or a JWT",
            );
        }
        Ok(())
    }

    /// Reads the words of a permit that a program has printed. They may name any store, even one that looks like a typo.
    fn from_words<'a>(mut words: impl Iterator<Item = &'a str>) -> Result<Self, &'static str> {
        let right = match words.next() {
            Some("work") => Right::Work,
            Some("read") => Right::Read,
            Some("write") => Right::Write,
            Some("admin") => Right::Admin,
            _ => return Err("the right must be `read`, `write`, `work` or `admin`"),
        };
        let (nodes, places): (Vec<_>, Vec<_>) = words.partition(|word| *word == NODES);
        if right == Right::Admin && !places.is_empty() {
            return Err("`admin` cannot have scopes");
        }
        let places: Vec<PermitScope> = places
            .into_iter()
            .map(str::parse)
            .collect::<Result<_, _>>()?;
        let is_nested = |place: &PermitScope| place.path.depth() > 1;
        if right == Right::Work && (!nodes.is_empty() || places.iter().any(is_nested)) {
            return Err("a scope of `work` must be STORE or STORE/FUNCTION, without `nodes`");
        }
        Ok(Self {
            right,
            reaches_nodes: !nodes.is_empty(),
            places,
        })
    }

    #[must_use]
    pub fn writes(&self) -> bool {
        self.right >= Right::Write
    }

    #[must_use]
    pub const fn has_scopes(&self) -> bool {
        !self.places.is_empty()
    }

    /// Whether one of the permit's scopes is in this store.
    #[must_use]
    pub fn names(&self, store: &str) -> bool {
        self.places_in(store).next().is_some()
    }

    /// Whether the permit applies to some part of this store.
    #[must_use]
    pub fn enters(&self, store: &str) -> bool {
        !self.has_scopes() || self.names(store)
    }

    pub fn places_in(&self, store: &str) -> impl Iterator<Item = &Path<'static>> {
        self.places
            .iter()
            .filter(move |place| place.store.matches(store))
            .map(|place| &place.path)
    }

    /// Whether the permit applies to the bag node at the path, and so to all its descendants.
    #[must_use]
    pub fn covers(&self, store: &StoreName, path: &Path<'_>) -> bool {
        !self.has_scopes() || self.places.iter().any(|place| place.covers(store, path))
    }
}

impl PermitScope {
    /// Parses the scope of a key.
    ///
    /// # Errors
    ///
    /// The word is not a valid scope, or looks like a typo.
    pub fn parse_strictly(word: &str) -> Result<Self, &'static str> {
        let place: Self = word.parse()?;
        if word.ends_with(',') || word.starts_with(['"', '\'']) {
            return Err("separate scopes with spaces, without commas or quotes");
        }
        match place.path.is_root() && word.ends_with('/') && place.to_string() != word {
            true => {
                Err("the path after the slash is missing: for the whole store, leave the slash out")
            }
            false => Ok(place),
        }
    }

    /// Whether this scope contains a path. A `#` step can escape a subtree, but not the store.
    #[must_use]
    pub fn covers(&self, store: &StoreName, path: &Path<'_>) -> bool {
        self.store.matches(store.as_str()) && self.covers_path(path)
    }

    /// Whether this scope contains all of another one.
    #[must_use]
    pub fn includes(&self, other: &Self) -> bool {
        self.store.includes(&other.store) && self.covers_path(&other.path)
    }

    fn covers_path(&self, path: &Path<'_>) -> bool {
        self.path.is_root() || path.starts_with(&self.path) && has_only_labels(path)
    }
}

fn has_only_labels(path: &Path<'_>) -> bool {
    path.steps()
        .all(|step| matches!(step, Step::Label(_) | Step::Displaced { .. }))
}

impl FromStr for PermitScope {
    type Err = &'static str;

    fn from_str(word: &str) -> Result<Self, Self::Err> {
        let (store, path) = word.split_once('/').unwrap_or((word, ""));
        match (store.parse(), path.parse::<Path<'static>>()) {
            (Ok(store), Ok(path))
                if has_only_labels(&path)
                    && path.query().is_none()
                    && !word.contains(char::is_whitespace) =>
            {
                Ok(Self { store, path })
            }
            _ => Err(
                "a scope must be STORE or STORE/PATH, with dots between labels, and without `#`, `*`, `?` and spaces. Only the name of the store can end in `*`, as in tech-*",
            ),
        }
    }
}

impl fmt::Display for PermitScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The slash distinguishes a store name from a keyword of the access file.
        let is_keyword =
            |name: &StoreName| name.as_str() == NODES || RIGHTS.contains(&name.as_str());
        if self.path.is_root() && !self.store.name().is_some_and(is_keyword) {
            self.store.fmt(f)
        } else {
            write!(f, "{}/{}", self.store, self.path)
        }
    }
}

impl FromStr for Permit {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::from_words(text.split_whitespace())
    }
}

impl fmt::Display for Permit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.right.fmt(f)?;
        if self.reaches_nodes {
            write!(f, " {NODES}")?;
        }
        self.places
            .iter()
            .try_for_each(|place| write!(f, " {place}"))
    }
}

impl fmt::Display for Right {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Work => "work",
            Self::Read => "read",
            Self::Write => "write",
            Self::Admin => "admin",
        })
    }
}

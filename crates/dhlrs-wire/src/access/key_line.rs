//! One line of an access file.

use std::fmt;
use std::str::FromStr;

use dhlrs_bag::Timestamp;
use dhlrs_identity::PublicKey;
use dhlrs_path::NodeName;

use super::{Permit, Right};

const INVITED: &str = "invited-until=";

/// `KEY[=NAME] [invited-until=TIME] PERMIT`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyLine {
    pub key: PublicKey,
    /// The name of a node, which no other key may use.
    pub name: Option<NodeName>,
    /// If set, the key is an invitation that expires at this time. An invitation key can do nothing except transfer
    /// this line to another key.
    pub invited_until: Option<Timestamp>,
    pub permit: Permit,
}

/// `KEY[=NAME]`, or the name of a listed key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Holder {
    Key(PublicKey, Option<NodeName>),
    Name(NodeName),
}

/// `shop3` is short for `shop3/main`.
pub fn holder_name(text: &str) -> Result<NodeName, &'static str> {
    let (machine, process) = text.split_once('/').unwrap_or((text, "main"));
    NodeName::new(machine, process)
        .map_err(|_| "a name must be MACHINE or MACHINE/PROCESS, without spaces and any of `?#*=,`")
}

impl KeyLine {
    pub fn parse<'a>(words: impl Iterator<Item = &'a str> + Clone) -> Result<Self, &'static str> {
        let mut words = words.peekable();
        let Holder::Key(key, name) = words.next().unwrap_or_default().parse()? else {
            return Err(KEY_FORM);
        };
        let until = words
            .next_if(|word| word.starts_with(INVITED))
            .map(|word| word[INVITED.len()..].parse());
        let invited_until = until
            .transpose()
            .map_err(|_| "a time must have the form 2030-01-31T12:00:00Z")?;
        let permit = Permit::parse(words)?;
        permit.check_for_key()?;
        if invited_until.is_some() && (permit.right == Right::Admin || !permit.has_scopes()) {
            return Err("an invitation needs at least one scope");
        }
        Ok(Self {
            key,
            name,
            invited_until,
            permit,
        })
    }
}

const KEY_FORM: &str = "a key must have 64 lowercase hex digits";

impl FromStr for KeyLine {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::parse(text.split_whitespace())
    }
}

impl fmt::Display for KeyLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Holder::Key(self.key, self.name.clone()).fmt(f)?;
        if let Some(time) = self.invited_until {
            write!(f, " {INVITED}{time}")?;
        }
        write!(f, " {}", self.permit)
    }
}

impl FromStr for Holder {
    type Err = &'static str;

    fn from_str(word: &str) -> Result<Self, Self::Err> {
        Ok(match (word.split_once('='), word.parse()) {
            (Some((key, name)), _) => {
                Self::Key(key.parse().map_err(|_| KEY_FORM)?, Some(holder_name(name)?))
            }
            (None, Ok(key)) => Self::Key(key, None),
            (None, Err(_)) => Self::Name(holder_name(word)?),
        })
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key(key, Some(name)) => write!(f, "{key}={name}"),
            Self::Key(key, None) => key.fmt(f),
            Self::Name(name) => name.fmt(f),
        }
    }
}

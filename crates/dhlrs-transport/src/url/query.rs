//! The options after the `?` of a URL.

use std::fmt;

use dhlrs_identity::PublicKey;

use super::{bad, is_built_in, parse_authority};
use crate::{TransportError, TransportErrorKind};

/// The schemes of brokers, without `+tls`.
const BROKERS: [&str; 3] = ["nats", "redis", "kafka"];

#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Query {
    pub(super) key: Option<PublicKey>,
    pub(super) also: Vec<Box<str>>,
    pub(super) db: Option<u16>,
    /// The option `lists` has no effect. It is printed, because the URL names the stored cursor of a publication.
    pub(super) lists: bool,
    pub(super) history: bool,
    pub(super) mesh: Option<Box<str>>,
    pub(super) budget_bytes_per_h: Option<u64>,
    /// The options of a custom transport, as they are written. No name appears twice.
    pub(super) own: Vec<Box<str>>,
}

impl Query {
    pub(super) fn parse(text: &str, scheme: &str, path: &str) -> Result<Self, TransportError> {
        let kind = scheme.trim_end_matches("+tls");
        let is_broker = BROKERS.contains(&kind);
        let is_custom = !is_built_in(scheme);
        let is_topic = path.rfind('/').is_some_and(|last| last == 0 || is_custom);
        let mut query = Self::default();
        for option in text.split('&') {
            match option.split_once('=') {
                Some(("key", key)) if query.key.is_none() => query.key = Some(parse_key(key)?),
                Some(("also", server)) if is_broker => {
                    parse_authority(server).map_err(|why| bad(format!("?{option}: {why}")))?;
                    query.also.push(server.into());
                }
                Some(("db", number)) if kind == "redis" && query.db.is_none() => {
                    let wrong = |_| bad(format!("?{option}: expected a database number"));
                    query.db = Some(number.parse().map_err(wrong)?);
                }
                Some(("mesh", name)) if kind == "rns" && query.mesh.is_none() => {
                    query.mesh = Some(parse_mesh(name)?)
                }
                Some(("budget", rate)) if kind == "rns" && query.budget_bytes_per_h.is_none() => {
                    let wrong = || {
                        bad(format!(
                            "?{option}: expected bytes per hour, such as 5kB/h, 4.5kB/h or 4500B/h"
                        ))
                    };
                    query.budget_bytes_per_h = Some(parse_budget(rate).ok_or_else(wrong)?);
                }
                None if option == "lists" && is_topic => query.lists = true,
                None if option == "history" && is_topic => query.history = true,
                _ if is_custom => query.add_own(option)?,
                _ => {
                    let known = match is_broker {
                        true => {
                            "the supported options are ?key=KEY, ?also=HOST, ?db=N on Redis, and ?history for a topic"
                        }
                        false if kind == "rns" => {
                            "the supported options are ?key=KEY, ?mesh=NAME and ?budget=5kB/h, each once, joined by &"
                        }
                        false => "only ?key=KEY is supported",
                    };
                    return Err(bad(format!("unknown ?{option}: {known}")));
                }
            }
        }
        Ok(query)
    }

    pub(super) fn own_options(&self) -> impl Iterator<Item = (&str, &str)> {
        self.own.iter().map(|option| name_and_value(option))
    }

    fn add_own(&mut self, option: &str) -> Result<(), TransportError> {
        let (name, _) = name_and_value(option);
        if name.is_empty() || name == "key" || self.own_options().any(|(own, _)| own == name) {
            return Err(bad(format!(
                "?{option}: write each option once, as NAME=VALUE, and join options by &"
            )));
        }
        self.own.push(option.into());
        Ok(())
    }
}

fn name_and_value(option: &str) -> (&str, &str) {
    option.split_once('=').unwrap_or((option, ""))
}

fn parse_mesh(name: &str) -> Result<Box<str>, TransportError> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    match !name.is_empty() && name.bytes().all(is_plain) {
        true => Ok(name.into()),
        false => Err(bad(format!(
            "?mesh={name}: a name must have only letters, digits, `-`, `_` and `.`; join options by &"
        ))),
    }
}

/// Parses a rate of at least one byte per hour, with up to three decimal places.
fn parse_budget(rate: &str) -> Option<u64> {
    let size = rate.strip_suffix("/h")?;
    let (number, unit) = size.split_at(size.find(|c: char| !c.is_ascii_digit() && c != '.')?);
    let unit_bytes = match unit {
        "B" => 1,
        "kB" | "KB" => 1_000,
        "KiB" => 1 << 10,
        "MB" => 1_000_000,
        "MiB" => 1 << 20,
        _ => return None,
    };
    let (whole, decimals) = number.split_once('.').unwrap_or((number, ""));
    let thousandths: u64 = format!("{whole}{decimals:0<3}")
        .parse()
        .ok()
        .filter(|_| decimals.len() <= 3)?;
    Some(thousandths.checked_mul(unit_bytes)? / 1_000).filter(|bytes| *bytes > 0)
}

fn parse_key(key: &str) -> Result<PublicKey, TransportError> {
    key.parse().map_err(|err| {
        let detail =
            format!("?key={key}: expected the 64 lowercase hex digits that `dhlrs key` prints");
        TransportError::caused_by(TransportErrorKind::BadUrl, detail, err)
    })
}

/// Prints the options with a leading `?`, or nothing if there are no options.
impl fmt::Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let options = (self.also.iter().map(|server| format!("also={server}")))
            .chain(self.db.map(|db| format!("db={db}")))
            .chain(self.lists.then(|| "lists".to_owned()))
            .chain(self.history.then(|| "history".to_owned()))
            .chain(self.mesh.iter().map(|name| format!("mesh={name}")))
            .chain(
                self.budget_bytes_per_h
                    .map(|bytes| format!("budget={bytes}B/h")),
            )
            .chain(self.own.iter().map(ToString::to_string))
            .chain(self.key.map(|key| format!("key={key}")));
        for (at, option) in options.enumerate() {
            write!(f, "{}{option}", if at == 0 { '?' } else { '&' })?;
        }
        Ok(())
    }
}

//! The options behind the `?` of a URL.

use std::fmt;

use dhlrs_identity::PublicKey;

use super::{bad, parse_authority};
use crate::{TransportError, TransportErrorKind};

/// The schemes of brokers, without `+tls`.
const BROKERS: [&str; 3] = ["nats", "redis", "kafka"];

#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Query {
    pub(super) key: Option<PublicKey>,
    pub(super) also: Vec<Box<str>>,
    pub(super) db: Option<u16>,
    pub(super) lists: bool,
}

impl Query {
    pub(super) fn parse(text: &str, scheme: &str, path: &str) -> Result<Self, TransportError> {
        let kind = scheme.trim_end_matches("+tls");
        let (is_broker, is_topic) = (BROKERS.contains(&kind), path.rfind('/') == Some(0));
        let mut query = Self::default();
        for option in text.split('&') {
            match option.split_once('=') {
                Some(("key", key)) if query.key.is_none() => query.key = Some(parse_key(key)?),
                Some(("also", server)) if is_broker => {
                    parse_authority(server).map_err(|why| bad(format!("?{option}: {why}")))?;
                    query.also.push(server.into());
                }
                Some(("db", number)) if kind == "redis" && query.db.is_none() => {
                    let wrong = |_| bad(format!("?{option}: write the number of a database"));
                    query.db = Some(number.parse().map_err(wrong)?);
                }
                None if option == "lists" && is_topic => query.lists = true,
                _ => {
                    let known = match is_broker {
                        true => {
                            "there are ?key=KEY, ?also=HOST, ?db=N on Redis, and ?lists for a topic"
                        }
                        false => "only ?key=KEY is supported",
                    };
                    return Err(bad(format!("unknown ?{option}: {known}")));
                }
            }
        }
        Ok(query)
    }
}

fn parse_key(key: &str) -> Result<PublicKey, TransportError> {
    key.parse().map_err(|err| {
        let detail =
            format!("?key={key}: write the 64 lowercase hex digits that `dhlrs key` prints");
        TransportError::caused_by(TransportErrorKind::BadUrl, detail, err)
    })
}

/// Prints nothing, or the options with their `?`.
impl fmt::Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let options = (self.also.iter().map(|server| format!("also={server}")))
            .chain(self.db.map(|db| format!("db={db}")))
            .chain(self.lists.then(|| "lists".to_owned()))
            .chain(self.key.map(|key| format!("key={key}")));
        for (at, option) in options.enumerate() {
            write!(f, "{}{option}", if at == 0 { '?' } else { '&' })?;
        }
        Ok(())
    }
}

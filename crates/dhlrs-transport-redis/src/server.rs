//! Checks whether a server persists acknowledged writes.

use dhlrs_transport::{Keeps, TransportError, TransportErrorKind, TransportUrl};

use crate::entry::{bytes, text};
use crate::session::{Options, Session};

use TransportErrorKind::{Unavailable, Unsupported};

const VERSION_MIN: (u32, u32) = (6, 2);

/// Connects to the primary server of `url`. Returns the connection and the server's `INFO` response.
pub(crate) async fn primary(
    url: &TransportUrl,
    options: &Options,
) -> Result<(Session, String), TransportError> {
    let connect = |server| async move {
        let session = Session::connect(url, server, options).await?;
        let info = bytes(session.ask(&redis::cmd("INFO")).await?);
        let info = info.map(text).ok_or_else(|| session.malformed("INFO"))?;
        // Valkey has renamed the field.
        let mode = value(&info, "redis_mode").or(value(&info, "server_mode"));
        let (kind, why) = match (mode, value(&info, "role")) {
            (Some("cluster"), _) => (
                Unsupported,
                "topics do not work on Redis Cluster: use a server without `cluster-enabled`",
            ),
            (Some("sentinel"), _) => (
                Unsupported,
                "this is a Sentinel: specify the servers that it watches, as in redis://HOST/TOPIC?also=HOST2&also=HOST3",
            ),
            (_, Some("slave")) => (
                Unavailable,
                "the server is a replica: specify its primary too, with ?also=HOST",
            ),
            _ => return Ok((session, info)),
        };
        Err(TransportError::new(kind, format!("{}: {why}", session.url)))
    };
    options.servers.first(url, connect).await
}

fn value<'a>(info: &'a str, name: &str) -> Option<&'a str> {
    let mut lines = info.lines();
    lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))
}

/// Checks the server's `INFO` response against the topic's purpose. Returns one sentence for each setting that may lose
/// records.
pub(crate) fn check(
    url: &TransportUrl,
    info: &str,
    keeps: Keeps,
) -> Result<Vec<String>, TransportError> {
    let value = |name| value(info, name);
    let version = value("redis_version").unwrap_or_default();
    if parse(version).is_some_and(|found| found < VERSION_MIN) {
        let (major, minor) = VERSION_MIN;
        return Err(TransportError::new(
            Unsupported,
            format!("{url}: the server is Redis {version}; topics need {major}.{minor}"),
        ));
    }
    let mut warnings = Vec::new();
    if let (Ok(number), None) = (url.topic()?.parse::<u16>(), url.db()) {
        warnings.push(format!(
            "`{number}` in the URL is used as the topic name, not as a database number; to \
             choose a database, write {}://{}/TOPIC?db={number}",
            url.scheme(),
            url.authority()
        ));
    }
    // The other policies evict only keys with a TTL, and a topic's keys have no TTL.
    let policy = value("maxmemory_policy").unwrap_or_default();
    if policy.starts_with("allkeys-") {
        let found = format!(
            "the server deletes topics when its memory is full (`maxmemory-policy {policy}`); set \
             `maxmemory-policy noeviction`"
        );
        if keeps == Keeps::Replicas {
            let detail = format!("{url}: a replicated store needs every record, but {found}");
            return Err(TransportError::new(Unsupported, detail));
        }
        warnings.push(found);
    }
    if value("aof_enabled") == Some("0") {
        warnings.push(
            "the server loses the newest records when it stops, because its AOF is off; set \
             `appendonly yes`"
                .to_owned(),
        );
    }
    Ok(warnings)
}

fn parse(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.split('.').map(str::parse);
    Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
}

//! What `serve` needs for the topics of brokers: their transports, and the file that logs in there.

use std::{fs, path::Path};

use dhlrs::{
    NodeBuilder,
    transport::{Credentials, TransportUrl},
};
use dhlrs_storage::{OsVfs, Readers, Vfs};

#[cfg(any(feature = "nats", feature = "redis", feature = "kafka"))]
use crate::client::tls_failure;
use crate::{Failure, FailureKind, command::ServeArgs};

/// The most bytes of a file of credentials.
const CREDENTIALS_BYTES_MAX: u64 = 256 << 10;

/// The brokers that a build can have a transport for: the scheme, the feature, and whether this build has it.
const BROKERS: [(&str, &str, bool); 3] = [
    ("nats", "nats", cfg!(feature = "nats")),
    ("redis", "redis", cfg!(feature = "redis")),
    ("kafka", "kafka", cfg!(feature = "kafka")),
];

/// Adds the transports of the brokers that are named.
pub(super) fn with_brokers(builder: NodeBuilder, args: &ServeArgs) -> Result<NodeBuilder, Failure> {
    let topics = || args.publish.iter().chain(&args.consume);
    let replicated = args.store.iter().flat_map(|store| &store.topics);
    topics()
        .map(|topic| &topic.url)
        .chain(replicated)
        .try_for_each(|url| check_scheme(url, &BROKERS))?;
    if topics().next().is_some() && args.data.is_none() {
        let why = "--publish and --consume need --data: a store in memory is empty after each start, and so would its \
                   topics be";
        return Err(Failure::new(FailureKind::Usage, why)
            .hint("name a directory with --data DIR, which is made if it is not there"));
    }
    register(builder, args, &credentials(args)?)
}

/// What the file of `--credentials` says.
pub(super) fn credentials(args: &ServeArgs) -> Result<Credentials, Failure> {
    let file = args.credentials.as_deref();
    file.map_or_else(|| Ok(Credentials::new()), read_credentials)
}

/// Serves the URLs of the brokers that this build has, with TLS and without.
#[cfg_attr(
    not(any(feature = "nats", feature = "redis", feature = "kafka")),
    expect(unused_variables, reason = "there are no brokers in this build")
)]
fn register(
    builder: NodeBuilder,
    args: &ServeArgs,
    credentials: &Credentials,
) -> Result<NodeBuilder, Failure> {
    /// Registers the transport of a broker for its scheme, with `+tls` and without.
    #[cfg(any(feature = "nats", feature = "redis", feature = "kafka"))]
    macro_rules! serve {
        ($builder:ident, $scheme:literal, $transport:ty) => {{
            let mut transport = <$transport>::builder().credentials(credentials.clone());
            if let Some(ca) = &args.tls_ca {
                transport = transport.tls_ca(ca);
            }
            let transport = transport.build().map_err(tls_failure)?;
            $builder
                .transport($scheme, transport.clone())
                .transport(concat!($scheme, "+tls"), transport)
        }};
    }
    #[cfg(feature = "nats")]
    let builder = serve!(builder, "nats", dhlrs::nats::NatsTransport);
    #[cfg(feature = "redis")]
    let builder = serve!(builder, "redis", dhlrs::redis::RedisTransport);
    #[cfg(feature = "kafka")]
    let builder = serve!(builder, "kafka", dhlrs::kafka::KafkaTransport);
    Ok(builder)
}

fn check_scheme(url: &TransportUrl, brokers: &[(&str, &str, bool)]) -> Result<(), Failure> {
    let scheme = url.scheme();
    let broker = scheme.strip_suffix("+tls").unwrap_or(scheme);
    let usage = |why: String, hint: String| Err(Failure::new(FailureKind::Usage, why).hint(hint));
    match brokers.iter().find(|(name, ..)| *name == broker) {
        Some((_, _, true)) => Ok(()),
        Some((_, feature, false)) => usage(
            format!("{url}: this program was built without the feature `{feature}`"),
            format!("build it with `cargo install --path crates/dhlrs-cli --features {feature}`"),
        ),
        None => usage(
            format!("{url}: there are no topics at {scheme}:// URLs"),
            "name a broker: nats://HOST/TOPIC, redis://HOST/TOPIC or kafka://HOST/TOPIC".to_owned(),
        ),
    }
}

/// Reads a TOML file with a table for each server.
fn read_credentials(file: &Path) -> Result<Credentials, Failure> {
    const HINT: &str = "write a table for each server: [\"nats://HOST:4222\"], below it user = \"…\" and password = \"…\"";
    let failure = |kind, why: String| Failure::new(kind, why).at(file.display());
    let unreadable = |cause: std::io::Error| {
        failure(FailureKind::File, format!("cannot be read: {cause}"))
            .hint("--credentials wants a TOML file with a table for each server")
    };
    let size = fs::metadata(file).map_err(unreadable)?.len();
    if size > CREDENTIALS_BYTES_MAX {
        let why = format!("credentials too large: {size} bytes, limit {CREDENTIALS_BYTES_MAX}");
        return Err(failure(FailureKind::BadConfig, why).hint(HINT));
    }
    if let Readers::Others { mode } = OsVfs::new().readers(file).map_err(unreadable)? {
        let why = format!("others may read these secrets (mode {mode:o})");
        return Err(failure(FailureKind::File, why).hint(format!("chmod 600 {}", file.display())));
    }
    let text = fs::read_to_string(file).map_err(unreadable)?;
    // Neither a message nor its cause may show a part of the file.
    let table: toml::Table = text.parse().map_err(|cause: toml::de::Error| {
        let before = cause.span().and_then(|span| text.get(..span.start));
        let line = before.unwrap_or_default().matches('\n').count() + 1;
        failure(FailureKind::BadConfig, format!("line {line}: not TOML")).hint(HINT)
    })?;
    let mut credentials = Credentials::new();
    for (server, properties) in &table {
        let bad = |why: String| failure(FailureKind::BadConfig, why).hint(HINT);
        let url: TransportUrl = server.parse().map_err(|cause| bad(format!("{cause}")))?;
        let properties = properties.as_table();
        let properties = properties.ok_or_else(|| bad(format!("`{server}` is not a table")))?;
        for (name, value) in properties {
            let value = match value {
                toml::Value::String(text) => text.clone(),
                toml::Value::Integer(number) => number.to_string(),
                toml::Value::Boolean(on) => on.to_string(),
                _ => return Err(bad(format!("`{name}` of {server} is not a text"))),
            };
            credentials
                .set(&url, name, &value)
                .map_err(|cause| bad(cause.to_string()))?;
        }
    }
    Ok(credentials)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_that_the_build_lacks_is_refused_with_its_feature() {
        let url = "nats+tls://127.0.0.1:9/shop".parse().unwrap();
        check_scheme(&url, &[("nats", "nats", true)]).unwrap();
        let failure = check_scheme(&url, &[("nats", "nats", false)]).unwrap_err();
        assert_eq!(failure.kind(), FailureKind::Usage);
        let failure = format!("{failure:?}");
        for part in ["without the feature `nats`", "--features nats"] {
            assert!(failure.contains(part), "{failure}");
        }
    }
}

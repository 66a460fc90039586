//! Broker transports and the credentials file.

use std::fs;
use std::path::Path;

use dhlrs::NodeBuilder;
use dhlrs::transport::{Credentials, TransportUrl};
use dhlrs_bag::formats::read_lines;
use dhlrs_storage::{OsVfs, Readers, Vfs};

use crate::error::{Failure, FailureKind};

/// The maximum size of a credentials file.
const CREDENTIALS_BYTES_MAX: usize = 256 << 10;

/// Registers the broker transports enabled in this build, with and without TLS.
#[cfg_attr(
    not(any(
        feature = "nats",
        feature = "redis",
        feature = "kafka",
        feature = "mqtt"
    )),
    expect(unused_variables, reason = "there are no brokers in this build")
)]
pub(crate) fn register(
    builder: NodeBuilder,
    credentials: &Credentials,
    tls_ca: Option<&Path>,
) -> Result<NodeBuilder, Failure> {
    /// Registers a broker's transport for both URL schemes, such as `nats` and `nats+tls`.
    #[cfg(any(
        feature = "nats",
        feature = "redis",
        feature = "kafka",
        feature = "mqtt"
    ))]
    macro_rules! serve {
        ($builder:ident, $scheme:literal, $transport:ty) => {{
            let mut transport = <$transport>::builder().credentials(credentials.clone());
            if let Some(ca) = tls_ca {
                transport = transport.tls_ca(ca);
            }
            let transport = transport.build().map_err(crate::client::tls_failure)?;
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
    #[cfg(feature = "mqtt")]
    let builder = serve!(builder, "mqtt", dhlrs::mqtt::MqttTransport);
    Ok(builder)
}

/// Reads the `--credentials` file. Returns empty credentials if no file is given.
pub(crate) fn credentials(file: Option<&Path>) -> Result<Credentials, Failure> {
    file.map_or_else(|| Ok(Credentials::new()), read_credentials)
}

/// Reads a TOML file with a table for each server.
fn read_credentials(file: &Path) -> Result<Credentials, Failure> {
    const HINT: &str = "write a table for each server: [\"nats://HOST:4222\"], followed by user = \"…\" and password = \"…\"";
    let failure = |kind, why: String| Failure::new(kind, why).at(file.display());
    let unreadable = |cause: std::io::Error| {
        failure(FailureKind::File, format!("cannot be read: {cause}"))
            .hint("--credentials needs a TOML file with a table for each server")
    };
    let text = read_lines(
        fs::File::open(file).map_err(unreadable)?,
        None,
        CREDENTIALS_BYTES_MAX,
    )
    .map_err(|cause| failure(FailureKind::BadConfig, cause.to_string()).hint(HINT))?;
    if let Readers::Others { mode } = OsVfs::new().readers(file).map_err(unreadable)? {
        let why = format!("other users can read these secrets (mode {mode:o})");
        return Err(failure(FailureKind::File, why).hint(format!("chmod 600 {}", file.display())));
    }
    // The file contains secrets, so neither the error nor its source may quote the file's content.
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
        let properties = properties.ok_or_else(|| bad(format!("`{server}` must be a table")))?;
        for (name, value) in properties {
            let value = match value {
                toml::Value::String(text) => text.clone(),
                toml::Value::Integer(number) => number.to_string(),
                toml::Value::Boolean(on) => on.to_string(),
                _ => return Err(bad(format!("`{name}` of {server} must be a string"))),
            };
            credentials
                .set(&url, name, &value)
                .map_err(|cause| bad(cause.to_string()))?;
        }
    }
    Ok(credentials)
}

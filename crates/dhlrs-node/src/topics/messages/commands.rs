//! A function that publishes each call as a message.

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use dhlrs_bag::Value;
use dhlrs_bag::formats::text_to_json;
use dhlrs_rules::FunctionOptions;
use dhlrs_transport::{OutgoingMessage, Registry, TransportErrorKind, TransportUrl};

use super::levels::{checked_level, levels_of};
use super::{client_id, source};
use crate::error::{NodeError, NodeErrorKind};
use crate::mailbox::shared::Shared;
use crate::net::transports::{message_broker, url};
use crate::runtime::function_tasks::{Function, FunctionCall, FunctionError};

/// The default age at which a command is given up. The broker then keeps it as long again.
const EXPIRY_MS: u64 = 60_000;
/// The argument that is sent as it is, if it is the only one outside the topic.
const PAYLOAD: &str = "payload";

struct Commands {
    name: String,
    url: TransportUrl,
    levels: Vec<String>,
    expiry: Duration,
    registry: Arc<Registry>,
    node: Arc<OnceLock<Weak<Shared>>>,
}

pub(crate) fn function(
    name: &str,
    (text, options): (&str, FunctionOptions),
    registry: &Arc<Registry>,
    node: &Arc<OnceLock<Weak<Shared>>>,
) -> Result<Function, NodeError> {
    let wrong = |why: String| {
        NodeError::new(
            NodeErrorKind::Config,
            format!("the function {name}: {text}: {why}"),
        )
    };
    let url = url(registry, text).map_err(NodeError::connecting)?;
    let levels = levels_of(&url).map_err(wrong)?;
    let is_whole = |level: &String| placeholder(level).is_some() || !level.contains(['{', '}']);
    if message_broker(registry, &url).is_none() || levels.is_empty() || !levels.iter().all(is_whole)
    {
        return Err(wrong(
            "invalid URL: expected mqtt://HOST/TOPIC; a placeholder such as {ARGUMENT} must be a whole topic level".to_owned(),
        ));
    }
    let shape = levels
        .iter()
        .map(|level| placeholder(level).map_or(level.as_str(), |_| "+"));
    let shape = format!("{}/{}", url.authority(), Vec::from_iter(shape).join("/"));
    let arguments = Vec::from_iter(levels.iter().filter_map(|level| placeholder(level)));
    let (options, expiry_ms) = options.for_commands(EXPIRY_MS, &shape, &arguments);
    let commands = Arc::new(Commands {
        name: name.to_owned(),
        url,
        levels,
        expiry: Duration::from_millis(expiry_ms),
        registry: registry.clone(),
        node: node.clone(),
    });
    Ok(Function::new(options, move |call| {
        commands.clone().publish(call)
    }))
}

impl Commands {
    async fn publish(self: Arc<Self>, call: FunctionCall) -> Result<String, FunctionError> {
        let shared = self.node.get().and_then(Weak::upgrade);
        let names = shared.map(|shared| (shared.node.to_string(), source(&shared)));
        let (Some((node, source)), Some(broker)) =
            (names, message_broker(&self.registry, &self.url))
        else {
            return Err(FunctionError::passing("the node is not running"));
        };
        let message = OutgoingMessage {
            topic: self.topic_of(&call).map_err(FunctionError::last)?,
            payload: self.payload_of(&call).map_err(FunctionError::last)?.into(),
            key: call.key,
            source,
            expiry: self.expiry,
        };
        match broker
            .publish(&self.url, &client_id(&[&node, &self.name]), message)
            .await
        {
            Ok(()) => Ok(String::new()),
            Err(error) if error.kind() == TransportErrorKind::BadRecord => {
                Err(FunctionError::last(error.to_string()))
            }
            Err(error) => Err(FunctionError::passing(error.to_string())),
        }
    }

    fn topic_of(&self, call: &FunctionCall) -> Result<String, String> {
        let level = |level: &String| {
            let Some(name) = placeholder(level) else {
                return Ok(level.clone());
            };
            match call.argument(name) {
                Some(Value::Int(number)) => Ok(number.to_string()),
                Some(Value::Text(text)) if !text.is_empty() && !text.starts_with('$') => {
                    checked_level(text).map(str::to_owned)
                }
                _ => Err(format!(
                    "the argument `{name}` must be an integer, or a text that is not empty and does not begin with `$`"
                )),
            }
        };
        Ok(self
            .levels
            .iter()
            .map(level)
            .collect::<Result<Vec<_>, _>>()?
            .join("/"))
    }

    fn payload_of(&self, call: &FunctionCall) -> Result<Vec<u8>, String> {
        let is_in_topic = |name: &str| {
            self.levels
                .iter()
                .any(|level| placeholder(level) == Some(name))
        };
        let rest = Vec::from_iter(call.arguments.iter().filter(|(name, _)| !is_in_topic(name)));
        match rest[..] {
            [(name, Value::Null)] if name == PAYLOAD => {
                Err("the argument `payload` is null".to_owned())
            }
            [(name, Value::Text(text))] if name == PAYLOAD => Ok(text.as_bytes().to_vec()),
            [(name, value @ Value::Bytes(bytes))]
                if name == PAYLOAD && !dhlrs_rules::is_document(value) =>
            {
                Ok(bytes.as_slice().to_vec())
            }
            [(name, value)] if name == PAYLOAD => Ok(plain_json(value).into()),
            _ => {
                let fields = rest
                    .iter()
                    .map(|(name, value)| format!("{}:{}", text_to_json(name), plain_json(value)));
                Ok(format!("{{{}}}", Vec::from_iter(fields).join(",")).into())
            }
        }
    }
}

fn placeholder(level: &str) -> Option<&str> {
    level
        .strip_prefix('{')?
        .strip_suffix('}')
        .filter(|name| !name.is_empty() && !name.contains(['{', '}']))
}

/// Devices do not know typed JSON.
fn plain_json(value: &Value) -> String {
    let json = untagged(&dhlrs_rules::argument_to_json(value), r#"{"$dec":""#, "");
    untagged(&json, r#"{"$dt":""#, "\"")
}

/// Replaces each typed value that begins with `tag` by its text between `quote`s. No JSON string contains a tag, because
/// its quotes are escaped.
fn untagged(json: &str, tag: &str, quote: &str) -> String {
    let mut parts = json.split(tag);
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once('"') {
            Some((text, rest)) if rest.starts_with('}') => {
                plain.extend([quote, text, quote, &rest[1..]]);
            }
            _ => plain.extend([tag, part]),
        }
    }
    plain
}

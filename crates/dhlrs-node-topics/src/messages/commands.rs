//! A function that publishes each call as a message.

use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::Value;
use dhlrs_bag::formats::text_to_json;
use dhlrs_expr::{FunctionOptions, argument_to_json};
use dhlrs_node_core::internal::{Function, UrlParser, message_broker};
use dhlrs_node_core::{FunctionCall, FunctionError, NodeError, NodeErrorKind};
use dhlrs_transport::{PublishOutcome, Registry, TransportErrorKind};

use super::levels::{checked_level, levels_of, placeholder};
use super::payload;
use super::port::{Command, Port, Ports, server_of};

/// The default age at which a command is given up. The broker then keeps it as long again.
const EXPIRY_MS: u64 = 60_000;
/// The argument that is sent as it is, if it is the only one outside the topic.
const PAYLOAD: &str = "payload";

struct Commands {
    levels: Vec<String>,
    expiry: Duration,
    port: Arc<Port>,
}

pub(crate) fn function(
    name: &str,
    (text, options): (&str, FunctionOptions),
    registry: &Registry,
    parse_url: UrlParser,
    ports: &mut Ports,
) -> Result<Function, NodeError> {
    let wrong = |why: String| {
        NodeError::new(
            NodeErrorKind::Config,
            format!("the function {name}: {text}: {why}"),
        )
    };
    let url = parse_url(registry, text).map_err(NodeError::connecting)?;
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
        levels,
        expiry: Duration::from_millis(expiry_ms),
        port: ports.entry(server_of(&url)).or_default().clone(),
    });
    Ok(Function::new(options, move |call| {
        commands.clone().publish(call)
    }))
}

impl Commands {
    async fn publish(self: Arc<Self>, call: FunctionCall) -> Result<String, FunctionError> {
        let topic = self.topic_of(&call).map_err(FunctionError::last)?;
        let command = Command {
            topic: topic.clone(),
            payload: self.payload_of(&call).map_err(FunctionError::last)?.into(),
            key: call.key,
            expiry: self.expiry,
        };
        match self.port.send(command).await {
            Ok(PublishOutcome::Accepted) => Ok(String::new()),
            Ok(PublishOutcome::Unreceived) => Err(FunctionError::unreceived(format!(
                "no device is subscribed to {topic}"
            ))),
            Ok(PublishOutcome::Declined(why)) => Err(FunctionError::passing(why)),
            Ok(PublishOutcome::Refused(why)) => Err(FunctionError::last(why)),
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
                None => Err(format!(
                    "the call lacks the argument `{name}`, which the topic needs"
                )),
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
                if name == PAYLOAD && !dhlrs_expr::is_document(value) =>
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

fn plain_json(value: &Value) -> String {
    payload::plain_json(&argument_to_json(value))
}

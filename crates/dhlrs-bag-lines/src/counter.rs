//! The resolvers of the protocol. Each resolver counts its calls, and returns the count as its value.

use std::collections::BTreeMap;

use dhlrs_bag::{Attributes, Name, ResolverRef, Value};

use crate::{
    attributes,
    error::ErrorClass,
    json::Json,
    limits::{RESOLVER_BYTES_MAX, RESOLVERS_MADE_MAX},
    tytx::{Form, Spelling},
    writer::{python_decimal, python_float},
};

/// The name under which all these resolvers are registered.
pub(crate) const COUNTER: &str = "counter";
// Internal parameters, which are not passed to the call. A request cannot set them, because request keys never contain
// `#`.
const IDENTITY: &str = "#made";
const NAME: &str = "name";

/// The behaviour and call counts of a session's resolvers.
#[derive(Debug, Default)]
pub(crate) struct Counters {
    made: Vec<Spec>,
    calls: BTreeMap<String, u64>,
    // The combined size of both collections, at most `RESOLVER_BYTES_MAX`.
    bytes: usize,
}

#[derive(Debug)]
struct Spec {
    fails: bool,
    bag: Option<Json>,
}

/// The result of a call.
pub(crate) enum Called {
    Text(String),
    Bag(Json),
}

impl Counters {
    pub(crate) fn calls(&self, name: &str) -> u64 {
        self.calls.get(name).copied().unwrap_or_default()
    }

    /// Creates a resolver from its description. Two separately created resolvers are never equal, even if they behave
    /// alike.
    pub(crate) fn make(
        &mut self,
        spec: &Json,
        mut plain: impl FnMut(&Json) -> Result<Value, ErrorClass>,
    ) -> Result<ResolverRef, ErrorClass> {
        let Json::Object(_) = spec else {
            return Err(ErrorClass::Type);
        };
        if self.made.len() >= RESOLVERS_MADE_MAX {
            return Err(ErrorClass::Value);
        }
        let name = plain(spec.get("name").ok_or(ErrorClass::Missing)?)?;
        let cache_time_ms = match spec.get("cache_time") {
            None => 0,
            Some(Json::Int(seconds)) => cache_ms(*seconds as f64),
            Some(Json::Float(seconds)) => cache_ms(*seconds),
            Some(_) => return Err(ErrorClass::Type),
        };
        let read_only = match spec.get("read_only") {
            // An explicit Null derives this setting from the cache time, unlike an omitted field.
            Some(Json::Null) => cache_time_ms == 0,
            Some(value) => value.is_truthy(),
            None => false,
        };
        let mut parameters = Attributes::new();
        match spec.get("kw") {
            None => {}
            Some(Json::Object(entries)) => {
                for (key, value) in entries {
                    if key == NAME || key == "cache_time" || key == "read_only" {
                        return Err(ErrorClass::Type);
                    }
                    parameters.insert(Name::new(key)?, plain(value)?);
                }
            }
            Some(_) => return Err(ErrorClass::Type),
        }
        parameters.insert(Name::new(NAME)?, name);
        let identity = i64::try_from(self.made.len()).unwrap_or(i64::MAX);
        parameters.insert(Name::new(IDENTITY)?, Value::Int(identity));
        let bag = spec.get("bag").filter(|bag| bag.is_truthy());
        self.keep(size_of::<Spec>() + bag.map_or(0, Json::bytes))?;
        self.made.push(Spec {
            fails: spec.get("fail").is_some_and(Json::is_truthy),
            bag: bag.cloned(),
        });
        let mut made = ResolverRef::new(Name::new(COUNTER)?);
        made.cache_time_ms = cache_time_ms;
        made.read_only = read_only;
        made.parameters = parameters;
        Ok(made)
    }

    fn keep(&mut self, bytes: usize) -> Result<(), ErrorClass> {
        let kept = self.bytes.saturating_add(bytes);
        if kept > RESOLVER_BYTES_MAX {
            return Err(ErrorClass::Value);
        }
        self.bytes = kept;
        Ok(())
    }

    /// Calls a resolver once with these parameters.
    pub(crate) fn call(&mut self, parameters: &Attributes) -> Result<Called, ErrorClass> {
        let name = printed(attributes::get(parameters, NAME));
        if !self.calls.contains_key(&name) {
            self.keep(size_of::<(String, u64)>() + name.len())?;
        }
        let calls = self.calls.entry(name.clone()).or_default();
        *calls += 1;
        let calls = *calls;
        let identity = attributes::get(parameters, IDENTITY).as_int();
        let spec = identity
            .and_then(|identity| usize::try_from(identity).ok())
            .and_then(|identity| self.made.get(identity))
            .ok_or(ErrorClass::Internal)?;
        if spec.fails {
            return Err(ErrorClass::Callback);
        }
        if let Some(bag) = &spec.bag {
            return Ok(Called::Bag(bag.clone()));
        }
        let mut text = format!("{name}:{calls}");
        let arguments = python_object(parameters)?;
        if !arguments.is_empty() {
            text.push(':');
            text.push_str(&arguments);
        }
        Ok(Called::Text(text))
    }
}

/// Returns the name of a resolver, as the protocol shows it.
pub(crate) fn name(resolver: &ResolverRef) -> &Value {
    attributes::get(&resolver.parameters, NAME)
}

/// Returns the effective parameters of a call. The node's attributes override the resolver's parameters, and arguments
/// override both. Only declared parameters can be overridden.
pub(crate) fn effective(
    resolver: &ResolverRef,
    own: &Attributes,
    arguments: &[(Name, Value)],
) -> Attributes {
    let mut effective = resolver.parameters.clone();
    for (name, _) in resolver.parameters.iter() {
        if name.as_str() == IDENTITY {
            continue;
        }
        if let Some(value) = own.get(name) {
            effective.insert(name.clone(), attributes::given(value).clone());
        }
        if let Some((_, value)) = arguments.iter().rfind(|(argument, _)| argument == name)
            && !value.is_null()
        {
            effective.insert(name.clone(), value.clone());
        }
    }
    effective
}

/// Whether writing these attributes changes the resolver's parameters.
pub(crate) fn is_changed_by(
    resolver: &ResolverRef,
    own: &Attributes,
    new: &[(Name, Value)],
) -> bool {
    new.iter().any(|(name, value)| {
        resolver.parameters.get(name).is_some_and(|default| {
            let old = own.get(name).map_or(default, attributes::given);
            name.as_str() != IDENTITY && old != value
        })
    })
}

// Converts a cache time to ms. In the reference implementation, a result is still fresh at the exact moment of expiry.
fn cache_ms(seconds: f64) -> i64 {
    let ms = (seconds * 1000.0) as i64;
    match ms {
        ms if seconds > 0.0 => ms.saturating_add(1),
        _ if seconds < 0.0 => -1,
        _ => 0,
    }
}

fn printed(value: &Value) -> String {
    match value {
        Value::Null => "None".to_owned(),
        Value::Bool(true) => "True".to_owned(),
        Value::Bool(false) => "False".to_owned(),
        Value::Float(number) => python_float(*number),
        Value::Decimal(number) => python_decimal(number),
        value => value.to_string(),
    }
}

// Formats the arguments like `json.dumps` with sorted keys. Returns an empty string if there are no arguments.
fn python_object(parameters: &Attributes) -> Result<String, ErrorClass> {
    let mut sorted: Vec<_> = parameters
        .iter()
        .filter(|(name, _)| name.as_str() != NAME && name.as_str() != IDENTITY)
        .collect();
    if sorted.is_empty() {
        return Ok(String::new());
    }
    sorted.sort_unstable_by(|a, b| a.0.cmp(b.0));
    let mut json = Spelling::new(Form::Plain);
    json.object(sorted);
    json.finish()
}

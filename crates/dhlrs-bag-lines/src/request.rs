//! The fields of a request, read as the reference implementation reads them.

use dhlrs_path::Path;

use crate::{error::ErrorClass, json::Json, session::FIRST_HANDLE};

#[derive(Clone, Copy)]
pub(crate) struct Request<'r> {
    json: &'r Json,
}

static NULL: Json = Json::Null;

impl<'r> Request<'r> {
    pub(crate) fn new(json: &'r Json) -> Self {
        Self { json }
    }

    pub(crate) fn get(&self, key: &str) -> Option<&'r Json> {
        self.json.get(key)
    }

    /// Returns a required field.
    pub(crate) fn field(&self, key: &str) -> Result<&'r Json, ErrorClass> {
        self.get(key).ok_or(ErrorClass::Missing)
    }

    /// Returns a required string field.
    pub(crate) fn text(&self, key: &str) -> Result<&'r str, ErrorClass> {
        self.field(key)?.text().ok_or(ErrorClass::Type)
    }

    /// Returns an optional string field.
    pub(crate) fn optional_text(&self, key: &str) -> Option<&'r str> {
        self.get(key).and_then(Json::text)
    }

    /// Returns the value of a field, or Null if the field is absent.
    pub(crate) fn value(&self, key: &str) -> &'r Json {
        self.get(key).unwrap_or(&NULL)
    }

    /// Returns whether the field is truthy in Python, or `default` if it is absent.
    pub(crate) fn flag(&self, key: &str, default: bool) -> bool {
        self.get(key).map_or(default, Json::is_truthy)
    }

    pub(crate) fn handle(&self) -> Result<String, ErrorClass> {
        Self::handle_name(self.get("bag"))
    }

    pub(crate) fn handle_name(json: Option<&Json>) -> Result<String, ErrorClass> {
        match json {
            None => Ok(FIRST_HANDLE.to_owned()),
            // Names that begin with NUL are not valid handles in the protocol.
            Some(Json::Text(name)) if name.starts_with('\0') => Err(ErrorClass::Value),
            Some(Json::Text(name)) => Ok(name.clone()),
            Some(Json::Int(number)) => Ok(number.to_string()),
            Some(_) => Err(ErrorClass::Missing),
        }
    }

    /// Returns the request's path, which is required.
    pub(crate) fn path(&self) -> Result<Path<'r>, ErrorClass> {
        Ok(Path::parse(self.text("path")?)?)
    }
}

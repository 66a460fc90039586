//! The options in the query of a URL.

use std::fmt::Display;
use std::str::FromStr;

use crate::request::target::decoded;
use crate::response::failure::Failure;

/// Query parameters by name, without duplicates.
#[derive(Clone, Debug)]
pub(crate) struct Parameters(Vec<(String, String)>);

/// The maximum number of query parameters. No valid request needs this many.
const PARAMETERS_MAX: usize = 16;

impl Parameters {
    pub(crate) fn parse(query: Option<&str>) -> Result<Self, Failure> {
        let mut all: Vec<(String, String)> = Vec::new();
        let pairs = query.unwrap_or_default().split('&');
        for pair in pairs.filter(|pair| !pair.is_empty()).take(PARAMETERS_MAX) {
            let pair = pair.replace('+', " ");
            let (name, value) = pair.split_once('=').unwrap_or((&pair, ""));
            let name = decoded(name)?.into_owned();
            // Each request behaves as this option asks.
            if name == "files" {
                continue;
            }
            if all.iter().any(|(known, _)| *known == name) {
                return Err(Failure::usage(format!("the option `{name}` appears twice")));
            }
            all.push((name, decoded(value)?.into_owned()));
        }
        Ok(Self(all))
    }

    /// Removes and parses an option that is common to many requests.
    pub(crate) fn take<T: FromStr<Err: Display>>(
        &mut self,
        name: &str,
    ) -> Result<Option<T>, Failure> {
        let parsed = self.parsed(name);
        self.0.retain(|(other, _)| other != name);
        parsed
    }

    /// Fails if the request contains an option that is not in `known`.
    pub(crate) fn only(&self, known: &[&str]) -> Result<(), Failure> {
        let Some((name, _)) = self
            .0
            .iter()
            .find(|(name, _)| !known.contains(&name.as_str()))
        else {
            return Ok(());
        };
        let hint = match known {
            [] => "this request accepts no options".to_owned(),
            _ => format!(
                "known options: {}; to address an attribute, write PATH%3FNAME",
                known.join(", ")
            ),
        };
        Err(Failure::usage(format!("`{name}` is not a query parameter of this request")).hint(hint))
    }

    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        let found = self.0.iter().find(|(own, _)| own == name);
        found.map(|(_, value)| value.as_str())
    }

    pub(crate) fn flag(&self, name: &str) -> Result<bool, Failure> {
        self.flag_or(name, false)
    }

    pub(crate) fn flag_or(&self, name: &str, default: bool) -> Result<bool, Failure> {
        match self.text(name) {
            None => Ok(default),
            Some("" | "true") => Ok(true),
            Some("false") => Ok(false),
            Some(_) => Err(Failure::usage(format!(
                "the option `{name}` must be `true` or `false`"
            ))),
        }
    }

    pub(crate) fn parsed<T: FromStr<Err: Display>>(
        &self,
        name: &str,
    ) -> Result<Option<T>, Failure> {
        let parsed = self.text(name).map(str::parse).transpose();
        parsed.map_err(|error| Failure::usage(format!("the option `{name}`: {error}")))
    }
}

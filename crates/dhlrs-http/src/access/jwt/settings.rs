//! Parses the settings file passed to `--http-jwt`.

use std::fmt;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use axum::http::Uri;
use dhlrs_wire::access::words_of_lines;

use crate::access::jwt::claims::ADDRESSES;
use crate::access::jwt::keys::Key;
use crate::access::jwt::lines::Line;
use crate::access::tokens::TokensError;

/// The JWT settings. The default settings reject every token.
#[derive(Default, PartialEq)]
pub(super) struct Settings {
    pub(super) issuer: String,
    pub(super) audiences: Vec<String>,
    pub(super) secrets: Vec<Key>,
    pub(super) jwks: Option<Jwks>,
    /// The claims with an address that the issuer verifies without saying so.
    pub(super) trusted: Vec<String>,
    pub(super) lines: Vec<Line>,
}

/// The source of the issuer's public keys.
#[derive(Clone, PartialEq)]
pub(super) enum Jwks {
    File(PathBuf),
    Url(String),
}

impl Settings {
    /// Relative paths are resolved against `folder`, or else the working directory.
    pub(super) fn parse(text: &str, folder: Option<&Path>) -> Result<Self, TokensError> {
        let mut settings = Self::default();
        let lines = Vec::from_iter(text.trim_start_matches('\u{feff}').lines());
        for (index, words) in words_of_lines(text) {
            let words = Vec::from_iter(words);
            let added = match words[..] {
                ["if" | "read" | "write" | "work" | "admin", ..] => {
                    Line::parse(lines[index]).map(|line| settings.lines.push(line))
                }
                _ => settings.add(&words, folder).map_err(str::to_owned),
            };
            added.map_err(|why| TokensError(format!("line {}: {why}", index + 1)))?;
        }
        Ok(settings)
    }

    pub(super) fn check_complete(&self) -> Result<(), TokensError> {
        let missing = if self.issuer.is_empty() {
            "`issuer ISSUER`, where ISSUER is the `iss` claim of the tokens"
        } else if self.audiences.is_empty() {
            "`audience AUDIENCE`, where AUDIENCE is the `aud` claim of the tokens"
        } else if self.secrets.is_empty() && self.jwks.is_none() {
            "`secret SECRET` or `jwks URL`"
        } else {
            return Ok(());
        };
        Err(TokensError(format!("it lacks a line {missing}")))
    }

    fn add(&mut self, words: &[&str], folder: Option<&Path>) -> Result<(), &'static str> {
        match *words {
            [_, value] if value.starts_with(['"', '\'']) => {
                return Err("a value must not have quotes");
            }
            ["issuer", issuer] if self.issuer.is_empty() => self.issuer = issuer.to_owned(),
            ["jwks", source] if self.jwks.is_none() => {
                self.jwks = Some(Jwks::parse(source, folder)?);
            }
            ["issuer" | "jwks", _] => {
                return Err("a file can have only one `issuer`, and one `jwks`");
            }
            ["audience", audience] => self.audiences.push(audience.to_owned()),
            ["secret", secret] => self.secrets.push(Key::of_secret(secret)?),
            ["trust", claim] if ADDRESSES.iter().any(|(name, _)| *name == claim) => {
                self.trusted.push(claim.to_owned());
            }
            ["trust", ..] => return Err("this line must be `trust email` or `trust phone_number`"),
            ["issuer" | "jwks" | "audience" | "secret", ..] => {
                return Err("this line must have exactly one value, without spaces");
            }
            _ => {
                return Err(
                    "a line must begin with issuer, audience, secret, jwks, trust, if, read or write",
                );
            }
        }
        Ok(())
    }
}

impl Jwks {
    fn parse(source: &str, folder: Option<&Path>) -> Result<Self, &'static str> {
        if !source.contains("://") {
            return Ok(Self::File(folder.unwrap_or(Path::new("")).join(source)));
        }
        let url: Uri = source.parse().map_err(|_| "the URL is invalid")?;
        if url
            .authority()
            .is_some_and(|own| own.as_str().contains('@'))
        {
            return Err("the URL cannot contain a login (user name or password)");
        }
        let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
        let is_local = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        match (url.scheme_str(), is_local) {
            (Some("https"), _) | (Some("http"), true) => Ok(Self::Url(source.to_owned())),
            _ => Err(
                "keys from another machine must be fetched over https://, or copied to a local file",
            ),
        }
    }
}

impl fmt::Display for Jwks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(file) => file.display().fmt(f),
            Self::Url(url) => url.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistake_is_refused_with_its_cause() {
        for (text, cause) in [
            ("", "`issuer ISSUER`"),
            ("issuer a", "`audience AUDIENCE`"),
            ("issuer a\naudience b", "`secret SECRET` or"),
            ("issuer a\nissuer b", "line 2: a file can have only one"),
            ("issuer \"a\"", "must not have quotes"),
            ("secret hunter2", "32 bytes"),
            ("jwks http://login.example.org/keys", "https://"),
            ("jwks https://a:hunter2@login.example.org/keys", "a login"),
            ("trust mail", "`trust email`"),
            ("admin", "a JWT cannot be an admin"),
            ("write main/{sub} read prices", "one right"),
            ("write {tenant}", "whole label"),
            ("write main/user-{sub}", "whole label"),
            ("write main/{org}{sub}", "whole label"),
            ("write main/{sub", "whole label"),
            ("write main/users/{sub}", "dots between labels"),
            ("write nodes main/{sub}", "cannot use claims"),
            ("write main/kitchen if cook", "the condition first"),
            ("if cook write main/kitchen", "then a colon"),
            (r#"if role == "a: write main""#, "then a colon"),
            (
                "if \"cook\" in my-app.roles: write main",
                "contains a hyphen",
            ),
            ("if cook: admin", "a JWT cannot be an admin"),
            ("if role = 1: write main", "`==`, which compares"),
            ("if $role == 1: write main", "without `$`"),
            ("if hour(now) < 12: write main", "cannot use `now`"),
        ] {
            let checked = Settings::parse(text, None).and_then(|own| own.check_complete());
            let message = checked.unwrap_err().to_string();
            assert!(message.contains(cause), "{text}: {message}");
            assert!(!message.contains("hunter2"));
        }
    }
}

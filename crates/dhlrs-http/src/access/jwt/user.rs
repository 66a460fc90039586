//! The user that a verified token identifies.

use std::slice;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use axum::http::StatusCode;
use axum::http::request::Parts;
use dhlrs_node_core::NodeHandle;
use dhlrs_path::StoreName;
use dhlrs_wire::access::{Principal, PrincipalKind};
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Header, Validation};
use serde_json::Value;

use crate::access::jwt::claims::{Claims, label_of};
use crate::access::jwt::keys::Key;
use crate::access::jwt::settings::Settings;
use crate::access::jwt::{Trust, signatures};
use crate::response::failure::Failure;

/// How far the issuer's clock may be ahead. Expiry has no such leeway, because a client can renew its token.
const CLOCK_SKEW_S_MAX: u64 = 60;
/// The greatest `exp`, in seconds: the year 33658. Each time in milliseconds since 2001 is greater.
const EXPIRY_S_MAX: u64 = 1_000_000_000_000;
/// The maximum length of a subject, as specified by OpenID Connect.
const SUBJECT_BYTES_MAX: usize = 255;
/// The member of the claim `events` that marks a token of OpenID Connect Back-Channel Logout.
const LOGOUT_EVENT: &str = "http://schemas.openid.net/event/backchannel-logout";

pub(crate) struct User {
    pub(crate) principal: Arc<Principal>,
    /// Issuer and subject, separated by a line break. An access token cannot contain a line break, so the two never
    /// collide. Stores keep hashes of this string.
    pub(crate) identity: String,
    /// The stores that the token's claims name, each with its spelling in the JWT file, such as `tech-{sub}`.
    pub(crate) claimed: Vec<(String, StoreName)>,
    /// The token's expiry time, since the Unix epoch.
    expiry: Duration,
    settings: Arc<Settings>,
    key: blake3::Hash,
}

impl User {
    /// Returns `None` if the request has no valid JWT.
    pub(crate) fn of(request: &Parts) -> Option<&Arc<Self>> {
        request.extensions.get()
    }

    pub(crate) fn time_left(&self) -> Duration {
        time_until(self.expiry)
    }

    pub(super) fn new(verified: Verified, node: &NodeHandle) -> Result<Self, Failure> {
        let Verified {
            claims,
            subject,
            expiry,
            settings,
            key,
        } = verified;
        let mut permits = Vec::new();
        let mut claimed = Vec::new();
        let claims = Claims::new(&claims, &settings.trusted);
        for line in &settings.lines {
            if let Ok(granted) = line.grant(claims, node)? {
                permits.push(granted.permit);
                claimed.extend(granted.claimed);
            }
        }
        Ok(Self {
            identity: format!("{}\n{subject}", settings.issuer),
            principal: Arc::new(Principal::new(PrincipalKind::Jwt, subject, permits)),
            claimed,
            expiry,
            settings,
            key,
        })
    }

    pub(super) fn rests_on(&self, trust: &Trust) -> bool {
        Arc::ptr_eq(&self.settings, &trust.settings)
            && trust.keys().any(|key| key.fingerprint == self.key)
    }
}

/// A valid token.
pub(super) struct Verified {
    pub(super) claims: Value,
    subject: String,
    expiry: Duration,
    settings: Arc<Settings>,
    key: blake3::Hash,
}

impl Verified {
    /// Returns `None` if no known key has signed the token.
    pub(super) fn new(
        trust: &Trust,
        header: &Header,
        token: &[u8],
    ) -> Result<Option<Self>, Failure> {
        let Some((claims, key)) = decode(trust, header, token)? else {
            return Ok(None);
        };
        check_audience(&claims, &trust.settings.audiences)?;
        if is_logout(header, &claims) {
            return Err(invalid("is a logout token").hint("send the user's access token"));
        }
        let expiry = Duration::from_secs(claims["exp"].as_f64().unwrap_or_default() as u64);
        if expiry.as_secs() > EXPIRY_S_MAX {
            return Err(invalid("has an `exp` in milliseconds")
                .hint("the issuer must set `exp` in seconds since 1970"));
        }
        if time_until(expiry).is_zero() {
            return Err(refusal(&ErrorKind::ExpiredSignature));
        }
        let subject = label_of(&claims["sub"])
            .filter(|own| own.len() <= SUBJECT_BYTES_MAX && !own.contains(char::is_control))
            .ok_or_else(|| invalid("has no valid claim `sub`"))?;
        Ok(Some(Self {
            claims,
            subject,
            expiry,
            settings: trust.settings.clone(),
            key: key.fingerprint,
        }))
    }
}

fn check_audience(claims: &Value, audiences: &[String]) -> Result<(), Failure> {
    let given = match &claims["aud"] {
        // The access tokens of Cognito name the application only here.
        Value::Null if claims["token_use"] == "access" => slice::from_ref(&claims["client_id"]),
        Value::Array(several) => several,
        one => slice::from_ref(one),
    };
    if !given.iter().all(Value::is_string) {
        return Err(refusal(&ErrorKind::MissingRequiredClaim("aud".to_owned())));
    }
    if !given
        .iter()
        .any(|one| audiences.iter().any(|own| one == own))
    {
        return Err(refusal(&ErrorKind::InvalidAudience));
    }
    Ok(())
}

/// A provider signs the notice of a logout with the same key, issuer, audience and subject as a user's token.
fn is_logout(header: &Header, claims: &Value) -> bool {
    let is_typed = header
        .typ
        .as_deref()
        .is_some_and(|name| name.to_ascii_lowercase().ends_with("logout+jwt"));
    is_typed || claims["events"].get(LOGOUT_EVENT).is_some()
}

fn decode<'a>(
    trust: &'a Trust,
    header: &Header,
    token: &[u8],
) -> Result<Option<(Value, &'a Key)>, Failure> {
    signatures::install_provider();
    let mut validation = Validation::new(header.alg);
    validation.set_required_spec_claims(&["exp", "iss"]);
    validation.set_issuer(&[&trust.settings.issuer]);
    validation.validate_aud = false;
    validation.validate_nbf = true;
    validation.leeway = CLOCK_SKEW_S_MAX;
    for key in trust.keys().filter(|key| key.fits(header)) {
        match jsonwebtoken::decode(token, &key.material, &validation) {
            Ok(decoded) => return Ok(Some((decoded.claims, key))),
            Err(error) if *error.kind() == ErrorKind::InvalidSignature => {}
            Err(error) => return Err(refusal(error.kind())),
        }
    }
    Ok(None)
}

fn time_until(since_1970: Duration) -> Duration {
    since_1970.saturating_sub(UNIX_EPOCH.elapsed().unwrap_or(Duration::MAX))
}

fn refusal(kind: &ErrorKind) -> Failure {
    match kind {
        // The clients look for the words "JWT has expired", and then wait for a renewed token.
        ErrorKind::ExpiredSignature => invalid("has expired")
            .hint("send a new token; the clients' `token` option accepts a function that supplies fresh tokens"),
        ErrorKind::ImmatureSignature => {
            invalid("is not valid yet").hint("compare the clocks of the issuer and the node")
        }
        ErrorKind::InvalidIssuer => invalid("has a different issuer")
            .hint("its claim `iss` must equal the `issuer` setting, including any trailing slash"),
        ErrorKind::InvalidAudience => invalid("is for another audience")
            .hint("its claim `aud` must contain one of the `audience` settings"),
        ErrorKind::MissingRequiredClaim(name) | ErrorKind::InvalidClaimFormat(name) => {
            invalid(&format!("has no valid claim `{name}`"))
        }
        _ => invalid("is malformed"),
    }
}

pub(super) fn invalid(why: &str) -> Failure {
    Failure::new(
        StatusCode::UNAUTHORIZED,
        "no_token",
        format!("the JWT {why}"),
    )
    .hint("sign in again, or compare the token with the --http-jwt file")
}

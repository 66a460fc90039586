//! The user that a verified token identifies.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use axum::http::StatusCode;
use axum::http::request::Parts;
use dhlrs_node::NodeHandle;
use dhlrs_wire::access::{Principal, PrincipalKind};
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Header, Validation};
use serde_json::Value;

use crate::access::jwt::keys::Key;
use crate::access::jwt::lines::label_of;
use crate::access::jwt::settings::Settings;
use crate::access::jwt::{Trust, signatures};
use crate::response::failure::Failure;

/// How far the issuer's clock may be ahead. Expiry has no such leeway, because a client can renew its token.
const CLOCK_SKEW_S_MAX: u64 = 60;
/// The maximum length of a subject, as specified by OpenID Connect.
const SUBJECT_BYTES_MAX: usize = 255;

pub(crate) struct User {
    pub(crate) principal: Arc<Principal>,
    /// Issuer and subject, separated by a line break. An access token cannot contain a line break, so the two never
    /// collide. Stores keep hashes of this string.
    pub(crate) identity: String,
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

    /// Returns `None` if no known key has signed the token.
    pub(super) async fn verify(
        trust: &Trust,
        node: &NodeHandle,
        header: &Header,
        token: &[u8],
    ) -> Result<Option<Self>, Failure> {
        let Some((claims, key)) = decode(trust, header, token)? else {
            return Ok(None);
        };
        let expiry = Duration::from_secs(claims["exp"].as_f64().unwrap_or_default() as u64);
        if time_until(expiry).is_zero() {
            return Err(refusal(&ErrorKind::ExpiredSignature));
        }
        let subject = label_of(&claims["sub"])
            .filter(|own| own.len() <= SUBJECT_BYTES_MAX && !own.contains(char::is_control))
            .ok_or_else(|| invalid("has no valid claim `sub`"))?;
        let mut permits = Vec::new();
        for line in &trust.settings.lines {
            permits.extend(line.permit(node, &claims).await?);
        }
        Ok(Some(Self {
            identity: format!("{}\n{subject}", trust.settings.issuer),
            principal: Arc::new(Principal::new(PrincipalKind::Jwt, subject, permits)),
            expiry,
            settings: trust.settings.clone(),
            key: key.fingerprint,
        }))
    }

    pub(super) fn rests_on(&self, trust: &Trust) -> bool {
        Arc::ptr_eq(&self.settings, &trust.settings)
            && trust.keys().any(|key| key.fingerprint == self.key)
    }
}

fn decode<'a>(
    trust: &'a Trust,
    header: &Header,
    token: &[u8],
) -> Result<Option<(Value, &'a Key)>, Failure> {
    signatures::install_provider();
    let mut validation = Validation::new(header.alg);
    validation.set_required_spec_claims(&["exp", "iss", "aud"]);
    validation.set_issuer(&[&trust.settings.issuer]);
    validation.set_audience(&trust.settings.audiences);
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
        ErrorKind::ExpiredSignature => invalid("has expired")
            .hint("send a new token; the clients' `token` option accepts a function that supplies fresh tokens"),
        ErrorKind::ImmatureSignature => {
            invalid("is not valid yet").hint("compare the clocks of the issuer and the node")
        }
        ErrorKind::InvalidIssuer => invalid("has a different issuer")
            .hint("its claim `iss` must equal the line `issuer`, including any trailing slash"),
        ErrorKind::InvalidAudience => invalid("is for another audience")
            .hint("its claim `aud` must contain the value of a line `audience`"),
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

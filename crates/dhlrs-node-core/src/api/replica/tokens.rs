//! Tokens, for clients that move between the replicas of a store.

use std::time::Duration;

use dhlrs_bag::{Attributes, Bytes, Name, Value};
use dhlrs_path::Path;
use dhlrs_wire::{Refusal, RefusalKind, Token, views};
use tokio::time::{sleep, timeout};

use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::error::Error;

/// The pause before a replica is asked again whether it has reached a token.
const REACH_PAUSE: Duration = Duration::from_millis(50);

impl StoreHandle {
    /// Returns a token that covers all events that this replica has reduced. For read-your-writes consistency, get the
    /// token before you switch to another replica, and pass it to [`reach`](Self::reach) on the new replica.
    pub fn token(&self) -> TokenBuilder {
        TokenBuilder {
            options: RequestOptions::of(self),
        }
    }

    /// Waits until this replica has reduced the events of a token. Reads then include your own writes, and never return
    /// a state older than the token.
    ///
    /// The call fails with `Timeout` when the timeout expires, which also happens if an event of the token was
    /// withdrawn. A token of another store is `Invalid`.
    pub fn reach(&self, token: &Token) -> ReachBuilder {
        ReachBuilder {
            options: RequestOptions::of(self),
            token: Value::Bytes(Bytes::new(token.as_bytes())),
        }
    }
}

request_builder! {
    /// A request for a token.
    TokenBuilder {} -> Token
}

impl TokenBuilder {
    async fn ask(self) -> Result<Token, Error> {
        let rows = self
            .options
            .view(views::TOKEN, Path::ROOT, Attributes::new())
            .await?;
        let bytes = rows.first().and_then(|row| row.value.as_ref()?.as_bytes());
        Token::from_bytes(bytes.unwrap_or_default()).map_err(|_| Error::unexpected())
    }
}

request_builder! {
    /// A pending wait for a replica to reach a token. The timeout applies to the whole wait.
    ReachBuilder { token: Value } -> ()
}

impl ReachBuilder {
    async fn ask(self) -> Result<(), Error> {
        let arguments = Attributes::from_iter([(Name::new(views::TOKEN_ARGUMENT)?, self.token)]);
        let options = &self.options;
        let has_reached = async || {
            let rows = options
                .view(views::REACHED, Path::ROOT, arguments.clone())
                .await?;
            let answer = rows.first().and_then(|row| row.value.as_ref()?.as_bool());
            answer.ok_or_else(Error::unexpected)
        };
        let mut has_answered = false;
        let wait = async {
            while !has_reached().await? {
                has_answered = true;
                sleep(REACH_PAUSE).await;
            }
            Ok(())
        };
        if let Ok(ended) = timeout(options.timeout(), wait).await {
            return ended;
        }
        let (store, ms) = (options.handle.address(), options.timeout().as_millis());
        let message = match has_answered {
            true => format!("{store} still lacks events that the token refers to after {ms} ms"),
            false => format!("{store} did not answer within {ms} ms"),
        };
        Err(Refusal::new(RefusalKind::Timeout, message).into())
    }
}

//! `wait`: blocks until a node responds, or an address reaches the expected state.

use dhlrs::{Follower, Watch, WatchEvent};
use dhlrs_bag::formats::text_to_json;
use dhlrs_clock::RetryDelay;
use dhlrs_path::Address;
use dhlrs_wire::{RefusalKind, View};
use futures_util::FutureExt;
use tokio::time::{sleep, timeout};

use crate::client::Client;
use crate::command::WaitArgs;
use crate::error::{Exit, Failure, FailureKind};
use crate::render::NodeView;

/// The initial delay between reads. It doubles after each read.
const PAUSE_MS_MIN: u64 = 10;
const PAUSE_MS_MAX: u64 = 500;
/// The maximum number of characters of a value quoted in a message.
const QUOTED_CHARS_MAX: usize = 80;

/// The result of one read.
enum Found {
    Nothing,
    Bag,
    /// A value or attributes, as `get` prints them.
    Text(String),
}

pub(crate) async fn wait(client: &Client, args: &WaitArgs) -> Result<Exit, Failure> {
    // The client is connected, so the node has already responded.
    let Some(target) = &args.target else {
        return Ok(Exit::Done);
    };
    let address = client.address(target);
    let mut obstacle = "no answer was received".to_owned();
    let waiting = until_wanted(client, &address, args, &mut obstacle);
    if let Ok(result) = timeout(client.time_left(), waiting).await {
        return result;
    }
    let message = format!("{address}: after {:?}, {obstacle}", client.timeout());
    Err(
        Failure::new(FailureKind::Refused(RefusalKind::Timeout), message)
            .hint("check the address with `dhlrs get`, or wait longer with --timeout"),
    )
}

/// Reads until the address reaches the expected state. `obstacle` describes the last result, for the timeout message.
async fn until_wanted(
    client: &Client,
    address: &Address,
    args: &WaitArgs,
    obstacle: &mut String,
) -> Result<Exit, Failure> {
    let mut pause = RetryDelay::new(PAUSE_MS_MIN, PAUSE_MS_MAX);
    let mut watch = None;
    loop {
        match read(client, address).await {
            Ok(found) if found.is_wanted(args) => return Ok(Exit::Done),
            Ok(found) => {
                *obstacle = found.describe();
                let store = client.node().remote(address.store());
                match store
                    .is_resolved(address.path().clone(), client.timeout())
                    .await
                {
                    Ok(false) => watch = after_change(client, address, watch).await,
                    // A resolver computes a new value only on a read, so poll the value instead of watching it.
                    Ok(true) => watch = None,
                    // If the error persists, the next read reports it.
                    Err(_) => {}
                }
            }
            Err(failure) if failure.kind().exit() == Exit::Unreachable => {
                *obstacle = failure.to_string()
            }
            Err(failure) => return Err(failure),
        }
        sleep(pause.advance()).await;
    }
}

/// Waits until the value may have changed since the last read. Returns the watch to reuse in the next call, if one is open.
async fn after_change(client: &Client, address: &Address, watch: Option<Watch>) -> Option<Watch> {
    let store = client.node().remote(address.store());
    let Some(mut watch) = watch else {
        let watch = store
            .watch(Follower::watched_for(address.path()))
            .covering_positions(true)
            .ends_if_away(true);
        return watch.timeout(client.timeout()).await.ok();
    };
    let mut next = Some(watch.next().await);
    while let Some(event) = next {
        event.filter(|event| !matches!(event, WatchEvent::Ended(_)))?;
        next = watch.next().now_or_never();
    }
    Some(watch)
}

async fn read(client: &Client, address: &Address) -> Result<Found, Failure> {
    let store = client.node().remote(address.store());
    let read = store.read(address.path().clone()).depth(0);
    let mut rows = read.view(View::Resolve).timeout(client.timeout()).await?;
    let Some(top) = rows.next().await? else {
        return Ok(Found::Nothing);
    };
    let view = NodeView {
        address,
        value: top.value.as_ref(),
        attributes: &top.attributes,
        changed: top.revision,
        revision: rows.revision(),
    };
    Ok(match view.text() {
        Some(text) => Found::Text(text),
        None if address.path().query().is_some() => Found::Nothing,
        None => Found::Bag,
    })
}

impl Found {
    fn is_wanted(&self, args: &WaitArgs) -> bool {
        match (self, &args.value) {
            (Self::Nothing, _) => args.missing,
            (_, None) => !args.missing,
            (Self::Bag, Some(_)) => false,
            (Self::Text(text), Some(wanted)) => text == wanted,
        }
    }

    fn describe(&self) -> String {
        match self {
            Self::Nothing => "there is nothing".to_owned(),
            Self::Bag => "there is a bag".to_owned(),
            Self::Text(text) => match text.char_indices().nth(QUOTED_CHARS_MAX) {
                Some((end, _)) => format!("the value begins with {}", text_to_json(&text[..end])),
                None => format!("the value prints as {}", text_to_json(text)),
            },
        }
    }
}

//! `wait`: until a node answers, or an address has a wanted state.

use dhlrs_bag::formats::text_to_json;
use dhlrs_clock::RetryDelay;
use dhlrs_path::Address;
use dhlrs_wire::{RefusalKind, View};
use tokio::time::{sleep, timeout};

use crate::{Exit, Failure, FailureKind, client::Client, command::WaitArgs, render::NodeView};

/// The pause after the first read. It doubles after each further one.
const PAUSE_MS_MIN: u64 = 10;
const PAUSE_MS_MAX: u64 = 500;
/// Characters of a value that a message quotes.
const QUOTED_CHARS_MAX: usize = 80;

/// The result of one read.
enum Found {
    Nothing,
    Bag,
    /// A value or attributes, as `get` prints them.
    Text(String),
}

pub(super) async fn wait(client: &Client, args: &WaitArgs) -> Result<Exit, Failure> {
    // The node has answered already: the client is connected.
    let Some(target) = &args.target else {
        return Ok(Exit::Done);
    };
    let address = client.address(target);
    let mut obstacle = "no answer has come".to_owned();
    let polling = poll(client, &address, args, &mut obstacle);
    if let Ok(result) = timeout(client.time_left(), polling).await {
        return result;
    }
    let message = format!("{address}: after {:?}, {obstacle}", client.timeout());
    Err(
        Failure::new(FailureKind::Refused(RefusalKind::Timeout), message)
            .hint("check the address with `dhlrs get`, or wait longer with --timeout"),
    )
}

/// Reads until the address has the wanted state. `obstacle` describes the last read.
///
/// A watch would not do: it cannot begin while the store is unreachable, and that is one of the states to wait out.
async fn poll(
    client: &Client,
    address: &Address,
    args: &WaitArgs,
    obstacle: &mut String,
) -> Result<Exit, Failure> {
    let mut pause = RetryDelay::new(PAUSE_MS_MIN, PAUSE_MS_MAX);
    loop {
        *obstacle = match read(client, address).await {
            Ok(found) if found.is_wanted(args) => return Ok(Exit::Done),
            Ok(found) => found.describe(),
            Err(failure) if failure.kind().exit() == Exit::Unreachable => failure.to_string(),
            Err(failure) => return Err(failure),
        };
        sleep(pause.advance()).await;
    }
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

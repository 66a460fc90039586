//! Moves messages between a WebSocket and its calls.
//!
//! Calls keep running while the client does not read, because they hold permits that other clients need. New messages and long
//! bodies wait instead.

use std::future::poll_fn;
use std::pin::pin;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{Instant, interval_at};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};

use crate::server::socket::calls::Calls;

/// The maximum size of a message from a client.
const SOCKET_MESSAGE_BYTES_MAX: usize = 256 << 10;
/// The interval at which a socket without calls looks whether it must end.
const IDLE_CHECK_PAUSE: Duration = Duration::from_secs(5);
/// A socket without calls is closed after so many checks without a message. Clients close theirs earlier.
const IDLE_CHECKS_MAX: u32 = 12;
/// The buffer is zeroed before each read, so a large one would slow down small calls.
const READ_BUFFER_BYTES: usize = 8 << 10;
const WRITE_BUFFER_BYTES: usize = 32 << 10;

pub(super) async fn serve(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    calls: Calls,
) -> Result<(), Error> {
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BUFFER_BYTES)
        .write_buffer_size(WRITE_BUFFER_BYTES)
        .max_frame_size(Some(SOCKET_MESSAGE_BYTES_MAX))
        .max_message_size(Some(SOCKET_MESSAGE_BYTES_MAX));
    let mut socket = WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await;
    // The greeting tells a client that it has reached a node, and not another server that accepts each handshake.
    socket.send(Message::text("")).await?;
    let mut connection = Connection {
        socket,
        calls,
        idle_checks: 0,
        needs_flush: false,
        owes_pong: false,
    };
    let mut periods = pin!(interval_at(
        Instant::now() + IDLE_CHECK_PAUSE,
        IDLE_CHECK_PAUSE
    ));
    poll_fn(|context| -> Poll<Result<(), Error>> {
        if connection.advance(context)?.is_ready() {
            return Poll::Ready(Ok(()));
        }
        while periods.poll_tick(context).is_ready() {
            if connection.check_idleness() {
                return Poll::Ready(Ok(()));
            }
            periods.reset();
        }
        Poll::Pending
    })
    .await?;
    // Only a client that still reads gets the close frame.
    _ = futures_util::poll!(SinkExt::close(&mut connection.socket));
    Ok(())
}

struct Connection<S> {
    socket: WebSocketStream<S>,
    calls: Calls,
    /// The checks since the last message was received or sent.
    idle_checks: u32,
    needs_flush: bool,
    /// No message is read until the pong is sent. Otherwise pongs would pile up for a client that does not read.
    owes_pong: bool,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Connection<S> {
    /// Returns whether the socket must end.
    fn check_idleness(&mut self) -> bool {
        self.idle_checks = self.idle_checks.saturating_add(1);
        self.calls.is_empty()
            && (self.idle_checks > IDLE_CHECKS_MAX
                || self.calls.api.lasting_connections.exceed_limit())
    }

    /// Does all work that needs no wait. `Ready`: the client has closed the socket.
    fn advance(&mut self, context: &mut Context<'_>) -> Result<Poll<()>, Error> {
        loop {
            // A long body is always ready, so the task must yield to others.
            let Poll::Ready(budget) = tokio::task::coop::poll_proceed(context) else {
                return Ok(Poll::Pending);
            };
            let mut has_moved = false;
            if self.calls.takes_messages()
                && !self.owes_pong
                && let Poll::Ready(message) = self.socket.poll_next_unpin(context)
            {
                match message.transpose()? {
                    Some(Message::Text(text)) => self.calls.receive(text),
                    Some(Message::Ping(_)) => self.owes_pong = true,
                    Some(Message::Pong(_)) => {}
                    _ => return Ok(Poll::Ready(())),
                }
                has_moved = true;
            }
            has_moved |= self.calls.advance(context);
            if self.calls.outbox.has_messages() && self.socket.poll_ready_unpin(context)?.is_ready()
            {
                for message in self.calls.outbox.take() {
                    self.socket.start_send_unpin(message)?;
                }
                self.needs_flush = true;
                has_moved = true;
            }
            if has_moved {
                self.idle_checks = 0;
                budget.made_progress();
                continue;
            }
            if (self.needs_flush || self.owes_pong)
                && self.socket.poll_flush_unpin(context)?.is_ready()
            {
                self.needs_flush = false;
                if std::mem::take(&mut self.owes_pong) {
                    continue;
                }
            }
            return Ok(Poll::Pending);
        }
    }
}

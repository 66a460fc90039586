//! The frames of an established connection, and the detection of dead connections.

use bytes::Bytes;
use dhlrs_clock::Time;

use crate::connection::Phase;
use crate::frame::{self, Frame, FrameError};
use crate::session::Violation;
use crate::{Ending, EndingKind, LinkId, LinkOutput, Links, Party, RETRANSMIT_MS_MAX};

impl Links {
    pub(crate) fn frame(
        &mut self,
        now: Time,
        link: LinkId,
        bytes: Bytes,
        outputs: &mut Vec<LinkOutput>,
    ) {
        let Some(connection) = self.connections.get_mut(&link) else {
            return;
        };
        let is_up = matches!(connection.phase, Phase::Up(_));
        let is_lossy = connection.is_lossy;
        let opened = connection.outbox.seal_mut();
        let bytes = match opened.map(|seal| seal.open(&bytes, is_lossy)) {
            None => bytes,
            Some(Ok(plain)) => plain,
            Some(Err(broken)) => return self.on_broken(now, link, &bytes, broken, outputs),
        };
        let frame = match Frame::decode(&bytes) {
            Ok(frame) => frame,
            Err(err) => return self.malformed(now, link, &err, outputs),
        };
        connection.heard_ms = now.monotonic_ms;
        match frame {
            Frame::Hello(hello) if !is_up => self.on_hello(now, link, bytes, hello, outputs),
            Frame::Key { pattern, message } if !is_up => {
                self.on_key(now, link, bytes, (pattern, &message), outputs);
            }
            Frame::Auth(signature, tenure) if !is_up => {
                self.on_auth(now, link, &signature, tenure, outputs)
            }
            Frame::Bye { kind, message } => {
                let ending = Ending {
                    by: Party::Peer,
                    kind,
                    message,
                };
                outputs.push(LinkOutput::Close { link });
                self.over(now, link, None, ending, outputs);
            }
            _ if !is_up => {
                self.violated(now, link, "received a frame before the greeting", outputs)
            }
            Frame::Hello(_) | Frame::Key { .. } | Frame::Auth(..) => {
                self.greeted_again(now, link, outputs)
            }
            Frame::Data { seq, ack, message } => {
                self.on_data(now, link, seq, ack, message, outputs)
            }
            Frame::Ack { received, credit } => {
                let result = self.with_session(link, |session| {
                    session.on_ack(now.monotonic_ms, received, Some(credit))
                });
                self.after(now, link, result, outputs);
            }
            Frame::Ping => {
                let result = self.with_session(link, |session| {
                    session.acknowledge_at(now.monotonic_ms);
                    Ok(())
                });
                self.after(now, link, result, outputs);
            }
        }
    }

    fn on_data(
        &mut self,
        now: Time,
        link: LinkId,
        seq: u64,
        ack: u64,
        message: Bytes,
        outputs: &mut Vec<LinkOutput>,
    ) {
        let mut is_new = false;
        let result = self.with_session(link, |session| {
            is_new = session.on_data(now.monotonic_ms, seq, ack, message.len())?;
            Ok(())
        });
        if is_new && let Some(peer) = self.connections.get(&link).and_then(|c| c.peer()) {
            outputs.push(LinkOutput::Message {
                peer: peer.clone(),
                message,
            });
        }
        self.after(now, link, result, outputs);
    }

    fn with_session(
        &mut self,
        link: LinkId,
        act: impl FnOnce(&mut crate::session::Session) -> Result<(), Violation>,
    ) -> Result<(), Violation> {
        let Some(connection) = self.connections.get_mut(&link) else {
            return Ok(());
        };
        // Only an established connection gets here, so any frame from the peer answers the last handshake frame.
        connection.repeat = None;
        match connection
            .peer()
            .and_then(|peer| self.sessions.get_mut(peer))
        {
            Some(session) => act(session),
            None => Ok(()),
        }
    }

    fn after(
        &mut self,
        now: Time,
        link: LinkId,
        result: Result<(), Violation>,
        outputs: &mut Vec<LinkOutput>,
    ) {
        match result {
            Ok(()) => self.pump(now, link, outputs),
            Err(violation) => {
                self.violated(now, link, &violation.to_string(), outputs);
                self.pump(now, link, outputs);
            }
        }
    }

    /// Handles a handshake frame on an established connection: the peer resends such frames if the transport may lose them.
    fn greeted_again(&mut self, now: Time, link: LinkId, outputs: &mut Vec<LinkOutput>) {
        if !self.connections.get(&link).is_some_and(|c| c.is_lossy) {
            return self.violated(now, link, "a second greeting", outputs);
        }
        let Some(connection) = self.connections.get_mut(&link) else {
            return;
        };
        if let Some(session) = connection
            .peer()
            .and_then(|peer| self.sessions.get_mut(peer))
        {
            session.acknowledge_at(now.monotonic_ms);
        }
        self.pump(now, link, outputs);
    }

    /// Handles a violation of the protocol. If the transport may lose or duplicate frames, the connection is kept.
    pub(crate) fn violated(
        &mut self,
        now: Time,
        link: LinkId,
        rule: &str,
        outputs: &mut Vec<LinkOutput>,
    ) {
        let Some(connection) = self.connections.get(&link) else {
            return;
        };
        self.counters.violations += 1;
        if !connection.is_lossy {
            self.end_as(now, link, None, EndingKind::Violation, rule, outputs);
        }
    }

    fn malformed(
        &mut self,
        now: Time,
        link: LinkId,
        err: &FrameError,
        outputs: &mut Vec<LinkOutput>,
    ) {
        self.counters.malformed += 1;
        if !self.connections.get(&link).is_some_and(|c| c.is_lossy) {
            self.end_as(
                now,
                link,
                None,
                EndingKind::Malformed,
                &err.to_string(),
                outputs,
            );
        }
    }

    /// Handles the timer of a connection.
    pub(crate) fn connection_due(
        &mut self,
        now: Time,
        link: LinkId,
        outputs: &mut Vec<LinkOutput>,
    ) {
        let Some(connection) = self.connections.get_mut(&link) else {
            return;
        };
        let now_ms = now.monotonic_ms;
        let silence_ms_max = self.config.silence_ms_max;
        let handshake_ms_max = crate::connection::handshake_ms_max(&self.config, connection.medium);
        match &connection.phase {
            Phase::Handshake(handshake) if handshake.deadline_ms <= now_ms => {
                let message = format!("no greeting received within {handshake_ms_max} ms");
                return self.end_as(now, link, None, EndingKind::Silent, &message, outputs);
            }
            Phase::Up(_) if connection.is_slow() => {}
            Phase::Up(_) if connection.heard_ms + silence_ms_max <= now_ms => {
                let message = format!("nothing received for {silence_ms_max} ms");
                return self.end_as(now, link, None, EndingKind::Silent, &message, outputs);
            }
            Phase::Up(_) if connection.question_ms(&self.config) <= now_ms => {
                self.ask(now, link, outputs)
            }
            _ => {}
        }
        let Some(connection) = self.connections.get_mut(&link) else {
            return;
        };
        if let Some(repeat) = connection
            .repeat
            .as_mut()
            .filter(|repeat| repeat.due_ms <= now_ms)
        {
            repeat.wait_ms = (repeat.wait_ms * 2).min(RETRANSMIT_MS_MAX);
            repeat.due_ms = now_ms + repeat.wait_ms;
            for frame in &repeat.frames {
                if connection.outbox.takes_control() {
                    connection.outbox.put(frame.clone(), outputs);
                }
            }
        }
        self.pump(now, link, outputs);
    }

    /// Pings the peer. Any frame from the peer counts as an answer.
    pub(crate) fn ask(&mut self, now: Time, link: LinkId, outputs: &mut Vec<LinkOutput>) {
        let Some(connection) = self.connections.get_mut(&link) else {
            return;
        };
        connection.asked_ms = now.monotonic_ms;
        if connection.outbox.takes_control() {
            connection.outbox.put(frame::ping(), outputs);
        }
    }
}

//! The KEY frames, which are sent between the greetings and the proofs of an encrypted connection.

use bytes::Bytes;
use dhlrs_clock::Time;
use dhlrs_identity::Signer;

use crate::connection::{Connection, Phase, Repeat};
use crate::frame::{self, PATTERN_NN};
use crate::handshake::{Claim, Role, Sealing};
use crate::noise::{self, Initiator};
use crate::seal::Broken;
use crate::{EndingKind, KeyTenure, LinkId, LinkOutput, Links};

const SECRET_CONTEXT: &str = "dhlrs link noise ephemeral secret";

impl Links {
    /// Sends the connecting side's KEY, after both greetings have agreed on link encryption.
    pub(crate) fn send_key(&mut self, now: Time, link: LinkId, outputs: &mut Vec<LinkOutput>) {
        let secret = self.ephemeral_secret();
        let Some(connection) = self.connections.get_mut(&link) else {
            return;
        };
        if let Err(error) = begin(connection, secret, now, outputs) {
            self.noise_failed(now, link, &error, outputs);
        }
        self.arm(link);
    }

    /// Handles the peer's KEY frame. `frame` is the whole frame.
    pub(crate) fn on_key(
        &mut self,
        now: Time,
        link: LinkId,
        frame: Bytes,
        (pattern, message): (u8, &[u8]),
        outputs: &mut Vec<LinkOutput>,
    ) {
        let secret = self.ephemeral_secret();
        let Some(connection) = self.connections.get_mut(&link) else {
            return;
        };
        let Phase::Handshake(handshake) = &connection.phase else {
            return;
        };
        let outcome = match handshake.sealing {
            Sealing::Plain | Sealing::Agreed { .. } => {
                return self.violated(
                    now,
                    link,
                    "received an unexpected key-exchange message",
                    outputs,
                );
            }
            _ if pattern != PATTERN_NN => {
                let why = format!("the key-exchange pattern {pattern} is not supported here");
                return self.end_as(now, link, None, EndingKind::Denied, &why, outputs);
            }
            Sealing::AwaitsFirst => respond(
                connection,
                secret,
                frame,
                message,
                &*self.signer,
                self.config.tenure,
                outputs,
            ),
            Sealing::AwaitsSecond(_) => finish(connection, frame, message),
        };
        if let Err(error) = outcome {
            self.noise_failed(now, link, &error, outputs);
        }
    }

    /// Handles a frame that fails decryption.
    pub(crate) fn on_broken(
        &mut self,
        now: Time,
        link: LinkId,
        frame: &Bytes,
        broken: Broken,
        outputs: &mut Vec<LinkOutput>,
    ) {
        let Some(connection) = self.connections.get_mut(&link) else {
            return;
        };
        let is_repeated_key = matches!(
            &connection.phase,
            Phase::Handshake(handshake) if handshake.sealing.has_taken(frame)
        );
        match broken {
            _ if !connection.is_lossy => {
                self.counters.malformed += 1;
                let why = broken.to_string();
                self.end_as(now, link, None, EndingKind::Malformed, &why, outputs);
            }
            _ if is_repeated_key => connection.answer_again(outputs),
            Broken::OutOfTurn => {}
            Broken::NotSealed | Broken::Altered => self.counters.malformed += 1,
        }
    }

    fn noise_failed(
        &mut self,
        now: Time,
        link: LinkId,
        error: &snow::Error,
        outputs: &mut Vec<LinkOutput>,
    ) {
        self.counters.malformed += 1;
        if self.connections.get(&link).is_some_and(|c| !c.is_lossy) {
            let why = format!("a greeting or a key was altered in transit: {error}");
            self.end_as(now, link, None, EndingKind::Malformed, &why, outputs);
        }
    }

    /// Derives a new secret. It uses a separate derivation context, because the public nonces of greetings are derived
    /// from the same entropy.
    fn ephemeral_secret(&mut self) -> [u8; 32] {
        self.nonces += 1;
        let mut hasher = blake3::Hasher::new_derive_key(SECRET_CONTEXT);
        hasher.update(&self.entropy);
        hasher.update(&self.nonces.to_le_bytes());
        hasher.finalize().into()
    }
}

fn begin(
    connection: &mut Connection,
    secret: [u8; 32],
    now: Time,
    outputs: &mut Vec<LinkOutput>,
) -> Result<(), snow::Error> {
    let Phase::Handshake(handshake) = &mut connection.phase else {
        return Ok(());
    };
    // Even if Noise fails, no unencrypted proof of identity is valid from here on.
    handshake.sealing = Sealing::AwaitsSecond(None);
    let Some(greetings) = handshake.transcript(Role::Connecting) else {
        return Ok(());
    };
    let (initiator, first) = Initiator::begin(secret, greetings)?;
    handshake.sealing = Sealing::AwaitsSecond(Some(initiator));
    let key = frame::key(&first);
    connection.outbox.put(key.clone(), outputs);
    if connection.is_lossy {
        connection.repeat = Some(Repeat::new(vec![key], now.monotonic_ms));
    }
    Ok(())
}

/// Answers Noise's first message with the second one, and with the encrypted proof.
fn respond(
    connection: &mut Connection,
    secret: [u8; 32],
    frame: Bytes,
    first: &[u8],
    signer: &dyn Signer,
    tenure: KeyTenure,
    outputs: &mut Vec<LinkOutput>,
) -> Result<(), snow::Error> {
    let Phase::Handshake(handshake) = &mut connection.phase else {
        return Ok(());
    };
    let Some(greetings) = handshake.transcript(Role::Accepting) else {
        return Ok(());
    };
    let (seal, second) = noise::respond(secret, greetings, first)?;
    let proof = Claim::Seal(seal.handshake_hash()).prove(Role::Accepting, tenure, signer);
    handshake.sealing = Sealing::agreed(&seal, frame);
    connection.outbox.seal_with(seal);
    connection.answer(vec![frame::key(&second), proof], outputs);
    Ok(())
}

/// Handles Noise's second message.
fn finish(connection: &mut Connection, frame: Bytes, second: &[u8]) -> Result<(), snow::Error> {
    let Phase::Handshake(handshake) = &mut connection.phase else {
        return Ok(());
    };
    let Sealing::AwaitsSecond(awaiting) = &mut handshake.sealing else {
        return Ok(());
    };
    let Some(mut initiator) = awaiting.take() else {
        return Ok(());
    };
    if let Err(error) = initiator.read(second) {
        // On a channel that may lose frames, the genuine message may still arrive.
        *awaiting = Some(initiator);
        return Err(error);
    }
    let seal = initiator.finish()?;
    handshake.sealing = Sealing::agreed(&seal, frame);
    connection.outbox.seal_with(seal);
    Ok(())
}

//! The Noise handshake. The caller supplies the ephemeral secret, so the link needs no random source.

use core::fmt;

use snow::params::{CipherChoice, DHChoice, HashChoice};
use snow::resolvers::{CryptoResolver, DefaultResolver};
use snow::types::{Cipher, Dh, Hash, Random};
use snow::{Builder, Error, HandshakeState};

use crate::handshake::Transcript;
use crate::seal::Seal;

const PROTOCOL: &str = "Noise_NN_25519_ChaChaPoly_SHA256";

/// Maximum size in bytes of a handshake message: an ephemeral key, and the tag of the empty payload.
const MESSAGE_BYTES_MAX: usize = 48;

/// The connecting side after Noise's first message.
pub(crate) struct Initiator(Box<HandshakeState>);

impl Initiator {
    /// Begins the handshake, and returns its first message.
    pub(crate) fn begin(secret: [u8; 32], greetings: Transcript) -> Result<(Self, Vec<u8>), Error> {
        let prologue = greetings.hashes();
        let mut state = builder(secret, &prologue)?.build_initiator()?;
        let first = write(&mut state)?;
        Ok((Self(Box::new(state)), first))
    }

    /// Processes the second message. After an error, another message can be tried.
    pub(crate) fn read(&mut self, second: &[u8]) -> Result<(), Error> {
        self.0.read_message(second, &mut []).map(drop)
    }

    /// Completes the handshake after a successful [`read`](Self::read).
    pub(crate) fn finish(self) -> Result<Seal, Error> {
        Seal::new(*self.0)
    }
}

impl fmt::Debug for Initiator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Initiator")
    }
}

/// Runs the accepting side's whole handshake: processes the first message, and returns the second message.
pub(crate) fn respond(
    secret: [u8; 32],
    greetings: Transcript,
    first: &[u8],
) -> Result<(Seal, Vec<u8>), Error> {
    let prologue = greetings.hashes();
    let mut state = builder(secret, &prologue)?.build_responder()?;
    state.read_message(first, &mut [])?;
    let second = write(&mut state)?;
    Ok((Seal::new(state)?, second))
}

fn builder(secret: [u8; 32], prologue: &[u8]) -> Result<Builder<'_>, Error> {
    Builder::with_resolver(PROTOCOL.parse()?, Box::new(Ephemeral(secret))).prologue(prologue)
}

fn write(state: &mut HandshakeState) -> Result<Vec<u8>, Error> {
    let mut message = vec![0; MESSAGE_BYTES_MAX];
    let bytes = state.write_message(&[], &mut message)?;
    message.truncate(bytes);
    Ok(message)
}

/// The secret of one ephemeral key, as `snow`'s source of random bytes. The pattern NN draws random bytes once per
/// side.
struct Ephemeral([u8; 32]);

impl Random for Ephemeral {
    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Error> {
        let bytes: &mut [u8; 32] = bytes.try_into().map_err(|_| Error::Rng)?;
        *bytes = self.0;
        Ok(())
    }
}

impl CryptoResolver for Ephemeral {
    fn resolve_rng(&self) -> Option<Box<dyn Random>> {
        Some(Box::new(Self(self.0)))
    }

    fn resolve_dh(&self, choice: &DHChoice) -> Option<Box<dyn Dh>> {
        DefaultResolver.resolve_dh(choice)
    }

    fn resolve_hash(&self, choice: &HashChoice) -> Option<Box<dyn Hash>> {
        DefaultResolver.resolve_hash(choice)
    }

    fn resolve_cipher(&self, choice: &CipherChoice) -> Option<Box<dyn Cipher>> {
        DefaultResolver.resolve_cipher(choice)
    }
}

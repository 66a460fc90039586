//! The handshake data that both sides of a new connection sign.

use std::sync::Arc;

use bytes::Bytes;
use dhlrs_identity::{Domain, Signature, Signer, Verifier, VerifyError};

use crate::frame::{self, Hello, Resume};
use crate::noise::Initiator;
use crate::seal::Seal;
use crate::{KeyTenure, Peer};

/// The domain of handshake signatures. A signature for another purpose is invalid here.
const DOMAIN: Domain = Domain::new("dhlrs link 1 auth");
/// The domain of the signatures on an encrypted connection.
const SEAL_DOMAIN: Domain = Domain::new("dhlrs link noise auth");
const SESSION_CONTEXT: &str = "dhlrs link 1 session id";

/// A connection whose sides have not proven their identity yet.
#[derive(Debug)]
pub(crate) struct Handshake {
    pub(crate) deadline_ms: u64,
    pub(crate) ours: Option<Greeting>,
    pub(crate) theirs: Option<Theirs>,
    /// The session that both greetings agree to resume. `None`: a new session begins.
    pub(crate) agreed: Option<Resume>,
    pub(crate) sealing: Sealing,
}

/// The state of the key exchange.
#[derive(Debug)]
pub(crate) enum Sealing {
    /// The greetings are still incomplete, or did not agree on link encryption.
    Plain,
    /// The accepting side waits for Noise's first message.
    AwaitsFirst,
    /// The connecting side waits for Noise's second message. `None`: Noise has failed permanently.
    AwaitsSecond(Option<Initiator>),
    /// The key exchange is complete, and the outbox holds the cipher state.
    Agreed {
        handshake_hash: [u8; 32],
        /// The peer's KEY frame.
        their_key: Bytes,
    },
}

/// The data that both sides sign to prove their identity.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Claim {
    /// Both greetings, on a connection without link encryption.
    Greetings(Transcript),
    /// The hash of Noise's handshake, which covers both greetings too.
    Seal([u8; 32]),
}

#[derive(Debug)]
pub(crate) struct Greeting {
    pub(crate) frame: Bytes,
    pub(crate) resume: Option<Resume>,
}

#[derive(Debug)]
pub(crate) struct Theirs {
    pub(crate) frame: Bytes,
    pub(crate) hello: Box<Hello>,
    pub(crate) peer: Arc<Peer>,
}

/// The hashes of both greetings as they were sent and received. The connecting side's hash comes first.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Transcript {
    connecting: blake3::Hash,
    accepting: blake3::Hash,
}

/// The side that signs. The role is part of the signed bytes, so that a peer cannot send our own signature back as its
/// proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Connecting = 0,
    Accepting = 1,
}

impl Role {
    pub(crate) const fn other(self) -> Self {
        match self {
            Self::Connecting => Self::Accepting,
            Self::Accepting => Self::Connecting,
        }
    }
}

impl Sealing {
    pub(crate) const fn agreed(seal: &Seal, their_key: Bytes) -> Self {
        Self::Agreed {
            handshake_hash: seal.handshake_hash(),
            their_key,
        }
    }

    /// Whether this is the KEY frame that established link encryption.
    pub(crate) fn has_taken(&self, frame: &Bytes) -> bool {
        matches!(self, Self::Agreed { their_key, .. } if their_key == frame)
    }
}

impl Handshake {
    pub(crate) const fn new(deadline_ms: u64) -> Self {
        Self {
            deadline_ms,
            ours: None,
            theirs: None,
            agreed: None,
            sealing: Sealing::Plain,
        }
    }

    /// The data to sign and to verify. `None`: a greeting or a key is still missing.
    pub(crate) fn claim(&self, role: Role) -> Option<Claim> {
        match self.sealing {
            Sealing::Plain => self.transcript(role).map(Claim::Greetings),
            Sealing::AwaitsFirst | Sealing::AwaitsSecond(_) => None,
            Sealing::Agreed { handshake_hash, .. } => Some(Claim::Seal(handshake_hash)),
        }
    }

    pub(crate) fn transcript(&self, role: Role) -> Option<Transcript> {
        let ours = blake3::hash(&self.ours.as_ref()?.frame);
        let theirs = blake3::hash(&self.theirs.as_ref()?.frame);
        Some(match role {
            Role::Connecting => Transcript {
                connecting: ours,
                accepting: theirs,
            },
            Role::Accepting => Transcript {
                connecting: theirs,
                accepting: ours,
            },
        })
    }
}

impl Transcript {
    /// Returns both hashes, concatenated.
    pub(crate) fn hashes(&self) -> Vec<u8> {
        [*self.connecting.as_bytes(), *self.accepting.as_bytes()].concat()
    }

    pub(crate) fn session_id(&self) -> [u8; 16] {
        let mut id = [0; 16];
        blake3::Hasher::new_derive_key(SESSION_CONTEXT)
            .update(&self.hashes())
            .finalize_xof()
            .fill(&mut id);
        id
    }
}

impl Claim {
    /// Returns the AUTH frame.
    pub(crate) fn prove(&self, role: Role, tenure: KeyTenure, signer: &dyn Signer) -> Bytes {
        let (domain, bytes) = self.signed(role, tenure);
        frame::auth(&signer.sign(domain, &bytes), tenure)
    }

    pub(crate) fn verify(
        &self,
        role: Role,
        peer: &Peer,
        (signature, tenure): (&Signature, KeyTenure),
        verifier: &dyn Verifier,
    ) -> Result<(), VerifyError> {
        let (domain, bytes) = self.signed(role, tenure);
        verifier.verify(&peer.key, domain, &bytes, signature)
    }

    fn signed(&self, role: Role, tenure: KeyTenure) -> (&'static Domain, Vec<u8>) {
        let (domain, hashes) = match self {
            Self::Greetings(greetings) => (&DOMAIN, greetings.hashes()),
            Self::Seal(handshake_hash) => (&SEAL_DOMAIN, handshake_hash.to_vec()),
        };
        let tenure = match tenure {
            KeyTenure::Ephemeral => vec![0],
            KeyTenure::Lasting => vec![1],
            KeyTenure::Rotating(other) => [&[2], &other.as_bytes()[..]].concat(),
        };
        (domain, [vec![role as u8], hashes, tenure].concat())
    }
}

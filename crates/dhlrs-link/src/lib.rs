//! Internal to dhlrs: this crate promises no stable interface.
//!
//! A reliable link to one peer. It authenticates the peer and delivers messages in order and without duplicates, even across
//! reconnections.
//!
//! [`Links`] is a sans-IO state machine for all links of one process. It accepts inputs and returns instructions for a
//! driver, which handles sockets and timers.
//!
//! ```
//! use std::sync::Arc;
//! use dhlrs_clock::Time;
//! use dhlrs_identity::{Ed25519Signer, Ed25519Verifier, SecretKey};
//! use dhlrs_link::{Config, LinkId, LinkInput, LinkOutput, Links, Medium, Side};
//!
//! let (alice, bob) = (Links::new(config("a/main")?, signer(1), Arc::new(Ed25519Verifier), [1; 32]),
//!                     Links::new(config("b/main")?, signer(2), Arc::new(Ed25519Verifier), [2; 32]));
//! let mut both = [alice, bob];
//! let (now, link) = (Time::default(), LinkId::new(1));
//! let stream = dhlrs_link::ChannelProperties {
//!     frame_bytes_max: 1 << 20, ordered: true, reliable: true,
//!     acknowledged: false, replay: false, encrypted: false, point_to_point: true,
//! };
//!
//! // A simulated wire: deliver frames in both directions until neither side has more to send.
//! let mut todo = vec![
//!     (0, LinkInput::Opened { link, capability: stream.clone(), side: Side::connected(), medium: Medium::Local }),
//!     (1, LinkInput::Opened { link, capability: stream, side: Side::Accepted { open: true }, medium: Medium::Local }),
//! ];
//! let mut story = Vec::new();
//! while !todo.is_empty() {
//!     for (at, input) in std::mem::take(&mut todo) {
//!         let mut outputs = Vec::new();
//!         both[at].handle(now, input, &mut outputs);
//!         for output in outputs {
//!             match output {
//!                 LinkOutput::Send { link, frame } => {
//!                     todo.push((1 - at, LinkInput::Frame { link, bytes: frame }));
//!                     todo.push((at, LinkInput::Sent { link, frames: 1 }));
//!                 }
//!                 LinkOutput::Up { peer, .. } => {
//!                     story.push(format!("up: {}", peer.name));
//!                     if at == 0 {
//!                         let mut more = Vec::new();
//!                         both[0].send(now, &peer, "hello".into(), &mut more)?;
//!                         for output in more {
//!                             let LinkOutput::Send { link, frame } = output else { continue };
//!                             todo.push((1, LinkInput::Frame { link, bytes: frame }));
//!                         }
//!                     }
//!                 }
//!                 LinkOutput::Message { message, .. } => story.push(format!("got {message:?}")),
//!                 _ => {}
//!             }
//!         }
//!     }
//! }
//! assert_eq!(story, ["up: b/main", "up: a/main", "got b\"hello\""]);
//!
//! fn config(name: &str) -> Result<Config, dhlrs_path::ParsePathError> {
//!     Ok(Config::new(name.parse()?))
//! }
//! fn signer(seed: u8) -> Arc<Ed25519Signer> {
//!     Arc::new(Ed25519Signer::new(SecretKey::from_bytes([seed; 32])))
//! }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! A connection is encrypted, unless it stays within one machine. Link
//! encryption, called `seal` in the code, uses the Noise protocol, and both sides sign the key exchange.
//!
//! A link covers one hop. Multi-hop requests between stores have their own sessions in `dhlrs-store`, and `dhlrs-wire`
//! defines the content of messages. A link does not fragment messages or share a channel between peers. The link
//! rejects a channel that would require fragmenting or sharing, and reports each missing property.

mod admission;
mod channel_properties;
mod close_reason;
mod config;
mod connection;
mod counters;
mod error;
mod exchange;
mod frame;
mod greeting;
mod handshake;
mod io;
mod key_exchange;

mod links;
mod medium;
mod noise;
mod offer;
mod outbox;
mod peer;
mod seal;
mod session;
mod tenure;
mod traffic;
mod version;

pub use admission::{Admission, Approach, NOT_LISTED};
pub use channel_properties::ChannelProperties;
pub use close_reason::{Ending, EndingKind, Party};
pub use config::{
    CREDIT_BYTES_MAX, CREDIT_FRAMES_MAX, Config, FRAME_BYTES_MAX, HANDSHAKES_MAX, LINK_BYTES_MAX,
    LINK_FRAMES_MAX, MESSAGE_BYTES_MAX, SESSION_BYTES_MAX, SESSION_MESSAGES_MAX,
};
pub use counters::Counters;
pub use error::SendError;
pub use io::{LinkInput, LinkOutput, Side};
pub use links::Links;
pub use medium::Medium;
pub use peer::{LinkId, Peer};
pub use tenure::KeyTenure;
pub use version::VERSION;

pub use config::{
    ACK_DELAY_MS_MAX, IN_FLIGHT_FRAMES_LOSSY_MAX, RETRANSMIT_MS_MAX, RETRANSMIT_MS_MIN,
    SESSION_SHARE_BYTES, SESSIONS_BYTES_MAX,
};
pub use traffic::Traffic;

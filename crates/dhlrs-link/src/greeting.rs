//! The handshake of a connection: both sides send HELLO and AUTH.
//!
//! The connecting side greets first, and may offer to resume a session. The accepting side answers with its own
//! greeting, which accepts or declines the offer, and with its proof of identity. The connecting side checks the proof
//! and sends its own proof. If the greetings agree on link encryption, the key exchange comes before the proofs.

use std::sync::Arc;

use bytes::Bytes;
use dhlrs_clock::Time;
use dhlrs_identity::Signature;

use crate::connection::{Phase, Repeat};
use crate::frame::{self, Credit, Hello, Resume};
use crate::handshake::{Greeting, Handshake, Role, Sealing, Theirs};

use crate::session::Session;
use crate::{
    CREDIT_BYTES_MAX, CREDIT_FRAMES_MAX, EndingKind, KeyTenure, LinkId, LinkOutput, Links, Medium,
    NOT_LISTED, Peer, Side, offer, version,
};

/// The reason why a greeting is refused.
struct Refusal {
    kind: EndingKind,
    message: String,
    /// The peer, if it has proven its identity, or has claimed the wrong key.
    peer: Option<Arc<Peer>>,
}

impl Refusal {
    fn new(kind: EndingKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            peer: None,
        }
    }

    fn of(self, peer: &Arc<Peer>) -> Self {
        Self {
            peer: Some(peer.clone()),
            ..self
        }
    }
}

impl Links {
    /// Sends the greeting of the connecting side, as soon as the channel is open.
    pub(crate) fn greet_first(&mut self, now: Time, link: LinkId, outputs: &mut Vec<LinkOutput>) {
        let Some(Side::Connected { last, .. }) = self.connections.get(&link).map(|c| &c.side)
        else {
            return;
        };
        let offered = last.clone();
        let session = offered
            .and_then(|peer| self.sessions.get_mut(&peer))
            .filter(|session| session.link().is_none());
        let (resume, credit) = match session {
            Some(session) => (Some(session.resume()), session.credit()),
            None => (None, full_credit()),
        };
        let frame = self.hello(now, link, resume, credit);
        let Some(connection) = self.connections.get_mut(&link) else {
            return;
        };
        let is_lossy = connection.is_lossy;
        let Phase::Handshake(handshake) = &mut connection.phase else {
            return;
        };
        handshake.ours = Some(Greeting {
            frame: frame.clone(),
            resume,
        });
        connection.outbox.put(frame.clone(), outputs);
        if is_lossy {
            connection.repeat = Some(Repeat::new(vec![frame], now.monotonic_ms));
        }
    }

    pub(crate) fn on_hello(
        &mut self,
        now: Time,
        link: LinkId,
        bytes: Bytes,
        hello: Box<Hello>,
        outputs: &mut Vec<LinkOutput>,
    ) {
        let Some(connection) = self.connections.get_mut(&link) else {
            return;
        };
        let Phase::Handshake(handshake) = &connection.phase else {
            return;
        };
        if let Some(theirs) = &handshake.theirs {
            if theirs.frame != bytes {
                self.violated(
                    now,
                    link,
                    "received a second greeting that differs from the first",
                    outputs,
                );
            } else {
                connection.answer_again(outputs);
            }
            return;
        }
        let theirs = match self.judge(link, bytes, hello) {
            Ok(theirs) => theirs,
            Err(refusal) => return self.refuse(now, link, refusal, outputs),
        };
        let Some(connection) = self.connections.get_mut(&link) else {
            return;
        };
        let role = connection.role();
        let Phase::Handshake(handshake) = &mut connection.phase else {
            return;
        };
        match role {
            Role::Connecting => {
                handshake.agreed = theirs.hello.resume;
                let seals = offer::seals(connection.medium, &theirs.hello.nonce);
                handshake.theirs = Some(theirs);
                if seals {
                    self.send_key(now, link, outputs);
                }
            }
            Role::Accepting => self.answer(now, link, theirs, outputs),
        }
    }

    /// Checks a greeting before the peer has proven its identity.
    fn judge(&self, link: LinkId, frame: Bytes, hello: Box<Hello>) -> Result<Theirs, Refusal> {
        let name = hello.name.parse().map_err(|err| {
            Refusal::new(
                EndingKind::Malformed,
                format!("invalid process name: {err}"),
            )
        })?;
        let peer = Arc::new(Peer {
            key: hello.key,
            name,
        });
        if let Some(message) = version::mismatch(&self.us.name, &peer.name, &hello.incarnation) {
            return Err(Refusal::new(EndingKind::Version, message));
        }
        if peer.name == self.us.name {
            return Err(match peer.key == self.us.key {
                true if hello.incarnation != self.incarnation => {
                    Refusal::new(EndingKind::Myself, crate::close_reason::TWIN)
                }
                true => Refusal::new(EndingKind::Myself, "this process connected to itself"),
                false => denied(&peer, "the peer has the same name as this process"),
            });
        }
        let Some(connection) = self.connections.get(&link) else {
            return Err(Refusal::new(EndingKind::Lost, "the connection was lost"));
        };
        if let Side::Connected { keys, .. } = &connection.side
            && let Some(expected) = keys.first().filter(|_| !keys.contains(&peer.key))
        {
            let message = format!("key {} answered, expected {expected}", peer.key);
            return Err(Refusal::new(EndingKind::WrongKey, message).of(&peer));
        }
        if let Some(reason) = self.config.admission.denies(&peer, connection.approach()) {
            return Err(self.not_admitted(&peer, reason));
        }
        if connection.needs_listing && !self.config.admission.lists(&peer.key) {
            return Err(self.not_admitted(&peer, NOT_LISTED));
        }
        if self.name_is_taken(&peer) {
            return Err(denied(&peer, "another key is connected under the name"));
        }
        Ok(Theirs { frame, hello, peer })
    }

    fn not_admitted(&self, peer: &Peer, reason: &str) -> Refusal {
        if !self.config.admission.is_provisional {
            return denied(peer, reason);
        }
        // A client gives up after a denial.
        Refusal::new(
            EndingKind::Done,
            "this member has not caught up with the rights of its cluster",
        )
    }

    /// Sends the greeting of the accepting side. The proof of identity follows at once, unless keys are exchanged
    /// first.
    fn answer(&mut self, now: Time, link: LinkId, theirs: Theirs, outputs: &mut Vec<LinkOutput>) {
        let offered = theirs.hello.resume;
        let session = self.sessions.get_mut(&theirs.peer).filter(|session| {
            *session.peer_incarnation() == theirs.hello.incarnation
                && offered.is_some_and(|offered| offered.session == session.resume().session)
        });
        let (resume, credit) = match session {
            Some(session) => (Some(session.resume()), session.credit()),
            None => (None, full_credit()),
        };
        let frame = self.hello(now, link, resume, credit);
        let Some(connection) = self.connections.get_mut(&link) else {
            return;
        };
        let Phase::Handshake(handshake) = &mut connection.phase else {
            return;
        };
        if offer::seals(connection.medium, &theirs.hello.nonce) {
            handshake.sealing = Sealing::AwaitsFirst;
        }
        handshake.theirs = Some(theirs);
        handshake.ours = Some(Greeting {
            frame: frame.clone(),
            resume,
        });
        handshake.agreed = resume;
        let claim = handshake.claim(Role::Accepting);
        let proof =
            claim.map(|claim| claim.prove(Role::Accepting, self.config.tenure, &*self.signer));
        connection.answer([frame].into_iter().chain(proof).collect(), outputs);
    }

    pub(crate) fn on_auth(
        &mut self,
        now: Time,
        link: LinkId,
        signature: &Signature,
        tenure: KeyTenure,
        outputs: &mut Vec<LinkOutput>,
    ) {
        let Some(connection) = self.connections.get(&link) else {
            return;
        };
        let Phase::Handshake(handshake) = &connection.phase else {
            return;
        };
        let role = connection.role();
        let (Some(claim), Some(theirs)) = (handshake.claim(role), &handshake.theirs) else {
            return self.violated(
                now,
                link,
                "received a proof before the greeting or the key",
                outputs,
            );
        };
        let peer = theirs.peer.clone();
        if let Err(err) = claim.verify(role.other(), &peer, (signature, tenure), &*self.verifier) {
            self.counters.bad_signatures += 1;
            if connection.is_lossy {
                return;
            }
            return self.refuse(
                now,
                link,
                Refusal::new(EndingKind::BadSignature, err.to_string()),
                outputs,
            );
        }
        if let Err(refusal) = self.establish(now, link, tenure, outputs) {
            self.refuse(now, link, refusal.of(&peer), outputs);
        }
    }

    /// Attaches a connection to its session. Both sides have proven their identity, or will do so with the next frame.
    fn establish(
        &mut self,
        now: Time,
        link: LinkId,
        tenure: KeyTenure,
        outputs: &mut Vec<LinkOutput>,
    ) -> Result<(), Refusal> {
        let gone = || Refusal::new(EndingKind::Lost, "the connection was lost");
        let connection = self.connections.get_mut(&link).ok_or_else(gone)?;
        let role = connection.role();
        let Phase::Handshake(handshake) = &connection.phase else {
            return Err(gone());
        };
        let transcript = handshake.transcript(role).ok_or_else(gone)?;
        let claim = handshake.claim(role).ok_or_else(gone)?;
        let theirs = handshake.theirs.as_ref().ok_or_else(gone)?;
        let (peer, hello) = (theirs.peer.clone(), theirs.hello.clone());
        let resume = agreed(handshake, role)?;

        self.make_way(now, link, &peer, &hello, resume, outputs)?;
        let connection = self.connections.get_mut(&link).ok_or_else(gone)?;
        let is_lossy = connection.is_lossy;
        let session = self
            .sessions
            .entry(peer.clone())
            .or_insert_with(|| Session::new(transcript.session_id(), hello.incarnation, tenure));
        self.names.insert(peer.name.clone(), peer.clone());
        let received = resume.map_or(0, |resume| resume.received);
        let connected_by_us = role == Role::Connecting;
        let now_ms = now.monotonic_ms;
        if let Err(violation) = session.attach(
            now_ms,
            link,
            connected_by_us,
            is_lossy,
            received,
            hello.credit,
        ) {
            self.counters.violations += 1;
            self.lose_session(&peer, outputs);
            return Err(Refusal::new(EndingKind::Violation, violation.to_string()));
        }
        connection.phase = Phase::Up(peer.clone());
        connection.repeat = None;
        if connected_by_us {
            let proof = claim.prove(role, self.config.tenure, &*self.signer);
            connection.outbox.put(proof.clone(), outputs);
            if is_lossy {
                connection.repeat = Some(Repeat::new(vec![proof], now.monotonic_ms));
            }
        } else if is_lossy {
            // Tells the peer that its proof has arrived.
            session.acknowledge_at(now.monotonic_ms);
        }
        let resumed = resume.is_some();
        let clock_ms = hello.clock_ms;
        outputs.push(LinkOutput::Up {
            link,
            peer,
            clock_ms,
            resumed,
        });
        self.pump(now, link, outputs);
        Ok(())
    }

    /// Ends an older connection or session with the same peer, so that the new connection can take over. Refuses the
    /// new connection if the older connection must stay.
    fn make_way(
        &mut self,
        now: Time,
        link: LinkId,
        peer: &Arc<Peer>,
        hello: &Hello,
        resume: Option<Resume>,
        outputs: &mut Vec<LinkOutput>,
    ) -> Result<(), Refusal> {
        if self.name_is_taken(peer) {
            return Err(denied(peer, "another key is connected under the name"));
        }
        if let Some(other) = self
            .names
            .get(&peer.name)
            .filter(|other| *other != peer)
            .cloned()
        {
            self.lose_session(&other, outputs);
        }
        let connecting = self
            .connections
            .get(&link)
            .is_some_and(|c| c.role() == Role::Connecting);
        let Some(session) = self.sessions.get(peer) else {
            if resume.is_some() {
                return Err(just_ended());
            }
            return self.make_room(peer, outputs);
        };
        if resume.is_some_and(|resume| resume.session != session.resume().session) {
            return Err(just_ended());
        }
        let same_process = *session.peer_incarnation() == hello.incarnation;
        if let Some(old) = session.link() {
            // A peer that offers to resume the session has lost the connection that still looks open on this side.
            // Exception: if that connection is very recent, the offer may have been sent before the connection was
            // established.
            let medium = self
                .connections
                .get(&old)
                .map_or(Medium::Network, |old| old.medium);
            let young_ms_max = crate::connection::handshake_ms_max(&self.config, medium);
            let is_young = session
                .attached_ms()
                .is_some_and(|since_ms| now.monotonic_ms - since_ms < young_ms_max);
            // Between a radio link and a faster link, keep the faster one.
            let is_slow = |link| self.connections.get(&link).is_some_and(|own| own.is_slow());
            let stays = same_process
                && if is_slow(old) != is_slow(link) {
                    is_slow(link)
                } else if connecting {
                    true
                } else {
                    // Both sides have connected at the same time. Both must keep the same connection.
                    (resume.is_none() || is_young) && session.connected_by_us() && self.us < **peer
                };
            if stays {
                self.ask(now, old, outputs);
                return Err(Refusal::new(
                    EndingKind::Duplicate,
                    format!(
                        "{old} to this peer is already open, so this duplicate connection is closed"
                    ),
                ));
            }
            self.end_as(
                now,
                old,
                None,
                EndingKind::Replaced,
                match same_process {
                    true => "a newer connection took over",
                    false => crate::close_reason::OUSTED,
                },
                outputs,
            );
        }
        if resume.is_none() {
            self.lose_session(peer, outputs);
            return self.make_room(peer, outputs);
        }
        Ok(())
    }

    /// Makes room for a new session: if the limit is reached, drops the session that has been without a connection for
    /// longest.
    fn make_room(&mut self, peer: &Peer, outputs: &mut Vec<LinkOutput>) -> Result<(), Refusal> {
        let of_key = self
            .sessions
            .iter()
            .filter(|(other, session)| other.key == peer.key && session.link().is_some());
        if self.sessions.len() >= self.key_sessions_max && of_key.count() >= self.key_sessions_max {
            return Err(Refusal::new(
                EndingKind::Busy,
                format!(
                    "too many links of one key: limit {}, which is derived from --links-max",
                    self.key_sessions_max
                ),
            ));
        }
        if self.sessions.len() < self.config.sessions_max {
            return Ok(());
        }
        let idle = self
            .sessions
            .iter()
            .filter(|(_, session)| session.link().is_none())
            .min_by_key(|(_, session)| session.detached_ms())
            .map(|(peer, _)| peer.clone());
        let Some(idle) = idle else {
            let sessions_max = self.config.sessions_max;
            return Err(Refusal::new(
                EndingKind::Busy,
                format!("too many links: limit {sessions_max}, which --links-max sets"),
            ));
        };
        self.lose_session(&idle, outputs);
        Ok(())
    }

    fn name_is_taken(&self, peer: &Arc<Peer>) -> bool {
        self.names.get(&peer.name).is_some_and(|other| {
            other.key != peer.key && self.sessions.get(other).is_some_and(|s| s.link().is_some())
        })
    }

    fn hello(&mut self, now: Time, link: LinkId, resume: Option<Resume>, credit: Credit) -> Bytes {
        self.nonces += 1;
        let mut nonce = blake3::keyed_hash(&self.entropy, &self.nonces.to_le_bytes()).into();
        if let Some(connection) = self.connections.get(&link) {
            offer::mark(&mut nonce, connection.medium);
        }
        frame::hello(&Hello {
            name: self.us.name.to_string(),
            key: self.us.key,
            nonce,
            clock_ms: now.wall_ms,
            incarnation: self.incarnation,
            resume,
            credit,
        })
    }

    fn refuse(&mut self, now: Time, link: LinkId, refusal: Refusal, outputs: &mut Vec<LinkOutput>) {
        self.end_as(
            now,
            link,
            refusal.peer,
            refusal.kind,
            &refusal.message,
            outputs,
        );
    }
}

/// Returns the peer's position in the session to resume. `None`: the session is new.
fn agreed(handshake: &Handshake, role: Role) -> Result<Option<Resume>, Refusal> {
    let ours = handshake.ours.as_ref().and_then(|ours| ours.resume);
    let theirs = handshake
        .theirs
        .as_ref()
        .and_then(|theirs| theirs.hello.resume);
    match (role, handshake.agreed, ours, theirs) {
        (_, None, ..) => Ok(None),
        (_, Some(_), Some(ours), Some(theirs)) if ours.session == theirs.session => {
            Ok(Some(theirs))
        }
        _ => Err(Refusal::new(
            EndingKind::Violation,
            "the peer resumes a session that was not offered",
        )),
    }
}

fn denied(peer: &Peer, reason: &str) -> Refusal {
    Refusal::new(
        EndingKind::Denied,
        format!("{} with key {} denied: {reason}", peer.name, peer.key),
    )
}

fn just_ended() -> Refusal {
    Refusal::new(
        EndingKind::Busy,
        "the session has just ended; connect again",
    )
}

fn full_credit() -> Credit {
    Credit {
        frames: CREDIT_FRAMES_MAX,
        bytes: CREDIT_BYTES_MAX,
    }
}

//! The calls of one socket, from their messages to their answers.
//!
//! The first line of a message is its token, or empty. Each further line is `ID`, a tab and a call. A line with only an id
//! cancels that call.

use std::collections::HashMap;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::body::Bytes;
use axum::response::IntoResponse;
use dhlrs_wire::RefusalKind;
use dhlrs_wire::access::Principal;
use futures_util::future::{AbortHandle, Abortable, BoxFuture};
use futures_util::stream::{self, BoxStream, FuturesUnordered, SelectAll};
use futures_util::{FutureExt, StreamExt};
use tokio::task::unconstrained;
use tokio_tungstenite::tungstenite::Utf8Bytes;

use crate::response::failure::Failure;
use crate::server::call::Call;
use crate::server::socket::execution::{Answer, AnswerBody, Caller, LocalReads};
use crate::server::socket::outbox::{CallId, Outbox, headers_json};
use crate::state::Api;

/// The maximum number of open calls of one socket.
const SOCKET_CALLS_MAX: usize = 256;
/// The maximum number of calls and cancellations in one message.
const SOCKET_LINES_MAX: usize = 2 * SOCKET_CALLS_MAX;

/// Each item is a piece of a body, or `None` if the body breaks off.
type Pieces = BoxStream<'static, (CallId, Option<Bytes>)>;

pub(super) struct Calls {
    pub(super) api: Arc<Api>,
    /// The caller of all messages. `None`: each message has a token.
    fixed_principal: Option<Arc<Principal>>,
    /// The message whose token is being verified.
    admission: Option<BoxFuture<'static, (Utf8Bytes, Result<Caller, Failure>)>>,
    /// The calls that are executing, or whose bodies are being sent.
    open: HashMap<CallId, AbortHandle>,
    executing: FuturesUnordered<Abortable<BoxFuture<'static, (CallId, Answer)>>>,
    bodies: SelectAll<Abortable<Pieces>>,
    pub(super) outbox: Outbox,
}

impl Calls {
    pub(super) fn new(api: Arc<Api>, fixed_principal: Option<Arc<Principal>>) -> Self {
        Self {
            api,
            fixed_principal,
            admission: None,
            open: HashMap::new(),
            executing: FuturesUnordered::new(),
            bodies: SelectAll::new(),
            outbox: Outbox::default(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    pub(super) fn takes_messages(&self) -> bool {
        self.admission.is_none() && !self.outbox.is_full()
    }

    pub(super) fn receive(&mut self, message: Utf8Bytes) {
        if message.is_empty() {
            return self.outbox.push_sign_of_life();
        }
        if let Some(principal) = &self.fixed_principal {
            return self.begin_all(&message, &Ok(Caller::without_token(principal.clone())));
        }
        let api = self.api.clone();
        self.admission = Some(Box::pin(async move {
            let token = message.lines().next().unwrap_or_default();
            let caller = Caller::with_token(&api, token).await;
            (message, caller)
        }));
    }

    /// Polls the calls, and fills the outbox. Returns whether anything has happened.
    pub(super) fn advance(&mut self, context: &mut Context<'_>) -> bool {
        let mut has_moved = false;
        if let Some(Poll::Ready((message, caller))) =
            self.admission.as_mut().map(|own| own.poll_unpin(context))
        {
            self.admission = None;
            self.begin_all(&message, &caller);
            has_moved = true;
        }
        while let Poll::Ready(Some(ended)) = self.executing.poll_next_unpin(context) {
            if let Ok((id, answer)) = ended {
                self.answer(id, answer);
            }
            has_moved = true;
        }
        if !self.outbox.has_messages()
            && let Poll::Ready(Some((id, piece))) = self.bodies.poll_next_unpin(context)
        {
            match &piece {
                Some(piece) => self.outbox.push_piece(id, piece),
                None => self.outbox.push_break(id),
            }
            if piece.is_none_or(|piece| piece.is_empty()) {
                self.end(id);
            }
            has_moved = true;
        }
        has_moved
    }

    fn begin_all(&mut self, message: &str, caller: &Result<Caller, Failure>) {
        let mut local = LocalReads::default();
        for (index, line) in message.lines().skip(1).enumerate() {
            let (id, call) = line.split_once('\t').unwrap_or((line, ""));
            // The id 0 is reserved for this refusal.
            let (Ok(id @ 1..), ..SOCKET_LINES_MAX) = (id.parse(), index) else {
                let message = format!(
                    "after its token, a message must have at most {SOCKET_LINES_MAX} lines, each with a positive id of 32 bits"
                );
                return self.refuse(0, Failure::bad_input(message));
            };
            self.end(id);
            if call.is_empty() {
                continue;
            }
            let begun = caller.as_ref().map_err(Failure::clone);
            if let Err(failure) = begun.and_then(|caller| self.begin(id, call, caller, &mut local))
            {
                self.refuse(id, failure);
            }
        }
    }

    fn begin(
        &mut self,
        id: CallId,
        call: &str,
        caller: &Caller,
        local: &mut LocalReads,
    ) -> Result<(), Failure> {
        let call: Call<'_> = serde_json::from_str(call).map_err(|error| {
            Failure::bad_input(error).hint(
                r#"a call has this form: {"method":"PUT","url":"/v2/stores/main/a","body":1}"#,
            )
        })?;
        if local
            .answer(&self.api, caller, (id, &call), &mut self.outbox)
            .is_some()
        {
            return Ok(());
        }
        if self.open.len() >= SOCKET_CALLS_MAX {
            let message =
                format!("limit reached: {SOCKET_CALLS_MAX} calls of this socket are open");
            return Err(Failure::refused(RefusalKind::Overloaded, message));
        }
        let answer = caller
            .execute(&self.api, &call)?
            .map(move |answer| (id, answer));
        // If the task yielded between two writes, they would get separate commit groups.
        let answer = if call.is_read() {
            answer.boxed()
        } else {
            unconstrained(answer).boxed()
        };
        let answer = self.abortable(id, answer);
        self.executing.push(answer);
        Ok(())
    }

    fn refuse(&mut self, id: CallId, failure: Failure) {
        let body = failure.to_json();
        let (head, _) = failure.into_response().into_parts();
        self.outbox
            .push_answer(id, head.status, &headers_json(&head.headers), Some(&body));
    }

    fn answer(
        &mut self,
        id: CallId,
        Answer {
            status,
            headers,
            body,
        }: Answer,
    ) {
        match body {
            AnswerBody::Line(line) => {
                self.open.remove(&id);
                self.outbox.push_answer(id, status, &headers, Some(&line));
            }
            AnswerBody::Pieces(pieces) => {
                self.outbox.push_answer(id, status, &headers, None);
                let pieces = pieces
                    .map(Result::ok)
                    .chain(stream::iter([Some(Bytes::new())]));
                let pieces = self.abortable(id, pieces.map(move |piece| (id, piece)).boxed());
                self.bodies.push(pieces);
            }
        }
    }

    fn abortable<T>(&mut self, id: CallId, work: T) -> Abortable<T> {
        let (handle, registration) = AbortHandle::new_pair();
        self.open.insert(id, handle);
        Abortable::new(work, registration)
    }

    fn end(&mut self, id: CallId) {
        if let Some(handle) = self.open.remove(&id) {
            handle.abort();
        }
    }
}

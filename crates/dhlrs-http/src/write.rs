//! Writes. Each request is one transaction.

pub(crate) mod attachments;
mod documents;
pub(crate) mod expiry;
mod file_rights;
pub(crate) mod import;
pub(crate) mod lock;
pub(crate) mod rename;
pub(crate) mod store_move;
pub(crate) mod work;

use std::sync::Arc;

use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use axum::response::Response;
use dhlrs_bag::{Attributes, Content, Edit, Label, Position, Precondition, Value};
use dhlrs_json::document::{Action, NewItem, Placement, Steps, last_label};
use dhlrs_json::placed_members;
use dhlrs_node_core::{StoreHandle, WriteBuilder};
use dhlrs_path::Path;
use dhlrs_wire::access::{Principal, Right};
use dhlrs_wire::{Once, Receipt, RefusalKind, RevisionFrom, WriteOutcome};

use crate::access::{check_place, files, keys};
use crate::request::body;
use crate::request::parameters::Parameters;
use crate::request::target::{Target, encoded, segments_of, with_encoded_slashes};
use crate::response::failure::Failure;
use crate::response::notes::with_notes;
use crate::response::{with_header, written};
use crate::write::expiry::ttl_of;

/// A request whose token may write to the store.
#[derive(Debug)]
pub(crate) struct Writer<'a> {
    pub(crate) store: StoreHandle,
    pub(crate) principal: &'a Arc<Principal>,
    pub(crate) senders: &'a files::Senders,
    pub(crate) target: &'a Target,
    pub(crate) request: &'a Parts,
    pub(crate) parameters: &'a Parameters,
    /// The request body. Empty for an upload.
    pub(crate) body: String,
}

impl Writer<'_> {
    pub(crate) async fn put_typed(&self) -> Result<Response, Failure> {
        self.parameters
            .only(&["typed", "reason", "attachment", "ttl", "held", "lock"])?;
        let path = self.target.path()?.clone();
        let (content, attributes) = body::typed_content(&self.body)?;
        let edits = match (content, attributes) {
            (Content::Branch(branch), attributes) if path.is_root() && path.query().is_none() => {
                let dressed = attributes.map(|own| set(Path::ROOT, (None, Some(own))));
                [Edit::Replace { path, branch }]
                    .into_iter()
                    .chain(dressed)
                    .collect()
            }
            // A typed read of an attribute has empty `attrs`.
            (content, Some(own)) if path.query().is_some() && own.is_empty() => {
                vec![set(path, (Some(content), None))]
            }
            (content, attributes) => vec![set(path, (Some(content), attributes))],
        };
        self.apply(edits).await
    }

    pub(crate) async fn append_typed(&self) -> Result<Response, Failure> {
        self.parameters
            .only(&["typed", "reason", "add", "ttl", "lock", "list", "keyed"])?;
        let (content, attributes) = body::typed_content(&self.body)?;
        self.append(NewItem::Content(content), attributes, None)
            .await
    }

    /// Writes the edits, and answers with the outcome.
    async fn apply(&self, edits: Vec<Edit>) -> Result<Response, Failure> {
        let outcome = self.write(edits, Receipt::Nothing).await?;
        Ok(self.written(StatusCode::OK, &outcome, ""))
    }

    async fn append(
        &self,
        item: NewItem,
        attributes: Option<Attributes>,
        position: Option<Position>,
    ) -> Result<Response, Failure> {
        let bag = self.target.bag_node()?;
        let path = self.store.append(bag, Value::Null).path().clone();
        let label = Label::new(&last_label(&path)).map_err(|_| {
            let message =
                format!("cannot add a child to {bag}: its path would be too deep or too long");
            Failure::refused(RefusalKind::Invalid, message)
        })?;
        let action = Action::Insert {
            item,
            label: Some(label.clone()),
            placement: Placement {
                attributes,
                position,
                ..Placement::default()
            },
            shape: None,
        };
        let action = action.into_shape(
            self.parameters.flag("list")?,
            self.parameters.flag("keyed")?,
        );
        let steps = self.steps(vec![Edit::document(bag.clone(), action)])?;
        let outcome = self
            .send(steps, &path, Receipt::Label)
            .await
            .map_err(|(_, failure)| failure)?;
        // A retry has another label than the first attempt.
        let label = outcome.receipt.as_deref().unwrap_or(&label);
        let answer = self.written(StatusCode::CREATED, &outcome, &placed_members(bag, label));
        Ok(with_header(
            answer,
            header::LOCATION,
            self.location(bag, label),
        ))
    }

    /// The location is relative, so that it works behind a proxy with a path prefix.
    fn location(&self, bag: &Path<'_>, label: &str) -> String {
        let url = with_encoded_slashes(self.request.uri.path());
        let last = url.rsplit('/').next().unwrap_or_default();
        let store = if last.is_empty() { ".." } else { "." };
        // Beside a second segment, dotted text would be one label.
        if self.target.is_one_segment && !bag.labels_only() {
            format!("{store}/{}.{label}", encoded(bag.as_str()))
        } else if self.target.is_one_segment && bag.depth() > 1 {
            format!("{store}/{}/{label}", segments_of(bag))
        } else if last.is_empty() {
            format!("./{label}")
        } else {
            format!("./{last}/{label}")
        }
    }

    /// Formats the answer. A retry lacks the details, and must get the same body as the first attempt. So a request with an
    /// idempotency key gets them only if it asks for them.
    fn written(&self, status: StatusCode, outcome: &WriteOutcome, more: &str) -> Response {
        let headers = &self.request.headers;
        let accepted = headers
            .get(header::ACCEPT)
            .and_then(|value| value.to_str().ok());
        if !headers.contains_key(keys::HEADER)
            || accepted.is_some_and(|types| types.contains("details=true"))
        {
            return written(status, outcome, more);
        }
        with_notes(
            written(status, &WriteOutcome::at(outcome.revision), more),
            &outcome.notes,
        )
    }

    /// Fails if the request has a precondition. Used for requests that cannot honour preconditions.
    pub(crate) fn refuse_conditions(&self, hint: &str) -> Result<(), Failure> {
        let headers = &self.request.headers;
        match headers.contains_key(header::IF_MATCH) || headers.contains_key(header::IF_NONE_MATCH)
        {
            true => Err(Failure::usage(
                "this request does not accept `If-Match` or `If-None-Match`",
            )
            .hint(hint)),
            false => Ok(()),
        }
    }

    /// Sends edits with the preconditions in the request's headers, which apply to the URL's bag node.
    pub(crate) async fn write(
        &self,
        edits: Vec<Edit>,
        receipt: Receipt,
    ) -> Result<WriteOutcome, Failure> {
        let path = self.target.path()?;
        let written = self.send(self.steps(edits)?, path, receipt).await;
        written.map_err(|(_, failure)| failure)
    }

    /// Gives the preconditions in the request's headers to the first edit.
    fn steps(&self, edits: Vec<Edit>) -> Result<Steps, Failure> {
        let (mut precondition, mut since) = self.conditions()?;
        let mut steps = Steps::default();
        for edit in edits {
            steps.push(edit, precondition.take(), since.take());
        }
        Ok(steps)
    }

    /// Checks the caller's rights, and sends the steps. An error has the index of its step, if that is known.
    async fn send(
        &self,
        steps: Steps,
        subject: &Path<'static>,
        receipt: Receipt,
    ) -> Result<WriteOutcome, (Option<usize>, Failure)> {
        for (index, step) in steps.edits.iter().enumerate() {
            self.check_rights(&step.edit)
                .map_err(|failure| (Some(index), failure))?;
        }
        let checked = file_rights::check(self, &steps.edits).await;
        checked.map_err(|failure| (None, failure))?;
        let only = (steps.edits.len() == 1 && steps.guards.is_empty()).then_some(0);
        let write = self
            .parameters
            .flag("parts")
            .map(|parts| self.store.write_steps(steps, parts));
        let write = write.and_then(|write| self.with_options(write, subject, receipt));
        match write.map_err(|failure| (None, failure))?.outcome().await {
            Ok(outcome) => Ok(self.readable(outcome)),
            // Unlike a download, the write would not succeed later.
            Err(error) if error.refusal() == Some(RefusalKind::NoBlob) => {
                let step = error.edit();
                let error = error.without_edit();
                let kind = RefusalKind::NoBlob.name();
                Err((
                    step,
                    Failure::new(StatusCode::CONFLICT, kind, error.message()),
                ))
            }
            Err(error) => {
                let is_of_step =
                    error.refusal().is_some() && !error.is_outage() && !error.is_failed_check();
                Err((
                    error.edit().or(only.filter(|_| is_of_step)),
                    error.without_edit().into(),
                ))
            }
        }
    }

    fn check_rights(&self, edit: &Edit) -> Result<(), Failure> {
        if let Edit::Document { path, action } = edit
            && let Action::Move { list, .. } = &**action
        {
            for list in path.parent().iter().chain(list) {
                check_place(self.principal, Right::Write, self.target, list)?;
            }
        }
        check_place(self.principal, Right::Write, self.target, edit.path())
    }

    /// Returns the precondition in the headers, and the revision since which the bag node must be unchanged.
    fn conditions(&self) -> Result<(Option<Precondition>, Option<RevisionFrom>), Failure> {
        let missing = match self.condition(header::IF_NONE_MATCH)? {
            None => None,
            Some("*") => Some(Precondition::Missing),
            Some(_) => {
                return Err(Failure::usage(
                    "in a write request, `If-None-Match` must be `*`",
                ));
            }
        };
        match self.condition(header::IF_MATCH)? {
            Some("*") if missing.is_some() => Err(Failure::refused(
                RefusalKind::PreconditionFailed,
                "a precondition cannot require a bag node to be both missing and present",
            )),
            Some("*") => Ok((Some(Precondition::Present), None)),
            tag => Ok((missing, tag.map(revision_of).transpose()?)),
        }
    }

    fn condition(&self, name: header::HeaderName) -> Result<Option<&str>, Failure> {
        let mut values = self.request.headers.get_all(&name).into_iter();
        match (values.next().map(|value| value.to_str()), values.next()) {
            (None, _) => Ok(None),
            (Some(Ok(text)), None) => Ok(Some(text.trim())),
            _ => Err(Failure::usage(format!(
                "the header `{name}` must have exactly one value"
            ))),
        }
    }

    /// Adds the request's options to a write. The TTL applies to the bag node at `subject`.
    fn with_options(
        &self,
        mut write: WriteBuilder,
        subject: &Path<'static>,
        receipt: Receipt,
    ) -> Result<WriteBuilder, Failure> {
        if let Some(ttl) = ttl_of(self.parameters)? {
            write = write.with_ttl(subject, ttl);
        }
        if let Some(holder) = self.parameters.parsed("lock")? {
            check_place(self.principal, Right::Write, self.target, &holder)?;
            write = write.if_locked(&holder);
        }
        if self.parameters.flag("confirm")? {
            write = write.confirm();
        }
        if let Some(reason) = self.parameters.text("reason") {
            write = write.reason(reason);
        }
        if let Some(once) = keys::once(self.request, &self.body)? {
            write = write
                .series(keys::series(self.request))
                .once(Some(Once { receipt, ..once }));
        }
        Ok(write)
    }

    /// Drops the notes on bag nodes that the caller may not read, such as a sibling of the written path.
    fn readable(&self, mut outcome: WriteOutcome) -> WriteOutcome {
        outcome.notes.retain(|note| {
            check_place(self.principal, Right::Read, self.target, &note.path).is_ok()
        });
        outcome
    }
}

fn set(path: Path<'static>, (content, attributes): (Option<Content>, Option<Attributes>)) -> Edit {
    Edit::Set {
        path,
        content,
        attributes,
        position: None,
        overwrite: false,
    }
}

/// Parses the revision in an `ETag`. A proxy that compresses a response marks the tag as weak, or appends `-gzip`.
fn revision_of(tag: &str) -> Result<RevisionFrom, Failure> {
    let revision = tag
        .trim_start_matches("W/")
        .trim_matches('"')
        .split([';', '-'])
        .next()
        .unwrap_or_default()
        .parse();
    revision.map_err(|_| {
        Failure::usage("`If-Match` must be `*`, or a single `ETag` from an earlier response")
    })
}

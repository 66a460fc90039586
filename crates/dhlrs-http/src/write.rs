//! Writes. Each request is one transaction.

pub(crate) mod attachments;
pub(crate) mod documents;
pub(crate) mod expiry;
pub(crate) mod lock;

use std::sync::Arc;

use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use axum::response::Response;
use dhlrs_bag::formats::text_to_json;
use dhlrs_bag::{Content, Edit, GuardedEdit, Precondition};
use dhlrs_json::document::PlanError;
use dhlrs_node::{StoreHandle, WriteBuilder};
use dhlrs_path::Path;
use dhlrs_wire::access::{Principal, Right};
use dhlrs_wire::{Note, Once, Receipt, RefusalKind, RevisionFrom, WriteOutcome};

use crate::access::{check_edit, check_place, keys};
use crate::request::body;
use crate::request::parameters::Parameters;
use crate::request::target::{Target, with_encoded_slashes};
use crate::response::failure::Failure;
use crate::response::notes::with_notes;
use crate::response::{with_header, written};
use crate::write::expiry::ttl_of;

/// A request whose token may write to the store.
#[derive(Debug)]
pub(crate) struct Writer<'a> {
    pub(crate) store: StoreHandle,
    pub(crate) principal: &'a Arc<Principal>,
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
        Ok(self.written(
            StatusCode::OK,
            &self.write(edits, Receipt::Nothing).await?,
            "",
        ))
    }

    pub(crate) async fn append_typed(&self) -> Result<Response, Failure> {
        self.parameters
            .only(&["typed", "reason", "add", "ttl", "lock"])?;
        let bag = self.target.bag_node()?;
        let (path, answer) = self.append_content(bag).await?;
        // A retry plans a different label than the first attempt.
        let path = answer
            .receipt
            .as_deref()
            .map_or(Ok(path), |label| bag.child(label))?;
        let label = path.last().map(|step| step.to_string()).unwrap_or_default();
        let more = format!(
            r#","label":{},"path":{}"#,
            text_to_json(&label),
            text_to_json(path.as_str())
        );
        Ok(with_header(
            self.written(StatusCode::CREATED, &answer, &more),
            header::LOCATION,
            self.location(&label),
        ))
    }

    async fn append_content(
        &self,
        bag: &Path<'static>,
    ) -> Result<(Path<'static>, WriteOutcome), Failure> {
        let (content, attributes) = body::typed_content(&self.body)?;
        let path = self
            .store
            .append(bag, dhlrs_bag::Value::Null)
            .path()
            .clone();
        if path.is_root() {
            return Err(Failure::refused(
                RefusalKind::Invalid,
                format!("cannot add a child to {bag}: its path would be too deep or too long"),
            ));
        }
        let edit = set(path.clone(), (Some(content), attributes));
        Ok((path, self.write(vec![edit], Receipt::Label).await?))
    }

    /// The location is relative, so that it works behind a proxy with a path prefix.
    fn location(&self, label: &str) -> String {
        match with_encoded_slashes(self.request.uri.path())
            .rsplit('/')
            .next()
        {
            None | Some("") => format!("./{label}"),
            Some(bag) => format!("./{bag}/{label}"),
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
        let (precondition, since) = self.conditions()?;
        let subject = match edits.last() {
            Some(appended) if receipt == Receipt::Label => appended.path().clone(),
            _ => path.clone(),
        };
        let check = precondition.map(|condition| dhlrs_json::check_edit(path, condition));
        let edits = Vec::from_iter(
            check
                .into_iter()
                .chain(edits.into_iter().map(GuardedEdit::from)),
        );
        for guarded in &edits {
            check_edit(self.principal, self.target, &self.store, &guarded.edit).await?;
        }
        let mut write = self.store.transaction(edits);
        if let Some(since) = since {
            let bag_node = path.without_query().into_owned();
            check_place(self.principal, Right::Write, self.target, &bag_node)?;
            write = write.guard(bag_node, since);
        }
        let mut outcome = self
            .send_with_options(write, &subject, Some(receipt))
            .await
            .map_err(|mut failure| {
                // The store's edit numbers mean nothing to the caller.
                failure.take_edit();
                failure
            })?;
        Note::merge(&mut outcome.notes, dhlrs_json::dots_note(path));
        Ok(outcome)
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

    /// Sends a write with the request's options. The TTL applies to the bag node at `subject`. If `receipt` is `None`, no
    /// idempotency key is sent.
    async fn send_with_options(
        &self,
        mut write: WriteBuilder,
        subject: &Path<'static>,
        receipt: Option<Receipt>,
    ) -> Result<WriteOutcome, Failure> {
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
        if let Some(receipt) = receipt
            && let Some(once) = keys::once(self.request, &self.body)?
        {
            write = write
                .series(keys::series(self.request))
                .once(Some(Once { receipt, ..once }));
        }
        let mut outcome = write.outcome().await?;
        // A note can be about a sibling or an ancestor of the written path.
        outcome.notes.retain(|note| {
            check_place(self.principal, Right::Read, self.target, &note.path).is_ok()
        });
        Ok(outcome)
    }
}

fn set(
    path: Path<'static>,
    (content, attributes): (Option<Content>, Option<dhlrs_bag::Attributes>),
) -> Edit {
    Edit::Set {
        path,
        content,
        attributes,
        position: None,
        overwrite: false,
    }
}

/// Parses the revision in an `ETag`. Accepts weak tags, because a proxy that compresses a response marks the tag as
/// weak.
fn revision_of(tag: &str) -> Result<RevisionFrom, Failure> {
    let revision = tag
        .trim_start_matches("W/")
        .trim_matches('"')
        .split(';')
        .next()
        .unwrap_or_default()
        .parse();
    revision.map_err(|_| {
        Failure::usage("`If-Match` must be `*`, or a single `ETag` from an earlier response")
    })
}

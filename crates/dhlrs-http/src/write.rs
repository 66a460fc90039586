//! Writes. Each request is one transaction.

pub(crate) mod attachments;
pub(crate) mod documents;
pub(crate) mod expiry;

pub(crate) mod lock;
mod patch;
mod stored_types;

use std::sync::Arc;

use axum::extract::OriginalUri;
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, header};
use axum::response::Response;
use dhlrs_bag::formats::text_to_json;
use dhlrs_bag::{Content, Edit, GuardedEdit, Precondition};
use dhlrs_json::document::{Action, PlanError};
use dhlrs_json::{Transaction, amount_from_json};
use dhlrs_node::{StoreHandle, WriteBuilder};
use dhlrs_path::Path;
use dhlrs_wire::access::{Principal, Right};
use dhlrs_wire::{EDITS_MAX, Note, Once, Receipt, RefusalKind, RevisionFrom, WriteOutcome};
use serde_json::value::RawValue;

use crate::access::{check_edit, check_place, keys};
use crate::request::body;
use crate::request::parameters::Parameters;
use crate::request::target::{Target, with_encoded_slashes};
use crate::response::failure::Failure;
use crate::response::notes::with_notes;
use crate::response::{with_header, written};
use crate::write::documents::DocumentWriter;
use crate::write::expiry::ttl_of;
use crate::write::patch::Patch;
use crate::write::stored_types::keep_types;

/// The maximum number of attempts for a patch that finds a value where it needs a bag.
const PATCH_ATTEMPTS_MAX: usize = 8;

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
    pub(crate) async fn put(&self) -> Result<Response, Failure> {
        if let Some(documents) = DocumentWriter::of(self)? {
            return documents.put().await;
        }
        self.parameters
            .only(&["typed", "reason", "attachment", "ttl", "held", "lock"])?;
        let path = self.target.path()?.clone();
        let is_typed = self.parameters.flag("typed")?;
        let (mut content, attributes) = body::content(&self.body, is_typed)?;
        if !is_typed && path.query().is_none() {
            content = keep_types(&self.store, &path, content).await?;
        }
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
        self.edit(edits).await
    }

    pub(crate) async fn delete(&self) -> Result<Response, Failure> {
        self.parameters.only(&["reason", "lock"])?;
        let path = self.target.path()?.clone();
        match DocumentWriter::of(self)? {
            Some(documents) => documents.answer(&path, Action::Remove).await,
            None => self.edit(vec![Edit::Remove { path }]).await,
        }
    }

    pub(crate) async fn patch(&self) -> Result<Response, Failure> {
        let media_type = self.request.headers.get(header::CONTENT_TYPE);
        // Refuse JSON Patch: treated as a merge patch, its list of operations would replace the bag node.
        if media_type.is_some_and(|own| own.as_bytes().starts_with(b"application/json-patch")) {
            return Err(Failure::new(
                StatusCode::UNSUPPORTED_MEDIA_TYPE,
                "usage",
                "JSON Patch (RFC 6902) is not supported",
            )
            .hint("send a JSON Merge Patch, or POST /transactions/STORE"));
        }
        if let Some(documents) = DocumentWriter::of(self)? {
            return documents.patch().await;
        }
        self.parameters.only(&["reason", "ttl", "lock"])?;
        let patch = Patch::parse(self.target.bag_node()?, &self.body)?;
        let mut edits = patch.edits();
        for _ in 1..PATCH_ATTEMPTS_MAX {
            match self.write(of_edits(edits)).await {
                Err(failure) if failure.is(RefusalKind::ThroughScalar) => {
                    edits = patch.edits_over_values(&self.store).await?;
                }
                result => return Ok(self.written(StatusCode::OK, &result?, "")),
            }
        }
        Ok(self.written(StatusCode::OK, &self.write(of_edits(edits)).await?, ""))
    }

    pub(crate) async fn append(&self) -> Result<Response, Failure> {
        if let Some(documents) = DocumentWriter::of(self)? {
            return documents.insert().await;
        }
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
        let (content, attributes) = body::content(&self.body, self.parameters.flag("typed")?)?;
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
        Ok((
            path,
            self.write_with(of_edits(vec![edit.into()]), Some(Receipt::Label))
                .await?,
        ))
    }

    /// Below `/v2`, the location is relative, so that it works behind a proxy with a path prefix.
    fn location(&self, label: &str) -> String {
        let url = self
            .request
            .extensions
            .get()
            .map_or(&self.request.uri, |OriginalUri(url)| url);
        match with_encoded_slashes(url.path())
            .rsplit('/')
            .next()
            .filter(|_| self.target.is_v2)
        {
            Some("") => format!("./{label}"),
            Some(bag) => format!("./{bag}/{label}"),
            None => format!("{}/{label}", url.path().trim_end_matches('/')),
        }
    }

    pub(crate) async fn add(&self) -> Result<Response, Failure> {
        self.parameters.only(&["add", "reason", "ttl", "lock"])?;
        let amount = amount_from_json(&self.body).map_err(Failure::bad_input)?;
        let path = self.target.bag_node()?;
        if let Some(documents) = DocumentWriter::of(self)? {
            return documents.answer(path, Action::Add(amount)).await;
        }
        let mut transaction = Transaction::default();
        transaction.adds.push((path.clone(), amount));
        Ok(self.written(StatusCode::OK, &self.write(transaction).await?, ""))
    }

    pub(crate) async fn transaction(&self) -> Result<Response, Failure> {
        let steps: Vec<&RawValue> = serde_json::from_str(&self.body).map_err(|error| {
            Failure::bad_input(error)
                .hint(r#"the body must be a list: [{"op":"set","path":"a.b","value":1}]"#)
        })?;
        if steps.len() > EDITS_MAX {
            let message = format!(
                "the transaction has {} steps, limit {EDITS_MAX}",
                steps.len()
            );
            return Err(Failure::refused(RefusalKind::TooLarge, message));
        }
        self.refuse_conditions("a step of a transaction must specify its condition in `if`")?;
        if let Some(documents) = DocumentWriter::of(self)? {
            return documents.transaction(&steps).await;
        }
        self.parameters.only(&["reason", "lock"])?;
        let mut transaction = Transaction::default();
        for (number, step) in (1..).zip(steps) {
            let pushed = transaction.push(&Path::ROOT, step.get());
            pushed.map_err(|why| Failure::bad_input(format!("step {number}: {why}")))?;
        }
        if transaction.edits.is_empty() && transaction.adds.is_empty() {
            return Err(Failure::bad_input(
                "the transaction must have a step that writes",
            ));
        }
        let answer = self
            .send(&mut transaction, Some(Receipt::Nothing))
            .await
            .map_err(|mut failure| {
                if let Some(number) = failure
                    .take_edit()
                    .and_then(|edit| transaction.step_of(edit))
                {
                    failure.message.insert_str(0, &format!("step {number}: "));
                }
                failure
            })?;
        Ok(self.written(StatusCode::OK, &answer, ""))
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

    async fn edit(&self, edits: Vec<Edit>) -> Result<Response, Failure> {
        let edits = edits.into_iter().map(GuardedEdit::from).collect();
        Ok(self.written(StatusCode::OK, &self.write(of_edits(edits)).await?, ""))
    }

    pub(crate) async fn write(&self, transaction: Transaction) -> Result<WriteOutcome, Failure> {
        self.write_with(transaction, Some(Receipt::Nothing)).await
    }

    /// Sends a write with the preconditions in the request's headers, which apply to the URL's bag node. If `receipt` is
    /// `None`, no idempotency key is sent.
    pub(crate) async fn write_with(
        &self,
        mut transaction: Transaction,
        receipt: Option<Receipt>,
    ) -> Result<WriteOutcome, Failure> {
        let path = self.target.path()?;
        let (precondition, since) = self.conditions()?;
        transaction.edits.splice(
            ..0,
            precondition.map(|condition| dhlrs_json::check_edit(path, condition)),
        );
        transaction
            .guards
            .extend(since.map(|since| (path.without_query().into_owned(), since)));
        let mut outcome = self
            .send(&mut transaction, receipt)
            .await
            .map_err(|mut failure| {
                // The store's edit numbers mean nothing to the caller.
                failure.take_edit();
                failure
            })?;
        if self.request.method != Method::DELETE {
            Note::merge(&mut outcome.notes, dhlrs_json::dots_note(path));
        }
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

    async fn send(
        &self,
        transaction: &mut Transaction,
        receipt: Option<Receipt>,
    ) -> Result<WriteOutcome, Failure> {
        for edit in &transaction.edits {
            check_edit(self.principal, self.target, &self.store, &edit.edit).await?;
        }
        let appended = transaction
            .edits
            .last()
            .filter(|_| receipt == Some(Receipt::Label))
            .map(|last| last.edit.path().clone());
        let mut write = self
            .store
            .transaction(std::mem::take(&mut transaction.edits));
        for (path, revision) in transaction.guards.drain(..) {
            check_place(self.principal, Right::Write, self.target, &path)?;
            write = write.guard(path, revision);
        }
        for (path, amount) in transaction.adds.drain(..) {
            check_place(self.principal, Right::Write, self.target, &path)?;
            write = write.add(path, amount);
        }
        let subject = match &appended {
            Some(child) => child,
            None => self.target.path()?,
        };
        self.send_with_options(write, subject, receipt).await
    }

    /// Sends a write with the request's options. The TTL applies to the bag node at `subject`.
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
        if let Some(receipt) = receipt.filter(|_| self.target.is_v2)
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

pub(crate) fn of_edits(edits: Vec<GuardedEdit>) -> Transaction {
    let mut transaction = Transaction::default();
    transaction.edits = edits;
    transaction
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

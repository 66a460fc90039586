//! The writes of documents: all writes of values, except those with `?typed`.

use std::time::Duration;

use axum::http::{StatusCode, header};
use axum::response::Response;
use dhlrs_bag::Position;
use dhlrs_json::amount_from_json;
use dhlrs_json::document::{
    Action, Document, DocumentDriver, DocumentOutcome, Pending, PlannedWrite, WriteOptions,
    WriteStep, WriteTarget, last_label, parse_steps, position_of,
};
use dhlrs_node::{DEFAULT_TIMEOUT_MS, Documents, StoreHandle};
use dhlrs_path::Path;
use dhlrs_wire::access::Right;
use dhlrs_wire::{EDITS_MAX, RefusalKind, WriteOutcome};
use serde_json::value::RawValue;

use crate::access::{check_edit, check_place, keys};
use crate::response::failure::Failure;
use crate::response::with_header;
use crate::write::Writer;

pub(crate) const fn documents_of(store: &StoreHandle) -> Documents<'_> {
    store.documents(Duration::from_millis(DEFAULT_TIMEOUT_MS))
}

pub(crate) struct DocumentWriter<'a>(pub(crate) &'a Writer<'a>);

impl DocumentWriter<'_> {
    pub(crate) async fn put(&self) -> Result<Response, Failure> {
        let Writer {
            parameters,
            target,
            body,
            ..
        } = self.0;
        parameters.only(&[
            "typed",
            "reason",
            "attachment",
            "update",
            "base",
            "confirm",
            "parts",
            "files",
            "ttl",
            "held",
            "lock",
        ])?;
        let may_split = parameters.flag("parts")?;
        if may_split {
            // A retry would restart from the first part, when the precondition no longer holds.
            self.0.refuse_conditions(
                "omit the header or `parts`: a write with `parts` is not atomic, so it cannot have a precondition",
            )?;
            parameters.only(&["reason", "parts", "files"])?;
        }
        let path = target.path()?;
        let action = if parameters.flag("base")? {
            Action::parse_save(body)?
        } else if parameters.flag("update")? {
            Action::Update(Document::parse(body)?, None)
        } else {
            Action::set(Document::parse(body)?)
        };
        match self.answer(path, action).await {
            Err(failure) if failure.is(RefusalKind::TooLarge) && !may_split => Err(failure.hint(
                "to write a large document in several transactions, use PUT ?parts, or `set` with the option \
                 `parts`; each value is still limited to 256 KiB",
            )),
            result => result,
        }
    }

    pub(crate) async fn patch(&self) -> Result<Response, Failure> {
        let media_type = self.0.request.headers.get(header::CONTENT_TYPE);
        // Refuse JSON Patch: treated as a merge patch, its list of operations would replace the bag node.
        if media_type.is_some_and(|own| own.as_bytes().starts_with(b"application/json-patch")) {
            return Err(Failure::new(
                StatusCode::UNSUPPORTED_MEDIA_TYPE,
                "usage",
                "JSON Patch (RFC 6902) is not supported",
            )
            .hint("send a JSON Merge Patch, or POST /v2/transactions/STORE"));
        }
        self.0
            .parameters
            .only(&["reason", "files", "ttl", "lock"])?;
        self.answer(
            self.0.target.bag_node()?,
            Action::Patch(Document::parse(&self.0.body)?),
        )
        .await
    }

    pub(crate) async fn delete(&self) -> Result<Response, Failure> {
        self.0.parameters.only(&["reason", "lock"])?;
        self.answer(self.0.target.path()?, Action::Remove).await
    }

    pub(crate) async fn add(&self) -> Result<Response, Failure> {
        self.0.parameters.only(&["add", "reason", "ttl", "lock"])?;
        let amount = amount_from_json(&self.0.body).map_err(Failure::bad_input)?;
        self.answer(self.0.target.bag_node()?, Action::Add(amount))
            .await
    }

    pub(crate) async fn insert(&self) -> Result<Response, Failure> {
        self.0.parameters.only(&[
            "typed", "reason", "add", "ttl", "lock", "at", "before", "after", "list", "keyed",
        ])?;
        let bag = self.0.target.bag_node()?;
        let outcome = self
            .write(
                bag,
                Action::insert(Document::parse(&self.0.body)?, self.position()?).into_shape(
                    self.0.parameters.flag("list")?,
                    self.0.parameters.flag("keyed")?,
                ),
            )
            .await?;
        let label = outcome.item.as_ref().map(last_label).unwrap_or_default();
        let answer = self.0.written(
            StatusCode::CREATED,
            &outcome.written,
            &outcome.json_members(),
        );
        Ok(with_header(
            answer,
            header::LOCATION,
            self.0.location(&label),
        ))
    }

    pub(crate) async fn shift(&self) -> Result<Response, Failure> {
        let Writer {
            parameters,
            target,
            body,
            ..
        } = self.0;
        parameters.only(&["move", "to", "at", "before", "after", "reason", "lock"])?;
        if !body.trim().is_empty() {
            return Err(Failure::usage("a move must not have a body")
                .hint("give the destination in the URL: ?move&to=LIST&at=0"));
        }
        let action = Action::Move(
            parameters.parsed("to")?,
            self.position()?.unwrap_or(Position::Last),
        );
        self.answer(target.bag_node()?, action).await
    }

    /// Restores or dismisses a removed record.
    pub(crate) async fn settle(&self, flag: &str, action: Action) -> Result<Response, Failure> {
        self.0.parameters.only(&[flag, "reason"])?;
        self.answer(self.0.target.bag_node()?, action).await
    }

    pub(crate) async fn transaction(&self) -> Result<Response, Failure> {
        let steps: Vec<&RawValue> = serde_json::from_str(&self.0.body).map_err(|error| {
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
        self.0
            .refuse_conditions("a step of a transaction must specify its condition in `if`")?;
        self.0.parameters.only(&["reason", "files", "lock"])?;
        let steps = parse_steps(&steps).map_err(Failure::bad_input)?;
        let answer = self
            .driver(&documents_of(&self.0.store))?
            .transaction(&steps)
            .await?;
        Ok(self.0.written(StatusCode::OK, &answer, ""))
    }

    async fn answer(&self, path: &Path<'static>, action: Action) -> Result<Response, Failure> {
        let outcome = self.write(path, action).await?;
        Ok(self
            .0
            .written(StatusCode::OK, &outcome.written, &outcome.json_members()))
    }

    async fn write(
        &self,
        path: &Path<'static>,
        action: Action,
    ) -> Result<DocumentOutcome, Failure> {
        let (precondition, unchanged_since) = self.0.conditions()?;
        let step = WriteStep {
            path: path.clone(),
            action,
            precondition,
            unchanged_since,
        };
        self.driver(&documents_of(&self.0.store))?.write(step).await
    }

    fn driver<'d>(
        &'d self,
        store: &'d Documents<'_>,
    ) -> Result<DocumentDriver<'d, Failure>, Failure> {
        let options = WriteOptions {
            files: self.0.parameters.flag("files")?,
            parts: self.0.parameters.flag("parts")?,
            confirm: self.0.parameters.flag("confirm")?,
            ..WriteOptions::default()
        };
        Ok(DocumentDriver {
            store,
            target: self,
            options,
        })
    }

    fn position(&self) -> Result<Option<Position>, Failure> {
        let parameters = self.0.parameters;
        position_of(
            parameters.parsed("at")?,
            parameters.text("before"),
            parameters.text("after"),
        )
        .map_err(Failure::usage)
    }
}

impl WriteTarget<Failure> for DocumentWriter<'_> {
    fn send(&self, mut write: PlannedWrite) -> Pending<'_, WriteOutcome, Failure> {
        Box::pin(async move {
            let Writer {
                principal, store, ..
            } = self.0;
            // Only edits of attributes need a check. Other planned edits refer only to files that were read at the
            // caller's paths.
            for guarded in &write.edits {
                if guarded.edit.path().query().is_some() {
                    check_edit(principal, self.0.target, store, &guarded.edit).await?;
                }
            }
            let subject = std::mem::take(&mut write.subject);
            let receipt = write.receipt;
            self.0
                .send_with_options(store.write_planned(write), &subject, receipt)
                .await
        })
    }

    fn check_place(&self, path: &Path<'_>) -> Result<(), Failure> {
        check_place(self.0.principal, Right::Write, self.0.target, path)
    }

    fn has_key(&self) -> bool {
        self.0.request.headers.contains_key(keys::HEADER)
    }
}

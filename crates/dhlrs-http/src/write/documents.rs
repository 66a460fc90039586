//! The writes of documents: all writes of values, except those with `?typed`.

use axum::http::{StatusCode, header};
use axum::response::Response;
use dhlrs_bag::{Edit, Position};
use dhlrs_json::document::{Action, Document, NewItem, Steps, position_of};
use dhlrs_json::{amount_from_json, parse_path, parse_save, placed_members, sum_member};
use dhlrs_node_core::{StoreHandle, WriteBuilder};
use dhlrs_path::Path;
use dhlrs_wire::access::Right;
use dhlrs_wire::{EDITS_MAX, Receipt, RefusalKind, WriteOutcome};
use serde_json::value::RawValue;

use crate::access::check_place;
use crate::response::failure::Failure;
use crate::write::Writer;

impl Writer<'_> {
    pub(crate) async fn put(&self) -> Result<Response, Failure> {
        let Writer {
            parameters,
            target,
            body,
            ..
        } = self;
        parameters.only(&[
            "typed",
            "reason",
            "attachment",
            "update",
            "base",
            "confirm",
            "parts",
            "ttl",
            "held",
            "lock",
        ])?;
        let may_split = parameters.flag("parts")?;
        if may_split {
            // A retry would restart from the first part, when the precondition no longer holds.
            self.refuse_conditions(
                "omit the header or `parts`: a write with `parts` is not atomic, so it cannot have a precondition",
            )?;
            parameters.only(&["reason", "parts"])?;
        }
        let path = target.path()?;
        let action = if parameters.flag("base")? {
            parse_save(body)?
        } else if parameters.flag("update")? {
            Action::Update(Document::parse(body)?)
        } else {
            Action::set(Document::parse(body)?)
        };
        match self.answer(path, action).await {
            Err(failure) if failure.is(RefusalKind::TooLarge) && !may_split => Err(failure.hint(
                "to write a large document in several transactions, use PUT ?parts, or `set` with the option \
                 `parts`; each value is still limited to 500 KiB",
            )),
            result => result,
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
            .hint("send a JSON Merge Patch, or POST /v2/transactions/STORE"));
        }
        self.parameters.only(&["reason", "ttl", "lock"])?;
        self.answer(
            self.target.bag_node()?,
            Action::Patch(Document::parse(&self.body)?),
        )
        .await
    }

    pub(crate) async fn delete(&self) -> Result<Response, Failure> {
        self.parameters.only(&["reason", "lock"])?;
        let path = self.target.path()?.clone();
        self.apply(vec![Edit::Remove { path }]).await
    }

    pub(crate) async fn add(&self) -> Result<Response, Failure> {
        self.parameters.only(&["add", "reason", "ttl", "lock"])?;
        let amount = amount_from_json(&self.body).map_err(Failure::bad_input)?;
        let outcome = self
            .write_action(self.target.bag_node()?, Action::Add(amount), Receipt::Sum)
            .await?;
        Ok(self.written(StatusCode::OK, &outcome, &sum_member(&outcome)))
    }

    pub(crate) async fn insert(&self) -> Result<Response, Failure> {
        self.parameters.only(&[
            "typed", "reason", "add", "ttl", "lock", "at", "before", "after", "list", "keyed",
        ])?;
        let item = NewItem::Document(Document::parse(&self.body)?);
        self.append(item, None, self.position()?).await
    }

    pub(crate) async fn shift(&self) -> Result<Response, Failure> {
        let Writer {
            parameters,
            target,
            body,
            ..
        } = self;
        parameters.only(&["move", "to", "at", "before", "after", "reason", "lock"])?;
        if !body.trim().is_empty() {
            return Err(Failure::usage("a move must not have a body")
                .hint("give the destination in the URL: ?move&to=LIST&at=0"));
        }
        let item = target.bag_node()?;
        let list = parameters.text("to").map(parse_path).transpose();
        let list = list.map_err(|error| Failure::usage(format!("the option `to`: {error}")))?;
        let destination = list
            .clone()
            .unwrap_or_else(|| item.parent().unwrap_or_default().into_owned());
        let position = self.position()?.unwrap_or(Position::Last);
        let outcome = self
            .write_action(item, Action::Move { list, position }, Receipt::Label)
            .await?;
        let members = placed_members(&destination, outcome.receipt.as_deref().unwrap_or_default());
        Ok(self.written(StatusCode::OK, &outcome, &members))
    }

    /// Restores or dismisses a removed record.
    pub(crate) async fn settle(
        &self,
        flag: &str,
        settle: fn(&StoreHandle, Path<'static>) -> WriteBuilder,
    ) -> Result<Response, Failure> {
        let Writer {
            parameters,
            principal,
            target,
            store,
            ..
        } = self;
        parameters.only(&[flag, "reason"])?;
        self.refuse_conditions("omit the header: the conflict itself is the condition")?;
        let path = target.bag_node()?;
        check_place(principal, Right::Write, target, path)?;
        let write = self.with_options(settle(store, path.clone()), path, Receipt::Nothing)?;
        Ok(self.written(StatusCode::OK, &self.readable(write.outcome().await?), ""))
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
        self.parameters.only(&["reason", "lock"])?;
        let steps = Steps::parse(&steps).map_err(Failure::bad_input)?;
        let written = self.send(steps, &Path::ROOT, Receipt::Nothing).await;
        let outcome = written.map_err(|(step, failure)| failure.in_step(step))?;
        Ok(self.written(StatusCode::OK, &outcome, ""))
    }

    async fn answer(&self, path: &Path<'static>, action: Action) -> Result<Response, Failure> {
        self.apply(vec![Edit::document(path.clone(), action)]).await
    }

    async fn write_action(
        &self,
        path: &Path<'static>,
        action: Action,
        receipt: Receipt,
    ) -> Result<WriteOutcome, Failure> {
        self.write(vec![Edit::document(path.clone(), action)], receipt)
            .await
    }

    fn position(&self) -> Result<Option<Position>, Failure> {
        let parameters = self.parameters;
        position_of(
            parameters.parsed("at")?,
            parameters.text("before"),
            parameters.text("after"),
        )
        .map_err(Failure::usage)
    }
}

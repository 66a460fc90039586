//! `POST ?move&store=STORE`: moves a record to another store.

use axum::http::StatusCode;
use axum::response::Response;
use dhlrs_json::document::last_label;
use dhlrs_json::placed_members;
use dhlrs_path::StoreAddress;
use dhlrs_wire::RefusalKind;
use dhlrs_wire::access::Right;

use crate::access::{check_place, keys};
use crate::request::target::{Target, store_name};
use crate::response::failure::Failure;
use crate::state::Api;
use crate::write::Writer;

pub(crate) async fn execute(api: &Api, writer: &Writer<'_>, to: &str) -> Result<Response, Failure> {
    let Writer {
        parameters,
        principal,
        target,
        ..
    } = writer;
    parameters.only(&["move", "store", "reason"])?;
    let (precondition, since) = writer.conditions()?;
    if precondition.is_some() || !writer.body.trim().is_empty() {
        return Err(Failure::usage(
            "a move to another store must have no body, and no condition but a revision",
        ));
    }
    let path = target.bag_node()?;
    let destination = Target {
        store: StoreAddress::new(target.store.node().clone(), store_name(to)?),
        ..(*target).clone()
    };
    check_place(principal, Right::Write, &destination, path)?;
    if !principal.may_write_rules(destination.store.store(), target.is_here) {
        api.rule_stores.check(&api.node, &destination.store).await?;
    }
    let mut moving = writer.store.move_to_store(path, to);
    if let Some(since) = since {
        moving = moving.if_unchanged_since(since);
    }
    if let Some(reason) = parameters.text("reason") {
        moving = moving.reason(reason);
    }
    if let Some(once) = keys::once(writer.request, "")? {
        moving = moving.once(once);
    }
    let outcome = moving.await.map_err(|error| match error.refusal() {
        // A client must not retry this by itself, because the file's writer may stay offline for days.
        Some(kind @ RefusalKind::NoBlob) => Failure::new(StatusCode::CONFLICT, kind.name(), error),
        _ => error.into(),
    })?;
    let members = placed_members(&path.parent().unwrap_or_default(), &last_label(path));
    Ok(writer.written(StatusCode::OK, &outcome, &members))
}

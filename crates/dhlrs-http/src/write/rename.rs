//! `POST ?rename=LABEL`: gives a bag node another label.

use axum::http::StatusCode;
use axum::response::Response;
use dhlrs_bag::{Edit, Label};
use dhlrs_json::placed_members;
use dhlrs_wire::Receipt;
use dhlrs_wire::access::Right;

use crate::access::check_place;
use crate::response::failure::Failure;
use crate::write::Writer;

pub(crate) async fn rename(writer: &Writer<'_>) -> Result<Response, Failure> {
    writer.parameters.only(&["rename", "reason", "lock"])?;
    if !writer.body.trim().is_empty() {
        return Err(Failure::usage("a rename must not have a body")
            .hint("give the new label in the URL: ?rename=LABEL"));
    }
    let label = Label::new(writer.parameters.text("rename").unwrap_or_default())
        .map_err(|error| Failure::usage(format!("the option `rename`: {error}")))?;
    let path = writer.target.bag_node()?.clone();
    let bag = path.parent().unwrap_or_default().into_owned();
    let renamed = bag.child(label.as_str())?;
    check_place(writer.principal, Right::Write, writer.target, &renamed)?;
    let members = placed_members(&bag, label.as_str());
    let edit = Edit::Rename { path, label };
    let outcome = writer.write(vec![edit], Receipt::Nothing).await?;
    Ok(writer.written(StatusCode::OK, &outcome, &members))
}

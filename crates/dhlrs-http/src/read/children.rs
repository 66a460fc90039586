//! `?children`: a bag node, and a page of its children.

use std::io::Write;
use std::time::Duration;

use axum::http::StatusCode;
use axum::response::Response;
use dhlrs_bag::formats::text_to_json;
use dhlrs_json::row_json;
use dhlrs_node_core::{DEFAULT_TIMEOUT_MS, RowStream, SearchBuilder, StoreHandle};
use dhlrs_path::{Path, Step};
use dhlrs_wire::{ReadRow, RefusalKind, View};

use crate::read::{limit, missing};
use crate::request::parameters::Parameters;
use crate::request::target::Target;
use crate::response::failure::Failure;
use crate::response::spool::Spool;
use crate::response::{JSON, answer, with_etag};
use crate::state::Api;

pub(crate) async fn children(
    api: &Api,
    target: &Target,
    parameters: &Parameters,
) -> Result<Response, Failure> {
    parameters.only(&["children", "after", "limit"])?;
    let (path, limit, store) = (
        target.bag_node()?,
        limit(parameters)?,
        target.handle(&api.node),
    );
    let after = parameters.text("after").filter(|_| limit > 0);
    let is_searched = limit > 0 && can_be_searched(&store, path).await?;
    let read = || async {
        let mut rows = store
            .read(path)
            .view(View::Listing)
            .depth(u16::from(limit > 0 && !is_searched))
            .await?;
        let top = rows.next().await?.ok_or_else(|| missing(target))?;
        let (revision, mut out) = (rows.revision(), Spool::new(&api.room));
        write!(
            out,
            r#"{{"node":{},"rows":["#,
            row_json("path", &top, revision)
        )?;
        let after = match is_searched {
            true => {
                let search = store.search(format!(
                    "{}{}*",
                    top.name,
                    if top.name.is_empty() { "" } else { "." }
                ));
                by_cursor(
                    after
                        .into_iter()
                        .fold(search.limit(limit), SearchBuilder::after),
                    &mut out,
                )
                .await?
            }
            false => by_label(rows, after, limit, &mut out).await?,
        };
        write!(
            out,
            r#"],"after":{}}}"#,
            after.map_or_else(|| "null".to_owned(), |after| text_to_json(&after))
        )?;
        Ok(with_etag(
            answer(StatusCode::OK, JSON, out.into_body()),
            revision,
        ))
    };
    api.rereads.run(read).await
}

/// Returns whether a search can list the children. Searches do not run resolvers, and cannot match displaced steps.
async fn can_be_searched(store: &StoreHandle, path: &Path<'static>) -> Result<bool, Failure> {
    let timeout = Duration::from_millis(DEFAULT_TIMEOUT_MS);
    let is_displaced = path
        .steps()
        .any(|step| matches!(step, Step::Displaced { .. }));
    Ok(!store.is_resolved(path.clone(), timeout).await? && !is_displaced)
}

async fn by_cursor(search: SearchBuilder, out: &mut Spool) -> Result<Option<String>, Failure> {
    let hits = search.shallow().await?;
    for (at, hit) in hits.records.into_iter().enumerate() {
        let row = ReadRow {
            depth: 1,
            name: hit.label(),
            ..hit.row
        };
        write!(
            out,
            "{}{}",
            if at == 0 { "" } else { "," },
            row_json("label", &row, hits.revision)
        )?;
    }
    Ok(hits.after)
}

async fn by_label(
    mut rows: RowStream,
    after: Option<&str>,
    limit: usize,
    out: &mut Spool,
) -> Result<Option<String>, Failure> {
    if let Some(label) = after {
        skip_past(&mut rows, label).await?;
    }
    let (mut count, mut last) = (0, None);
    while let Some(row) = rows.next().await? {
        if count == limit {
            return Ok(last);
        }
        write!(
            out,
            "{}{}",
            if count == 0 { "" } else { "," },
            row_json("label", &row, rows.revision())
        )?;
        (count, last) = (count + 1, Some(row.name));
    }
    Ok(None)
}

async fn skip_past(rows: &mut RowStream, label: &str) -> Result<(), Failure> {
    while let Some(row) = rows.next().await? {
        if row.name == label {
            return Ok(());
        }
    }
    let message = format!("the bag has no child {}", text_to_json(label));
    Err(Failure::refused(RefusalKind::BadPosition, message)
        .hint("the child may have been removed: list the bag from its start"))
}

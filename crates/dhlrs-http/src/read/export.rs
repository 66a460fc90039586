//! `?export`: the records of a bag as a file, filtered and sorted as in a query.

use std::io::Write;

use axum::http::{StatusCode, header};
use axum::response::Response;
use dhlrs_bag::formats::text_to_json;
use dhlrs_bag::marks::{self, Shape};
use dhlrs_files::QueryTable;
use dhlrs_json::document::content_json;
use dhlrs_node_core::{HitStream, IntoSelection, StoreHandle};
use dhlrs_path::Path;
use dhlrs_wire::{RefusalKind, View};

use crate::read::{missing, search};
use crate::request::parameters::Parameters;
use crate::request::target::Target;
use crate::response::failure::Failure;
use crate::response::spool::Spool;
use crate::response::{JSON, answer, with_header};
use crate::state::Api;

pub(crate) async fn export(
    api: &Api,
    target: &Target,
    parameters: &Parameters,
) -> Result<Response, Failure> {
    parameters.only(&["export", "where", "args", "sort", "desc"])?;
    let is_table = match parameters.text("export") {
        Some("csv") => true,
        Some("json") => false,
        _ => {
            return Err(Failure::usage(
                "the option `export` must be `csv` or `json`",
            ));
        }
    };
    let (store, path) = (target.handle(&api.node), target.bag_node()?);
    let _turn = api.exports.acquire().await;
    let top = store.get(path).view(View::Stored).await?;
    let top = top.ok_or_else(|| missing(target))?.row;
    let is_list = match &top.value {
        None => match Shape::of(&top.attributes) {
            Some(shape) => shape == Shape::List,
            None => is_numbered(&store, path).await?,
        },
        Some(value) if value.as_list().is_some() => true,
        Some(_) => {
            let message = format!("{path} is one value, but only a bag or a list can be exported");
            return Err(Failure::refused(RefusalKind::Invalid, message));
        }
    };
    let dot = if top.name.is_empty() { "" } else { "." };
    let children = format!("{}{dot}*", top.name).as_str().into_selection()?;
    let hits = search::shaped(store.search(children), parameters)?.all();
    let out = Spool::of_lines(&api.room);
    let (media_type, out) = if is_table {
        ("text/csv; charset=utf-8", table(hits, is_list, out).await?)
    } else {
        (JSON, document(hits, is_list, out).await?)
    };
    Ok(with_header(
        answer(StatusCode::OK, media_type, out.into_body()),
        header::CONTENT_DISPOSITION,
        "attachment".to_owned(),
    ))
}

/// Whether the labels of a bag count up from 0. Earlier releases did not mark their lists.
async fn is_numbered(store: &StoreHandle, path: &Path<'static>) -> Result<bool, Failure> {
    let mut rows = store.read(path).depth(1).view(View::Stored).await?;
    let mut count = 0_u64;
    while let Some(row) = rows.next().await? {
        if row.depth > 0 && row.name != count.to_string() {
            return Ok(false);
        }
        count += u64::from(row.depth);
    }
    Ok(count > 0)
}

async fn table(mut hits: HitStream, is_list: bool, mut out: Spool) -> Result<Spool, Failure> {
    let mut table = QueryTable::of_children(is_list);
    while let Some(hit) = hits.next().await? {
        table.child(&hit)?;
    }
    let written = tokio::task::spawn_blocking(move || table.finish(&mut out).map(|()| out)).await;
    Ok(written.map_err(|error| Failure::refused(RefusalKind::Unavailable, error))??)
}

/// Writes each record on a line of its own.
async fn document(mut hits: HitStream, is_list: bool, mut out: Spool) -> Result<Spool, Failure> {
    let (start, end) = if is_list { ("[", "]") } else { ("{", "}") };
    let mut comma = "";
    out.write_all(start.as_bytes())?;
    while let Some(hit) = hits.next().await? {
        writeln!(out, "{comma}")?;
        if !is_list {
            let key = text_to_json(marks::key_of(&hit.label(), &hit.row.attributes));
            write!(out, "{key}:")?;
        }
        out.write_all(content_json(&hit.content, &hit.row.attributes).as_bytes())?;
        comma = ",";
    }
    writeln!(out, "\n{end}")?;
    Ok(out)
}
